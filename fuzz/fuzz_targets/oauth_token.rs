#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ringlog::sasl::oauth::fuzz::fuzz_token(bytes));
