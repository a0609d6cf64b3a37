# Unit tests of alerts.yaml: promtool test rules alerts.test.yaml
#
# Samples are a minute apart. Each test checks that the alert is silent before the fault has lasted long enough, that it
# fires afterwards, and that it ends with the fault. The instance "kafka" has no gregor_info and must never alert.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: GregorNodeDown
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x19 stale _x19 1x20
      - series: 'up{job="j", instance="a"}'
        values: 1x19 0x19 1x20
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="b"}'
        values: 2x60
      - series: 'up{job="j", instance="kafka"}'
        values: 0x60
    alert_rule_test:
      - {alertname: GregorNodeDown, eval_time: 21m, exp_alerts: []}
      - alertname: GregorNodeDown
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a}
            exp_annotations:
              summary: "Prometheus cannot scrape the node at a."
              runbook: docs/problems.md#gregornodedown
      - {alertname: GregorNodeDown, eval_time: 59m, exp_alerts: []}
  - name: GregorClusterDown
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x9 stale
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x19 stale _x19 1x20
      - series: 'gregor_info{job="j", instance="other", cluster_id="d", node_id="1"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorClusterDown, eval_time: 21m, exp_alerts: []}
      - alertname: GregorClusterDown
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c}
            exp_annotations:
              summary: "No node of the cluster reports metrics."
              runbook: docs/problems.md#gregorclusterdown
      - {alertname: GregorClusterDown, eval_time: 59m, exp_alerts: []}
  - name: GregorClusterDown, for hours, on a target that had another cluster before
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="old", node_id="1"}'
        values: 1x9 stale
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: _x10 1x59 stale _x109 1x20
      - series: 'up{job="j", instance="a"}'
        values: 1x69 0x110 1x20
      - series: 'gregor_info{job="j", instance="b", cluster_id="removed", node_id="1"}'
        values: 1x9 stale
    alert_rule_test:
      - alertname: GregorClusterDown
        eval_time: 170m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c}
            exp_annotations:
              summary: "No node of the cluster reports metrics."
              runbook: docs/problems.md#gregorclusterdown
      - {alertname: GregorClusterDown, eval_time: 190m, exp_alerts: []}
  - name: GregorNodeNotReady
    interval: 1m
    input_series:
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_ready{job="j", instance="a"}'
        values: 1x19 0x19 1x20
      - series: 'gregor_ready{job="j", instance="kafka"}'
        values: 0x60
    alert_rule_test:
      - {alertname: GregorNodeNotReady, eval_time: 29m, exp_alerts: []}
      - alertname: GregorNodeNotReady
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1"}
            exp_annotations:
              summary: "Node 1 is not ready."
              runbook: docs/problems.md#gregornodenotready
      - {alertname: GregorNodeNotReady, eval_time: 59m, exp_alerts: []}
  - name: GregorNodeNotReady, while it waits for the other nodes of a new cluster
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: _x40 1x20
      - series: 'gregor_quorum_available{job="j", instance="a"}'
        values: 0x39 1x20
    alert_rule_test:
      - {alertname: GregorNodeNotReady, eval_time: 9m, exp_alerts: []}
      - alertname: GregorNodeNotReady
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a}
            exp_annotations:
              summary: "Node a is not ready."
              runbook: docs/problems.md#gregornodenotready
      - {alertname: GregorNodeNotReady, eval_time: 59m, exp_alerts: []}
  - name: GregorNodeRestarting, but not for planned restarts
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'process_start_time_seconds{job="j", instance="a"}'
        values: 0x9 600x4 900x4 1200x40
      - series: 'gregor_started_after_crash{job="j", instance="a"}'
        values: 0x9 1x50
      - series: 'gregor_info{job="j", instance="planned", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'process_start_time_seconds{job="j", instance="planned"}'
        values: 0x4 300x2 480x2 660x2 840x2 1020x43
      - series: 'gregor_started_after_crash{job="j", instance="planned"}'
        values: 1x4 0x55
    alert_rule_test:
      - {alertname: GregorNodeRestarting, eval_time: 19m, exp_alerts: []}
      - alertname: GregorNodeRestarting
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1"}
            exp_annotations:
              summary: "Node 1 keeps restarting."
              runbook: docs/problems.md#gregornoderestarting
      - {alertname: GregorNodeRestarting, eval_time: 59m, exp_alerts: []}
  - name: GregorMemoryLow
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_memory_heap_limit_bytes{job="j", instance="a"}'
        values: 100x60
      - series: 'go_memstats_heap_alloc_bytes{job="j", instance="a"}'
        values: 20 90 90 90 20 90 90 90 20 90 90 90 20 66x26 20x20
      - series: 'gregor_info{job="j", instance="unlimited", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'gregor_memory_heap_limit_bytes{job="j", instance="unlimited"}'
        values: 0x60
      - series: 'go_memstats_heap_alloc_bytes{job="j", instance="unlimited"}'
        values: 66x60
    alert_rule_test:
      - {alertname: GregorMemoryLow, eval_time: 21m, exp_alerts: []}
      - alertname: GregorMemoryLow
        eval_time: 24m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: memory-short}
            exp_annotations:
              summary: "Node 1 permanently uses 66% of its heap limit, so load can get it killed."
              runbook: docs/problems.md#gregormemorylow
      - {alertname: GregorMemoryLow, eval_time: 59m, exp_alerts: []}
  - name: GregorHealthError
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_problems{job="j", instance="a", code="metadata-frozen", kind="metadata", severity="error"}'
        values: _x20 1x19 stale
      - series: 'gregor_problems{job="j", instance="a", code="joining", kind="startup", severity="error"}'
        values: 1x60
      - series: 'gregor_problems{job="j", instance="a", code="fenced", kind="membership", severity="error"}'
        values: 1x60
      - series: 'gregor_problems{job="j", instance="a", code="disk-unreadable", kind="disk", severity="warning"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorHealthError, eval_time: 24m, exp_alerts: []}
      - alertname: GregorHealthError
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", kind: metadata, code: metadata-frozen}
            exp_annotations:
              summary: "Node 1 cannot do its work because of the problem metadata-frozen."
              runbook: docs/problems.md#gregorhealtherror
      - {alertname: GregorHealthError, eval_time: 59m, exp_alerts: []}
  - name: GregorHealthWarning
    interval: 1m
    input_series:
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_problems{job="j", instance="a", code="unauthorized", kind="security", severity="warning"}'
        values: _x20 1x19 stale
      - series: 'gregor_problems{job="j", instance="a", code="disk-slow", kind="disk", severity="notice"}'
        values: 1x60
      - series: 'gregor_problems{job="j", instance="a", code="disk-full", kind="disk", severity="error"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorHealthWarning, eval_time: 24m, exp_alerts: []}
      - alertname: GregorHealthWarning
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", kind: security, code: unauthorized}
            exp_annotations:
              summary: "Node 1 reports the problem unauthorized."
              runbook: docs/problems.md#gregorhealthwarning
      - {alertname: GregorHealthWarning, eval_time: 59m, exp_alerts: []}
  - name: GregorQuorumLost
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="other", cluster_id="d", node_id="1"}'
        values: 1x60
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: '-1x60'
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="b"}'
        values: 0x19 -1x19 0x20
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="other"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorQuorumLost, eval_time: 20m, exp_alerts: []}
      - alertname: GregorQuorumLost
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c, code: no-controller}
            exp_annotations:
              summary: "No node knows of an active controller, so the metadata cannot change."
              runbook: docs/problems.md#no-controller
      - {alertname: GregorQuorumLost, eval_time: 59m, exp_alerts: []}
  - name: GregorQuorumLost, the only survivor restarts and waits for the others
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x19 stale _x18 1x20
    alert_rule_test:
      - {alertname: GregorQuorumLost, eval_time: 20m, exp_alerts: []}
      - alertname: GregorQuorumLost
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c, code: no-controller}
            exp_annotations:
              summary: "No node knows of an active controller, so the metadata cannot change."
              runbook: docs/problems.md#no-controller
      - {alertname: GregorQuorumLost, eval_time: 59m, exp_alerts: []}
  - name: GregorSeveralActiveControllers
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="other", cluster_id="d", node_id="1"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="a"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="b"}'
        values: 0x19 1x19 0x20
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="other"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorSeveralActiveControllers, eval_time: 24m, exp_alerts: []}
      - alertname: GregorSeveralActiveControllers
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c}
            exp_annotations:
              summary: "2 active controllers report the same cluster ID, so one can hide an outage of another."
              runbook: docs/problems.md#gregorseveralactivecontrollers
      - {alertname: GregorSeveralActiveControllers, eval_time: 59m, exp_alerts: []}
  - name: GregorVoterUnreachable, across a change of the active controller
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'gregor_quorum_voter_reachable{job="j", instance="a", voter="3"}'
        values: 1x19 0x1 stale
      - series: 'gregor_quorum_voter_reachable{job="j", instance="b", voter="3"}'
        values: _x22 0x17 1x20
      - series: 'gregor_quorum_voter_reachable{job="j", instance="b", voter="1"}'
        values: _x22 1x38
    alert_rule_test:
      - {alertname: GregorVoterUnreachable, eval_time: 24m, exp_alerts: []}
      - alertname: GregorVoterUnreachable
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, voter: "3", code: voter-lagging}
            exp_annotations:
              summary: "Voter 3 does not respond, so the quorum tolerates one failure less."
              runbook: docs/problems.md#voter-lagging
      - {alertname: GregorVoterUnreachable, eval_time: 59m, exp_alerts: []}
  - name: GregorMetadataStale
    interval: 1m
    input_series:
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x19 0x19 1x20
    alert_rule_test:
      - {alertname: GregorMetadataStale, eval_time: 24m, exp_alerts: []}
      - alertname: GregorMetadataStale
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: metadata-stale}
            exp_annotations:
              summary: "Node 1 has no current metadata, and omits the metrics of its partitions and groups."
              runbook: docs/problems.md#metadata-stale
      - {alertname: GregorMetadataStale, eval_time: 59m, exp_alerts: []}
  - name: GregorBrokerFenced
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="behind", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="a"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="behind"}'
        values: 0x60
      - series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="j", instance="a"}'
        values: 0x19 2x19 0x20
      - series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="j", instance="behind"}'
        values: 5x60
    alert_rule_test:
      - {alertname: GregorBrokerFenced, eval_time: 24m, exp_alerts: []}
      - alertname: GregorBrokerFenced
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, code: node-offline}
            exp_annotations:
              summary: "Fenced brokers: 2."
              runbook: docs/problems.md#node-offline
      - {alertname: GregorBrokerFenced, eval_time: 59m, exp_alerts: []}
  - name: GregorOfflinePartitions
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="behind", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="a"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="behind"}'
        values: 0x60
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="j", instance="a"}'
        values: 0x19 2x19 0x20
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="j", instance="behind"}'
        values: 5x60
    alert_rule_test:
      - {alertname: GregorOfflinePartitions, eval_time: 20m, exp_alerts: []}
      - alertname: GregorOfflinePartitions
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c, code: partitions-offline}
            exp_annotations:
              summary: "Partitions without a leader: 2."
              runbook: docs/problems.md#partitions-offline
      - {alertname: GregorOfflinePartitions, eval_time: 59m, exp_alerts: []}
  - name: GregorOfflinePartitions, the active controller is not scraped
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="j", instance="a"}'
        values: 0x60
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x60
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="j", instance="a"}'
        values: 0x19 2x19 0x20
    alert_rule_test:
      - {alertname: GregorOfflinePartitions, eval_time: 20m, exp_alerts: []}
      - alertname: GregorOfflinePartitions
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c, code: partitions-offline}
            exp_annotations:
              summary: "Partitions without a leader: 2."
              runbook: docs/problems.md#partitions-offline
      - {alertname: GregorOfflinePartitions, eval_time: 59m, exp_alerts: []}
  - name: GregorUnderMinISR
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="j", instance="a"}'
        values: 0x19 2x19 0x20
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="j", instance="b"}'
        values: 0x19 3x19 0x20
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="j", instance="kafka"}'
        values: 7x60
    alert_rule_test:
      - {alertname: GregorUnderMinISR, eval_time: 20m, exp_alerts: []}
      - alertname: GregorUnderMinISR
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c, code: writes-failing}
            exp_annotations:
              summary: "Partitions that reject writes with acks=all: 5."
              runbook: docs/problems.md#writes-failing
      - {alertname: GregorUnderMinISR, eval_time: 59m, exp_alerts: []}
  - name: GregorUnderReplicatedPartitions
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="a"}'
        values: 0x19 2x19 0x20
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="b"}'
        values: 0x19 3x19 0x20
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="kafka"}'
        values: 7x60
    alert_rule_test:
      - {alertname: GregorUnderReplicatedPartitions, eval_time: 24m, exp_alerts: []}
      - alertname: GregorUnderReplicatedPartitions
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, code: under-replicated}
            exp_annotations:
              summary: "Under-replicated partitions: 5."
              runbook: docs/problems.md#under-replicated
      - {alertname: GregorUnderReplicatedPartitions, eval_time: 59m, exp_alerts: []}
  - name: GregorSelfRepairBlocked, across a change of the active controller
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x60
      - series: 'gregor_self_repair_blocked{job="j", instance="a"}'
        values: 0x19 1x9 0x30
      - series: 'gregor_self_repair_blocked{job="j", instance="b"}'
        values: 0x29 1x9 0x20
    alert_rule_test:
      - {alertname: GregorSelfRepairBlocked, eval_time: 34m, exp_alerts: []}
      - alertname: GregorSelfRepairBlocked
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c}
            exp_annotations:
              summary: "Self-repair has work that it cannot do."
              runbook: docs/problems.md#gregorselfrepairblocked
      - {alertname: GregorSelfRepairBlocked, eval_time: 59m, exp_alerts: []}
  - name: GregorUncleanLeaderElection
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_lossy_leader_elections_total{job="j", instance="a"}'
        values: 3x19 4x40
    alert_rule_test:
      - {alertname: GregorUncleanLeaderElection, eval_time: 19m, exp_alerts: []}
      - alertname: GregorUncleanLeaderElection
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c}
            exp_annotations:
              summary: "An unclean leader election may have lost committed records."
              runbook: docs/problems.md#gregoruncleanleaderelection
      - {alertname: GregorUncleanLeaderElection, eval_time: 59m, exp_alerts: []}
  - name: GregorUncleanLeaderElection, before the first scrape of a broker
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: _x20 1x40
      - series: 'gregor_lossy_leader_elections_total{job="j", instance="a"}'
        values: _x20 1x40
      - series: 'process_start_time_seconds{job="j", instance="a"}'
        values: _x20 1190x40
    alert_rule_test:
      - {alertname: GregorUncleanLeaderElection, eval_time: 19m, exp_alerts: []}
      - alertname: GregorUncleanLeaderElection
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c}
            exp_annotations:
              summary: "An unclean leader election may have lost committed records."
              runbook: docs/problems.md#gregoruncleanleaderelection
      - {alertname: GregorUncleanLeaderElection, eval_time: 59m, exp_alerts: []}
  - name: GregorOfflineReplicas
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_server_replicamanager_offlinereplicacount{job="j", instance="a"}'
        values: 0x19 3x19 0x20
      - series: 'kafka_server_replicamanager_offlinereplicacount{job="j", instance="kafka"}'
        values: 3x60
    alert_rule_test:
      - {alertname: GregorOfflineReplicas, eval_time: 21m, exp_alerts: []}
      - alertname: GregorOfflineReplicas
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: replicas-offline}
            exp_annotations:
              summary: "Replicas without a usable log on node 1: 3."
              runbook: docs/problems.md#replicas-offline
      - {alertname: GregorOfflineReplicas, eval_time: 59m, exp_alerts: []}
  - name: GregorDiskAlmostFull
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_log_directory_total_bytes{job="j", instance="a", logdirectory="/data"}'
        values: 1000x60
      - series: 'gregor_log_directory_free_bytes{job="j", instance="a", logdirectory="/data"}'
        values: 100x19 50x19 100x20
    alert_rule_test:
      - {alertname: GregorDiskAlmostFull, eval_time: 24m, exp_alerts: []}
      - alertname: GregorDiskAlmostFull
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", logdirectory: /data}
            exp_annotations:
              summary: "/data on node 1 has 5% free space."
              runbook: docs/problems.md#gregordiskalmostfull
      - {alertname: GregorDiskAlmostFull, eval_time: 59m, exp_alerts: []}
  - name: GregorDiskFull
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_log_directory_full{job="j", instance="a", logdirectory="/data"}'
        values: 0x19 1x19 0x20
      - series: 'gregor_log_directory_full{job="j", instance="kafka", logdirectory="/data"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorDiskFull, eval_time: 20m, exp_alerts: []}
      - alertname: GregorDiskFull
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", logdirectory: /data, code: disk-full}
            exp_annotations:
              summary: "/data on node 1 is full and rejects writes."
              runbook: docs/problems.md#disk-full
      - {alertname: GregorDiskFull, eval_time: 59m, exp_alerts: []}
  - name: GregorDiskStalled
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_log_directory_stalled{job="j", instance="a", logdirectory="/data"}'
        values: 0x19 1x19 0x20
      - series: 'gregor_log_directory_stalled{job="j", instance="kafka", logdirectory="/data"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorDiskStalled, eval_time: 20m, exp_alerts: []}
      - alertname: GregorDiskStalled
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", logdirectory: /data, code: disk-stalled}
            exp_annotations:
              summary: "/data on node 1 does not respond."
              runbook: docs/problems.md#disk-stalled
      - {alertname: GregorDiskStalled, eval_time: 59m, exp_alerts: []}
  - name: GregorDiskSlow
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_log_directory_slow{job="j", instance="a", logdirectory="/data"}'
        values: 0x9 1x1 0x7 1x19 0x20
      - series: 'gregor_log_directory_stalled{job="j", instance="a", logdirectory="/data"}'
        values: 0x29 1x9 0x20
      - series: 'gregor_log_directory_slow{job="j", instance="kafka", logdirectory="/data"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorDiskSlow, eval_time: 11m, exp_alerts: []}
      - {alertname: GregorDiskSlow, eval_time: 22m, exp_alerts: []}
      - alertname: GregorDiskSlow
        eval_time: 23m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", logdirectory: /data, code: disk-slow}
            exp_annotations:
              summary: "/data on node 1 is slow."
              runbook: docs/problems.md#disk-slow
      - {alertname: GregorDiskSlow, eval_time: 35m, exp_alerts: []} # GregorDiskStalled replaces it
      - {alertname: GregorDiskSlow, eval_time: 59m, exp_alerts: []}
  - name: GregorLogDirectoryOffline
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_log_logmanager_logdirectoryoffline{job="j", instance="a", logdirectory="/data"}'
        values: 0x19 1x19 0x20
      - series: 'kafka_log_logmanager_logdirectoryoffline{job="j", instance="kafka", logdirectory="/data"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorLogDirectoryOffline, eval_time: 19m, exp_alerts: []}
      - alertname: GregorLogDirectoryOffline
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", logdirectory: /data, code: disk-offline}
            exp_annotations:
              summary: "/data on node 1 has failed."
              runbook: docs/problems.md#disk-offline
      - {alertname: GregorLogDirectoryOffline, eval_time: 59m, exp_alerts: []}
  - name: GregorCorruptSegments
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_log_quarantined_stretches{job="j", instance="a"}'
        values: 0x19 2x19 0x20
      - series: 'gregor_log_quarantined_stretches{job="j", instance="kafka"}'
        values: 2x60
    alert_rule_test:
      - {alertname: GregorCorruptSegments, eval_time: 34m, exp_alerts: []}
      - alertname: GregorCorruptSegments
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: records-corrupt}
            exp_annotations:
              summary: "Corrupt ranges in the segments of node 1: 2."
              runbook: docs/problems.md#records-corrupt
      - {alertname: GregorCorruptSegments, eval_time: 59m, exp_alerts: []}
  - name: GregorDataSetAside
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_set_aside_unserved_directories{job="j", instance="a"}'
        values: 0x19 2x19 0x20
      - series: 'gregor_set_aside_unserved_directories{job="j", instance="kafka"}'
        values: 2x60
    alert_rule_test:
      - {alertname: GregorDataSetAside, eval_time: 34m, exp_alerts: []}
      - alertname: GregorDataSetAside
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: records-set-aside}
            exp_annotations:
              summary: "Directories that node 1 has set aside: 2."
              runbook: docs/problems.md#records-set-aside
      - {alertname: GregorDataSetAside, eval_time: 59m, exp_alerts: []}
  - name: GregorUndecidedTransactions
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_log_undecided_transactions{job="j", instance="a"}'
        values: 0x19 1x19 0x20
      - series: 'gregor_log_undecided_transactions{job="j", instance="a", topic="orders", partition="3"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorUndecidedTransactions, eval_time: 34m, exp_alerts: []}
      - alertname: GregorUndecidedTransactions
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", topic: orders, partition: "3"}
            exp_annotations:
              summary: "A transaction marker in orders-3 on node 1 was lost to corruption."
              runbook: docs/problems.md#gregorundecidedtransactions
      - {alertname: GregorUndecidedTransactions, eval_time: 59m, exp_alerts: []}
  - name: GregorCompactionFailed
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_log_logcleanermanager_uncleanable_partitions_count{job="j", instance="a", logdirectory="/data"}'
        values: 0x19 1x19 0x20
      - series: 'kafka_log_logcleanermanager_uncleanable_partitions_count{job="j", instance="kafka", logdirectory="/data"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorCompactionFailed, eval_time: 34m, exp_alerts: []}
      - alertname: GregorCompactionFailed
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", logdirectory: /data}
            exp_annotations:
              summary: "Partitions that node 1 cannot compact: 1."
              runbook: docs/problems.md#gregorcompactionfailed
      - {alertname: GregorCompactionFailed, eval_time: 59m, exp_alerts: []}
  - name: GregorTierStoreFailing
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_store_failing{job="j", instance="a"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorTierStoreFailing, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierStoreFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-store-failing}
            exp_annotations:
              summary: "Node 1 cannot write to its object store or read from it."
              runbook: docs/problems.md#tier-store-failing
      - {alertname: GregorTierStoreFailing, eval_time: 59m, exp_alerts: []}
  - name: GregorTierReadsFailing
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_unreadable_partitions{job="j", instance="a"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorTierReadsFailing, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierReadsFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-reads-failing}
            exp_annotations:
              summary: "Partitions whose remote records node 1 cannot read: 1."
              runbook: docs/problems.md#tier-reads-failing
      - {alertname: GregorTierReadsFailing, eval_time: 59m, exp_alerts: []}
  - name: GregorTierObjectsCorrupt
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_corrupt_partitions{job="j", instance="a"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorTierObjectsCorrupt, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierObjectsCorrupt
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-objects-corrupt}
            exp_annotations:
              summary: "Partitions in which node 1 has found corrupt or missing remote objects: 1."
              runbook: docs/problems.md#tier-objects-corrupt
      - {alertname: GregorTierObjectsCorrupt, eval_time: 59m, exp_alerts: []}
  - name: GregorTierRequestsStalled
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_stalled_requests{job="j", instance="a"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorTierRequestsStalled, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierRequestsStalled
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-requests-stalled}
            exp_annotations:
              summary: "Uploads and deletions of objects that make no progress on node 1: 1."
              runbook: docs/problems.md#tier-requests-stalled
      - {alertname: GregorTierRequestsStalled, eval_time: 59m, exp_alerts: []}
  - name: GregorTierFrozen
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_frozen{job="j", instance="a"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorTierFrozen, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierFrozen
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-frozen}
            exp_annotations:
              summary: "Node 1 cannot match its tier with its disks and metadata."
              runbook: docs/problems.md#tier-frozen
      - {alertname: GregorTierFrozen, eval_time: 59m, exp_alerts: []}
  - name: GregorTierMetadataFailing
    interval: 1m
    input_series:
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_metadata_failing{job="j", instance="a"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorTierMetadataFailing, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierMetadataFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-metadata-failing}
            exp_annotations:
              summary: "Node 1 cannot create or read __remote_log_metadata."
              runbook: docs/problems.md#tier-metadata-failing
      - {alertname: GregorTierMetadataFailing, eval_time: 59m, exp_alerts: []}
  - name: GregorTierPartitionsFailing
    interval: 1m
    input_series:
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_failing_partitions{job="j", instance="a"}'
        values: 0x19 1x19 0x20
      - series: 'gregor_tier_store_failing{job="j", instance="a"}'
        values: 0x29 1x9 0x20
    alert_rule_test:
      - {alertname: GregorTierPartitionsFailing, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierPartitionsFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-partitions-failing}
            exp_annotations:
              summary: "Partitions whose uploads or remote deletions keep failing on node 1: 1."
              runbook: docs/problems.md#tier-partitions-failing
      - {alertname: GregorTierPartitionsFailing, eval_time: 35m, exp_alerts: []}
      - {alertname: GregorTierPartitionsFailing, eval_time: 59m, exp_alerts: []}
  - name: GregorTierUploadsLagging
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_tier_lagging_partitions{job="j", instance="a"}'
        values: 0x19 1x19 0x20
      - series: 'gregor_tier_store_failing{job="j", instance="a"}'
        values: 0x29 1x9 0x20
    alert_rule_test:
      - {alertname: GregorTierUploadsLagging, eval_time: 24m, exp_alerts: []}
      - alertname: GregorTierUploadsLagging
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", code: tier-uploads-lagging}
            exp_annotations:
              summary: "Partitions that node 1 writes faster than it uploads them: 1."
              runbook: docs/problems.md#tier-uploads-lagging
      - {alertname: GregorTierUploadsLagging, eval_time: 35m, exp_alerts: []}
      - {alertname: GregorTierUploadsLagging, eval_time: 59m, exp_alerts: []}
  - name: GregorBackupOverdue
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x40
      - series: 'gregor_problems{job="j", instance="a", code="backup-overdue", kind="backup", severity="warning"}'
        values: _x10 1x10 stale
      - series: 'gregor_problems{job="j", instance="b", code="backup-overdue", kind="backup", severity="notice"}'
        values: _x10 1x10 stale
    alert_rule_test:
      - {alertname: GregorBackupOverdue, eval_time: 14m, exp_alerts: []}
      - alertname: GregorBackupOverdue
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, code: backup-overdue, cluster_id: c}
            exp_annotations:
              summary: "The cluster's backup is overdue."
              runbook: docs/problems.md#backup-overdue
      - {alertname: GregorHealthWarning, eval_time: 19m, exp_alerts: []}
      - {alertname: GregorBackupOverdue, eval_time: 25m, exp_alerts: []}
  - name: GregorConsumerGroupStuck
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_group_lag_records{job="j", instance="a", group="stuck", topic="orders", partition="0"}'
        values: 50x60
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="stuck", topic="orders", partition="0"}'
        values: 0+10x19 190x19 200+10x20
      - series: 'kafka_consumergroup_members{job="j", instance="a", consumergroup="stuck"}'
        values: 1x60
      - series: 'gregor_group_lag_records{job="j", instance="a", group="empty", topic="orders", partition="0"}'
        values: 50x60
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="empty", topic="orders", partition="0"}'
        values: 7x60
      - series: 'kafka_consumergroup_members{job="j", instance="a", consumergroup="empty"}'
        values: 0x60
      - series: 'gregor_group_lag_records{job="j", instance="a", group="idle", topic="orders", partition="0"}'
        values: 1x60
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="idle", topic="orders", partition="0"}'
        values: 7x60
      - series: 'kafka_consumergroup_members{job="j", instance="a", consumergroup="idle"}'
        values: 1x60
    alert_rule_test:
      - {alertname: GregorConsumerGroupStuck, eval_time: 32m, exp_alerts: []}
      - alertname: GregorConsumerGroupStuck
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, consumergroup: stuck, topic: orders}
            exp_annotations:
              summary: "Group stuck has members, but does not advance in topic orders."
              runbook: docs/problems.md#gregorconsumergroupstuck
      - {alertname: GregorConsumerGroupStuck, eval_time: 59m, exp_alerts: []}
  - name: GregorRecordsDeletedUnread
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_group_deleted_unread_records{job="j", instance="a", group="late", topic="orders"}'
        values: 500x20
      - series: 'gregor_group_lag_records{job="j", instance="a", group="late", topic="orders", partition="0"}'
        values: 0x60
      - series: 'kafka_consumergroup_lag{job="j", instance="a", consumergroup="late", topic="orders", partition="0"}'
        values: 500x20 0x39
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="late", topic="orders", partition="0"}'
        values: 500x20 1001x39
      - series: 'kafka_consumergroup_members{job="j", instance="a", consumergroup="late"}'
        values: 1x60
      - series: 'gregor_group_deleted_unread_records{job="j", instance="a", group="marker", topic="orders"}'
        values: 1x60
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="marker", topic="orders", partition="0"}'
        values: 999x60
      - series: 'kafka_consumergroup_members{job="j", instance="a", consumergroup="marker"}'
        values: 1x60
      - series: 'gregor_group_deleted_unread_records{job="j", instance="a", group="abandoned", topic="orders"}'
        values: 500x60
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="abandoned", topic="orders", partition="0"}'
        values: 500x60
      - series: 'kafka_consumergroup_members{job="j", instance="a", consumergroup="abandoned"}'
        values: 0x60
    alert_rule_test:
      - alertname: GregorRecordsDeletedUnread
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, consumergroup: late, topic: orders}
            exp_annotations:
              summary: "Records of topic orders were deleted before group late had read them."
              runbook: docs/problems.md#gregorrecordsdeletedunread
      - {alertname: GregorConsumerGroupStuck, eval_time: 19m, exp_alerts: []}
      - {alertname: GregorRecordsDeletedUnread, eval_time: 40m, exp_alerts: []}
  - name: GregorConsumerLagUnknown
    interval: 1m
    input_series:
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x60
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_group_lag_unknown_partitions{job="j", instance="a", leader="2"}'
        values: _x26 3x13 stale
      - series: 'gregor_group_coordinator_partitions_loading{job="j", instance="a"}'
        values: 0x19 1x2 0x37
      - series: 'gregor_group_coordinator_partitions_unresponsive{job="j", instance="a"}'
        values: 0x22 1x2 0x34
    alert_rule_test:
      - {alertname: GregorConsumerLagUnknown, eval_time: 29m, exp_alerts: []}
      - alertname: GregorConsumerLagUnknown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, node_id: "1"}
            exp_annotations:
              summary: "Node 1 cannot measure the lag of some groups that it coordinates."
              runbook: docs/problems.md#gregorconsumerlagunknown
      - {alertname: GregorConsumerLagUnknown, eval_time: 59m, exp_alerts: []}
  - name: GregorLongTransaction
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_transaction_oldest_seconds{job="j", instance="a"}'
        values: 900x19 960x19 900x20
      - series: 'gregor_transaction_oldest_seconds{job="j", instance="kafka"}'
        values: 960x60
    alert_rule_test:
      - {alertname: GregorLongTransaction, eval_time: 24m, exp_alerts: []}
      - alertname: GregorLongTransaction
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1"}
            exp_annotations:
              summary: "A transaction that node 1 coordinates has been open for 16m 0s."
              runbook: docs/problems.md#gregorlongtransaction
      - {alertname: GregorLongTransaction, eval_time: 59m, exp_alerts: []}
  - name: GregorCertificateExpiresSoon
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_certificate_expiry_seconds{job="j", instance="a", listener="SSL"}'
        values: 1209600x19 1209599x19 1209600x20
      - series: 'gregor_certificate_expiry_seconds{job="j", instance="kafka", listener="SSL"}'
        values: 1209599x60
    alert_rule_test:
      - {alertname: GregorCertificateExpiresSoon, eval_time: 29m, exp_alerts: []}
      - alertname: GregorCertificateExpiresSoon
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", listener: SSL}
            exp_annotations:
              summary: "The certificate of listener SSL on node 1 has expired or expires within 14 days."
              runbook: docs/problems.md#gregorcertificateexpiressoon
      - {alertname: GregorCertificateExpiresSoon, eval_time: 59m, exp_alerts: []}
  - name: GregorAuthenticationFailures
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_server_socket_server_metrics_failed_authentication_total{job="j", instance="a", listener="SSL"}'
        values: 0+10x19 1000+1000x19 20000x20
    alert_rule_test:
      - {alertname: GregorAuthenticationFailures, eval_time: 29m, exp_alerts: []}
      - alertname: GregorAuthenticationFailures
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", listener: SSL}
            exp_annotations:
              summary: "Clients keep failing to authenticate on listener SSL of node 1."
              runbook: docs/problems.md#gregorauthenticationfailures
      - {alertname: GregorAuthenticationFailures, eval_time: 59m, exp_alerts: []}
  - name: GregorFileDescriptorsExhausted
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_connections_displaced_total{job="j", instance="a"}'
        values: 0x19 5x40
    alert_rule_test:
      - {alertname: GregorFileDescriptorsExhausted, eval_time: 19m, exp_alerts: []}
      - alertname: GregorFileDescriptorsExhausted
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1"}
            exp_annotations:
              summary: "Node 1 closes idle connections because it has too few file descriptors."
              runbook: docs/problems.md#gregorfiledescriptorsexhausted
      - {alertname: GregorFileDescriptorsExhausted, eval_time: 59m, exp_alerts: []}
  - name: GregorUnknownServerErrors, the first error
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_network_requestmetrics_errors_total{job="j", instance="a", request="Fetch", error="UNKNOWN_SERVER_ERROR"}'
        values: _x20 1x40
      - series: 'kafka_network_requestmetrics_errors_total{job="j", instance="a", request="Fetch", error="NOT_LEADER_OR_FOLLOWER"}'
        values: 0+5x60
    alert_rule_test:
      - {alertname: GregorUnknownServerErrors, eval_time: 19m, exp_alerts: []}
      - alertname: GregorUnknownServerErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", request: Fetch, error: UNKNOWN_SERVER_ERROR}
            exp_annotations:
              summary: "Fetch requests to node 1 have failed for an unexpected reason."
              runbook: docs/problems.md#gregorunknownservererrors
      - {alertname: GregorUnknownServerErrors, eval_time: 59m, exp_alerts: []}
  - name: GregorUnknownServerErrors, errors from before the first scrape do not count
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'kafka_network_requestmetrics_errors_total{job="j", instance="a", request="Fetch", error="UNKNOWN_SERVER_ERROR"}'
        values: 4x19 5x40
    alert_rule_test:
      - {alertname: GregorUnknownServerErrors, eval_time: 10m, exp_alerts: []}
      - alertname: GregorUnknownServerErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a, cluster_id: c, node_id: "1", request: Fetch, error: UNKNOWN_SERVER_ERROR}
            exp_annotations:
              summary: "Fetch requests to node 1 have failed for an unexpected reason."
              runbook: docs/problems.md#gregorunknownservererrors
      - {alertname: GregorUnknownServerErrors, eval_time: 59m, exp_alerts: []}
  - name: GregorMirrorFailed
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_mirror_partitions{job="j", instance="a", mirror="m", topic="t", state="failed"}'
        values: _x20 1x19 stale
      - series: 'gregor_mirror_partitions{job="j", instance="a", mirror="m", topic="t", state="mirroring"}'
        values: 3x60
    alert_rule_test:
      - {alertname: GregorMirrorFailed, eval_time: 20m, exp_alerts: []}
      - alertname: GregorMirrorFailed
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c, mirror: m, code: mirror-failed}
            exp_annotations:
              summary: "Partitions of mirror m have failed, and no longer follow the source."
              runbook: docs/problems.md#mirror-failed
      - {alertname: GregorMirrorFailed, eval_time: 59m, exp_alerts: []}
  - name: GregorMirrorLagUnknown
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_mirror_lag_unknown_partitions{job="j", instance="a", mirror="m", topic="t"}'
        values: 0x19 2x19 0x20
    alert_rule_test:
      - {alertname: GregorMirrorLagUnknown, eval_time: 24m, exp_alerts: []}
      - alertname: GregorMirrorLagUnknown
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, mirror: m, code: mirror-stalled}
            exp_annotations:
              summary: "The lag of mirror m is unknown, so records may not be copied."
              runbook: docs/problems.md#mirror-stalled
      - {alertname: GregorMirrorLagUnknown, eval_time: 59m, exp_alerts: []}
  - name: GregorMirrorBehind
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_mirror_lag_seconds{job="j", instance="a", mirror="m", topic="t"}'
        values: 1x19 600x19 1x20
    alert_rule_test:
      - {alertname: GregorMirrorBehind, eval_time: 29m, exp_alerts: []}
      - alertname: GregorMirrorBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, mirror: m, code: mirror-behind}
            exp_annotations:
              summary: "Mirror m is 10m 0s behind its source."
              runbook: docs/problems.md#mirror-behind
      - {alertname: GregorMirrorBehind, eval_time: 59m, exp_alerts: []}
  - name: GregorMirrorMissedRecords
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x173
      - series: 'gregor_mirror_missed_records{job="j", instance="a", mirror="m", topic="t"}'
        values: 0x19 7x80 stale _x9 7x70
      - series: 'gregor_problems{job="j", instance="a", code="mirror-missed-records", severity="warning"}'
        values: _x20 1x153
      - series: 'gregor_info{job="j", instance="b", cluster_id="purged", node_id="1"}'
        values: 1x173
      - series: 'gregor_mirror_missed_records{job="j", instance="b", mirror="m", topic="t"}'
        values: 0x19 7x153
    alert_rule_test:
      - {alertname: GregorMirrorMissedRecords, eval_time: 19m, exp_alerts: []}
      - alertname: GregorMirrorMissedRecords
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, cluster_id: c, mirror: m, code: mirror-missed-records}
            exp_annotations:
              summary: "The source of mirror m has deleted records before they were copied."
              runbook: docs/problems.md#mirror-missed-records
      - {alertname: GregorMirrorMissedRecords, eval_time: 172m, exp_alerts: []}
  - name: GregorMirrorGroupsNotCopied
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x60
      - series: 'gregor_mirror_groups_sync_failing{job="j", instance="a", mirror="m"}'
        values: 0x19 1x19 0x20
    alert_rule_test:
      - {alertname: GregorMirrorGroupsNotCopied, eval_time: 29m, exp_alerts: []}
      - alertname: GregorMirrorGroupsNotCopied
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, cluster_id: c, mirror: m, code: mirror-groups-failing}
            exp_annotations:
              summary: "Mirror m cannot copy the offsets of groups."
              runbook: docs/problems.md#mirror-groups-failing
      - {alertname: GregorMirrorGroupsNotCopied, eval_time: 59m, exp_alerts: []}
  - name: a pod that fails at a new address, beside a cluster with the same ID
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", namespace="staging", pod="p", instance="s", cluster_id="c", node_id="1"}'
        values: 1x180
      - series: 'gregor_info{job="j", namespace="prod", pod="p", instance="a", cluster_id="c", node_id="1"}'
        values: 1x10 stale
      - series: 'up{job="j", namespace="prod", pod="p", instance="b"}'
        values: _x11 0x170
      - series: 'up{job="j", namespace="prod", pod="not-gregor", instance="c"}'
        values: 0x180
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertname=~"GregorNodeDown|GregorClusterDown", alertstate="firing"})
        eval_time: 170m
        exp_samples:
          - {labels: '{alertname="GregorClusterDown", namespace="prod"}', value: 1}
          - {labels: '{alertname="GregorNodeDown", namespace="prod"}', value: 1}
  # The remaining tests list all alerts that ever fire, with the durations of the rules.
  - name: a dead node
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x9 stale
      - series: 'up{job="j", instance="b"}'
        values: 1x9 0x30
      - series: 'gregor_quorum_voter_reachable{job="j", instance="a", voter="2"}'
        values: 1x9 0x30
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="a"}'
        values: 0x9 3x30
      - series: 'gregor_follower_lag_seconds{job="j", instance="a", follower="2"}'
        values: 0x9 60+60x30
      - series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="j", instance="a"}'
        values: 0x9 1x30
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GregorNodeDown"}', value: 1}
  - name: a dead node, and a fenced one that is not scraped
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x9 stale
      - series: 'up{job="j", instance="b"}'
        values: 1x9 0x30
      - series: 'gregor_quorum_voter_reachable{job="j", instance="a", voter="2"}'
        values: 1x9 0x30
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="a"}'
        values: 0x9 3x30
      - series: 'gregor_follower_lag_seconds{job="j", instance="a", follower="2"}'
        values: 0x9 60+60x30
      - series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="j", instance="a"}'
        values: 0x9 2x30
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GregorNodeDown"}', value: 1}
          - {labels: '{alertname="GregorBrokerFenced"}', value: 1}
  - name: a dead node, and a ready follower that lags
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x9 stale
      - series: 'up{job="j", instance="b"}'
        values: 1x9 0x30
      - series: 'gregor_quorum_voter_reachable{job="j", instance="a", voter="2"}'
        values: 1x9 0x30
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="a"}'
        values: 0x9 3x30
      - series: 'gregor_follower_lag_seconds{job="j", instance="a", follower="2"}'
        values: 0x9 60+60x30
      - series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="j", instance="a"}'
        values: 0x9 1x30
      - series: 'gregor_info{job="j", instance="c", cluster_id="c", node_id="3"}'
        values: 1x40
      - series: 'gregor_ready{job="j", instance="c"}'
        values: 1x40
      - series: 'gregor_follower_lag_seconds{job="j", instance="a", follower="3"}'
        values: 0x9 60+60x30
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GregorNodeDown"}', value: 1}
          - {labels: '{alertname="GregorUnderReplicatedPartitions"}', value: 1}
  - name: a full disk
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_info{job="j", instance="b", cluster_id="c", node_id="2"}'
        values: 1x40
      - series: 'gregor_ready{job="j", instance="b"}'
        values: 1x9 0x30
      - series: 'gregor_log_directory_full{job="j", instance="b", logdirectory="/d"}'
        values: 0x9 1x30
      - series: 'gregor_log_directory_free_bytes{job="j", instance="b", logdirectory="/d"}'
        values: 50x9 1x30
      - series: 'gregor_log_directory_total_bytes{job="j", instance="b", logdirectory="/d"}'
        values: 100x40
      - series: 'gregor_problems{job="j", instance="b", code="disk-full", kind="disk", severity="error"}'
        values: _x10 1x30
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="j", instance="a"}'
        values: 0x9 3x30
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GregorDiskFull"}', value: 1}
  - name: a crash of all nodes that loses nothing
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x40
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="j", instance="a"}'
        values: 0x9 5x30
      - series: 'gregor_lossy_leader_elections_total{job="j", instance="a"}'
        values: 0x40
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples: []
  - name: an election that may lose records
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x40
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="j", instance="a"}'
        values: 0x9 5x30
      - series: 'gregor_lossy_leader_elections_total{job="j", instance="a"}'
        values: 0x9 1x30
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GregorUncleanLeaderElection"}', value: 1}
  - name: offsets in a topic that the group no longer reads
    interval: 1m
    input_series:
      - series: 'gregor_info{job="j", instance="a", cluster_id="c", node_id="1"}'
        values: 1x40
      - series: 'kafka_server_raft_metrics_current_leader{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_metadata_current{job="j", instance="a"}'
        values: 1x40
      - series: 'gregor_group_lag_records{job="j", instance="a", group="g", topic="t", partition="0"}'
        values: 5+5x40
      - series: 'kafka_consumergroup_current_offset{job="j", instance="a", consumergroup="g", topic="t", partition="0"}'
        values: 7x40
      - series: 'kafka_consumergroup_members{job="j", instance="a", consumergroup="g"}'
        values: 1x40
      - series: 'gregor_group_topic_unsubscribed{job="j", instance="a", group="g", topic="t"}'
        values: 1x40
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples: []
