#![no_main]
ringlog_fuzz::target!(ringlog_tools::commands::produce::fuzz::INPUTS);
