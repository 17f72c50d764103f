//! The start and the end of every mode: the connection to the broker, the topics, and the result.

use std::sync::Arc;
use std::time::Duration;

use ringlog_client::Client;

use crate::cluster::{self, Cluster, Place, Wanted};
use crate::crew::{self, Crew, Measured, Open};
use crate::dialer::Dialer;
use crate::error::BenchError;
use crate::fetch::{self, Counting, Fetching, Reading, Span};
use crate::lane::Bounds;
use crate::options::{CommonArgs, EndToEndArgs, ReadArgs, TopicArgs, What};
use crate::outcome::{Outcome, Progress, Watch};

/// The broker and the run's topics.
pub struct Site {
    /// A connection for requests that are not part of the load.
    pub client: Client,
    pub dialer: Dialer,
    pub cluster: Cluster,
    /// A topic without records, which consumers at the end of the log also fetch.
    idle: Cluster,
    /// The time limit for every response of the broker.
    pub timeout: Duration,
    /// The cores that generate the load.
    pub cores: Vec<usize>,
    /// The run number in stamps.
    pub run: u32,
    to_delete: Vec<String>,
}

impl Site {
    /// Finds the topics, or creates them if that is allowed.
    pub fn open(
        common: &CommonArgs,
        topics: &TopicArgs,
        may_create: bool,
        watch: &mut Watch<'_>,
    ) -> Result<Site, BenchError> {
        watch(Progress::Phase("preparing topics"));
        let (cores, timeout) = (common.cores()?, common.timeout());
        let dialer = common.dialer();
        let mut client = dialer.connect(&common.bootstrap_server)?;
        let (cluster, created) =
            cluster::prepare(&mut client, &topics.wanted(may_create), &dialer)?;
        Ok(Site {
            client,
            dialer,
            cluster,
            idle: Cluster::default(),
            timeout,
            cores,
            run: run_id(),
            to_delete: if topics.delete { created } else { Vec::new() },
        })
    }

    /// The same for producers and the consumers that follow them.
    pub fn open_for_both(args: &EndToEndArgs, watch: &mut Watch<'_>) -> Result<Site, BenchError> {
        let topics = &args.produce.topics;
        let mut site = Site::open(&args.produce.common, topics, true, watch)?;
        let Some(partitions) = args.idle_partitions else {
            return Ok(site);
        };
        let name = format!("{}-idle", topics.topic);
        let wanted = Wanted {
            names: vec![name.clone()],
            partitions: Some(partitions),
            ..topics.wanted(true)
        };
        let created;
        (site.idle, created) = match cluster::prepare(&mut site.client, &wanted, &site.dialer) {
            Err(BenchError::Options(_)) => {
                site.delete()?;
                return Err(BenchError::Options(format!(
                    "--idle-partitions {partitions}: the topic {name} exists with another number of partitions; choose another --topic"
                )));
            }
            prepared => prepared?,
        };
        if topics.delete {
            site.to_delete.extend(created);
        }
        Ok(site)
    }

    /// A site with existing topics.
    pub fn with(
        common: &CommonArgs,
        client: Client,
        cluster: Cluster,
        to_delete: Vec<String>,
    ) -> Result<Site, BenchError> {
        Ok(Site {
            client,
            dialer: common.dialer(),
            cluster,
            idle: Cluster::default(),
            timeout: common.timeout(),
            cores: common.cores()?,
            run: run_id(),
            to_delete,
        })
    }

