#![no_main]
ringlog_fuzz::target!(ringlog_coordinator::fuzz::RECORDS);
