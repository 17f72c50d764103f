//! The `ringlog` binary: flags, settings, run.

use std::process::ExitCode;

use clap::Parser;
use ringlog::cli::{self, Cli};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if let Some(code) = ringlog_registry::sandbox::init() {
        return code;
    }
    match cli::run(Cli::parse(), ringlog::console::routes) {
        Ok(code) => code,
        Err(error) => {
            error.print();
            ExitCode::FAILURE
        }
    }
}
