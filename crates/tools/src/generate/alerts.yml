# Alert rules for Ringlog, from `ringlog generate alerts`. Name this file in rule_files of prometheus.yml.
groups:
  - name: ringlog
    rules:
      - alert: RinglogDown
        expr: up == 0 and on (job, instance) present_over_time(ringlog_build_info[1d])
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The broker {{ $labels.instance }} is not responding"
          description: Check whether the process is running, and read the end of its log.

      - alert: RinglogNeverUp
        # Only the name of its job tells that a target without an answer is Ringlog.
        expr: up{job=~".*ringlog.*"} == 0 unless on (job, instance) present_over_time(ringlog_build_info[1d])
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The node {{ $labels.instance }} has not come up"
          description: Request /health/ready on the node's admin port, and read the end of its log. Both say what the node is waiting for.

      - alert: RinglogNoController
        expr: ringlog_metadata_age_seconds > 10
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has had no contact with an active controller for {{ $value | humanizeDuration }}"
          description: Failed partition leaders cannot be replaced. Do not stop any node. Start the missing controllers, or fix this node's network.

      - alert: RinglogControllerDown
        expr: ringlog_quorum_silent_voters > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} controllers are down"
          description: Run ringlog cluster to see which controllers are down, and start them. Until they are back, do not stop another controller.

      - alert: RinglogBrokerFenced
        expr: max by (job) (ringlog_cluster_fenced_brokers) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers are down"
          description: Run ringlog cluster to see which brokers are down, and start them. If a broker is permanently lost, use ringlog cluster drain and ringlog cluster remove.

      - alert: RinglogPartitionsOffline
        expr: sum without (shard) (ringlog_partitions_offline) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions are offline on {{ $labels.instance }}"
          description: A disk has failed, or files are corrupt. The broker's log names the files. Repair the disk or the files, then restart the broker.

      - alert: RinglogPartitionsWithoutLeader
        expr: max by (job) (ringlog_cluster_leaderless_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: Run ringlog cluster to see which brokers are down, and start them.

      - alert: RinglogTooFewReplicas
        expr: sum without (shard) (ringlog_under_min_isr_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} reject writes with acks=all"
          description: Fewer replicas are in sync than min.insync.replicas. Start the missing brokers.

      - alert: RinglogUnderReplicated
        expr: sum without (shard) (ringlog_under_replicated_partitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} are under-replicated"
          description: A follower is stopped, is lagging, or is still copying data to a new disk. Read its log. Until it has caught up, do not stop another broker.

      - alert: RinglogRecordsDamaged
        expr: sum without (shard) (ringlog_damaged_partitions) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have corrupt records"
          description: The broker's log names the files. Replace the disk.

      - alert: RinglogCannotCompact
        expr: sum without (shard) (ringlog_uncleanable_partitions) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} cannot be compacted"
          description: A segment is corrupt, so the partitions keep growing. A cluster repairs the segment automatically. On a single node, stop the broker and restore the file that its log names.

      - alert: RinglogGroupsUnavailable
        expr: sum without (shard) (ringlog_unreadable_coordinators) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot read the offsets of some groups"
          description: The affected groups cannot consume. Find the reason in the broker's log. The broker keeps retrying.

      - alert: RinglogDiskFull
        expr: ringlog_partitions_out_of_space > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} are out of disk space"
          description: The broker rejects writes to these partitions. Free disk space or shorten the retention. The broker resumes without a restart.

      - alert: RinglogDiskNearlyFull
        expr: ringlog_disk_free_bytes / ringlog_disk_size_bytes < 0.15
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          description: Add disk space or shorten the retention. Run ringlog topic to see the size of each topic.

      - alert: RinglogDiskFillsUp
        expr: predict_linear(ringlog_disk_free_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full within six hours"
          description: Find the topic that is growing, on the dashboard or with ringlog topic.

      - alert: RinglogCannotCopy
        expr: sum without (shard) (ringlog_remote_failing_partitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} cannot use remote storage"
          description: Segments stay on the local disk, which will fill up. Find the reason in the broker's log, and run ringlog check to test access to the store.

      - alert: RinglogCannotReadRemote
        expr: sum without (shard) (rate(ringlog_remote_failed_loads_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read old records from remote storage"
          description: The store is unreachable, or an object is corrupt. The broker's log names the segment and the reason.

      - alert: RinglogDiskHangs
        expr: ringlog_disk_waiting_seconds > 10
        labels: { severity: critical }
        annotations:
          summary: "A disk write on {{ $labels.instance }} has been pending for {{ $value | humanizeDuration }}"
          description: Check the kernel log for disk errors. In a cluster, stop this broker so that other brokers take over its partitions.

      - alert: RinglogCoreHangs
        expr: ringlog_shard_responsive == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Core {{ $labels.shard }} of {{ $labels.instance }} is not responding"
          description: The partitions and groups on this core are unavailable. Check whether the host is overloaded. If the host is idle, restart the broker and report a bug.

      - alert: RinglogProduceSlow
        expr: histogram_quantile(0.99, rate(ringlog_request_seconds_bucket{api="Produce"}[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "1% of the produce requests on {{ $labels.instance }} take more than {{ $value | humanizeDuration }}"
          description: On the dashboard, compare the stages of Produce requests with the fdatasync latency to see whether the disk is the cause.

      - alert: RinglogRequestsFail
        expr: rate(ringlog_request_errors_total{error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|CORRUPT_MESSAGE|REQUEST_TIMED_OUT"}[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails {{ $labels.api }} requests with {{ $labels.error }}"
          description: Find the cause in the broker's log.

      - alert: RinglogLimitNear
        expr: ringlog_limit_used / ringlog_limit_max >= 0.7
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its {{ $labels.limit }} limit"
          description: The broker's log names the largest user and the setting to raise. For memory, see ringlog_memory_bytes.

      - alert: RinglogLimitReached
        expr: increase(ringlog_limit_refusals_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Clients of {{ $labels.instance }} have reached its {{ $labels.limit }} limit"
          description: The broker's log names the client, the effect and the setting to raise.

      - alert: RinglogGroupLags
        # The groups that hold the progress of dead letters and redrives lag by design.
        expr: ringlog_group_lag_seconds{group!~"ringlog-(dead-letters|redrive) .*"} > 300 and ringlog_group_lag_records > 100
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: Run ringlog group NAME to see which partitions lag. Start the group's consumers, or add more. If the group is no longer used, delete it.

      - alert: RinglogGroupLagUnknown
        # RinglogGroupLags cannot see these partitions, however far behind the group is.
        expr: ringlog_group_lag_unknown_partitions{group!~"ringlog-(dead-letters|redrive) .*"} > 0 or ringlog_share_lag_unknown_partitions > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The lag of the group {{ $labels.group }} is unknown in {{ $value }} partitions of {{ $labels.topic }}"
          description: This does not mean that the group is behind. Run ringlog group NAME. If it shows every lag and the cluster still has Kafka brokers or earlier Ringlog releases, silence this alert until they are replaced. If a partition has no offset, check whether its consumer should commit. If its end is unknown, run ringlog status.

      - alert: RinglogGroupRebalancesOften
        expr: changes(ringlog_group_rebalances_total[15m]) > 5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.group }} keeps rebalancing"
          description: Read the log of the group's coordinator. It records the reason for each rebalance.

      - alert: RinglogTransactionHangs
        expr: ringlog_late_transaction_partitions > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A transaction is hanging in {{ $value }} partitions on {{ $labels.instance }}"
          description: Consumers with read_committed cannot read past the transaction. Find it with ringlog txn hanging, and abort it with ringlog txn abort.

      - alert: RinglogDeadLettersDropped
        expr: sum without (shard) (increase(ringlog_dropped_dead_letters_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Share groups on {{ $labels.instance }} skip records without writing them to their dead-letter topic"
          description: The group's dead-letter topic was removed from its settings while records waited for it. The broker's log has their offsets.

      - alert: RinglogDeadLettersStalled
        expr: sum without (shard) (ringlog_stalled_share_partitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Share groups on {{ $labels.instance }} cannot write to their dead-letter topic"
          description: Find the reason in the broker's log. Correct the settings of the group or of its dead-letter topic.

      - alert: RinglogRestartsOften
        expr: changes(process_start_time_seconds[30m]) > 2 and on (job, instance) ringlog_build_info
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in 30 minutes"
          description: Read the node's log just before each restart, and check the kernel log for out-of-memory (OOM) kills.

      - alert: RinglogCertificateExpires
        expr: min without (listener) (ringlog_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A TLS certificate ({{ $labels.certificate }}) of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace the key and certificate files. The node needs no restart.

      - alert: RinglogCertificateRejected
        expr: max without (listener) (ringlog_certificate_rejected) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has rejected a changed TLS certificate or truststore"
          description: Run ringlog status, or read the node's log. Correct the files before the node restarts, because a start loads them as they are.

      - alert: RinglogLinkCannotCopy
        expr: ringlog_link_faulty_partitions > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The link {{ $labels.link }} cannot copy {{ $value }} partitions on {{ $labels.instance }} ({{ $labels.fault }})"
          description: Run ringlog link show NAME. It says why each partition has stopped, and what to do.

      - alert: RinglogLinkLostOffsets
        # The count stays until a restart, and a loss can precede the first scrape.
        expr: ringlog_link_lost_offsets > (ringlog_link_lost_offsets offset 1h or ringlog_link_lost_offsets * 0)
        labels: { severity: critical }
        annotations:
          summary: "The source of the link {{ $labels.link }} has deleted {{ $value }} offsets before {{ $labels.instance }} could copy them"
          description: The copy lacks these records. Run ringlog link show NAME to find the topics. Raise their retention at the source, or make the link faster.

      - alert: RinglogLinkLags
        expr: ringlog_link_lag_seconds > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The link {{ $labels.link }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: A failover would lose the records of this time. Run ringlog link show NAME. Resume the link if it is paused, or raise its rate or its connections.

      - alert: RinglogLinkLagUnknown
        # After an election, RinglogLinkLags cannot see the topics of these partitions, however far behind they are.
        expr: ringlog_link_unknown_lag_partitions > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The lag of the link {{ $labels.link }} is unknown in {{ $value }} partitions on {{ $labels.instance }}"
          description: The broker does not hear from the source about these partitions. Run ringlog link show NAME to see whether they are paused or have a fault.

      - alert: RinglogLinkOffsetsStale
        expr: ringlog_link_sync_age_seconds{what="offsets"} > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The group offsets that the link {{ $labels.link }} has copied are {{ $value | humanizeDuration }} old"
          description: After a failover, consumers would repeat the records of this time. Offsets wait for their records, so run ringlog link show NAME, and look for a topic that lags.

      - alert: RinglogLinkProblems
        expr: ringlog_link_problems > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The link {{ $labels.link }} has {{ $value }} problems of the kind {{ $labels.kind }}"
          description: Run ringlog link show NAME. It lists each problem with its topic, group or ACL.
