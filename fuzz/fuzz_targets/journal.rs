#![no_main]
ringlog_fuzz::target!(ringlog::log::fuzz::JOURNALS);
