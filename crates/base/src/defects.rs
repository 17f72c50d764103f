//! Defects that a simulation switches on, to prove that it would find them. Unit tests switch them on, too.
//! An optimised build without the feature `sim` has none, and the compiler removes the checks.

macro_rules! defects {
    ($($name:ident: $text:literal;)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Defect {
            $(#[doc = $text] $name,)*
        }

        impl Defect {
            pub const ALL: &[Defect] = &[$(Defect::$name,)*];
        }
    };
}

defects! {
    AckBeforeSync: "A produce with `acks=all` is answered when its batch is written.";
    ReadBeforeSync: "The high watermark moves when records are written, not when they are synced.";
    ReadPastWatermark: "A read from a file ends where the written records end.";
    SyncCoversLaterWrites: "A sync counts for writes that ended while it ran.";
    DurableWriteCoversAll: "A durable write to a segment counts for earlier pages that were not synced.";
    FailedSyncIsRetried: "After a failed sync, the partition syncs again and believes the result.";
    DuplicateIsNotAwaited: "A duplicate is answered before the batch that it repeats is safe.";
    NewSegmentIsNotSynced: "The name of a new segment is not synced.";
    RecoveredIsNotSynced: "Recovery serves what it has read without a sync.";
    RecoveryForgetsProducers: "Recovery forgets the sequence numbers of idempotent producers.";
    EpochStays: "A start does not raise the leader epochs.";
    DeletionByName: "A deletion removes the directory with its topic's name, whoever has it now.";
    OffsetsByName: "Committed offsets belong to whichever topic has the name at the start.";
    LateMembersExpire: "A group member expires although its heartbeat has arrived.";
    ProposedDoNotCount: "The high watermark does not wait for replicas that are proposed for the ISR.";
    LeavingDoNotCount: "The high watermark no longer waits for replicas that should leave the ISR, before the controller agrees.";
    JoinBeforeEpochStart: "A follower joins the ISR before it has reached the start of the leader's epoch.";
    JoinBeforeWatermark: "A follower joins the ISR before it has reached the high watermark.";
    WatermarkMovesAlone: "The high watermark moves while the ISR is smaller than `min.insync.replicas`.";
    MinInsyncIsIgnored: "`acks=all` succeeds with fewer replicas than `min.insync.replicas`.";
    OldBrokersCount: "A leader ignores the broker epochs of fetches, so those from before a restart count.";
    OldLeadersCount: "Leaders and followers of different epochs exchange records.";
    CutByLeaderOnly: "A follower truncates its log without a look at its own epochs.";
    EpochStartIsForgotten: "A leader knows the start of its epoch only with its first record.";
    LeaderCommitsAlone: "The high watermark does not wait for followers.";
    FetchBeforeSync: "A follower fetches again before its records are synced.";
    FollowersForgetProducers: "Followers do not note the sequence numbers of idempotent producers.";
    WaitersOutliveTheRole: "Requests that wait for the high watermark still wait after the end of the leadership.";
    BatchesOvertake: "A leader that does not know a producer stores a batch after one that was rejected.";
    TxnIndexesAreTrusted: "Recovery loads a `.txnindex` without comparing its checksum.";
    StaleAbortsCount: "A log that begins anew keeps its aborted transactions, and compaction waits for their markers.";
    OrphansCount: "Recovery loads the aborted transactions of deleted segments, and compaction waits for their markers.";
    CutKeepsProducers: "A follower that is cut to its leader's log start keeps the producers of its own records below it.";
    RepairKeepsPrefix: "The repair of a compacted log keeps the records before the damage.";
    AbsenceKeepsPrefix: "A follower of a compacted log keeps its records after an absence longer than `delete.retention.ms`.";
    RepairedStaysUncleanable: "A log whose compaction has failed is not compacted after its repair.";
    UnsentRecordsRest: "A fetch session waits for news of a partition whose records did not fit into the response.";
    CommitsAreNoNews: "A partition does not tell fetch sessions that its high watermark has moved.";
    JournalIsNotSynced: "An entry of the journal counts as durable when it is written.";
    JournalSyncsLastBlockOnly: "A durable write to the journal counts for earlier blocks that were not synced.";
    JournalLeavesGap: "An entry begins where the written part of the segment ends, not the synced one.";
    CheckpointIsNotSynced: "A file of the journal is used again once its records are written to their segments.";
    FailedPartitionsFreeTheJournal: "The journal gives up the entries of a partition that cannot write its segment.";
    TruncationKeepsEntries: "A truncation does not wait until the journal has given up the partition's entries.";
    TornBlocksCount: "A replay does not verify the checksums of blocks.";
    EarlierLapsCount: "A replay takes blocks from earlier uses of a file.";
    ReplayPassesHoles: "A replay takes blocks after one that a power cut has lost.";
    ReplayIsNotSynced: "A replay removes the journal before the segments are synced.";
    ReplayIntoSealed: "A replay also writes to segments that are sealed, and may be compacted.";
    EvictedAbortsAreSkipped: "A search for aborted transactions leaves out those that only the files have.";
    TruncationLosesEvictedAborts: "A truncation makes a sealed segment the active one without loading its aborted transactions.";
    WaypointsLackAborts: "A waypoint leaves out the transactions that were aborted before it.";
    ReplayCreatesNoFiles: "A replay leaves out the records of a partition that had no files yet.";
    DeletionKeepsFirstEntries: "A deletion leaves the entries from which a replay creates the partition.";
    TakenNameLosesRecords: "A start does not give a replayed partition the name that a deleted topic still had.";
    TrimBeforeFiles: "DeleteRecords stores a log start offset before the partition has its files.";
    HandoverKeepsEntries: "A partition moves to another core while the journal of the old one has its records.";
    ReportBeforeSync: "A follower in a stream reports records that are not synced.";
    JournalNeedsNoSpace: "The journal takes records for which their segment has no space yet.";
    MoveKeepsEntries: "A partition moves to another data directory while the journal of the old one has its records.";
    ReplayPassesDamage: "A replay goes on although a durable block is damaged.";
    ReplayMissesFiles: "A replay goes on although a file of the journal is missing.";
    ReplayMissesFolder: "A start goes on although the journal's folder is missing.";
    MissingIsDeleted: "A replay takes a partition without a directory for deleted.";
    MissingIsSealed: "A replay takes a newest segment that is missing for a sealed one.";
    ReplayOverwritesOthers: "A replay writes an entry over another intact batch.";
    ReplayLeavesGap: "A replay writes entries to a segment that lacks the batch before them.";
    EntriesProveNothing: "A replay does not raise the recovery points.";
    VoteIsForgotten: "A controller keeps its epoch on disk, but not its vote.";
    BatchesAreConfirmedEarly: "A controller confirms batches of the metadata log before it has written them.";
    EmptyVotersCount: "A controller with an empty directory votes at once.";
    GuestsNeedNoCommit: "A controller that was emptied votes once it has caught up, before the others have committed without it.";
    VotersChangeTogether: "A leader changes the voters before the last change is committed.";
    MetadataIsNotSynced: "A controller does not sync the batches of the metadata log.";
    AnswersBeforeCommit: "The active controller answers before its decision is committed.";
    EmptyNodesFoundAlone: "A controller with an empty directory founds a cluster although others have data.";
    AnyReplicaIsElected: "A controller elects replicas that are neither in sync nor eligible.";
    EveryLeaverIsEligible: "A replica that leaves the ISR is eligible even if the high watermark still moves.";
    StaleProposalsCount: "A controller takes a new ISR whatever its leader and its epochs are.";
    LaterAbortsAreMissed: "A read of remote records looks for their markers only in their own segment.";
    HeirsLackProducers: "A follower that begins after a remote segment does not take its producers.";
    FailedCopiesCount: "A copy to remote storage is recorded as finished although it has failed.";
    DivergedLogsFollow: "A controller or a broker follows a leader whose metadata log lacks records that it knows as committed.";
    FoundingIgnoresCalls: "Empty controllers found a cluster although nodes of an existing cluster call them.";
    RecoveryDoesNotFence: "The voters from before a recovery of the quorum keep their votes.";
    TimeoutsIgnoreSyncs: "The timeouts of elections do not grow with the duration of a sync.";
    EmptyReplicasLead: "A replica whose data directory is missing may lead without its records.";
    RolledBackReplicasLead: "A broker does not notice that a data directory is older than its last start.";
    CrashedReplicasWait: "After a crash of all brokers, replicas with synced files are not elected.";
    ElectionsIgnoreLogEnds: "An election after a crash takes the first replica, not the most complete log.";
    AbsentReplicasTimeOut: "An election after a crash waits only a few seconds for the replicas whose brokers are down.";
    OnlyInSyncReplicasAreAwaited: "An election after a crash does not wait for the replicas that had left the ISR.";
    LastInSyncIsNotCompared: "Without eligible leaders, the last member of the ISR leads at once after a crash.";
    EmptyLeadersTrustTheirEnd: "The leader of a tiered partition without local records takes writes before it has read the index.";
    FullFollowersKeepTheirLogs: "A follower on a full disk keeps a log whose committed records the leader has deleted.";
    StuckSegmentsNeverExpire: "Retention waits until the end of a segment is committed, although full disks prevent that.";
    GapsNeedALeader: "A segment that has vanished with all its files counts as lost only if another broker leads at the start.";
    LocalGoesUnchecked: "A local segment is deleted without a check that its copy is still in the store.";
    UnknownTopicsAreDeleted: "The remote segments of a topic that the metadata does not know are deleted.";
    UnrecordedUploadsAreDeleted: "An upload without a manifest is deleted although no record says that it was abandoned.";
    ClonesDeleteObjects: "A copy of a data directory deletes the remote objects of its original.";
    DeposedLeadersDelete: "A leader applies remote retention without asking the controller whether it still leads.";
    StraysAreNotRestored: "A stray directory stays aside although the metadata has its partition again.";
    FollowersDoNotGreet: "Controllers that follow do not call each other, so they take a clone for the voter.";
    ClonesDeposeLeaders: "Followers take a call from a clone of their leader for the leader's restart.";
    SlowSyncsAreNeverForgotten: "An idle controller does not notice that its disk is fast again.";
    LaterEpochsWin: "An election after a crash prefers a replica with a later epoch, although it lacks committed records.";
    LastInSyncIsTrusted: "Without eligible leaders, a rolled-back replica leads because it is the last member of the ISR.";
    LostIndexRaisesStart: "The log start moves over remote records that the index lacks, without a listing of the store.";
    UnprovenStoresRaiseStart: "The log start moves over remote records that a store at a new address lacks.";
    OrphansAreDeletedAtOnce: "An incomplete upload is deleted when it is first found, without a report and a delay.";
    RecoveryReusesProducerIds: "A recovered quorum continues after the last producer id that its survivor knows.";
    FloodsAreAdmitted: "A leader admits new producers beyond its limits.";
    EvictedProducersRepeat: "A replica stores the retry of a producer that it has evicted.";
    SnapshotsLackEvictions: "A restart forgets that producers were evicted.";
    LostMarkersCommit: "A record counts as committed if the segment with its marker is lost.";
    FirstMinInsyncStays: "The cluster keeps its first `min.insync.replicas`, whatever the brokers' files say later.";
    OneBrokerRaisesMinInsync: "The highest `min.insync.replicas` of any broker applies to the cluster.";
    CoordinatorsAskNoFollower: "A coordinator serves its state without asking its followers for a successor.";
    CoordinatorsIgnoreEligible: "A coordinator overlooks that an eligible leader replica may have succeeded it.";
    ConnectionMovesMidRequest: "A connection moves to another core without waiting for its requests in flight.";
    ConnectionLeavesUnreadBytes: "A connection moves to another core without the bytes that it has received.";
    ConnectionLeavesFetchSession: "A connection moves to another core without its fetch session.";
    CallsOvertakeHandover: "The new owner of a partition serves calls before the partition has arrived.";
    HandoverDropsShareLocks: "A partition moves to another core without the records that share groups have in flight.";
    HandoverIgnoresShareWrites: "A partition moves to another core while one of its share-partitions writes its state.";
    HandoverDropsCoordinatorWrites: "A coordinator that moves to another core never learns the results of its last writes.";
    HandoverDropsEndings: "A coordinator that moves to another core never learns that the markers in flight are written.";
    HandoverDropsWaitingRequests: "A coordinator moves to another core without the requests that wait for its answer.";
    HandoverExpiresMembers: "A group member expires while a handover holds its heartbeat.";
    LinkedLeaderNotesItsEpoch: "The leader of a linked partition records its own epoch, as every other leader does.";
    LinkIgnoresDivergence: "A link does not compare the epochs of its copy with the source's.";
    LinkFillsGapsAtOnce: "A link fills the offsets that its source has deleted before the followers were compared with its log.";
    LinkKeepsProducerIds: "A link copies producer ids unchanged.";
    PromotionLeavesOpen: "A promotion does not abort the transactions that are open at the end of the copy.";
    WritesPassPromotion: "A leader takes writes before the batches of its promotion are committed.";
}

impl Defect {
    /// The defects of a quorum of controllers, which has a simulation of its own.
    #[doc(hidden)]
    pub const OF_QUORUMS: &[Defect] = &[
        Defect::VoteIsForgotten,
        Defect::BatchesAreConfirmedEarly,
        Defect::EmptyVotersCount,
        Defect::GuestsNeedNoCommit,
        Defect::VotersChangeTogether,
    ];

    /// The defects of a controller's files, answers and decisions.
    #[doc(hidden)]
    pub const OF_CONTROLLERS: &[Defect] = &[
        Defect::MetadataIsNotSynced,
        Defect::AnswersBeforeCommit,
        Defect::EmptyNodesFoundAlone,
        Defect::AnyReplicaIsElected,
        Defect::EveryLeaverIsEligible,
        Defect::StaleProposalsCount,
    ];

    /// The defects of replication. A single node does not show them.
    pub const OF_CLUSTERS: &[Defect] = &[
        Defect::ProposedDoNotCount,
        Defect::LeavingDoNotCount,
        Defect::JoinBeforeEpochStart,
        Defect::JoinBeforeWatermark,
        Defect::WatermarkMovesAlone,
        Defect::MinInsyncIsIgnored,
        Defect::OldBrokersCount,
        Defect::OldLeadersCount,
        Defect::CutByLeaderOnly,
        Defect::EpochStartIsForgotten,
        Defect::LeaderCommitsAlone,
        Defect::FetchBeforeSync,
        Defect::FollowersForgetProducers,
        Defect::WaitersOutliveTheRole,
        Defect::BatchesOvertake,
        Defect::TxnIndexesAreTrusted,
        Defect::StaleAbortsCount,
        Defect::OrphansCount,
        Defect::CutKeepsProducers,
        Defect::RepairKeepsPrefix,
        Defect::AbsenceKeepsPrefix,
        Defect::TruncationKeepsEntries,
        Defect::HandoverKeepsEntries,
        Defect::ReportBeforeSync,
    ];
}

/// True if this simulation has the defect.
#[cfg(not(any(debug_assertions, feature = "sim")))]
pub const fn has(_defect: Defect) -> bool {
    false
}

/// True if this simulation has the defect.
#[cfg(any(debug_assertions, feature = "sim"))]
pub fn has(defect: Defect) -> bool {
    PRESENT.get() == Some(defect)
}

#[cfg(any(debug_assertions, feature = "sim", feature = "testing"))]
thread_local! {
    static PRESENT: std::cell::Cell<Option<Defect>> = const { std::cell::Cell::new(None) };
}

/// Switches a defect on for this thread. A simulation has only one.
#[cfg(any(debug_assertions, feature = "sim", feature = "testing"))]
#[doc(hidden)]
pub fn switch_on(defect: Defect) {
    PRESENT.set(Some(defect));
}

/// True if a test fails with the defect.
#[cfg(any(debug_assertions, feature = "sim", feature = "testing"))]
#[doc(hidden)]
pub fn is_found(defect: Defect, test: impl FnOnce() + std::panic::UnwindSafe) -> bool {
    switch_on(defect);
    let has_failed = std::panic::catch_unwind(test).is_err();
    PRESENT.set(None);
    has_failed
}
