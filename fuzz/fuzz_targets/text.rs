#![no_main]
ringlog_fuzz::target!(ringlog_base::text::fuzz::TEXTS);
