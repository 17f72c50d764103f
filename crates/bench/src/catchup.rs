//! `ringlog bench catchup`: the latency of consumers at the end of the log while others read a backlog from the start.
//!
//! The backlog is sent first, as fast as the broker accepts it. To read it from disk, it must not be in the page cache.
//! So use a backlog larger than memory, a broker that bypasses the page cache, or drop the cache first.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use ringlog_client::ClientError;

use crate::crew::{Crew, Length, Measured, Open, deal};
use crate::e2e;
use crate::error::BenchError;
use crate::fetch::{Counting, Reading, Span};
use crate::options::{CatchupArgs, RecordArgs};
use crate::outcome::{Kind, Outcome, Progress, Watch};
use crate::produce;
use crate::site::Site;

/// The number of requests in flight while the backlog is sent.
const BACKLOG_IN_FLIGHT: usize = 5;
const BACKLOG_BATCH_BYTES: usize = 256 << 10;

pub fn run(args: &CatchupArgs, watch: &mut Watch<'_>) -> Result<Outcome, BenchError> {
    let producing = &args.tail.produce;
    producing.records.shape(true)?;
    let length = producing.length.length();
    let quiet_s = quiet_s(args, &length)?;
    let mut site = Site::open_for_both(&args.tail, watch)?;
    if args.backlog > 0 {
        watch(Progress::Phase("sending the backlog"));
        send_backlog(&mut site, args)?;
    }

    let reading = Arc::new(Reading::default());
    let tail = Counting {
        beside: Some((reading.clone(), Kind::EndToEndBeside)),
        ..Counting::plain(Kind::EndToEnd)
    };
    let cold = Counting {
        starts_after_us: quiet_s * 1_000_000,
        ..Counting::plain(Kind::ColdRead)
    };
    let span = Span::Whole { repeat: false };
    let cold = site.consumers(
        &args.tail.reading,
        args.cold_consumers,
        &span,
        &cold,
        &reading,
    );
    let tail = e2e::lanes(&site, &args.tail, &tail)?;
    let crew = Crew {
        threads: apart(&site.cores, tail, cold),
        kinds: vec![
            Kind::Produce,
            Kind::EndToEnd,
            Kind::EndToEndBeside,
            Kind::ColdRead,
        ],
        length,
        patience: site.timeout,
    };
    let mut measured = site.run(crew, watch)?;
    e2e::compare(
        &mut measured,
        &args.tail,
        &[Kind::EndToEnd, Kind::EndToEndBeside],
    );

    let findings = findings(&measured, &reading);
    let mut what = e2e::describe(&args.tail);
    what.push(("backlog", args.backlog.to_string()));
    what.push(("cold-consumers", args.cold_consumers.to_string()));
    what.push(("quiet", quiet_s.to_string()));
    site.close("catchup", what, measured, findings)
}

/// The time that is measured before the cold consumers start, in seconds.
fn quiet_s(args: &CatchupArgs, length: &Length) -> Result<u64, BenchError> {
    let Length::Seconds { measured, .. } = length else {
        return Ok(args.quiet.unwrap_or(0));
    };
    let quiet_s = args.quiet.unwrap_or(measured / 3);
    if quiet_s >= *measured {
        let what =
            "--quiet: must be shorter than --duration, otherwise no records are read".to_owned();
        return Err(BenchError::Options(what));
    }
    Ok(quiet_s)
}

/// The speed of the cold consumers, and if they have read everything.
fn findings(measured: &Measured, reading: &Reading) -> Vec<(&'static str, String)> {
    let mut flows = measured.all.iter();
    let cold = flows.find(|flow| flow.kind == Kind::ColdRead);
    let bytes = cold.map_or(0, |flow| flow.bytes) as f64;
    let seconds = reading.span_us() as f64 / 1e6;
    let is_done = if reading.is_done() { "yes" } else { "no" };
    let mb_per_s = bytes / 1e6 / seconds.max(1e-6);
    vec![
        ("cold read to the end", is_done.to_owned()),
        ("cold read seconds", format!("{seconds:.3}")),
        ("cold read MB/s", format!("{mb_per_s:.1}")),
    ]
}

/// Gives the cold consumers their own thread, and their own core if `cores` has several. So they do not disturb the
/// other connections.
fn apart(cores: &[usize], tail: Vec<Open>, cold: Vec<Open>) -> Vec<(usize, Vec<Open>)> {
    let (for_tail, for_cold) = match cores {
        [rest @ .., last] if !rest.is_empty() => (rest, *last),
        cores => (cores, cores[0]),
    };
    let mut threads = deal(for_tail, tail);
    threads.push((for_cold, cold));
    threads
}

fn send_backlog(site: &mut Site, args: &CatchupArgs) -> Result<(), BenchError> {
    let records = RecordArgs {
        rate: None,
        in_flight: BACKLOG_IN_FLIGHT,
        batch_size: args
            .tail
            .produce
            .records
            .batch_size
            .max(BACKLOG_BATCH_BYTES),
        ..args.tail.produce.records.clone()
    };
    let of_record = records.shape(false)?.bytes_of_record().max(1) as u64;
    let count = args.backlog.div_ceil(of_record);
    let left = Arc::new(AtomicUsize::new(0));
    let producing = produce::Producing::on(site, &records, Some(count), false, left)?;
    let crew = Crew {
        threads: deal(&site.cores, produce::lanes(producing, &site.cluster)),
        kinds: vec![Kind::Produce],
        length: Length::Count,
        patience: site.timeout,
    };
    let sent = site.prepare(crew)?;
    match sent.errors.first_key_value() {
        None => Ok(()),
        Some((name, times)) => Err(ClientError::refused(
            "producing the backlog",
            format!("{name}, {times} times"),
        )
        .into()),
    }
}
