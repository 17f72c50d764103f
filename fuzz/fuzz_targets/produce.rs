#![no_main]
ringlog_fuzz::target!(ringlog_tools::cluster::produce::fuzz::INPUTS);
