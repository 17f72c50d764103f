#![no_main]
ringlog_fuzz::target!(ringlog::telemetry::fuzz::PUSHES);
