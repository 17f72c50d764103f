#![no_main]
ringlog_fuzz::target!(
    ringlog_control::control::voter::fuzz::HEADERS,
    ringlog_quorum::fuzz::MESSAGES
);
