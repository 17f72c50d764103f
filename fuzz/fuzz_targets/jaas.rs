#![no_main]
ringlog_fuzz::target!(ringlog_auth::sasl::jaas::fuzz::MODULES);
