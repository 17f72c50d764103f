//! `ringlog bench`.

use std::process::ExitCode;

use clap::Args;

use super::CliError;
use crate::bench;
use crate::bench::error::BenchError;
use crate::bench::options::Mode;
use crate::bench::output::Output;
use crate::io::terminal;
use crate::tools::commands::login;

/// The benchmark to run.
#[derive(Clone, Debug, Args)]
pub(super) struct BenchArgs {
    #[command(subcommand)]
    mode: Mode,
}

/// The exit code after SIGINT, as in shells.
const INTERRUPTED: u8 = 130;

/// Measures a broker. If any request failed, the exit code is an error, although there is a result.
pub(super) fn bench(mut args: BenchArgs) -> Result<ExitCode, CliError> {
    let common = args.mode.common_mut();
    if let Some(file) = &common.command_config {
        let security = login::load(file).map_err(|why| BenchError::Options(why.to_string()))?;
        common.security = security.into();
    }
    let mut output = Output::new(args.mode.common().output.clone())?;
    let outcome = match bench::run(&args.mode, &mut |progress| output.hear(&progress)) {
        Err(interrupted @ BenchError::Interrupted) => {
            terminal::note(format!("{}{interrupted}", terminal::ERROR_PREFIX));
            return Ok(ExitCode::from(INTERRUPTED));
        }
        ended => ended?,
    };
    let code = match outcome.errors.is_empty() {
        _ if outcome.interrupted => ExitCode::from(INTERRUPTED),
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    };
    output.end(outcome)?;
    Ok(code)
}

#[test]
fn every_mode_takes_the_address_under_both_names() {
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: BenchArgs,
    }

    for mode in "produce consume e2e catchup connections partitions".split(' ') {
        for (options, expected) in [
            ("", "127.0.0.1:9092"),
            ("--server kafka1:9093", "kafka1:9093"),
            ("--bootstrap-server kafka1:9093", "kafka1:9093"),
        ] {
            let line = format!("bench {mode} {options}");
            let parsed = Line::try_parse_from(line.split_whitespace()).unwrap();
            let address = &parsed.args.mode.common().bootstrap_server;
            assert_eq!(address, expected, "{line}");
        }
    }
}