    /// The connections of all consumers: for each one, a connection to every node.
    pub fn consumers(
        &self,
        args: &ReadArgs,
        count: usize,
        span: &Span,
        counting: &Counting,
        reading: &Arc<Reading>,
    ) -> Vec<Open> {
        let mut cluster = self.cluster.clone();
        if matches!(span, Span::Tail(_)) {
            cluster.add(&self.idle);
        }
        let fetching = Arc::new(Fetching {
            dialer: self.dialer.clone(),
            topics: cluster.topics,
            max_bytes: args.fetch_max_bytes,
            max_wait_ms: args.fetch_max_wait_ms,
            min_bytes: args.fetch_min_bytes,
            verify: args.verify,
            run: self.run,
            bounds: Bounds {
                window: 1,
                timeout: self.timeout,
            },
        });
        let mut lanes = Vec::new();
        for consumer in 0..count {
            for (address, led) in &cluster.led {
                let is_its =
                    |(index, _): &(usize, &Place)| !args.share || index % count == consumer;
                let places: Vec<Place> = led
                    .iter()
                    .enumerate()
                    .filter(is_its)
                    .map(|(_, place)| *place)
                    .collect();
                if places.is_empty() {
                    continue;
                }
                let (fetching, reading) = (fetching.clone(), reading.clone());
                lanes.push(fetch::lane(
                    fetching,
                    address.clone(),
                    places,
                    span.clone(),
                    counting.clone(),
                    reading,
                ));
            }
        }
        lanes
    }

    /// Runs the load. If it is interrupted before it has a result, the created topics are deleted, too.
    pub fn run(&mut self, crew: Crew, watch: &mut Watch<'_>) -> Result<Measured, BenchError> {
        let run = crew::run(crew, watch);
        if let Err(BenchError::Interrupted) = run {
            self.delete()?;
        }
        run
    }

    /// Runs the preparation of a load. An interrupted preparation has no result.
    pub fn prepare(&mut self, crew: Crew) -> Result<Measured, BenchError> {
        let prepared = self.run(crew, &mut |_| {})?;
        if prepared.interrupted {
            self.delete()?;
            return Err(BenchError::Interrupted);
        }
        Ok(prepared)
    }

    fn delete(&mut self) -> Result<(), BenchError> {
        match self.to_delete.is_empty() {
            true => Ok(()),
            false => cluster::delete(&mut self.client, &self.to_delete, self.timeout),
        }
    }

    /// Deletes the topics of the run if requested, and returns the result.
    pub fn close(
        mut self,
        mode: &'static str,
        mut what: What,
        mut measured: Measured,
        mut findings: What,
    ) -> Result<Outcome, BenchError> {
        let topics: Vec<&str> = self
            .cluster
            .topics
            .iter()
            .map(|topic| topic.name.as_str())
            .collect();
        let shown = match topics.as_slice() {
            [first, .., last] => format!("{first} to {last}"),
            few => few.concat(),
        };
        let cores: Vec<String> = self.cores.iter().map(usize::to_string).collect();
        let of_site = [
            ("bootstrap-server", self.client.address().to_owned()),
            ("topic", shown),
            ("partitions", self.cluster.partitions().to_string()),
        ];
        what.splice(0..0, of_site);
        what.push(("cores", cores.join(",")));
        if let Err(why) = self.delete() {
            // The results are valid nonetheless.
            let name = "TOPICS_NOT_DELETED".to_owned();
            *measured.errors.entry(name).or_default() += 1;
            findings.push(("topics not deleted", why.to_string()));
        }
        Ok(outcome(mode, what, measured, findings))
    }
}

/// The results with the options of the run.
pub fn outcome(mode: &'static str, what: What, measured: Measured, mut findings: What) -> Outcome {
    if measured.interrupted {
        let why = "requests without a response are not in the results".to_owned();
        findings.push(("interrupted", why));
    }
    Outcome {
        mode,
        what,
        started: measured.started,
        measured_ms: measured.measured_ms,
        interrupted: measured.interrupted,
        totals: measured.totals,
        intervals: measured.intervals,
        errors: measured.errors,
        findings,
        usage: None,
    }
}

fn run_id() -> u32 {
    let mut bytes = [0; 4];
    // Any number is good enough, if it rarely repeats that of the previous run.
    let _ = getrandom::fill(&mut bytes);
    u32::from_be_bytes(bytes)
}
