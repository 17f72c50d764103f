#![no_main]
ringlog_fuzz::target!(
    ringlog::pattern::fuzz::PATTERNS,
    ringlog_auth::fuzz::RULES,
    ringlog::metadata::fuzz::SETTINGS
);
