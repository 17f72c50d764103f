//! `ringlog health`: a probe for containers, which have no curl.

use std::io::{self, Write};
use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::admin::AdminArgs;

#[derive(Clone, Debug, Args)]
pub struct HealthArgs {
    #[command(flatten)]
    admin: AdminArgs,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub fn health(args: &HealthArgs) -> ExitCode {
    let admin = args.admin.beside("127.0.0.1", Default::default());
    let reason = match admin.is_ready() {
        Ok(true) => None,
        Ok(false) => Some(format!("{} is starting or shutting down", admin.address)),
        Err(why) => Some(why.to_string()),
    };
    let line = match &reason {
        _ if args.json => json!({ "ready": reason.is_none(), "reason": reason }).to_string(),
        None => "ready".to_owned(),
        Some(reason) => format!("not ready: {reason}"),
    };
    // The exit code is the answer, also if nobody reads the line.
    let _ = writeln!(io::stdout(), "{line}");
    ExitCode::from(u8::from(reason.is_some()))
}
