#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ringlog::base::text::fuzz_text(bytes));
