//! `ringlog bench e2e`: the time between the moment when a record is due and its arrival at a consumer at the end of
//! the log.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use crate::crew::{Crew, Measured, Open, deal};
use crate::error::BenchError;
use crate::fetch::{Counting, Reading, Span};
use crate::options::{EndToEndArgs, What};
use crate::outcome::{Flow, Kind, Outcome, Watch};
use crate::produce;
use crate::site::Site;

pub fn run(args: &EndToEndArgs, watch: &mut Watch<'_>) -> Result<Outcome, BenchError> {
    args.produce.records.shape(true)?;
    let mut site = Site::open_for_both(args, watch)?;
    let lanes = lanes(&site, args, &Counting::plain(Kind::EndToEnd))?;
    let length = args.produce.length.length();
    let crew = Crew {
        threads: deal(&site.cores, lanes),
        kinds: vec![Kind::Produce, Kind::EndToEnd],
        length,
        patience: site.timeout,
    };
    let mut measured = site.run(crew, watch)?;
    compare(&mut measured, args, &[Kind::EndToEnd]);
    site.close("e2e", describe(args), measured, What::new())
}

/// The connections of producers and of the consumers that follow them.
pub fn lanes(
    site: &Site,
    args: &EndToEndArgs,
    counting: &Counting,
) -> Result<Vec<Open>, BenchError> {
    let left = Arc::new(AtomicUsize::new(0));
    let (records, reading) = (&args.produce.records, &args.reading);
    let producing = produce::Producing::on(
        site,
        records,
        args.produce.length.records,
        true,
        left.clone(),
    )?;
    // Sending starts only after all connections are open, so that the consumers know the end of the log.
    let span = Span::Tail(left);
    let mut lanes = site.consumers(
        reading,
        reading.consumers,
        &span,
        counting,
        &Arc::new(Reading::default()),
    );
    lanes.extend(produce::lanes(producing, &site.cluster));
    Ok(lanes)
}

/// Reports an error unless the consumers received every acknowledged record once. After an interruption it reports
/// none, because records in flight are in neither count.
pub fn compare(measured: &mut Measured, args: &EndToEndArgs, kinds: &[Kind]) {
    if measured.interrupted {
        return;
    }
    let records = |of: &dyn Fn(&Flow) -> bool| -> u64 {
        measured
            .all
            .iter()
            .filter(|flow| of(flow))
            .map(|flow| flow.records)
            .sum()
    };
    let sent = records(&|flow| flow.kind == Kind::Produce);
    let received = records(&|flow| kinds.contains(&flow.kind));
    let readers = if args.reading.share {
        1
    } else {
        args.reading.consumers as u64
    };
    let expected = sent * readers;
    let (name, times) = match received < expected {
        true => ("RECORDS_MISSING", expected - received),
        false => ("RECORDS_UNEXPECTED", received - expected),
    };
    if times > 0 {
        *measured.errors.entry(name.to_owned()).or_default() += times;
    }
}

/// The options of the run, for the report.
pub fn describe(args: &EndToEndArgs) -> What {
    let mut what = args.produce.records.describe();
    what.extend(args.reading.describe());
    what.extend(
        args.idle_partitions
            .map(|count| ("idle-partitions", count.to_string())),
    );
    what.extend(args.produce.length.describe());
    what
}
