//! `ringlog bench partitions`: creates many partitions, requests their metadata, and sends records to each of them in
//! turn.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use ringlog_client::Client;
use ringlog_client::leaders;

use crate::cluster;
use crate::crew::{Crew, deal};
use crate::error::BenchError;
use crate::io::clock;
use crate::options::{PartitionsArgs, What};
use crate::outcome::{Flow, Kind, Outcome, Progress, Watch};
use crate::produce;
use crate::protocol::messages::MetadataResponse;
use crate::site::Site;

/// The number of metadata requests for all partitions.
const METADATA_REQUESTS: u32 = 10;

pub fn run(args: &PartitionsArgs, watch: &mut Watch<'_>) -> Result<Outcome, BenchError> {
    args.records.shape(false)?;
    let dialer = args.common.dialer();
    let mut client = dialer.connect(&args.common.bootstrap_server)?;
    watch(Progress::Phase("creating partitions"));
    let (names, created) = create(&mut client, args)?;
    let cluster = cluster::settle(&mut client, &names, &dialer)?;
    watch(Progress::Phase("asking for metadata"));
    let metadata = ask(&mut client, &names)?;

    let to_delete = if args.keep { Vec::new() } else { names };
    let mut site = Site::with(&args.common, client, cluster, to_delete)?;
    let left = Arc::new(AtomicUsize::new(0));
    let producing = produce::Producing::on(&site, &args.records, args.length.records, false, left)?;
    let crew = Crew {
        threads: deal(&site.cores, produce::lanes(producing, &site.cluster)),
        kinds: vec![Kind::Produce],
        length: args.length.length(),
        patience: site.timeout,
    };
    let mut measured = site.run(crew, watch)?;
    measured.totals.extend([created, metadata]);
    let mut what = vec![(
        "partitions-per-topic",
        args.partitions_per_topic.to_string(),
    )];
    what.extend(args.records.describe());
    what.extend(args.length.describe());
    site.close("partitions", what, measured, What::new())
}

/// Creates the topics one after the other.
fn create(client: &mut Client, args: &PartitionsArgs) -> Result<(Vec<String>, Flow), BenchError> {
    let (mut names, mut flow) = (Vec::new(), Flow::new(Kind::Create));
    let mut left = args.partitions;
    while left > 0 {
        let partitions = left.min(args.partitions_per_topic);
        let name = format!("{}-{}", args.topic, names.len());
        let (count, replicas) = (partitions as i32, args.replication_factor);
        let before_us = clock::mono_us();
        cluster::create(client, &name, count, replicas, args.common.timeout())?;
        flow.requests += 1;
        flow.took(clock::mono_us() - before_us);
        names.push(name);
        left -= partitions;
    }
    Ok((names, flow))
}

fn ask(client: &mut Client, names: &[String]) -> Result<Flow, BenchError> {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut flow = Flow::new(Kind::Metadata);
    for _ in 0..METADATA_REQUESTS {
        let before_us = clock::mono_us();
        let answer = leaders::ask(client, Some(&names))?;
        let took_us = clock::mono_us() - before_us;
        let response: MetadataResponse<'_> = answer.read()?;
        flow.requests += 1;
        match response.topics.iter().all(|topic| topic.error_code == 0) {
            true => flow.took(took_us),
            false => flow.errors += 1,
        }
    }
    Ok(flow)
}
