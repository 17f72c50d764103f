//! Calls to the shard that owns a partition, and its answers.
//!
//! Record bytes are never copied between cores. A produce carries slices of the received frame. A fetch response
//! carries slices of tail buffers and ranges of open files.

#[doc(hidden)]
pub mod envelopes;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use ringlog_metadata::links::status::PartitionStatus;

use crate::base::{
    LeaderEpoch, MonoMs, NodeId, Offset, ProducerEpoch, ProducerId, TopicId, TopicPartition,
};
use crate::calls::share::{Acknowledge, AcquireJob, Leave, ShareResult, ShareWatchJob};
use crate::fetch_session::news::{News, Slot};
use crate::group;
use crate::io::send_queue::Piece;
use crate::log::{JoiningProducer, Ticket};
use crate::partition::Isolation;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_producers::ProducerState;
use crate::protocol::records::{BatchError, EndTxnMarker, ValidBatch};
use crate::quota::limit::Limit;
use crate::share_state::StateError;
use crate::{share_state, transaction};
use envelopes::{Appends, Reads, SharedWatch};

/// A call to the owner of partitions.
pub enum Call {
    /// Append batches.
    Produce(ProduceJob),
    /// The same for a client.
    #[doc(hidden)]
    Appends(Box<Appends>),
    /// Read batches, and wait for them if requested.
    Fetch(FetchJob),
    /// The same for a client.
    #[doc(hidden)]
    Reads(Box<Reads>),
    /// Wait until one of the partitions has new records.
    Watch(WatchJob),
    /// The same for a client.
    #[doc(hidden)]
    SharedWatch(SharedWatch),
    /// Acquire records for a member of a share group.
    ShareAcquire(Box<AcquireJob>),
    /// The same for a session, which then hears of the next change of each share-partition.
    #[doc(hidden)]
    ShareSubscribe(Box<(AcquireJob, Subscription)>),
    /// Wait until a member of a share group may be able to acquire records.
    ShareWatch(ShareWatchJob),
    /// End the locks of a member of a share group.
    ShareAcknowledge(Vec<Acknowledge>),
    /// Release the records of a share session that has ended.
    ShareLeave(Vec<Leave>),
    /// Look up offsets.
    Offsets(Vec<OffsetQuery>),
    /// Look up the ends of leader epochs.
    EpochEnds(Vec<EpochQuery>),
    /// Delete the oldest records.
    DeleteRecords(Vec<DeleteRecords>),
    /// Count the bytes of records.
    Sizes(Vec<SizeQuery>),
    /// Move replicas to other data directories.
    Moves(Vec<MoveReplica>),
    /// End transactions.
    Markers(Vec<TxnMarker>),
    /// List the idempotent producers.
    Producers(Vec<ProducersQuery>),
    /// Look up the state of linked partitions.
    #[doc(hidden)]
    LinkStatuses(Vec<LinkQuery>),
    /// Prepare the first batches of transactions.
    Joins(Vec<JoinTransaction>),
    /// A request to a group coordinator.
    Group(Box<GroupJob>),
    /// A request to a transaction coordinator.
    Transaction(Box<TransactionJob>),
    /// The same, but a coordinator that was loaded later refuses it.
    #[doc(hidden)]
    TransactionInTerm(Box<(Term, TransactionJob)>),
    /// A request to a share coordinator.
    ShareState(Box<ShareStateJob>),
}

