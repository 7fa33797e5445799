# Scenarios for `promtool test rules`. Each lists all alerts that fire after 20 minutes.
rule_files: [../../man/monitoring/prometheus-alerts.yml]
tests:
  - name: a pod is replaced by one with another address
    interval: 1m
    input_series:
      - { series: 'up{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_ready{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_leader{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_members{job="rq",instance="a"}', values: 3+0x20 }
      - { series: 'up{job="rq",instance="b"}', values: 1+0x20 }
      - { series: 'rq_ready{job="rq",instance="b"}', values: 1+0x20 }
      - { series: 'rq_leader{job="rq",instance="b"}', values: 0+0x20 }
      - { series: 'rq_members{job="rq",instance="b"}', values: 3+0x20 }
      - { series: 'up{job="rq",instance="c"}', values: 1+0x3 stale }
      - { series: 'rq_ready{job="rq",instance="c"}', values: 1+0x3 stale }
      - { series: 'rq_leader{job="rq",instance="c"}', values: 0+0x3 stale }
      - { series: 'rq_members{job="rq",instance="c"}', values: 3+0x3 stale }
      - { series: 'up{job="rq",instance="d"}', values: _x5 1+0x15 }
      - { series: 'rq_ready{job="rq",instance="d"}', values: _x5 1+0x15 }
      - { series: 'rq_leader{job="rq",instance="d"}', values: _x5 0+0x15 }
      - { series: 'rq_members{job="rq",instance="d"}', values: _x5 3+0x15 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
  - name: a pod vanishes
    interval: 1m
    input_series:
      - { series: 'up{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_ready{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_leader{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_members{job="rq",instance="a"}', values: 3+0x20 }
      - { series: 'up{job="rq",instance="b"}', values: 1+0x20 }
      - { series: 'rq_ready{job="rq",instance="b"}', values: 1+0x20 }
      - { series: 'rq_leader{job="rq",instance="b"}', values: 0+0x20 }
      - { series: 'rq_members{job="rq",instance="b"}', values: 3+0x20 }
      - { series: 'up{job="rq",instance="c"}', values: 1+0x3 stale }
      - { series: 'rq_ready{job="rq",instance="c"}', values: 1+0x3 stale }
      - { series: 'rq_leader{job="rq",instance="c"}', values: 0+0x3 stale }
      - { series: 'rq_members{job="rq",instance="c"}', values: 3+0x3 stale }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RqNodeMissing"}', value: 1 }
  - name: a static target is down
    interval: 1m
    input_series:
      - { series: 'up{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_ready{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_leader{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_members{job="rq",instance="a"}', values: 3+0x20 }
      - { series: 'up{job="rq",instance="b"}', values: 1+0x20 }
      - { series: 'rq_ready{job="rq",instance="b"}', values: 1+0x20 }
      - { series: 'rq_leader{job="rq",instance="b"}', values: 0+0x20 }
      - { series: 'rq_members{job="rq",instance="b"}', values: 3+0x20 }
      - { series: 'up{job="rq",instance="c"}', values: 1+0x3 0+0x16 }
      - { series: 'rq_ready{job="rq",instance="c"}', values: 1+0x3 stale }
      - { series: 'rq_leader{job="rq",instance="c"}', values: 0+0x3 stale }
      - { series: 'rq_members{job="rq",instance="c"}', values: 3+0x3 stale }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RqNodeDown"}', value: 1 }
  - name: all pods vanish
    interval: 1m
    input_series:
      - { series: 'up{job="rq",instance="a"}', values: 1+0x3 stale }
      - { series: 'rq_ready{job="rq",instance="a"}', values: 1+0x3 stale }
      - { series: 'rq_leader{job="rq",instance="a"}', values: 1+0x3 stale }
      - { series: 'rq_members{job="rq",instance="a"}', values: 1+0x3 stale }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RqNoLeader"}', value: 1 }
          - { labels: '{alertname="RqNoMetrics"}', value: 1 }
  - name: no node is the leader
    interval: 1m
    input_series:
      - { series: 'up{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_ready{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_leader{job="rq",instance="a"}', values: 0+0x20 }
      - { series: 'rq_members{job="rq",instance="a"}', values: 1+0x20 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RqNoLeader"}', value: 1 }
  - name: an entry is skipped
    interval: 1m
    input_series:
      - { series: 'rq_entries_skipped_total{job="rq",instance="a"}', values: 0+0x70 1+0x10 }
      - { series: 'rq_entries_skipped_total{job="rq",instance="b"}', values: _x70 1+0x10 }
      - { series: 'rq_entries_skipped_total{job="rq",instance="long ago"}', values: 1+0x80 }
    promql_expr_test:
      - expr: count(ALERTS{alertname="RqEntrySkipped",alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - { labels: "{}", value: 2 }
  - name: one application is down across a failover, and another is alone and nearly full
    interval: 1m
    input_series:
      - { series: 'rq_app_up{job="rq",instance="a",application="down"}', values: 0+0x19 stale }
      - { series: 'rq_app_up{job="rq",instance="b",application="down"}', values: _x20 0 }
      - { series: 'rq_app_up{job="rq",instance="a",application="up"}', values: 1+0x20 }
      - { series: 'rq_app_standbys{job="rq",instance="a",application="up"}', values: 0+0x20 }
      - { series: 'rq_app_standbys{job="rq",instance="a",application="disabled"}', values: 0+0x20 }
      - { series: 'rq_app_failover_timestamp_seconds{job="rq",instance="a",application="up"}', values: _x18 1080+0x2 }
      - { series: 'rq_app_failover_timestamp_seconds{job="rq",instance="a",application="down"}', values: 0+0x20 }
      - { series: 'rq_app_used_bytes{job="rq",instance="a",application="up"}', values: 95+0x20 }
      - { series: 'rq_app_limit_bytes{job="rq",instance="a",application="up"}', values: 100+0x20 }
    promql_expr_test:
      - expr: count by (alertname, application) (ALERTS{alertname=~"RqApp.*",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RqApplicationDown",application="down"}', value: 1 }
          - { labels: '{alertname="RqApplicationNoStandby",application="up"}', value: 1 }
          - { labels: '{alertname="RqApplicationFailedOver",application="up"}', value: 1 }
          - { labels: '{alertname="RqApplicationNearlyFull",application="up"}', value: 1 }
  - name: one node has no space for a snapshot and lags, and another is taking a backup
    interval: 1m
    input_series:
      - { series: 'rq_members{job="rq",instance="a"}', values: 3+0x20 }
      - { series: 'rq_lagging_voters{job="rq",instance="a"}', values: 1+0x20 }
      - { series: 'rq_database_bytes{job="rq",instance="a"}', values: 500+0x20 }
      - { series: 'rq_disk_free_bytes{job="rq",instance="a"}', values: 100+0x20 }
      - { series: 'rq_disk_temporary_bytes{job="rq",instance="a"}', values: 500+0x20 }
      - { series: 'rq_members{job="rq",instance="b"}', values: 3+0x20 }
      - { series: 'rq_database_bytes{job="rq",instance="b"}', values: 200+0x20 }
      - { series: 'rq_disk_free_bytes{job="rq",instance="b"}', values: 300+0x20 }
      - { series: 'rq_disk_temporary_bytes{job="rq",instance="b"}', values: 0+0x20 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertname=~"RqVoterLags|RqNoSpaceForSnapshot",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RqVoterLags"}', value: 1 }
          - { labels: '{alertname="RqNoSpaceForSnapshot",instance="b"}', value: 1 }
  - name: one node is overloaded, and another was for a moment
    interval: 1m
    input_series:
      - { series: 'rq_impaired{job="rq",instance="a",kind="overloaded"}', values: 1+0x20 }
      - { series: 'rq_impaired{job="rq",instance="b",kind="overloaded"}', values: 0+0x18 1 1 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertname=~"RqOverloaded|RqImpaired",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RqOverloaded",instance="a"}', value: 1 }
  - name: one read replica is offline, and the link to another is broken
    interval: 1m
    input_series:
      - { series: 'rq_members{job="rq",instance="a"}', values: 3+0x20 }
      - { series: 'rq_members{job="rq",instance="b"}', values: 3+0x20 }
      - { series: 'rq_node_info{job="rq",instance="b",member="running"}', values: 1+0x20 }
      - { series: 'rq_link_broken{job="rq",instance="a",member="running",traffic="entries"}', values: 1+0x20 }
      - { series: 'rq_link_broken{job="rq",instance="a",member="offline",traffic="entries"}', values: 1+0x20 }
    promql_expr_test:
      - expr: count by (member) (ALERTS{alertname="RqLinkBroken",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{member="running"}', value: 1 }
  - name: a link is broken in one cluster, and a node is down in another
    interval: 1m
    input_series:
      - { series: 'rq_members{job="rq",instance="a"}', values: 2+0x20 }
      - { series: 'rq_members{job="rq",instance="b"}', values: 2+0x20 }
      - { series: 'rq_link_broken{job="rq",instance="a",member="b",traffic="entries"}', values: 1+0x20 }
      - { series: 'rq_link_broken{job="rq",instance="a",member="b",traffic="requests"}', values: 1+0x20 }
      - { series: 'rq_link_broken{job="rq",instance="b",member="a",traffic="entries"}', values: 0+0x20 }
      - { series: 'rq_members{job="other",instance="c"}', values: 2+0x20 }
      - { series: 'rq_link_broken{job="other",instance="c",member="d",traffic="entries"}', values: 1+0x20 }
    promql_expr_test:
      - expr: count by (instance, member) (ALERTS{alertname="RqLinkBroken",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{instance="a",member="b"}', value: 1 }
