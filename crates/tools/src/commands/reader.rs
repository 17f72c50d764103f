//! Reads ranges of the partitions of one or more topics, and follows their leaders. One that is away does not hold up the others.

use std::collections::BTreeMap;
use std::ops::Range;

use ringlog_client::aborted::Aborted;
use ringlog_client::fetch::{Fetch, FetchPosition, intact_batches};
use ringlog_client::leaders::{EARLIEST, Isolation, Topic};
use ringlog_client::retry::RetryState;
use ringlog_client::routes::leaderless;
use ringlog_client::{ClientError, Cluster, check};

use super::CommandError;
use crate::base::text::count;
use crate::io::terminal;
use crate::limits::STORED_INFLATED_BYTES_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::messages::FetchResponse;
use crate::protocol::messages::fetch::PartitionData;
use crate::protocol::records::search::next_match;
use crate::protocol::records::{BatchView, Record};

/// How long a round waits for new records, divided between the nodes.
const WAIT_MS: i32 = 500;

/// The end of a range that has none.
pub(super) const ENDLESS: i64 = i64::MAX;

/// A batch with records, and the offsets of it that are wanted.
pub(super) struct Piece<'a> {
    pub partition: i32,
    pub batch: &'a BatchView<'a>,
    pub wanted: Range<i64>,
}

impl Piece<'_> {
    /// Calls `visit` for each wanted record that matches, until it returns false. Then returns the offset after that record.
    pub(super) fn each_record(
        &self,
        matches: &dyn Fn(&Record<'_>) -> bool,
        mut visit: impl FnMut(&Record<'_>) -> bool,
    ) -> Result<Option<i64>, CommandError> {
        let unreadable = |why: &dyn ToString| {
            let (partition, at, why) = (
                self.partition,
                self.batch.header().base_offset,
                why.to_string(),
            );
            CommandError::Usage(format!("cannot read the batch {partition}/{at}: {why}"))
        };
        let inflated = self.batch.inflate(STORED_INFLATED_BYTES_MAX);
        let inflated = inflated.map_err(|why| unreadable(&why))?;
        let mut records = self.batch.records(&inflated);
        while let Some(record) = next_match(self.batch, &mut records, &self.wanted, matches, &mut 0)
            .map_err(|why| unreadable(&why))?
        {
            if !visit(&record) {
                return Ok(Some(self.batch.offset_of(&record).get() + 1));
            }
        }
        Ok(None)
    }
}

/// Takes a piece. It may end the round with the offset at which its partition goes on.
pub(super) type Visit<'a> = dyn FnMut(Piece<'_>) -> Result<Option<i64>, CommandError> + 'a;

