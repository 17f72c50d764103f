//! `ringlog health`: a probe for containers, which have no curl.

use std::io::{self, Write};
use std::process::ExitCode;

use clap::Args;

use super::admin::AdminArgs;

#[derive(Clone, Debug, Args)]
pub struct HealthArgs {
    #[command(flatten)]
    admin: AdminArgs,
}

pub fn health(args: &HealthArgs) -> ExitCode {
    let admin = args.admin.beside("127.0.0.1", Default::default());
    let (line, code) = match admin.is_ready() {
        Ok(true) => ("ready".to_owned(), ExitCode::SUCCESS),
        Ok(false) => (
            format!("not ready: {} is starting or shutting down", admin.address),
            ExitCode::FAILURE,
        ),
        Err(why) => (format!("not ready: {why}"), ExitCode::FAILURE),
    };
    // The exit code is the answer, also if nobody reads the line.
    let _ = writeln!(io::stdout(), "{line}");
    code
}
