# docs/operations/alerts.md explains each alert and what to do about it.
# With several clusters in one Prometheus, add the label that tells them apart to each `sum by ()` and `max by ()`.
# A missed scrape makes a node's series vanish. `keep_firing_for` keeps an alert from ending then and firing again (Prometheus 2.42 or later).
groups:
  - name: ottla
    rules:
      - alert: OttlaNodeDown
        expr: up{job="ottla"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"

      - alert: OttlaClusterUnhealthy
        expr: max by () (ottla_cluster_verdict{verdict="unhealthy"}) == 1
        for: 10m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The cluster is unhealthy; `ottla cluster status` says why"

      - alert: OttlaClusterNeedsAttention
        expr: max by () (ottla_cluster_verdict{verdict="needs-attention"}) == 1
        for: 15m
        keep_firing_for: 2m
        labels: { severity: info }
        annotations:
          summary: "The cluster needs attention; `ottla cluster status` says why"

      - alert: OttlaClusterVerdictUnknown
        expr: min by () (ottla_cluster_verdict{verdict="unknown"}) == 1
        for: 15m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "No node can tell whether the cluster is healthy; `ottla cluster status` says why"

      # The second line is for missed scrapes of the active controller, which the other controllers still follow.
      - alert: OttlaNoController
        expr: >-
          sum by () (kafka_controller_kafkacontroller_activecontrollercount) == 0
          unless max by () (kafka_server_raft_metrics_current_leader) >= 0
        for: 30s
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: No controller leads, so nothing can be changed

      - alert: OttlaPartitionsWithoutLeader
        expr: max by () (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader: they can be neither written nor read"

      - alert: OttlaPartitionsBelowMinInSync
        expr: sum by () (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions refuse writes with acks=all: too few replicas are in sync"

      - alert: OttlaPartitionsUnderReplicated
        expr: sum by () (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions have replicas that are down or behind"

      - alert: OttlaBrokerFenced
        expr: max by () (kafka_controller_kafkacontroller_fencedbrokercount) > 0
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers are dead, frozen or cut off"

      - alert: OttlaBrokerDemoted
        expr: ottla_broker_demoted > 0
        for: 2m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is slow or unreachable, so others lead its partitions; `ottla cluster status` has the evidence"

      - alert: OttlaLeadersUneven
        expr: max by () (kafka_controller_kafkacontroller_preferredreplicaimbalancecount) > 0
        for: 30m
        keep_firing_for: 2m
        labels: { severity: info }
        annotations:
          summary: "{{ $value }} partitions are not led by their preferred replicas"

      - alert: OttlaRecordsDamaged
        expr: ottla_broker_damaged_ranges > 0
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} holds damaged records"

      - alert: OttlaTransactionInDoubt
        expr: ottla_broker_transactions_in_doubt > 0
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has transactions in doubt, which stop read_committed consumers"

      - alert: OttlaLogFailed
        expr: ottla_broker_failed_logs > 0
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has logs that take no writes since one failed"

      - alert: OttlaDiskLow
        expr: ottla_broker_free_bytes < 2 * ottla_broker_free_bytes_limit
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free, and will soon refuse writes"

      - alert: OttlaDiskFull
        expr: ottla_broker_writes_refused > 0
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes for want of disk space"

      - alert: OttlaNearLimit
        expr: ottla_limit_used{harmless="false"} / ottla_limit_max >= 0.8
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is near or at its limit of {{ $labels.name }}; `ottla cluster status` says how to make room"

      - alert: OttlaPossibleLoss
        expr: time() - max by () (ottla_controller_last_possible_loss_timestamp_seconds) < 3600
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "A partition got a leader that may lack acknowledged records; `ottla cluster events` names it"

      # The second line leaves out groups that never commit, whose lag grows although they may have read everything.
      - alert: OttlaGroupBehind
        expr: |
          max by (group) (kafka_consumergroup_group_max_lag_seconds) > 300
          and on (group) label_replace(kafka_consumergroup_current_offset_sum, "group", "$1", "consumergroup", "(.*)")
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind"
          description: "The lag may be in a topic that the group has given up, which `ottla group describe` points out."

      # The part after `or` is for a counter that appears above 0, as it does for a group without members. It compares with the last sample
      # before the hour, because the scrape of exactly an hour ago may have been missed.
      - alert: OttlaJobsRemoved
        expr: >-
          sum by (group, topic) (increase(ottla_share_group_removed_records_total[1h]) > 0
          or (ottla_share_group_removed_records_total > 0
          unless ottla_share_group_removed_records_total == last_over_time(ottla_share_group_removed_records_total[1d] offset 1h)))
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Jobs of the topic {{ $labels.topic }} were deleted before the share group {{ $labels.group }} had finished them"

      - alert: OttlaJobsDropped
        expr: >-
          sum by (group, topic) (increase(ottla_share_group_dropped_records_total[1h]) > 0
          or (ottla_share_group_dropped_records_total > 0
          unless ottla_share_group_dropped_records_total == last_over_time(ottla_share_group_dropped_records_total[1d] offset 1h)))
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The share group {{ $labels.group }} has dropped jobs of the topic {{ $labels.topic }} without a dead letter"

      - alert: OttlaJobsWithoutWorkers
        expr: >-
          sum by (group) (ottla_share_group_lag_records) > 0
          and on (group) label_replace(kafka_consumergroup_members == 0, "group", "$1", "consumergroup", "(.*)")
        for: 10m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The share group {{ $labels.group }} has {{ $value }} unfinished jobs and no workers"

      - alert: OttlaShareGroupBlocked
        expr: max by (group, topic) (ottla_share_group_blocked) > 0
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The share group {{ $labels.group }} gets no later jobs from a partition of {{ $labels.topic }}: too many are unfinished"

      - alert: OttlaScheduleOverdue
        expr: max by (schedule) (ottla_schedule_overdue_seconds) > 60
        for: 10m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The schedule {{ $labels.schedule }} is overdue: its tick fails, or no process runs it; see `ottla schedule list`"

      # The labels of what blocks the backup stay out of the alert, which would otherwise start again whenever they change.
      - alert: OttlaBackupBehind
        expr: >-
          max by () (ottla_backup_lag_seconds) > 2 * max by () (ottla_backup_interval_seconds)
          or (max by () (ottla_backup_lag_seconds) and max by () (ottla_backup_blocked))
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            The backup is {{ $value | humanizeDuration }} behind
            {{- with query "ottla_backup_blocked" }}{{ with first . }}
            {{- if .Labels.topic }}, blocked by {{ .Labels.topic }}-{{ .Labels.partition }}
            {{- else if .Labels.node }}, blocked by node {{ .Labels.node }}{{ end }}
            {{- end }}{{ end }}; `ottla backup status` says why

      # The cluster replaces what it can within minutes.
      - alert: OttlaBackupDamaged
        expr: max by (topic, partition, first, last) (ottla_backup_missing_offsets)
        for: 5m
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            Offsets {{ $labels.first }} to {{ $labels.last }} of {{ $labels.topic }}-{{ $labels.partition }} cannot be read from the
            object store; `ottla backup status` says what to do

      - alert: OttlaBackupNeedsAttention
        expr: max by () (ottla_backup_warnings) > 0
        for: 15m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The backup has a warning, such as a copy of the cluster that uses its store; see `ottla backup status`"

      - alert: OttlaTieringBehind
        expr: ottla_tiered_overdue_partitions > 0
        for: 15m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} fills: {{ $value }} tiered partitions keep records that are not uploaded yet"

      - alert: OttlaMirrorBehind
        expr: ottla_mirror_lag_seconds > 300
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The mirror of {{ $labels.topic }} is {{ $value | humanizeDuration }} behind"

      - alert: OttlaMirrorStopped
        expr: ottla_mirror_topic_stopped > 0 or ottla_mirror_failing > 0 or up{job="ottla-mirror"} == 0
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The mirror at {{ $labels.instance }} is down or cannot copy everything; see `ottla mirror status`"

      # The second line leaves out a short-lived certificate until the last quarter of its validity period.
      - alert: OttlaCertificateEnds
        expr: >-
          min by (instance) (ottla_certificate_end_timestamp_seconds
          unless ottla_certificate_end_timestamp_seconds - time() > (ottla_certificate_end_timestamp_seconds - ottla_certificate_start_timestamp_seconds) / 4)
          - time() < 14 * 86400
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
