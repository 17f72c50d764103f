#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ringlog::metadata::config::fuzz_settings(bytes));
