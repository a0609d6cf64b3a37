# Prometheus alert rules for gregor. docs/problems.md explains each alert, and alerts.test.yaml has the unit tests.
#
# Every rule joins with gregor_info. This adds the cluster and node IDs, and it leaves out Apache Kafka brokers that
# report the same metric names. The rules therefore work with any job name and with several clusters. Clusters that share an
# ID, as those of the container image do by default, must differ in the label "namespace".
#
# A node omits the gauges that depend on the metadata while it has no controller, and a dead node reports nothing. The
# availability rules fire in these cases, so that missing series are never taken for good news.
#
# One trouble raises one alert. A rule for an effect ends with "unless ... ALERTS", and is silent while the alert for its cause
# is active. If you delete that alert, the effect alerts again. Only offline partitions and rejected writes are reported beside
# their cause, because clients notice them. A dead only node raises both GregorNodeDown and GregorClusterDown.
# The label "code" names the problem that an alert stands for.
groups:
  - name: gregor-availability
    rules:
      # The nodes that Prometheus has seen, unless their whole cluster has an alert.
      - record: gregor:node_of_working_cluster
        expr: |
          present_over_time(gregor_info[7d])
          unless on (namespace, cluster_id) (ALERTS{alertname="GregorClusterDown"} or ALERTS{alertname="GregorQuorumLost", alertstate="firing"})
      # The node of a cluster that has no other. It raises GregorNodeDown beside GregorClusterDown, because either can be
      # the alert that someone expects for it.
      - record: gregor:only_node
        expr: |
          present_over_time(gregor_info[7d])
          and on (namespace, cluster_id)
          count by (namespace, cluster_id) (group by (namespace, cluster_id, node_id) (present_over_time(gregor_info[7d]))) == 1
      # A replaced pod has a new address, but keeps its name.
      - alert: GregorNodeDown
        expr: |
          (up == 0 and on (job, instance) (gregor:node_of_working_cluster or gregor:only_node))
          or (up{pod!=""} == 0 and on (job, namespace, pod) (gregor:node_of_working_cluster or gregor:only_node))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape the node at {{ $labels.instance }}."
          runbook: docs/problems.md#gregornodedown
      # After the first hour, the alert continues for as long as a target is down or starting whose last cluster was this one.
      - alert: GregorClusterDown
        expr: |
          group by (namespace, cluster_id) (
            present_over_time(gregor_info{cluster_id!=""}[1h])
            or (
              topk by (job, instance) (1, max_over_time(timestamp(gregor_info{cluster_id!=""})[7d:1h]))
              and on (job, instance) (up == 0 or gregor_quorum_available == 0)
            )
            or (
              topk by (job, namespace, pod) (1, max_over_time(timestamp(gregor_info{cluster_id!="", pod!=""})[7d:1h]))
              and on (job, namespace, pod) (up == 0 or gregor_quorum_available == 0)
            )
          )
          unless on (namespace, cluster_id) gregor_info
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No node of the cluster reports metrics."
          runbook: docs/problems.md#gregorclusterdown
      # A node that waits for the others of a new cluster has neither gregor_ready nor gregor_info yet.
      - alert: GregorNodeNotReady
        expr: |
          (
            (gregor_ready == 0)
            * on (job, instance) group_left (cluster_id, node_id) gregor_info
            or on (job, instance) (gregor_quorum_available == 0 unless on (job, instance) gregor_info)
          )
          unless on (job, instance) ALERTS{
            alertname=~"Gregor(DiskFull|DiskStalled|LogDirectoryOffline|OfflineReplicas|HealthError|MetadataStale|NodeRestarting)", alertstate="firing"
          }
          unless on (job, instance) (present_over_time(gregor_info[7d]) unless gregor:node_of_working_cluster)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ or $labels.node_id $labels.instance }} is not ready."
          runbook: docs/problems.md#gregornodenotready
      # Planned restarts do not count, unless they are too many for any procedure.
      - alert: GregorNodeRestarting
        expr: |
          (
            changes((process_start_time_seconds and on (job, instance) gregor_started_after_crash == 1)[30m:15s]) >= 2
            or changes(process_start_time_seconds[30m]) >= 8
          )
          * on (job, instance) group_left (cluster_id, node_id) topk by (job, instance) (1, present_over_time(gregor_info[1d]))
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} keeps restarting."
          runbook: docs/problems.md#gregornoderestarting
      # The lowest value is close to what the node cannot free. It needs as much again between two garbage collections.
      - alert: GregorMemoryLow
        expr: |
          (min_over_time(go_memstats_heap_alloc_bytes[5m]) / (gregor_memory_heap_limit_bytes > 0) > 0.5)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: warning, code: memory-short}
        annotations:
          summary: "Node {{ $labels.node_id }} permanently uses {{ $value | humanizePercentage }} of its heap limit, so load can get it killed."
          runbook: docs/problems.md#gregormemorylow
      # A node that is starting or has lost the controller is the subject of the other rules in this group.
      - alert: GregorHealthError
        expr: |
          gregor_problems{severity="error", kind!~"startup|membership"}
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
          unless on (namespace, cluster_id, node_id, code) ALERTS{code!="", alertname!~"GregorHealth.*"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node_id }} cannot do its work because of the problem {{ $labels.code }}."
          runbook: docs/problems.md#gregorhealtherror
      - alert: GregorHealthWarning
        expr: |
          gregor_problems{severity="warning"}
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
          unless on (namespace, cluster_id, code) ALERTS{code!="", alertname!~"GregorHealth.*"}
          unless on (namespace, cluster_id, code) label_replace(ALERTS{alertname="GregorOfflinePartitions"}, "code", "writes-failing", "", "")
          unless on (namespace, cluster_id) ALERTS{alertname="GregorQuorumLost", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} reports the problem {{ $labels.code }}."
          runbook: docs/problems.md#gregorhealthwarning
      - alert: GregorQuorumLost
        expr: |
          group by (namespace, cluster_id) (gregor_info)
          unless on (namespace, cluster_id) (
            (kafka_server_raft_metrics_current_leader >= 0)
            * on (job, instance) group_left (cluster_id) gregor_info
          )
        for: 1m
        labels: {severity: critical, code: no-controller}
        annotations:
          summary: "No node knows of an active controller, so the metadata cannot change."
          runbook: docs/problems.md#no-controller
      - alert: GregorSeveralActiveControllers
        expr: |
          sum by (namespace, cluster_id) (
            kafka_controller_kafkacontroller_activecontrollercount
            * on (job, instance) group_left (cluster_id) gregor_info
          ) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} active controllers report the same cluster ID, so one can hide an outage of another."
          runbook: docs/problems.md#gregorseveralactivecontrollers
      # The nodes that have an alert which explains why the cluster misses them.
      - record: gregor:node_absent
        expr: |
          group by (namespace, cluster_id, node_id) (
            ALERTS{alertname=~"GregorNodeNotReady|GregorMetadataStale", alertstate="firing", node_id!=""}
            or (
              (
                (gregor:node_of_working_cluster and on (job, instance) ALERTS{alertname="GregorNodeDown"})
                or (gregor:node_of_working_cluster{pod!=""} and on (job, namespace, pod) ALERTS{alertname="GregorNodeDown"})
              )
              unless on (namespace, cluster_id, node_id) gregor_info
            )
          )
      - alert: GregorVoterUnreachable
        expr: |
          group by (namespace, cluster_id, voter) (
            (gregor_quorum_voter_reachable == 0)
            * on (job, instance) group_left (cluster_id) gregor_info
          )
          unless on (namespace, cluster_id, voter) label_replace(gregor:node_absent, "voter", "$1", "node_id", "(.*)")
          unless on (namespace, cluster_id) ALERTS{alertname="GregorBrokerFenced"}
        for: 5m
        labels: {severity: warning, code: voter-lagging}
        annotations:
          summary: "Voter {{ $labels.voter }} does not respond, so the quorum tolerates one failure less."
          runbook: docs/problems.md#voter-lagging
      - alert: GregorMetadataStale
        expr: |
          (gregor_metadata_current == 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
          unless on (namespace, cluster_id) ALERTS{alertname="GregorQuorumLost", alertstate="firing"}
        for: 5m
        labels: {severity: warning, code: metadata-stale}
        annotations:
          summary: "Node {{ $labels.node_id }} has no current metadata, and omits the metrics of its partitions and groups."
          runbook: docs/problems.md#metadata-stale
      # Any node with current metadata counts, because the active controller may be a Kafka node or may not be scraped.
      - alert: GregorBrokerFenced
        expr: |
          max by (namespace, cluster_id) (
            kafka_controller_kafkacontroller_fencedbrokercount
            * on (job, instance) group_left (cluster_id) gregor_info
            and on (job, instance) (gregor_metadata_current == 1 or kafka_controller_kafkacontroller_activecontrollercount == 1)
          ) > on (namespace, cluster_id) (
            count by (namespace, cluster_id) (gregor:node_absent) or 0 * group by (namespace, cluster_id) (gregor_info)
          )
        for: 5m
        labels: {severity: warning, code: node-offline}
        annotations:
          summary: "Fenced brokers: {{ $value }}."
          runbook: docs/problems.md#node-offline
  - name: gregor-replication
    rules:
      - alert: GregorOfflinePartitions
        expr: |
          max by (namespace, cluster_id) (
            kafka_controller_kafkacontroller_offlinepartitionscount
            * on (job, instance) group_left (cluster_id) gregor_info
            and on (job, instance) (gregor_metadata_current == 1 or kafka_controller_kafkacontroller_activecontrollercount == 1)
          ) > 0
        for: 1m
        labels: {severity: critical, code: partitions-offline}
        annotations:
          summary: "Partitions without a leader: {{ $value }}."
          runbook: docs/problems.md#partitions-offline
      - alert: GregorUnderMinISR
        expr: |
          sum by (namespace, cluster_id) (
            kafka_server_replicamanager_underminisrpartitioncount
            * on (job, instance) group_left (cluster_id) gregor_info
          ) > 0
          unless on (namespace, cluster_id) ALERTS{alertname="GregorOfflinePartitions"}
        for: 1m
        labels: {severity: critical, code: writes-failing}
        annotations:
          summary: "Partitions that reject writes with acks=all: {{ $value }}."
          runbook: docs/problems.md#writes-failing
      - alert: GregorUnderReplicatedPartitions
        expr: |
          sum by (namespace, cluster_id) (
            kafka_server_replicamanager_underreplicatedpartitions
            * on (job, instance) group_left (cluster_id) gregor_info
          ) > 0
          unless on (namespace, cluster_id) (
            (
              gregor:node_absent
              or ALERTS{alertname=~"Gregor(BrokerFenced|UnderMinISR|DiskFull|DiskSlow|DiskStalled|LogDirectoryOffline|OfflineReplicas|HealthError)"}
            )
            # A follower that lags although it is ready is another trouble.
            unless on (namespace, cluster_id) (
              label_replace((gregor_follower_lag_seconds > 60) * on (job, instance) group_left (cluster_id) gregor_info, "node_id", "$1", "follower", "(.*)")
              and on (namespace, cluster_id, node_id) (gregor_info and on (job, instance) gregor_ready == 1)
            )
          )
        for: 5m
        labels: {severity: warning, code: under-replicated}
        annotations:
          summary: "Under-replicated partitions: {{ $value }}."
          runbook: docs/problems.md#under-replicated
      - alert: GregorSelfRepairBlocked
        expr: |
          max by (namespace, cluster_id) (
            gregor_self_repair_blocked
            * on (job, instance) group_left (cluster_id) gregor_info
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Self-repair has work that it cannot do."
          runbook: docs/problems.md#gregorselfrepairblocked
      # Kafka's counter includes the elections after a crash that lost nothing, so this rule uses gregor's.
      - alert: GregorUncleanLeaderElection
        expr: |
          max by (namespace, cluster_id) (
            (
              increase(gregor_lossy_leader_elections_total[15m]) > 0
              # An election during a broker's startup precedes its first scrape, so increase() does not count it.
              or (gregor_lossy_leader_elections_total > 0 and on (job, instance) time() - process_start_time_seconds < 900)
            )
            * on (job, instance) group_left (cluster_id) gregor_info
          )
        labels: {severity: critical}
        annotations:
          summary: "An unclean leader election may have lost committed records."
          runbook: docs/problems.md#gregoruncleanleaderelection
      - alert: GregorOfflineReplicas
        expr: |
          (kafka_server_replicamanager_offlinereplicacount > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
          unless on (job, instance) gregor_problems{code=~"disk-.*", severity="error"}
        for: 2m
        labels: {severity: warning, code: replicas-offline}
        annotations:
          summary: "Replicas without a usable log on node {{ $labels.node_id }}: {{ $value }}."
          runbook: docs/problems.md#replicas-offline
  - name: gregor-storage
    rules:
      - alert: GregorDiskAlmostFull
        expr: |
          (gregor_log_directory_free_bytes / gregor_log_directory_total_bytes < 0.1)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
          unless on (job, instance, logdirectory) ALERTS{alertname="GregorDiskFull"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.logdirectory }} on node {{ $labels.node_id }} has {{ $value | humanizePercentage }} free space."
          runbook: docs/problems.md#gregordiskalmostfull
      - alert: GregorDiskFull
        expr: |
          (gregor_log_directory_full == 1)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 1m
        labels: {severity: critical, code: disk-full}
        annotations:
          summary: "{{ $labels.logdirectory }} on node {{ $labels.node_id }} is full and rejects writes."
          runbook: docs/problems.md#disk-full
      - alert: GregorDiskStalled
        expr: |
          (gregor_log_directory_stalled == 1)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 1m
        labels: {severity: critical, code: disk-stalled}
        annotations:
          summary: "{{ $labels.logdirectory }} on node {{ $labels.node_id }} does not respond."
          runbook: docs/problems.md#disk-stalled
      - alert: GregorDiskSlow
        expr: |
          (gregor_log_directory_slow == 1 unless gregor_log_directory_stalled == 1)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 3m
        labels: {severity: warning, code: disk-slow}
        annotations:
          summary: "{{ $labels.logdirectory }} on node {{ $labels.node_id }} is slow."
          runbook: docs/problems.md#disk-slow
      - alert: GregorLogDirectoryOffline
        expr: |
          (kafka_log_logmanager_logdirectoryoffline == 1)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        labels: {severity: critical, code: disk-offline}
        annotations:
          summary: "{{ $labels.logdirectory }} on node {{ $labels.node_id }} has failed."
          runbook: docs/problems.md#disk-offline
      - alert: GregorCorruptSegments
        expr: |
          (gregor_log_quarantined_stretches > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 15m
        labels: {severity: warning, code: records-corrupt}
        annotations:
          summary: "Corrupt ranges in the segments of node {{ $labels.node_id }}: {{ $value }}."
          runbook: docs/problems.md#records-corrupt
      - alert: GregorDataSetAside
        expr: |
          (gregor_set_aside_unserved_directories > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 15m
        labels: {severity: warning, code: records-set-aside}
        annotations:
          summary: "Directories that node {{ $labels.node_id }} has set aside: {{ $value }}."
          runbook: docs/problems.md#records-set-aside
      - alert: GregorUndecidedTransactions
        expr: |
          (gregor_log_undecided_transactions{topic!=""} > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A transaction marker in {{ $labels.topic }}-{{ $labels.partition }} on node {{ $labels.node_id }} was lost to corruption."
          runbook: docs/problems.md#gregorundecidedtransactions
      - alert: GregorCompactionFailed
        expr: |
          (kafka_log_logcleanermanager_uncleanable_partitions_count > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Partitions that node {{ $labels.node_id }} cannot compact: {{ $value }}."
          runbook: docs/problems.md#gregorcompactionfailed
      - alert: GregorTierStoreFailing
        expr: |
          (gregor_tier_store_failing > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: critical, code: tier-store-failing}
        annotations:
          summary: "Node {{ $labels.node_id }} cannot write to its object store or read from it."
          runbook: docs/problems.md#tier-store-failing
      - alert: GregorTierReadsFailing
        expr: |
          (gregor_tier_unreadable_partitions > 0 unless gregor_tier_store_failing > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: critical, code: tier-reads-failing}
        annotations:
          summary: "Partitions whose remote records node {{ $labels.node_id }} cannot read: {{ $value }}."
          runbook: docs/problems.md#tier-reads-failing
      - alert: GregorTierObjectsCorrupt
        expr: |
          (gregor_tier_corrupt_partitions > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: critical, code: tier-objects-corrupt}
        annotations:
          summary: "Partitions in which node {{ $labels.node_id }} has found corrupt or missing remote objects: {{ $value }}."
          runbook: docs/problems.md#tier-objects-corrupt
      - alert: GregorTierRequestsStalled
        expr: |
          (gregor_tier_stalled_requests > 0 unless gregor_tier_store_failing > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: warning, code: tier-requests-stalled}
        annotations:
          summary: "Uploads and deletions of objects that make no progress on node {{ $labels.node_id }}: {{ $value }}."
          runbook: docs/problems.md#tier-requests-stalled
      - alert: GregorTierFrozen
        expr: |
          (gregor_tier_frozen > 0 unless gregor_tier_store_failing > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: critical, code: tier-frozen}
        annotations:
          summary: "Node {{ $labels.node_id }} cannot match its tier with its disks and metadata."
          runbook: docs/problems.md#tier-frozen
      - alert: GregorTierMetadataFailing
        expr: |
          (gregor_tier_metadata_failing > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
          unless on (namespace, cluster_id) ALERTS{alertname="GregorQuorumLost", alertstate="firing"}
        for: 5m
        labels: {severity: critical, code: tier-metadata-failing}
        annotations:
          summary: "Node {{ $labels.node_id }} cannot create or read __remote_log_metadata."
          runbook: docs/problems.md#tier-metadata-failing
      - alert: GregorTierPartitionsFailing
        expr: |
          (gregor_tier_failing_partitions > 0 unless gregor_tier_store_failing > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
          unless on (namespace, cluster_id) ALERTS{alertname="GregorQuorumLost", alertstate="firing"}
        for: 5m
        labels: {severity: warning, code: tier-partitions-failing}
        annotations:
          summary: "Partitions whose uploads or remote deletions keep failing on node {{ $labels.node_id }}: {{ $value }}."
          runbook: docs/problems.md#tier-partitions-failing
      - alert: GregorTierUploadsLagging
        expr: |
          (gregor_tier_lagging_partitions > 0 unless gregor_tier_store_failing > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: warning, code: tier-uploads-lagging}
        annotations:
          summary: "Partitions that node {{ $labels.node_id }} writes faster than it uploads them: {{ $value }}."
          runbook: docs/problems.md#tier-uploads-lagging
      - alert: GregorBackupOverdue
        expr: |
          group by (namespace, cluster_id) (
            gregor_problems{code="backup-overdue"}
            * on (job, instance) group_left (cluster_id) gregor_info
          )
        for: 5m
        labels: {severity: warning, code: backup-overdue}
        annotations:
          summary: "The cluster's backup is overdue."
          runbook: docs/problems.md#backup-overdue
  - name: gregor-clients
    rules:
      # A lag of 1 is ignored, because many clients do not commit past the marker of the last transaction.
      - alert: GregorConsumerGroupStuck
        expr: |
          sum by (namespace, cluster_id, consumergroup, topic) (
            (
              label_replace(gregor_group_lag_records > 1, "consumergroup", "$1", "group", "(.*)")
              and ignoring (group) delta(kafka_consumergroup_current_offset[5m]) == 0
              and on (job, instance, consumergroup) kafka_consumergroup_members > 0
              unless on (job, instance, consumergroup, topic) label_replace(gregor_group_topic_unsubscribed, "consumergroup", "$1", "group", "(.*)")
            )
            * on (job, instance) group_left (cluster_id) gregor_info
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.consumergroup }} has members, but does not advance in topic {{ $labels.topic }}."
          runbook: docs/problems.md#gregorconsumergroupstuck
      # The metric ends with the group's next commit, so the rule looks back. Groups without members are often abandoned.
      # One offset for each partition is ignored, as in the previous rule.
      - alert: GregorRecordsDeletedUnread
        expr: |
          max by (namespace, cluster_id, consumergroup, topic) (
            (
              label_replace(max_over_time(gregor_group_deleted_unread_records[15m]), "consumergroup", "$1", "group", "(.*)")
              > on (job, instance, consumergroup, topic) count by (job, instance, consumergroup, topic) (kafka_consumergroup_current_offset)
              and on (job, instance, consumergroup) kafka_consumergroup_members > 0
              unless on (job, instance, consumergroup, topic) label_replace(gregor_group_topic_unsubscribed, "consumergroup", "$1", "group", "(.*)")
            )
            * on (job, instance) group_left (namespace, cluster_id) gregor_info
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Records of topic {{ $labels.topic }} were deleted before group {{ $labels.consumergroup }} had read them."
          runbook: docs/problems.md#gregorrecordsdeletedunread
      - alert: GregorConsumerLagUnknown
        expr: |
          group by (namespace, cluster_id, node_id) (
            (
              gregor_group_lag_unknown_partitions > 0
              or gregor_group_coordinator_partitions_loading + gregor_group_coordinator_partitions_unresponsive > 0
            )
            * on (job, instance) group_left (cluster_id, node_id) gregor_info
          )
          unless on (namespace, cluster_id) ALERTS{alertname=~"GregorOfflinePartitions|GregorQuorumLost", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} cannot measure the lag of some groups that it coordinates."
          runbook: docs/problems.md#gregorconsumerlagunknown
      - alert: GregorLongTransaction
        expr: |
          (gregor_transaction_oldest_seconds > 900)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction that node {{ $labels.node_id }} coordinates has been open for {{ $value | humanizeDuration }}."
          runbook: docs/problems.md#gregorlongtransaction
      - alert: GregorCertificateExpiresSoon
        expr: |
          (gregor_certificate_expiry_seconds < 14 * 86400)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of listener {{ $labels.listener }} on node {{ $labels.node_id }} has expired or expires within 14 days."
          runbook: docs/problems.md#gregorcertificateexpiressoon
      - alert: GregorAuthenticationFailures
        expr: |
          (rate(kafka_server_socket_server_metrics_failed_authentication_total[5m]) > 1)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Clients keep failing to authenticate on listener {{ $labels.listener }} of node {{ $labels.node_id }}."
          runbook: docs/problems.md#gregorauthenticationfailures
      - alert: GregorFileDescriptorsExhausted
        expr: |
          (increase(gregor_connections_displaced_total[15m]) > 0)
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} closes idle connections because it has too few file descriptors."
          runbook: docs/problems.md#gregorfiledescriptorsexhausted
      - alert: GregorUnknownServerErrors
        expr: |
          (
            increase(kafka_network_requestmetrics_errors_total{error="UNKNOWN_SERVER_ERROR"}[15m]) > 0
            # A series appears with its first error, which increase() does not count.
            or (
              kafka_network_requestmetrics_errors_total{error="UNKNOWN_SERVER_ERROR"}
              unless kafka_network_requestmetrics_errors_total offset 15m
              and on (job, instance) gregor_info offset 15m
            )
          )
          * on (job, instance) group_left (cluster_id, node_id) gregor_info
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.request }} requests to node {{ $labels.node_id }} have failed for an unexpected reason."
          runbook: docs/problems.md#gregorunknownservererrors
  - name: gregor-mirroring
    rules:
      - alert: GregorMirrorFailed
        expr: |
          sum by (namespace, cluster_id, mirror) (
            gregor_mirror_partitions{state="failed"} * on (job, instance) group_left (cluster_id) gregor_info
          ) > 0
        for: 1m
        labels: {severity: critical, code: mirror-failed}
        annotations:
          summary: "Partitions of mirror {{ $labels.mirror }} have failed, and no longer follow the source."
          runbook: docs/problems.md#mirror-failed
      - alert: GregorMirrorLagUnknown
        expr: |
          sum by (namespace, cluster_id, mirror) (
            gregor_mirror_lag_unknown_partitions * on (job, instance) group_left (cluster_id) gregor_info
          ) > 0
        for: 5m
        labels: {severity: warning, code: mirror-stalled}
        annotations:
          summary: "The lag of mirror {{ $labels.mirror }} is unknown, so records may not be copied."
          runbook: docs/problems.md#mirror-stalled
      - alert: GregorMirrorBehind
        expr: |
          max by (namespace, cluster_id, mirror) (
            gregor_mirror_lag_seconds * on (job, instance) group_left (cluster_id) gregor_info
          ) > 300
        for: 10m
        labels: {severity: warning, code: mirror-behind}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source."
          runbook: docs/problems.md#mirror-behind
      # A partition's number moves with its leader, and is absent while it has none. The rule therefore compares the sum of
      # all nodes with the largest sum of the day that ended an hour ago. Records that an application has purged are only a notice.
      - alert: GregorMirrorMissedRecords
        expr: |
          sum by (namespace, cluster_id, mirror) (gregor_mirror_missed_records * on (job, instance) group_left (cluster_id) gregor_info)
          > (
            max_over_time(
              sum by (namespace, cluster_id, mirror) (gregor_mirror_missed_records * on (job, instance) group_left (cluster_id) gregor_info)[1d:5m]
              offset 1h
            )
            or 0 * group by (namespace, cluster_id, mirror) (gregor_mirror_missed_records * on (job, instance) group_left (cluster_id) gregor_info)
          )
          and on (namespace, cluster_id) (
            gregor_problems{code="mirror-missed-records", severity="warning"} * on (job, instance) group_left (cluster_id) gregor_info
          )
        labels: {severity: critical, code: mirror-missed-records}
        annotations:
          summary: "The source of mirror {{ $labels.mirror }} has deleted records before they were copied."
          runbook: docs/problems.md#mirror-missed-records
      - alert: GregorMirrorGroupsNotCopied
        expr: |
          max by (namespace, cluster_id, mirror) (
            gregor_mirror_groups_sync_failing * on (job, instance) group_left (cluster_id) gregor_info
          ) > 0
        for: 10m
        labels: {severity: warning, code: mirror-groups-failing}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot copy the offsets of groups."
          runbook: docs/problems.md#mirror-groups-failing