/// The answer to a [`Call`], in its order.
pub enum Reply {
    /// For [`Call::Produce`].
    Produce(Vec<ProduceResult>),
    /// For [`Call::Appends`].
    #[doc(hidden)]
    Appends(Box<Appends>),
    /// For [`Call::Fetch`].
    Fetch(FetchResult),
    /// For [`Call::Reads`].
    #[doc(hidden)]
    Reads(Box<Reads>),
    /// For [`Call::Watch`]: new records may have arrived.
    Watch(()),
    /// For [`Call::ShareAcquire`].
    ShareAcquire(Vec<ShareResult>),
    /// For [`Call::ShareSubscribe`]: each result with the time until which its partition may rest.
    #[doc(hidden)]
    ShareSubscribe(Vec<(ShareResult, MonoMs)>),
    /// For [`Call::ShareWatch`].
    ShareWatch(()),
    /// For [`Call::ShareAcknowledge`], when the changes are durable.
    ShareAcknowledge(Vec<Result<(), StateError>>),
    /// For [`Call::ShareLeave`], when the changes are durable.
    ShareLeave(Vec<Result<(), StateError>>),
    /// For [`Call::Offsets`].
    Offsets(Vec<OffsetAnswer>),
    /// For [`Call::EpochEnds`].
    EpochEnds(Vec<EpochAnswer>),
    /// For [`Call::DeleteRecords`]: the log start offsets.
    DeleteRecords(Vec<Result<Offset, ErrorCode>>),
    /// For [`Call::Sizes`]: the partition, and its copy if it moves. `None` if it is not on this shard.
    Sizes(Vec<Option<Vec<SizeAnswer>>>),
    /// For [`Call::Moves`].
    Moves(Vec<ErrorCode>),
    /// For [`Call::Markers`].
    Markers(Vec<ErrorCode>),
    /// For [`Call::Producers`].
    Producers(Vec<Result<Vec<ProducerState>, ErrorCode>>),
    /// For [`Call::LinkStatuses`].
    #[doc(hidden)]
    LinkStatuses(Vec<LinkAnswer>),
    /// For [`Call::Joins`]: a ticket if the batch will be the first one of its transaction.
    Joins(Vec<Result<Option<Ticket>, ErrorCode>>),
    /// For [`Call::Transaction`].
    Transaction(Box<Result<transaction::Response, ErrorCode>>),
    /// For [`Call::Group`].
    Group(Box<Result<group::Response, ErrorCode>>),
    /// For [`Call::ShareState`].
    ShareState(Box<Result<share_state::Response, ErrorCode>>),
}

questions! { Call => Reply;
    ProduceJob: Produce -> Vec<ProduceResult>;
    FetchJob: Fetch -> FetchResult;
    Box<Appends>: Appends -> Box<Appends>;
    Box<Reads>: Reads -> Box<Reads>;
    WatchJob: Watch -> ();
    Box<AcquireJob>: ShareAcquire -> Vec<ShareResult>;
    Box<(AcquireJob, Subscription)>: ShareSubscribe -> Vec<(ShareResult, MonoMs)>;
    ShareWatchJob: ShareWatch -> ();
    Vec<Acknowledge>: ShareAcknowledge -> Vec<Result<(), StateError>>;
    Vec<Leave>: ShareLeave -> Vec<Result<(), StateError>>;
    Vec<OffsetQuery>: Offsets -> Vec<OffsetAnswer>;
    Vec<EpochQuery>: EpochEnds -> Vec<EpochAnswer>;
    Vec<DeleteRecords>: DeleteRecords -> Vec<Result<Offset, ErrorCode>>;
    Vec<SizeQuery>: Sizes -> Vec<Option<Vec<SizeAnswer>>>;
    Vec<MoveReplica>: Moves -> Vec<ErrorCode>;
    Vec<TxnMarker>: Markers -> Vec<ErrorCode>;
    Vec<ProducersQuery>: Producers -> Vec<Result<Vec<ProducerState>, ErrorCode>>;
    Vec<LinkQuery>: LinkStatuses -> Vec<LinkAnswer>;
    Vec<JoinTransaction>: Joins -> Vec<Result<Option<Ticket>, ErrorCode>>;
    Box<TransactionJob>: Transaction -> Box<Result<transaction::Response, ErrorCode>>;
    Box<GroupJob>: Group -> Box<Result<group::Response, ErrorCode>>;
    Box<ShareStateJob>: ShareState -> Box<Result<share_state::Response, ErrorCode>>;
}

impl super::Question for SharedWatch {
    type Call = Call;
    type Reply = Reply;
    type Answer = ();

    fn into_call(self) -> Call {
        Call::SharedWatch(self)
    }

    fn answer(reply: Reply) -> Option<()> {
        <WatchJob as super::Question>::answer(reply)
    }
}

