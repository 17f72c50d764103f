//! `ringlog health`: a probe for containers, which have no curl.

use std::io::{self, ErrorKind, Write};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use super::admin::AdminArgs;

/// The health pages need no core and no disk, so a broker that has started answers at once.
const TIME_LIMIT: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, Args)]
pub struct HealthArgs {
    #[command(flatten)]
    admin: AdminArgs,
}

pub fn health(args: &HealthArgs) -> ExitCode {
    let (line, code) = match args.admin.page("/health/ready", TIME_LIMIT) {
        Ok(_) => ("ready".to_owned(), ExitCode::SUCCESS),
        Err(why) => {
            let (address, why) = (args.admin.address(), explain(&why));
            (format!("not ready: {address} {why}"), ExitCode::FAILURE)
        }
    };
    // The exit code is the answer, also if nobody reads the line.
    let _ = writeln!(io::stdout(), "{line}");
    code
}

fn explain(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::ConnectionRefused => {
            "refuses connections: start the broker, or name its address with --admin HOST:PORT"
                .to_owned()
        }
        ErrorKind::WouldBlock | ErrorKind::TimedOut => {
            format!("does not answer within {TIME_LIMIT:?}: the broker may still be starting")
        }
        ErrorKind::ResourceBusy => "is starting or shutting down".to_owned(),
        _ => format!("cannot be asked: {error}"),
    }
}
