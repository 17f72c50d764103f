#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ringlog::sasl::http::fuzz_authorization(bytes));
