#![no_main]
ringlog_fuzz::target!(ringlog::protocol::records::fuzz::CODECS);
