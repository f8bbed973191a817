# promtool test rules alerts.test.yml
rule_files:
  - alerts.yml
evaluation_interval: 15s

tests:
  - name: a healthy cluster of two nodes raises nothing
    interval: 15s
    input_series:
      - { series: 'up{job="ottla",instance="a:9094"}', values: 1x400 }
      - { series: 'up{job="ottla",instance="b:9094"}', values: 1x400 }
      - { series: 'ottla_cluster_verdict{instance="a:9094",verdict="unhealthy"}', values: 0x400 }
      - { series: 'ottla_cluster_verdict{instance="a:9094",verdict="unknown"}', values: 0x400 }
      # A node that is only a controller has no verdict.
      - { series: 'ottla_cluster_verdict{instance="b:9094",verdict="unknown"}', values: 1x400 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="a:9094"}', values: 1x400 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="b:9094"}', values: 0x400 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="a:9094"}', values: 0x400 }
      - { series: 'kafka_controller_kafkacontroller_fencedbrokercount{instance="a:9094"}', values: 0x400 }
      - { series: 'kafka_controller_kafkacontroller_preferredreplicaimbalancecount{instance="a:9094"}', values: 0x400 }
      - { series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="a:9094"}', values: 0x400 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="a:9094"}', values: 0x400 }
      - { series: 'ottla_broker_damaged_ranges{instance="a:9094"}', values: 0x400 }
      - { series: 'ottla_broker_transactions_in_doubt{instance="a:9094"}', values: 0x400 }
      - { series: 'ottla_broker_failed_logs{instance="a:9094"}', values: 0x400 }
      - { series: 'ottla_broker_free_bytes{instance="a:9094"}', values: 50e9x400 }
      - { series: 'ottla_broker_free_bytes_limit{instance="a:9094"}', values: 1e9x400 }
      - { series: 'ottla_broker_writes_refused{instance="a:9094"}', values: 0x400 }
      - { series: 'kafka_consumergroup_group_max_lag_seconds{instance="a:9094",group="billing"}', values: 2x400 }
      # The members of this group never commit.
      - { series: 'kafka_consumergroup_group_max_lag_seconds{instance="a:9094",group="live-view"}', values: 600x400 }
      - { series: 'ottla_certificate_end_timestamp_seconds{instance="a:9094",listener="grpc"}', values: 31536000x400 }
      # This certificate is valid for a day.
      - { series: 'ottla_certificate_start_timestamp_seconds{instance="a:9094",listener="http"}', values: 0x400 }
      - { series: 'ottla_certificate_end_timestamp_seconds{instance="a:9094",listener="http"}', values: 86400x400 }
      - { series: 'ottla_schedule_overdue_seconds{instance="a:9094",schedule="billing"}', values: 45x400 }
      - { series: 'ottla_tiered_overdue_partitions{instance="a:9094"}', values: 0x400 }
      - { series: 'ottla_backup_lag_seconds{instance="a:9094"}', values: 65x400 }
      - { series: 'ottla_backup_warnings{instance="a:9094"}', values: 0x400 }
      - { series: 'ottla_backup_interval_seconds{instance="a:9094"}', values: 60x400 }
    promql_expr_test:
      - { expr: "count(ALERTS)", eval_time: 90m }

  - name: each alarm is raised by what it tells of
    interval: 15s
    input_series:
      - { series: 'up{job="ottla",instance="a:9094"}', values: 1x400 }
      - { series: 'up{job="ottla",instance="b:9094"}', values: 0x400 }
      - { series: 'ottla_cluster_verdict{instance="a:9094",verdict="unhealthy"}', values: 1x400 }
      - { series: 'ottla_cluster_verdict{instance="a:9094",verdict="needs-attention"}', values: 1x400 }
      - { series: 'ottla_cluster_verdict{instance="a:9094",verdict="unknown"}', values: 1x400 }
      - { series: 'kafka_server_raft_metrics_current_leader{instance="a:9094"}', values: -1x400 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="a:9094"}', values: 0x400 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="a:9094"}', values: 3x400 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="b:9094"}', values: 3x400 }
      - { series: 'kafka_controller_kafkacontroller_fencedbrokercount{instance="a:9094"}', values: 1x400 }
      - { series: 'kafka_controller_kafkacontroller_preferredreplicaimbalancecount{instance="a:9094"}', values: 4x400 }
      - { series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="a:9094"}', values: 1x400 }
      - { series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="b:9094"}', values: 1x400 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="a:9094"}', values: 5x400 }
      - { series: 'ottla_broker_damaged_ranges{instance="a:9094"}', values: 1x400 }
      - { series: 'ottla_broker_transactions_in_doubt{instance="a:9094"}', values: 1x400 }
      - { series: 'ottla_broker_failed_logs{instance="a:9094"}', values: 1x400 }
      - { series: 'ottla_broker_demoted{instance="a:9094"}', values: 1x400 }
      - { series: 'ottla_broker_free_bytes{instance="a:9094"}', values: 1073741824x400 }
      - { series: 'ottla_broker_free_bytes_limit{instance="a:9094"}', values: 1073741824x400 }
      - { series: 'ottla_broker_writes_refused{instance="a:9094"}', values: 1x400 }
      - { series: 'ottla_controller_last_possible_loss_timestamp_seconds{instance="a:9094"}', values: 3000x400 }
      - { series: 'kafka_consumergroup_group_max_lag_seconds{instance="a:9094",group="billing"}', values: 600x400 }
      - { series: 'kafka_consumergroup_current_offset_sum{instance="b:9094",consumergroup="billing",topic="orders"}', values: 0x400 }
      - { series: 'ottla_certificate_start_timestamp_seconds{instance="a:9094",listener="grpc"}', values: -518400x400 }
      - { series: 'ottla_certificate_end_timestamp_seconds{instance="a:9094",listener="grpc"}', values: 91800x400 }
      - { series: 'ottla_share_group_removed_records_total{instance="a:9094",group="senders",topic="emails"}', values: _x300 3x100 }
      - { series: 'ottla_share_group_dropped_records_total{instance="a:9094",group="senders",topic="emails"}', values: 0x300 1x100 }
      - { series: 'ottla_share_group_lag_records{instance="a:9094",group="senders",topic="emails",partition="0"}', values: 7x400 }
      - { series: 'ottla_share_group_lag_records{instance="a:9094",group="busy",topic="emails",partition="0"}', values: 9x400 }
      - { series: 'ottla_share_group_lag_records{instance="a:9094",group="done",topic="emails",partition="0"}', values: 0x400 }
      - { series: 'kafka_consumergroup_members{instance="b:9094",consumergroup="senders"}', values: 0x400 }
      - { series: 'kafka_consumergroup_members{instance="b:9094",consumergroup="busy"}', values: 2x400 }
      - { series: 'kafka_consumergroup_members{instance="b:9094",consumergroup="done"}', values: 0x400 }
      - { series: 'ottla_share_group_blocked{instance="a:9094",group="senders",topic="emails",partition="0"}', values: 1x400 }
      - { series: 'ottla_schedule_overdue_seconds{instance="a:9094",schedule="billing"}', values: 0+15x400 }
      - { series: 'ottla_tiered_overdue_partitions{instance="a:9094"}', values: 2x400 }
      - { series: 'ottla_backup_lag_seconds{instance="a:9094"}', values: 600x400 }
      - { series: 'ottla_backup_warnings{instance="a:9094"}', values: 1x400 }
      - { series: 'ottla_backup_missing_offsets{instance="a:9094",topic="clicks",partition="3",first="5",last="9"}', values: 5x400 }
      - { series: 'ottla_backup_interval_seconds{instance="a:9094"}', values: 60x400 }
    promql_expr_test:
      # One alert of each rule.
      - expr: count(count by (alertname) (ALERTS{alertstate="firing"}))
        eval_time: 90m
        exp_samples: [{ labels: "{}", value: 28 }]
    alert_rule_test:
      - alertname: OttlaPartitionsWithoutLeader
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "3 partitions have no leader: they can be neither written nor read" }
      - alertname: OttlaPartitionsBelowMinInSync
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "2 partitions refuse writes with acks=all: too few replicas are in sync" }
      - alertname: OttlaGroupBehind
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: warning, group: billing }
            exp_annotations:
              summary: "The group billing is 10m 0s behind"
              description: "The lag may be in a topic that the group has given up, which `ottla group describe` points out."
      - alertname: OttlaJobsWithoutWorkers
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: warning, group: senders }
            exp_annotations: { summary: "The share group senders has 7 unfinished jobs and no workers" }
      - alertname: OttlaDiskLow
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: warning, instance: "a:9094" }
            exp_annotations: { summary: "a:9094 has 1GiB free, and will soon refuse writes" }
      - alertname: OttlaBackupBehind
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "The backup is 10m 0s behind; `ottla backup status` says why" }
      - alertname: OttlaBackupDamaged
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: critical, topic: clicks, partition: "3", first: "5", last: "9" }
            exp_annotations:
              { summary: "Offsets 5 to 9 of clicks-3 cannot be read from the object store; `ottla backup status` says what to do" }

  - name: the backup's alert names what blocks it, and lasts when that changes
    interval: 15s
    input_series:
      - { series: 'ottla_backup_lag_seconds{instance="a:9094"}', values: 600x100 }
      - { series: 'ottla_backup_interval_seconds{instance="a:9094"}', values: 3600x100 }
      - { series: 'ottla_backup_blocked{instance="a:9094",topic="orders",partition="0",node="1"}', values: 1x39 stale }
      - { series: 'ottla_backup_blocked{instance="a:9094",node="2"}', values: _x40 1x60 }
    alert_rule_test:
      - alertname: OttlaBackupBehind
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "The backup is 10m 0s behind, blocked by orders-0; `ottla backup status` says why" }
      - alertname: OttlaBackupBehind
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "The backup is 10m 0s behind, blocked by node 2; `ottla backup status` says why" }

  - name: a mirror that lags or has stopped a topic raises an alert
    interval: 15s
    input_series:
      - { series: 'ottla_mirror_lag_seconds{topic="orders"}', values: 0+15x80 }
      - { series: 'ottla_mirror_lag_seconds{topic="carts"}', values: 4x80 }
      - { series: 'ottla_mirror_topic_stopped{topic="carts"}', values: 0x80 }
      - { series: 'ottla_mirror_topic_stopped{topic="prices"}', values: 1x80 }
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing",alertname=~"OttlaMirror.*"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="OttlaMirrorBehind",topic="orders"}', value: 1 }
          - { labels: '{alertname="OttlaMirrorStopped",topic="prices"}', value: 1 }

  - name: a limit raises an alert from 80 % on, unless it is harmless
    interval: 15s
    input_series:
      - { series: 'ottla_limit_used{name="committed_offsets",harmless="false"}', values: 80x40 }
      - { series: 'ottla_limit_max{name="committed_offsets",harmless="false"}', values: 100x40 }
      - { series: 'ottla_limit_used{name="acls",harmless="false"}', values: 79x40 }
      - { series: 'ottla_limit_max{name="acls",harmless="false"}', values: 100x40 }
      - { series: 'ottla_limit_used{name="transactional_ids",harmless="true"}', values: 100x40 }
      - { series: 'ottla_limit_max{name="transactional_ids",harmless="true"}', values: 100x40 }
      - { series: 'ottla_limit_used{name="stalled_retention",harmless="false"}', values: 1x40 }
      - { series: 'ottla_limit_max{name="stalled_retention",harmless="false"}', values: 0x40 }
      - { series: 'ottla_limit_used{name="replicas",harmless="false"}', values: 0x40 }
      - { series: 'ottla_limit_max{name="replicas",harmless="false"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertstate="firing",alertname="OttlaNearLimit"})
        eval_time: 6m
        exp_samples:
          - { labels: '{name="committed_offsets"}', value: 1 }
          - { labels: '{name="stalled_retention"}', value: 1 }

  - name: missed scrapes do not report jobs again that were lost hours ago
    interval: 15s
    input_series:
      - { series: 'ottla_share_group_dropped_records_total{group="once"}', values: 0x10 1x589 stale 1x400 }
      - { series: 'ottla_share_group_removed_records_total{group="once"}', values: 0x10 1x589 stale _x39 1x400 }
      # After a restart of its node, this counter appears again with new losses.
      - { series: 'ottla_share_group_removed_records_total{group="twice"}', values: 3x100 stale _x700 1x200 }
    promql_expr_test:
      - expr: count by (group) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 4h
        exp_samples: [{ labels: '{group="twice"}', value: 1 }]

  - name: missed scrapes neither interrupt an alert nor hide the active controller
    interval: 15s
    input_series:
      - { series: 'ottla_broker_damaged_ranges{instance="a:9094"}', values: 1x19 stale _x3 1x16 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="a:9094"}', values: 1x19 stale _x3 1x16 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="b:9094"}', values: 0x40 }
      - { series: 'kafka_server_raft_metrics_current_leader{instance="b:9094"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m45s
        exp_samples: [{ labels: '{alertname="OttlaRecordsDamaged"}', value: 1 }]
