#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ringlog::sasl::fuzz::fuzz_login(bytes));
