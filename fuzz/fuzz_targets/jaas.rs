#![no_main]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ringlog::sasl::jaas::fuzz_jaas(bytes));
