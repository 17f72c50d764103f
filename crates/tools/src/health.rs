//! `ringlog health`: a probe for containers, which have no curl.

use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::admin::{AdminArgs, Readiness};
use crate::io::terminal;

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
    let reason = match admin.readiness() {
        Ok(Readiness::Ready) => None,
        Ok(Readiness::Fenced) => Some(format!("the controllers have fenced {}", admin.address)),
        Ok(Readiness::StartingOrStopping) => {
            Some(format!("{} is starting or shutting down", admin.address))
        }
        Err(why) => Some(why.to_string()),
    };
    // The exit code is the answer, also if nobody reads the line.
    let _ = match &reason {
        _ if args.json => {
            terminal::print_json(json!({ "ready": reason.is_none(), "reason": reason }))
        }
        None => terminal::print_line("ready"),
        Some(reason) => terminal::print_line(format!("not ready: {reason}")),
    };
    ExitCode::from(u8::from(reason.is_some()))
}
