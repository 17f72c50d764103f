#![no_main]
ringlog_fuzz::target!(
    ringlog::log::fuzz::SEGMENTS,
    ringlog::boot::recover::fuzz::MESSAGES
);
