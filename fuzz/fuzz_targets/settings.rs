#![no_main]
ringlog_fuzz::target!(ringlog::metadata::config::fuzz::SETTINGS);
