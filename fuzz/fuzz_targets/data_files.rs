#![no_main]
ringlog_fuzz::target!(
    ringlog::log::files::fuzz::FILES,
    ringlog::kraft::fuzz::FILES,
    ringlog_node::journal_folder::fuzz::COMMENTS
);
