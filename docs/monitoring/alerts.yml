# Prometheus alert rules for Flotilla. One job whose name begins with "flotilla" is one cluster.
# docs/monitoring.md links each alert to its remedy.
groups:
  - name: flotilla
    rules:
      - alert: FlotillaCallsFail
        # By kind, so that reads do not hide failing writes. Conflicts and declined reservations
        # count as "refused". An election leaves the window before `for` ends, and the second half
        # ignores the stray failures of a quiet cluster, unless no call gets through. Scrape at
        # least once a minute.
        expr: |
          sum by (job, kind) (
            rate(flotilla_client_call_seconds_count{outcome=~"failed|timeout"}[2m]))
          / sum by (job, kind) (rate(flotilla_client_call_seconds_count[2m])) > 0.05
          and (sum by (job, kind) (
              increase(flotilla_client_call_seconds_count{outcome=~"failed|timeout"}[2m])) > 3
            or sum by (job, kind) (
              increase(flotilla_client_call_seconds_count{outcome=~"ok|refused"}[2m])) == 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.job }}: {{ $value | humanizePercentage }} of {{ $labels.kind }} calls fail
            or time out.
          description: "`flotilla admin status` names the cause. So do the errors that clients get."

      - alert: FlotillaCallsTurnedAway
        expr: |
          sum by (job, kind) (rate(flotilla_client_call_seconds_count{outcome="busy"}[2m]))
          / sum by (job, kind) (rate(flotilla_client_call_seconds_count[2m])) > 0.05
          and (sum by (job, kind) (
              increase(flotilla_client_call_seconds_count{outcome="busy"}[2m])) > 3
            or sum by (job, kind) (
              increase(flotilla_client_call_seconds_count{outcome=~"ok|refused"}[2m])) == 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }}: {{ $value | humanizePercentage }} of {{ $labels.kind }} calls meet a
            full queue or a limit.
          description: "Lower the load, add nodes, or raise the limit that the errors name."

      - alert: FlotillaPlacementHasNoLeader
        # The second half is for when no member can be scraped at all.
        expr: |
          max by (job) (flotilla_placement_leading) == 0
          or (group by (job) (up{job=~"flotilla.*"}) unless on (job) flotilla_placement_leading)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: no member of placement leads, so no write gets a timestamp."
          description: "Start a majority of its members: `flotilla admin members list`."

      - alert: FlotillaRangesWithoutLeader
        expr: max by (job) (flotilla_cluster_ranges_without_leader) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} ranges have no leader and take no writes."
          description: "Start the nodes of their replicas: `flotilla admin ranges --problems`."

      - alert: FlotillaRangesDamaged
        expr: max by (job) (flotilla_cluster_ranges_damaged) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} ranges have differing or unreadable replicas."
          description: "`flotilla admin status` names them, and `flotilla admin check` advises."

      - alert: FlotillaRangesOversized
        expr: max by (job) (flotilla_cluster_ranges_oversized) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} ranges are too large, and are not split."
          description: "`flotilla admin ranges` names them, and their leaders' logs say why."

      - alert: FlotillaDiskAlmostFull
        expr: flotilla_storage_disk_free_bytes / flotilla_storage_disk_bytes < 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of the disk is free."
          description: "Free space or add a node. A node refuses writes below its reserve."

      - alert: FlotillaDiskRefusesWrites
        # A small disk reaches its reserve while more than a tenth is free, and fills no further.
        expr: increase(flotilla_range_refused_no_space_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes for lack of space, here or on replicas."
          description: "`flotilla admin status` names the disks. Enlarge them, or delete data."

      - alert: FlotillaProcessRestarts
        # An upgrade and its rollback are two restarts. A process that never lives until a scrape
        # is FlotillaProcessDown.
        expr: changes(process_start_time_seconds{job=~"flotilla.*"}[30m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in half an hour."
          description: "Read its log before each start, and the kernel's for a lack of memory."

      - alert: FlotillaProcessDown
        expr: up{job=~"flotilla.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped: it is down, hangs or denies access."
          description: "Read the target's error in Prometheus, then the end of the process's log."

      - alert: FlotillaNodeDown
        # Placement of 0.7.0 exports no node_name.
        expr: min by (job, node, node_name) (flotilla_cluster_node_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }}: placement gets no heartbeats from node
            {{ or $labels.node_name $labels.node }}.
          description: "Start it. If it is gone for good, `flotilla admin status` says what to do."

      - alert: FlotillaNodeUnfit
        expr: max by (job, node, node_name, reason) (flotilla_cluster_node_unfit) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }}: node {{ or $labels.node_name $labels.node }} is unfit:
            {{ $labels.reason }}.
          description: "It leads nothing meanwhile. `flotilla admin status` says what to check."

      - alert: FlotillaNotHealthy
        # Every kind that has no alert of its own, and so every new one.
        expr: |
          max by (job, kind, node, node_name) (flotilla_cluster_findings{level="finding",
            kind!~"node-silent|node-unfit|disk-nearly-full|no-leader|under-replicated|damaged",
            kind!~"backup-behind|standby-stalled|standby-behind|node-behind"}) > 0
          or max by (job, kind, node) (flotilla_cluster_findings{kind="node-behind"})
            * on (job, node) group_left (node_name)
            topk by (job, node) (1, max by (job, node, node_name) (flotilla_cluster_node_up == 1))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }} is not healthy:
            {{ $labels.kind }}{{ with $labels.node_name }} at node {{ . }}{{ end }}.
          description: "`flotilla admin status` says what is wrong, and what to do."

      - alert: FlotillaNoteStands
        # Such as a paused repair or a drain, which are normal only during maintenance. Left out are
        # the kinds that are usually meant to last, and those with an alert of their own.
        expr: |
          max by (job, kind, node, node_name) (flotilla_cluster_findings{level="note",
            kind!~"standby|drill|scheduler-paused|labels",
            kind!~"give-back-refused|timestamps-short|timestamps-ahead"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }}: for an hour, the status has noted
            {{ $labels.kind }}{{ with $labels.node_name }} at node {{ . }}{{ end }}.
          description: "`flotilla admin status` has the note, and says how to end it."

      - alert: FlotillaRangesUnderReplicated
        # Placement begins to replace a silent node after ten minutes (--replace-after).
        expr: max by (job) (flotilla_cluster_ranges_under_replicated) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} ranges lack replicas and are not repaired yet."
          description: "`flotilla admin status` says what blocks the repair. Start or add nodes."

      - alert: FlotillaReplicasNotCompared
        # Three times the default of --compare-period-s. Drop the rule if that is 0.
        expr: |
          max by (job) (flotilla_cluster_oldest_comparison_age_seconds) > 3 * 86400
          or (max by (job) (flotilla_cluster_ranges_never_compared) > 0
              and max by (job) (flotilla_cluster_ranges_never_compared offset 3d) > 0)
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the replicas of a range were not compared for three days."
          description: "Start all nodes, finalize the upgrade, or raise --compare-bytes-per-s."

      - alert: FlotillaBackupBehind
        expr: max by (job, name) (flotilla_cluster_hold_lag_seconds{kind="continuous-backup"}) > 300
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.name }} is {{ $value | humanizeDuration }} behind."
          description: "Check `flotilla backup run` and its target, or `flotilla admin holds drop`."

      - alert: FlotillaBackupOld
        expr: max by (job) (flotilla_cluster_backup_age_seconds) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the newest backup is {{ $value | humanizeDuration }} old."
          description: "Run `flotilla backup run`, and check whatever should have started it."

      - alert: FlotillaBackupMissing
        # A standby takes no backups, and neither does a cluster that is being restored.
        expr: |
          max by (job) (flotilla_cluster_restoring) == 0
          unless on (job) flotilla_cluster_backup_age_seconds
          unless on (job) flotilla_cluster_standby_lag_seconds
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the cluster knows of no complete backup."
          description: "Start `flotilla backup run`, or wait for its first copy."

      - alert: FlotillaStandbyBehind
        expr: max by (job) (flotilla_cluster_standby_lag_seconds) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: the standby is {{ $value | humanizeDuration }} behind."
          description: "Check `flotilla standby follow`. If it has stopped, `admin status` says why."

      - alert: FlotillaStandbyStalled
        expr: max by (job) (flotilla_cluster_standby_stalled) > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: no follower advances the standby."
          description: "`flotilla admin status` at the standby says why."

      - alert: FlotillaFeedBehind
        expr: max by (job, name) (flotilla_cluster_hold_lag_seconds{kind="feed"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.name }} is {{ $value | humanizeDuration }} behind."
          description: "Check `flotilla feed run` and its sink, or `flotilla admin holds drop`."

      - alert: FlotillaHistoryHoldExpiresSoon
        expr: max by (job, name) (flotilla_cluster_hold_idle_ratio) > 0.75
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.name }} will soon lose the history that it needs."
          description: "Start the job. `flotilla admin holds list` shows the time that is left."

      - alert: FlotillaWritesSlow
        expr: |
          histogram_quantile(0.99, sum by (job, kind, le) (rate(
            flotilla_client_call_seconds_bucket{kind=~"write|locking_read|commit|hold|ledger"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }}: one {{ $labels.kind }} call in 100 takes over
            {{ $value | humanizeDuration }}.
          description: >-
            `flotilla admin contention` shows waits for locks, and `flotilla bench stages` where
            the rest of the time goes.

      - alert: FlotillaTimestampsRunShort
        expr: sum by (job) (rate(flotilla_placement_timestamp_throttled_seconds_total[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: requests wait for timestamps, because they need too many."
          description: "Lower the load, or let each write span fewer ranges."

      - alert: FlotillaTimestampsAhead
        expr: max by (job) (flotilla_placement_timestamp_lead_seconds) > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: timestamps are {{ $value | humanizeDuration }} ahead."
          description: "Correct the clock of placement's leader if it is behind. Otherwise wait."

      - alert: FlotillaLedgerAbandoned
        # An operator's pause does not count, and neither does a command that still runs.
        expr: sum by (job) (flotilla_ledgers_abandoned) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} ledgers take no payments since a command died."
          description: "`flotilla admin status` names them, and the command that opens each."

      - alert: FlotillaGiveBackRefused
        expr: max by (job) (flotilla_lease_refused_holds) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} holds could not give their amounts back."
          description: "List the holds, repair their keys, and release them."

      - alert: FlotillaCertificateExpiresSoon
        expr: (flotilla_rpc_tls_certificate_expiry_seconds != 0) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a certificate ends in {{ $value | humanizeDuration }}."
          description: "Renew it, or its authority. No restart is needed."

      - alert: FlotillaAuditRecordsLost
        expr: |
          increase(flotilla_audit_write_failures_total[10m])
          + increase(flotilla_audit_records_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost records of its audit log."
          description: "Check the disk of --audit-log, and look for a flood of refusals."