impl super::Question for (Term, TransactionJob) {
    type Call = Call;
    type Reply = Reply;
    type Answer = Box<Result<transaction::Response, ErrorCode>>;

    fn into_call(self) -> Call {
        Call::TransactionInTerm(Box::new(self))
    }

    fn answer(reply: Reply) -> Option<Self::Answer> {
        <Box<TransactionJob> as super::Question>::answer(reply)
    }
}

/// The session that an [`AcquireJob`] reads for.
#[doc(hidden)]
pub struct Subscription {
    pub news: Arc<News>,
    /// The session's number for each item.
    pub slots: Vec<Slot>,
}

/// The life of a coordinator, from its load until it is unloaded. It can span several shards, whose messages order the accesses.
#[doc(hidden)]
#[derive(Clone, Default)]
pub struct Term(Arc<AtomicBool>);

impl Term {
    pub fn end(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn has_ended(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// A request to the group coordinator of one partition of `__consumer_offsets`.
pub struct GroupJob {
    pub partition: TopicPartition,
    pub request: group::Request,
}

/// A request to the transaction coordinator of one partition of `__transaction_state`.
pub struct TransactionJob {
    pub partition: TopicPartition,
    pub request: transaction::Request,
}

/// A request to the share coordinator of one partition of `__share_group_state`.
pub struct ShareStateJob {
    pub partition: TopicPartition,
    pub request: share_state::Request,
}

/// A producer is about to append a batch of a transaction.
#[derive(Clone, Copy)]
pub struct JoinTransaction {
    pub partition: TopicPartition,
    pub producer: JoiningProducer,
    /// The ticket of an earlier answer, once the coordinator has agreed.
    pub confirmed: Option<Ticket>,
}

/// Batches to append.
pub struct ProduceJob {
    /// The request's version, because some rules depend on it.
    pub version: i16,
    /// The request's `acks`.
    pub acks: i16,
    /// How long the client waits for other replicas.
    pub timeout_ms: u64,
    /// True if the request may write to internal topics.
    pub internal_allowed: bool,
    /// The batches, one for each partition.
    pub items: Vec<ProduceItem>,
}

/// One partition's records.
pub struct ProduceItem {
    pub partition: TopicPartition,
    /// The received records, as a slice of the frame.
    pub records: Bytes,
    /// The result of the batch's check, if it was checked already.
    pub checked: Option<Box<Checked>>,
}

/// A batch that may be appended, with its bytes, or the error.
pub type Checked = Result<(ValidBatch, Bytes), BatchError>;

/// The result of one [`ProduceItem`].
#[derive(Clone, Debug)]
pub struct ProduceResult {
    pub error: ErrorCode,
    /// The offset of the first record, or -1.
    pub base_offset: i64,
    /// The log append time, or -1 if the topic uses the producer's clock.
    pub log_append_time_ms: i64,
    /// The partition's first offset, or -1.
    pub log_start_offset: i64,
    /// The refused records (KIP-467).
    pub record_errors: Vec<(i32, Option<String>)>,
    /// The error message.
    pub message: Option<String>,
    /// The limit that has rejected the batch's producer.
    pub limit: Option<Limit>,
}

impl ProduceResult {
    pub fn failed(error: ErrorCode) -> ProduceResult {
        ProduceResult {
            error,
            base_offset: -1,
            log_append_time_ms: -1,
            log_start_offset: -1,
            record_errors: Vec::new(),
            message: None,
            limit: None,
        }
    }
}

/// Partitions to read, in the order of the request.
#[derive(Clone)]
pub struct FetchJob {
    /// The partitions to read.
    pub items: Vec<FetchItem>,
    /// The maximum number of record bytes in total. Only the first batch may exceed it.
    pub max_bytes: usize,
    /// Wait until this number of bytes is available.
    pub min_bytes: usize,
    /// The latest time for the answer. `None` means at once.
    pub deadline: Option<MonoMs>,
    /// True if only records of completed transactions may be read.
    pub read_committed: bool,
    /// True if the client does not wait for more data. It then gets only records that were appended before its request,
    /// as in Kafka.
    pub is_impatient: bool,
    /// The follower that fetches, if the client is a broker.
    pub follower: Option<Follower>,
    /// The consumer's rack, if it should read from the closest replica.
    pub rack: Option<Arc<str>>,
}

impl FetchJob {
    /// A read of the broker's own, which does not wait.
    #[doc(hidden)]
    pub fn of_one(
        partition: TopicPartition,
        offset: Offset,
        max_bytes: usize,
        read_committed: bool,
    ) -> FetchJob {
        FetchJob {
            items: vec![FetchItem {
                partition,
                offset,
                max_bytes,
                current_leader_epoch: -1,
                last_fetched_epoch: -1,
                log_start: Offset(-1),
            }],
            max_bytes,
            min_bytes: 0,
            deadline: None,
            read_committed,
            is_impatient: false,
            follower: None,
            rack: None,
        }
    }
}

/// A broker that fetches as a follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Follower {
    pub node: NodeId,
    /// The epoch of the broker's registration, or -1 from a release that does not send it.
    pub broker_epoch: i64,
}

/// One partition to read.
#[derive(Clone, Copy)]
pub struct FetchItem {
    pub partition: TopicPartition,
    pub offset: Offset,
    /// The maximum number of bytes.
    pub max_bytes: usize,
    /// The leader epoch that the client knows, or -1.
    pub current_leader_epoch: i32,
    /// The epoch of the last record that the client has, or -1.
    pub last_fetched_epoch: i32,
    /// The start of a follower's log, or -1.
    pub log_start: Offset,
}

/// The records of a fetch.
pub struct FetchResult {
    /// A part for each item.
    pub parts: Vec<FetchPart>,
}

impl FetchResult {
    /// Bytes of records in all parts.
    pub fn record_bytes(&self) -> usize {
        self.parts.iter().map(|part| part.record_bytes).sum()
    }

    /// True if the response must not wait for more data.
    pub fn is_urgent(&self) -> bool {
        self.parts.iter().any(FetchPart::is_urgent)
    }
}

/// The records of one partition.
pub struct FetchPart {
    pub error: ErrorCode,
    /// The high watermark, or -1.
    pub high_watermark: i64,
    /// The last stable offset, or -1.
    pub last_stable_offset: i64,
    /// The first offset that the partition has, or -1.
    pub log_start_offset: i64,
    /// The epoch and end offset from which the client's log differs (KIP-595).
    pub diverging: Option<(LeaderEpoch, Offset)>,
    /// The records, in memory or in files.
    pub pieces: Vec<Piece>,
    /// The number of record bytes.
    pub record_bytes: usize,
    /// The aborted transactions in the range, for `read_committed`: producers and first offsets.
    pub aborted: Vec<(ProducerId, Offset)>,
    /// True if the partition was refused before the read. Kafka then returns an empty list of aborted transactions.
    pub unread: bool,
    /// The leader, if the client has asked another node.
    pub leader: Option<(NodeId, LeaderEpoch)>,
    /// The follower from which the consumer should read on (KIP-392).
    pub closest: Option<NodeId>,
}

impl FetchPart {
    /// True if the client has to read somewhere else.
    pub fn redirects(&self) -> bool {
        self.diverging.is_some() || self.closest.is_some()
    }

    /// True if the response with this part must not wait for more data.
    #[doc(hidden)]
    pub fn is_urgent(&self) -> bool {
        !self.error.is_none() || self.redirects()
    }

    pub fn failed(error: ErrorCode) -> FetchPart {
        FetchPart {
            error,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            diverging: None,
            pieces: Vec::new(),
            record_bytes: 0,
            aborted: Vec::new(),
            unread: false,
            leader: None,
            closest: None,
        }
    }
}

/// Partitions to watch.
pub struct WatchJob {
    /// The partitions, each with the offset after the last known records.
    pub seen: Vec<(TopicPartition, Offset)>,
    /// The broker that fetches as a follower. For it, records count that are not committed yet.
    pub follower: Option<Follower>,
    /// The latest time to wait for.
    pub deadline: MonoMs,
}

/// The latest offset.
pub const LATEST_TIMESTAMP: i64 = -1;
/// The earliest offset.
pub const EARLIEST_TIMESTAMP: i64 = -2;
/// The record with the largest timestamp.
pub const MAX_TIMESTAMP: i64 = -3;
/// The earliest offset on local disk.
pub const EARLIEST_LOCAL_TIMESTAMP: i64 = -4;
/// The latest offset in tiered storage.
pub const LATEST_TIERED_TIMESTAMP: i64 = -5;
/// The earliest offset not yet in tiered storage.
pub const EARLIEST_PENDING_UPLOAD_TIMESTAMP: i64 = -6;

/// One lookup of ListOffsets.
#[derive(Clone, Copy)]
pub struct OffsetQuery {
    pub partition: TopicPartition,
    /// A timestamp, or one of the protocol's negative values, such as [`LATEST_TIMESTAMP`].
    pub timestamp: i64,
    /// The leader epoch that the client knows, or -1.
    pub current_leader_epoch: i32,
    /// The records that count.
    pub isolation: Isolation,
}

/// The answer to an [`OffsetQuery`].
#[derive(Clone, Copy, Debug)]
pub struct OffsetAnswer {
    pub error: ErrorCode,
    /// The record's timestamp, or -1.
    pub timestamp: i64,
    /// The offset, or -1.
    pub offset: i64,
    /// The leader epoch of that offset, or -1.
    pub leader_epoch: i32,
}

impl OffsetAnswer {
    /// An answer without an offset.
    pub fn none(error: ErrorCode) -> OffsetAnswer {
        OffsetAnswer {
            error,
            timestamp: -1,
            offset: -1,
            leader_epoch: -1,
        }
    }
}

/// One lookup of OffsetForLeaderEpoch.
#[derive(Clone, Copy)]
pub struct EpochQuery {
    pub partition: TopicPartition,
    /// The leader epoch that the client knows, or -1.
    pub current_leader_epoch: i32,
    /// The requested epoch.
    pub leader_epoch: i32,
}

/// The answer to an [`EpochQuery`].
#[derive(Clone, Copy, Debug)]
pub struct EpochAnswer {
    pub error: ErrorCode,
    /// The largest epoch that is not above the requested one, or -1.
    pub leader_epoch: i32,
    /// Its end offset, or -1.
    pub end_offset: i64,
}

/// A deletion of a partition's oldest records.
#[derive(Clone, Copy)]
pub struct DeleteRecords {
    pub partition: TopicPartition,
    /// Delete the records before this offset. `None` means the high watermark.
    pub before: Option<Offset>,
    /// The latest time for the followers to do the same.
    pub deadline: MonoMs,
}

/// A lookup of the size of a partition.
#[derive(Clone, Copy)]
pub struct SizeQuery(pub TopicPartition);

/// The size of a partition's files in one data directory.
#[derive(Clone, Copy)]
pub struct SizeAnswer {
    /// The id of the data directory.
    pub log_dir: TopicId,
    pub bytes: u64,
    /// True for a copy that will replace the partition.
    pub is_future: bool,
    /// The number of records that the copy lacks.
    pub offset_lag: i64,
}

/// A move of a replica to another data directory.
#[derive(Clone, Copy)]
pub struct MoveReplica {
    pub partition: TopicPartition,
    /// The id of the data directory.
    pub to: TopicId,
}

/// The end of a producer's transaction in a partition.
#[derive(Clone, Copy)]
pub struct TxnMarker {
    pub partition: TopicPartition,
    pub producer: ProducerId,
    pub epoch: ProducerEpoch,
    pub marker: EndTxnMarker,
    /// True if the producer's earlier records must have an older epoch.
    pub needs_new_epoch: bool,
}

/// A lookup of the idempotent producers of a partition.
#[derive(Clone, Copy)]
pub struct ProducersQuery(pub TopicPartition);

/// A lookup of the state of a partition that a cluster link copies or has copied.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct LinkQuery(pub TopicPartition);

/// The answer to a [`LinkQuery`]. It is an error unless the shard leads the partition.
#[doc(hidden)]
pub type LinkAnswer = Result<PartitionStatus, ErrorCode>;
