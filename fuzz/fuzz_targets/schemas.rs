#![no_main]
ringlog_fuzz::target!(ringlog_console::fuzz::SCHEMAS);
