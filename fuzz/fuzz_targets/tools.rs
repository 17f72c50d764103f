#![no_main]
ringlog_fuzz::target!(
    ringlog_tools::top::fuzz::PAGES,
    ringlog_tools::commands::fuzz::TEXTS
);
