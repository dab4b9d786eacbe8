# Unit tests for the alert rules: `promtool test rules alerts-test.yml`.
rule_files:
  - alerts.yml

tests:
  - name: A healthy node raises no alerts.
    interval: 1m
    input_series:
      - { series: 'up{job="coopnode"}', values: "1x60" }
      - { series: coopnode_ready, values: "1x60" }
      - { series: coopnode_cut_off_seconds, values: "0x60" }
      - { series: coopnode_decisions_stalled_seconds, values: "0x60" }
      - { series: coopnode_disk_free_bytes, values: "50e9x60" }
      - { series: 'coopnode_http_requests_total{instance="a",status="200"}', values: "0+60x60" }
      - { series: 'coopnode_http_requests_total{instance="a",status="503"}', values: "0+1x60" }
      - { series: coopnode_members, values: "4x60" }
      - { series: coopnode_reachable_members, values: "2x60" }
      - { series: coopnode_public_url_broken, values: "0x60" }
      - { series: 'coopnode_peer_access{state="relayed"}', values: "1x60" }
      - { series: 'coopnode_peer_access{state="unreachable"}', values: "0x60" }
      - { series: coopnode_certificate_problem, values: "0x60" }
      - { series: coopnode_relay_month_bytes, values: "80x60" }
      - { series: coopnode_relay_month_limit_bytes, values: "100x60" }
    alert_rule_test:
      - { eval_time: 1h, alertname: PublicUrlBroken }
      - { eval_time: 1h, alertname: NodeUnreachable }
      - { eval_time: 1h, alertname: SingleReachableMember }
      - { eval_time: 1h, alertname: CertificateProblem }
      - { eval_time: 1h, alertname: RelayTrafficNearLimit }
      - { eval_time: 1h, alertname: NodeDown }
      - { eval_time: 1h, alertname: NodeNotReady }
      - { eval_time: 1h, alertname: NodeCutOff }
      - { eval_time: 1h, alertname: DecisionsStalled }
      - { eval_time: 1h, alertname: DiskNearlyFull }
      - { eval_time: 1h, alertname: HighErrorRate }

  - name: An unready node with no peers, a filling disk and server errors raises alerts.
    interval: 1m
    input_series:
      - { series: coopnode_ready, values: "0x60" }
      - { series: coopnode_cut_off_seconds, values: "0+60x60" }
      - { series: coopnode_decisions_stalled_seconds, values: "0+60x60" }
      - { series: coopnode_disk_free_bytes, values: "50e9-1e9x48 2e9x12" }
      - { series: 'coopnode_http_requests_total{instance="a",status="200"}', values: "0+60x60" }
      - { series: 'coopnode_http_requests_total{instance="a",status="500"}', values: "0+6x60" }
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"}) by (alertname)
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="DecisionsStalled"}', value: 1 }
          - { labels: '{alertname="DiskNearlyFull"}', value: 1 }
          - { labels: '{alertname="HighErrorRate"}', value: 1 }
          - { labels: '{alertname="NodeCutOff"}', value: 1 }
          - { labels: '{alertname="NodeNotReady"}', value: 1 }

  - name: Connectivity problems raise alerts.
    interval: 1m
    input_series:
      - { series: coopnode_members, values: "4x60" }
      - { series: coopnode_reachable_members, values: "1x60" }
      - { series: coopnode_public_url_broken, values: "1x60" }
      - { series: 'coopnode_peer_access{state="unreachable"}', values: "1x60" }
      - { series: coopnode_certificate_problem, values: "1x60" }
      - { series: coopnode_relay_month_bytes, values: "95x60" }
      - { series: coopnode_relay_month_limit_bytes, values: "100x60" }
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"}) by (alertname)
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="CertificateProblem"}', value: 1 }
          - { labels: '{alertname="NodeUnreachable"}', value: 1 }
          - { labels: '{alertname="PublicUrlBroken"}', value: 1 }
          - { labels: '{alertname="RelayTrafficNearLimit"}', value: 1 }
          - { labels: '{alertname="SingleReachableMember"}', value: 1 }

  - name: background work fails
    interval: 1m
    input_series:
      - { series: 'coopnode_task_stalled{task="search index"}', values: "1x60" }
      - { series: 'coopnode_task_stalled{task="jobs"}', values: "0x60" }
      - { series: 'coopnode_failed_jobs{kind="email"}', values: "2x60" }
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"}) by (alertname)
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="JobsFailed"}', value: 1 }
          - { labels: '{alertname="TaskStalled"}', value: 1 }
