# Prometheus alert rules for rqd. They assume one scrape job per cluster.
groups:
  - name: rq
    rules:
      - alert: RqNoLeader
        # Also fires when no node reports, and thus for a week after a cluster was removed on purpose.
        expr: count by (job) (last_over_time(rq_leader[7d])) unless sum by (job) (rq_leader) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Cluster {{ $labels.job }} has no leader and rejects writes"
          description: "A majority of the voters is down or partitioned. Run rqctl status to see which. If they are permanently lost, see rqctl runbook lost-quorum."
      - alert: RqNodeDown
        expr: up == 0 and on (job, instance) last_over_time(rq_ready[7d])
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: "rqctl status names the cause and the remedy. If the node is permanently lost, see rqctl runbook lost-node."
      - alert: RqNodeMissing
        # With service discovery, a deleted pod is no longer a target, so it is never "down".
        expr: max by (job) (rq_members) - count by (job) (up and on (job, instance) last_over_time(rq_members[7d])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Cluster {{ $labels.job }} has members that Prometheus does not scrape: {{ $value }}"
          description: "Run rqctl status to see whether they are down. If one is permanently lost, see rqctl runbook lost-node."
      - alert: RqNoMetrics
        expr: absent(rq_ready)
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus receives no metrics from any node"
          description: "If the nodes are running, check the scrape job's targets, credentials and certificates."
      - alert: RqNodeNotReady
        expr: rq_ready == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not ready to serve requests"
          description: "Run rqctl status for the cause."
      - alert: RqImpaired
        expr: rq_impaired{kind!~"damaged|slow_entry|settings_differ|wal_held|upgrading|overloaded"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is impaired: {{ $labels.kind }}"
          description: "Run rqctl status for details and the next step."
      - alert: RqOverloaded
        expr: avg_over_time(rq_impaired{kind="overloaded"}[5m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Requests on {{ $labels.instance }} wait for more than a second"
          description: "Run rqctl status or rqctl top for the statement that causes the overload."
      - alert: RqLinkBroken
        # The links to a node that is down are broken too. RqNodeDown or RqNodeMissing reports that.
        expr: >-
          max by (job, instance, member) (rq_link_broken) == 1 and on (job, instance, member) (
            rq_link_broken and on (job, member) (rq_node_info or rq_link_broken == 0)
            or rq_link_broken and on (job) count by (job) (rq_members) >= max by (job) (rq_members)
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The link from {{ $labels.instance }} to node {{ $labels.member }} is broken"
          description: "Run rqctl status for the likely cause, and see rqctl runbook split-network."
      - alert: RqDatabaseDamaged
        expr: rq_impaired{kind="damaged"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The database on {{ $labels.instance }} is damaged"
          description: "Check the node's disk, and follow: rqctl runbook damaged-file"
      - alert: RqToLookAt
        expr: rq_impaired{kind=~"slow_entry|settings_differ|wal_held|upgrading"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} needs attention: {{ $labels.kind }}"
          description: "Run rqctl status for details."
      - alert: RqBehind
        expr: max by (job) (rq_raft_commit_index) - on (job) group_right rq_raft_applied_index > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Replication lag on {{ $labels.instance }} is {{ $value }} log entries"
          description: "Its reads at level none are stale, and it cannot become the leader until it catches up."
      - alert: RqVoterLags
        expr: max by (job) (rq_lagging_voters) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A voter of {{ $labels.job }} does not catch up with the leader"
          description: "The cluster tolerates one failure fewer. Run rqctl status for the node and the cause."
      - alert: RqNoSpaceForSnapshot
        expr: max by (job) (rq_database_bytes) - on (job) group_right () (rq_disk_free_bytes + rq_disk_temporary_bytes) > 0 and rq_members > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value | humanize }}B of disk space for a snapshot"
          description: "It could not catch up after an outage. Free space or enlarge its disk; see rqctl runbook full-disk."
      - alert: RqSlowWrites
        expr: histogram_quantile(0.99, sum by (job, instance, phase, le) (rate(rq_write_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "p99 write latency on {{ $labels.instance }} is above one second"
          description: "The slow phase is {{ $labels.phase }}. log is this node's disk, replicate is the other nodes or the network, apply is slow SQL."
      - alert: RqDiskFillsUp
        expr: predict_linear(rq_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          description: "Writes are rejected while the disk is full. See rqctl runbook full-disk."
      - alert: RqBackupFails
        expr: increase(rq_auto_backups_failed_total[6h]) > 0 unless increase(rq_auto_backups_total[6h]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Automatic backups on {{ $labels.instance }} are failing"
          description: "Run rqctl status for the cause."
      - alert: RqJobStalled
        expr: rq_job_stalled > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The job {{ $labels.kind }} on {{ $labels.instance }} makes no progress"
          description: "Its store or endpoint hangs or fails. Run rqctl status for the remedy."
      - alert: RqArchiveLags
        expr: rq_archive_lag_seconds > 300
        labels: { severity: critical }
        annotations:
          summary: "The archive of {{ $labels.instance }} is more than five minutes behind"
          description: "Recent writes are missing from point-in-time recovery. Run rqctl status for the cause."
      - alert: RqArchiveNotFollowed
        expr: time() - rq_archive_followed_timestamp_seconds > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the archive that it follows"
          description: "The node is serving stale data. rqctl status on that node shows the cause."
      - alert: RqArchiveUnproved
        expr: time() - rq_archive_proved_timestamp_seconds > 86400 and rq_leader == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.instance }} has not passed a restore test for a day"
          description: "Run rqctl status for the cause. Remove or adjust this rule if -archive-proof-interval is 0 or above a day."
      - alert: RqArchiveLost
        expr: rq_archive_lost_windows > 0
        labels: { severity: warning }
        annotations:
          summary: "Files in the archive of {{ $labels.instance }} are missing or damaged"
          description: "Run rqctl archive verify to see which period cannot be restored. Check for bucket lifecycle rules that delete objects."
      - alert: RqDiverged
        expr: increase(rq_divergences_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The database on {{ $labels.instance }} diverged from the majority"
          description: "The node repairs itself. Look for a program that writes to its file, or a failing disk."
      - alert: RqEntrySkipped
        # After an entry that crashed the node, the counter may be above 0 at its first scrape.
        expr: increase(rq_entries_skipped_total[1h]) > 0 or (rq_entries_skipped_total > 0 unless rq_entries_skipped_total offset 1h)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} skipped a log entry that failed on every node"
          description: "The node's log names the statement. Run PRAGMA integrity_check."
      - alert: RqChangesWait
        expr: rq_changes_waiting > 0 unless increase(rq_changes_sent_total[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The CDC endpoint is not accepting changes from {{ $labels.instance }}"
          description: "Changes are queued on disk until it does. The node's log has the endpoint's response."
      - alert: RqChangesLost
        expr: increase(rq_changes_gaps_total[1h]) + increase(rq_changes_dropped_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "Some CDC changes from {{ $labels.instance }} were lost"
          description: "The log names the last missing entry. Consumers must reread the tables."
      - alert: RqWalStays
        expr: rq_wal_bytes > 2 * 1024 ^ 3
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The WAL on {{ $labels.instance }} is {{ $value | humanize1024 }}B and is not shrinking"
          description: "Another program holds a read transaction on the database file. Run fuser on the file to find it."
      - alert: RqCertificateExpires
        expr: rq_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.use }} certificate of {{ $labels.instance }} expires within two weeks"
          description: "See rqctl runbook certificates. No restart is needed."
      - alert: RqApplicationDown
        # Only the leader reports applications. The average also catches one that keeps restarting.
        expr: avg_over_time((max by (job, application) (rq_app_up))[2m:10s]) < 0.6
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The application {{ $labels.application }} does not run or does not work"
          description: "rqctl status names the cause and the remedy. To stop it on purpose, use rqctl app stop."
      - alert: RqApplicationNoStandby
        expr: max by (job, application) (rq_app_standbys and rq_app_up == 1) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "No healthy host can take over the application {{ $labels.application }}"
          description: "Start another host, or correct the fault that rqctl status names."
      - alert: RqApplicationFailedOver
        expr: time() - max by (job, application) (rq_app_failover_timestamp_seconds) < 900
        labels: { severity: warning }
        annotations:
          summary: "The application {{ $labels.application }} had an unplanned takeover"
          description: "rqctl app list NAME says why the last run ended. Check the former host."
      - alert: RqApplicationNearlyFull
        expr: max by (job, application) (rq_app_used_bytes / rq_app_limit_bytes) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The application {{ $labels.application }} is near its size limit"
          description: "Delete files, or use rqctl app resize."
