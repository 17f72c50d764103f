#![no_main]
ringlog_fuzz::target!(ringlog::shard::fuzz::FRAMES);
