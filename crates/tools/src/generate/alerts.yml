# Alert rules for Ringlog, from `ringlog generate alerts`. Name this file in rule_files of prometheus.yml.
groups:
  - name: ringlog
    rules:
      - alert: RinglogDown
        expr: up == 0 and on (job, instance) present_over_time(ringlog_build_info[1d])
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The broker {{ $labels.instance }} does not answer"
          description: Check if the process runs, and read the end of its log.

      - alert: RinglogNeverUp
        # Only the name of its job tells that a target without an answer is Ringlog.
        expr: up{job=~".*ringlog.*"} == 0 unless on (job, instance) present_over_time(ringlog_build_info[1d])
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The node {{ $labels.instance }} has not come up"
          description: Its page /health/ready and the end of its log say what it waits for.

      - alert: RinglogNoController
        expr: ringlog_metadata_age_seconds > 10
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has not heard an active controller for {{ $value | humanizeDuration }}"
          description: No leader can be replaced. Start the missing controllers, or mend this node's network. Stop no node.

      - alert: RinglogControllerDown
        expr: ringlog_quorum_silent_voters > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} controllers are down"
          description: ringlog cluster names them. Start them, and stop no other controller.

      - alert: RinglogBrokerFenced
        expr: max by (job) (ringlog_cluster_fenced_brokers) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers are down"
          description: ringlog cluster names them. Start them. If one is gone for good, use ringlog cluster drain and ringlog cluster remove.

      - alert: RinglogPartitionsOffline
        expr: sum without (shard) (ringlog_partitions_offline) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions are offline on {{ $labels.instance }}"
          description: A disk has failed, or files are damaged. The log names them. Repair the disk or the files, then restart the broker.

      - alert: RinglogPartitionsWithoutLeader
        expr: max by (job) (ringlog_cluster_leaderless_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: Start the missing brokers. ringlog cluster names them.

      - alert: RinglogTooFewReplicas
        expr: sum without (shard) (ringlog_under_min_isr_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} refuse acks=all"
          description: Fewer replicas are in sync than min.insync.replicas. Start the missing brokers.

      - alert: RinglogUnderReplicated
        expr: sum without (shard) (ringlog_under_replicated_partitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} lack a replica"
          description: A follower is stopped, lags behind, or still fills a new disk. Read its log, and stop no other broker.

      - alert: RinglogRecordsDamaged
        expr: sum without (shard) (ringlog_damaged_partitions) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have damaged records"
          description: The log names the files. Replace the disk.

      - alert: RinglogCannotCompact
        expr: sum without (shard) (ringlog_uncleanable_partitions) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} cannot be compacted"
          description: A segment is damaged, so the logs keep growing. A cluster repairs it. On one node, restore the file that the log names, with the broker stopped.

      - alert: RinglogGroupsUnavailable
        expr: sum without (shard) (ringlog_unreadable_coordinators) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot read the offsets of some groups"
          description: These groups cannot consume. The log has the reason. The broker keeps retrying.

      - alert: RinglogDiskFull
        expr: ringlog_partitions_out_of_space > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have no disk space"
          description: Producers are refused. Free space or shorten the retention. The broker then continues by itself.

      - alert: RinglogDiskNearlyFull
        expr: ringlog_disk_free_bytes / ringlog_disk_size_bytes < 0.15
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          description: Add space or shorten the retention. ringlog topic shows the sizes.

      - alert: RinglogDiskFillsUp
        expr: predict_linear(ringlog_disk_free_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full within six hours"
          description: Find the topic that grows, on the dashboard or with ringlog topic.

      - alert: RinglogCannotCopy
        expr: sum without (shard) (ringlog_remote_failing_partitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} cannot use remote storage"
          description: Their segments stay on the disk, which fills. The log has the reason, and ringlog check tries the store.

      - alert: RinglogCannotReadRemote
        expr: sum without (shard) (rate(ringlog_remote_failed_loads_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read old records from remote storage"
          description: The store is away, or an object is damaged. The log names the segment and the reason.

      - alert: RinglogDiskHangs
        expr: ringlog_disk_waiting_seconds > 10
        labels: { severity: critical }
        annotations:
          summary: "A write on {{ $labels.instance }} has waited for {{ $value | humanizeDuration }}"
          description: Read the kernel log. In a cluster, stop this broker, so that others take over.

      - alert: RinglogCoreHangs
        expr: ringlog_shard_responsive == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Core {{ $labels.shard }} of {{ $labels.instance }} does not respond"
          description: Its partitions and groups are not served. Check the load of the host. If it is idle, restart the broker and report a bug.

      - alert: RinglogProduceSlow
        expr: histogram_quantile(0.99, rate(ringlog_request_seconds_bucket{api="Produce"}[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "1% of the produce requests on {{ $labels.instance }} take more than {{ $value | humanizeDuration }}"
          description: Compare the stages of Produce and the times of fdatasync on the dashboard.

      - alert: RinglogRequestsFail
        expr: rate(ringlog_request_errors_total{error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|CORRUPT_MESSAGE|REQUEST_TIMED_OUT"}[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} answers {{ $labels.api }} with {{ $labels.error }}"
          description: Read the log of the broker.

      - alert: RinglogLimitNear
        expr: ringlog_limit_used / ringlog_limit_max >= 0.7
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit {{ $labels.limit }}"
          description: The log of the broker names the largest user, and the setting to raise. For memory, see ringlog_memory_bytes.

      - alert: RinglogLimitReached
        expr: increase(ringlog_limit_refusals_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Clients of {{ $labels.instance }} meet its limit {{ $labels.limit }}"
          description: The log of the broker names the client, the effect, and the setting to raise.

      - alert: RinglogGroupLags
        # The groups that hold the progress of dead letters and redrives lag by design.
        expr: ringlog_group_lag_seconds{group!~"ringlog-(dead-letters|redrive) .*"} > 300 and ringlog_group_lag_records > 100
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: Start its consumers or add some. ringlog group NAME shows the partitions. Delete the group if nobody uses it.

      - alert: RinglogGroupRebalancesOften
        expr: changes(ringlog_group_rebalances_total[15m]) > 5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.group }} keeps rebalancing"
          description: The log of its coordinator has the reason of each rebalance.

      - alert: RinglogTransactionHangs
        expr: ringlog_late_transaction_partitions > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A transaction does not end in {{ $value }} partitions on {{ $labels.instance }}"
          description: Consumers with read_committed stop there. ringlog txn hanging finds it, and ringlog txn abort ends it.

      - alert: RinglogDeadLettersDropped
        expr: sum without (shard) (increase(ringlog_dropped_dead_letters_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Share groups on {{ $labels.instance }} skip records without dead letters"
          description: The log has the reason. Correct the settings of the group or of its dead-letter topic.

      - alert: RinglogRestartsOften
        expr: changes(process_start_time_seconds[30m]) > 2 and on (job, instance) ringlog_build_info
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in 30 minutes"
          description: Read the log before each start, and the kernel log for a lack of memory.