/// The same for several topics.
pub(super) type VisitTopics<'a> =
    dyn FnMut(&Topic, Piece<'_>) -> Result<Option<i64>, CommandError> + 'a;

pub(super) struct Reader {
    pub topic: Topic,
    /// The offsets that are left in each partition.
    pub unread: BTreeMap<i32, Range<i64>>,
    /// The partitions in which the last round has passed over deleted records.
    pub skipped: Vec<i32>,
    isolation: Isolation,
    failures: RetryState,
    rounds: usize,
}

/// What a round has met in one topic.
#[derive(Default)]
struct Round {
    has_moved: bool,
    is_stopped: bool,
    failure: Option<ClientError>,
    /// The partitions whose next offset the leader lacks.
    out_of_range: Vec<(i32, ClientError)>,
}

impl Reader {
    pub(super) fn new(
        topic: Topic,
        unread: BTreeMap<i32, Range<i64>>,
        isolation: Isolation,
    ) -> Reader {
        Reader {
            topic,
            unread,
            skipped: Vec::new(),
            isolation,
            failures: RetryState::default(),
            rounds: 0,
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.unread.values().all(Range::is_empty)
    }

    /// The number of offsets that are left.
    pub(super) fn left(&self) -> u64 {
        let lengths = self.unread.values().filter(|it| !it.is_empty());
        lengths
            .map(|it| it.end.abs_diff(it.start))
            .fold(0, u64::saturating_add)
    }

    /// Fetches once from each leader.
    pub(super) fn round(
        &mut self,
        cluster: &mut Cluster,
        visit: &mut Visit<'_>,
    ) -> Result<(), CommandError> {
        read_round(std::slice::from_mut(self), cluster, &mut |_, piece| {
            visit(piece)
        })
    }

    fn take(
        &mut self,
        cluster: &Cluster,
        part: &PartitionData<'_>,
        round: &mut Round,
        visit: &mut VisitTopics<'_>,
    ) -> Result<(), CommandError> {
        let partition = part.partition_index;
        match check(part.error_code, || format!("reading partition {partition}")) {
            Ok(()) => {}
            Err(error) if error.is(ErrorCode::OffsetOutOfRange) => {
                round.out_of_range.push((partition, error))
            }
            Err(error) if cluster.is_retriable_at_leader(&error) => round.failure = Some(error),
            Err(error) => return Err(error.into()),
        }
        let Some(unread) = self.unread.get_mut(&partition) else {
            return Ok(());
        };
        let mut aborted = Aborted::new(part.aborted_transactions.as_deref().unwrap_or_default());
        for batch in intact_batches(partition, part.records.as_ref())? {
            let (header, wanted) = (*batch.header(), unread.clone());
            let has_wanted =
                header.base_offset.get() < wanted.end && wanted.start < header.next_offset().get();
            if aborted.spares(&header) && has_wanted {
                let piece = Piece {
                    partition,
                    batch: &batch,
                    wanted,
                };
                if let Some(next) = visit(&self.topic, piece)? {
                    (unread.start, round.is_stopped) = (next, true);
                    return Ok(());
                }
            }
            let next = header.next_offset().get().min(unread.end);
            round.has_moved |= next > unread.start;
            unread.start = next.max(unread.start);
        }
        Ok(())
    }

    /// Goes on at the start of each partition whose next records were deleted meanwhile.
    fn skip_deleted(
        &mut self,
        cluster: &mut Cluster,
        round: &mut Round,
    ) -> Result<(), CommandError> {
        if round.out_of_range.is_empty() {
            return Ok(());
        }
        let starts = cluster.offsets([&self.topic], EARLIEST)?;
        for (index, error) in round.out_of_range.drain(..) {
            let (name, unread) = (&self.topic.name, self.unread.get_mut(&index));
            let Some((start, unread)) = starts.get(&(name.clone(), index)).zip(unread) else {
                round.failure = Some(leaderless(name, index));
                continue;
            };
            // Otherwise an unclean election has removed the end of the log.
            if *start <= unread.start {
                return Err(error.into());
            }
            let next = unread.end.min(*start);
            let lost = count(next.abs_diff(unread.start));
            terminal::note(format!(
                "{name}-{index}: {lost} records from offset {} on were deleted before they were read.",
                unread.start
            ));
            (unread.start, round.has_moved) = (next, true);
            self.skipped.push(index);
        }
        Ok(())
    }
}

/// Fetches once from each leader, with one request for all topics. The readers must have the same isolation.
pub(super) fn read_round(
    readers: &mut [Reader],
    cluster: &mut Cluster,
    visit: &mut VisitTopics<'_>,
) -> Result<(), CommandError> {
    let Some(first) = readers.first() else {
        return Ok(());
    };
    let (isolation, rotation) = (first.isolation, first.rounds);
    let mut rounds = Vec::from_iter(readers.iter().map(|_| Round::default()));
    let by_leader = group_by_leader(readers, cluster, &mut rounds);
    let is_endless = (readers.iter().flat_map(|it| it.unread.values())).any(|it| it.end == ENDLESS);
    let fetch = Fetch {
        wait_ms: WAIT_MS / by_leader.len().max(1) as i32,
        isolation,
        ..Fetch::AT_ONCE
    };
    for (leader, mut led) in by_leader {
        // A busy partition would otherwise fill every answer.
        let first = if is_endless { rotation % led.len() } else { 0 };
        led.rotate_left(first);
        let request = fetch.request(led.iter().map(|&(at, index)| {
            let Reader { topic, unread, .. } = &readers[at];
            FetchPosition::new(&topic.name, topic.id, index, unread[&index].start)
        }));
        match cluster
            .owner(leader, false)
            .and_then(|it| it.fetch(&request))
        {
            Ok(answer) => take_response(readers, cluster, &answer.read()?, &mut rounds, visit)?,
            Err(error) if cluster.is_retriable(&error) => rounds[led[0].0].failure = Some(error),
            Err(error) => return Err(error.into()),
        }
        if rounds.iter().any(|it| it.is_stopped) {
            return Ok(());
        }
    }
    for (reader, round) in readers.iter_mut().zip(&mut rounds) {
        reader.rounds += 1;
        reader.skip_deleted(cluster, round)?;
    }
    finish_round(readers, cluster, rounds, is_endless)
}

/// The unfinished partitions of each leader, each as the index of its reader and its own index.
fn group_by_leader(
    readers: &mut [Reader],
    cluster: &Cluster,
    rounds: &mut [Round],
) -> BTreeMap<i32, Vec<(usize, i32)>> {
    let mut by_leader = BTreeMap::<_, Vec<_>>::new();
    for (at, reader) in readers.iter_mut().enumerate() {
        reader.skipped.clear();
        for (&index, _) in reader.unread.iter().filter(|it| !it.1.is_empty()) {
            match cluster.leader(&reader.topic, index) {
                Some(leader) => by_leader.entry(leader).or_default().push((at, index)),
                None => rounds[at].failure = Some(leaderless(&reader.topic.name, index)),
            }
        }
    }
    by_leader
}

fn take_response(
    readers: &mut [Reader],
    cluster: &Cluster,
    response: &FetchResponse<'_>,
    rounds: &mut [Round],
    visit: &mut VisitTopics<'_>,
) -> Result<(), CommandError> {
    check(response.error_code, || "reading records".to_owned())?;
    // Depending on its version, a response has either the IDs or the names of the topics.
    let by_id = BTreeMap::from_iter(readers.iter().map(|it| it.topic.id).zip(0..));
    let has_several = readers.len() > 1;
    for of_topic in &response.responses {
        let at = match of_topic.topic_id.is_zero() {
            true => readers
                .iter()
                .position(|it| it.topic.name == of_topic.topic),
            false => by_id.get(&of_topic.topic_id).copied(),
        };
        let Some(at) = at else { continue };
        let (reader, round) = (&mut readers[at], &mut rounds[at]);
        for part in &of_topic.partitions {
            match reader.take(cluster, part, round, visit) {
                Err(error) if has_several => {
                    return Err(CommandError::Usage(format!(
                        "{}: {error}",
                        reader.topic.name
                    )));
                }
                taken => taken?,
            }
            if round.is_stopped {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// After a failure, looks for new leaders. If nothing was read, it first pauses, or gives up.
fn finish_round(
    readers: &mut [Reader],
    cluster: &mut Cluster,
    rounds: Vec<Round>,
    is_endless: bool,
) -> Result<(), CommandError> {
    let has_moved = rounds.iter().any(|it| it.has_moved);
    let mut failure = rounds.into_iter().find_map(|it| it.failure);
    if let Some(unfinished) = readers
        .iter()
        .find(|it| !has_moved && !is_endless && !it.is_done())
    {
        failure.get_or_insert_with(|| {
            ClientError::not_yet(
                format!("reading {} to its end", unfinished.topic.name),
                "its leaders send no more records",
            )
        });
    }
    // The first reader keeps the retry state for all.
    let Some(error) = failure else {
        readers[0].failures = RetryState::default();
        return Ok(());
    };
    if !has_moved {
        cluster.back_off(&mut readers[0].failures, error)?;
    }
    Ok(cluster.refresh(&Vec::from_iter(readers.iter().map(|it| &it.topic)))?)
}
