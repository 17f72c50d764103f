#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ringlog::certificates::fuzz::fuzz_keystore(bytes));
