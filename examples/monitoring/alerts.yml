# Prometheus alert rules. Severity "page" needs immediate attention; "ticket" can wait until the next working day.
groups:
  - name: coopnode
    rules:
      - alert: NodeDown
        expr: up{job="coopnode"} == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The node is down.
          description: Check its log and restart it. The shop is offline until then; peers keep messages for it.

      - alert: NodeNotReady
        expr: coopnode_ready == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The node is running but not ready.
          description: "`coopnode status` and /readyz give the reason; `coopnode doctor` suggests a fix."

      - alert: DiskNearlyFull
        # Short-term forecasts are noisy, so the forecast applies only below 20 GB.
        expr: >
          coopnode_disk_free_bytes < 1e9
          or (coopnode_disk_free_bytes < 20e9 and predict_linear(coopnode_disk_free_bytes[6h], 86400) < 0)
        for: 15m
        labels: { severity: page }
        annotations:
          summary: The disk has less than 1 GB left, or will be full within a day.
          description: Free some space. A node with a full disk accepts no orders, and resumes automatically.

      - alert: NodeCutOff
        expr: coopnode_cut_off_seconds > 600
        for: 1m
        labels: { severity: page }
        annotations:
          summary: No other member has been connected for ten minutes, so stock and orders are not exchanged.
          description: "Check the internet connection, then ask the other members. `coopnode doctor` has details."

      - alert: DecisionsStalled
        expr: coopnode_decisions_stalled_seconds > 600
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The co-op cannot record decisions or admit members.
          description: "`coopnode status` shows which tellers are missing and what to do."

      - alert: PublicUrlBroken
        expr: coopnode_public_url_broken == 1
        for: 15m
        labels: { severity: page }
        annotations:
          summary: Other members cannot reach the node at its public URL, so buyers probably cannot either.
          description: Check the DNS record, the firewall and the reverse proxy.

      - alert: NodeUnreachable
        expr: coopnode_peer_access{state="unreachable"} == 1
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: Other members cannot connect to the node, either directly or through a relay.
          description: "`coopnode doctor` gives the reason."

      - alert: SingleReachableMember
        expr: coopnode_reachable_members < 2 and coopnode_members > 2
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: Fewer than two members are reachable, so one failure cuts everybody off.
          description: Make another node reachable, by port mapping or on a server.

      - alert: CertificateProblem
        expr: coopnode_certificate_problem == 1
        for: 30m
        labels: { severity: page }
        annotations:
          summary: The HTTPS certificate has expired or cannot be obtained.
          description: "`coopnode doctor` gives the reason. Fix it, then run `coopnode https renew`."

      - alert: RelayTrafficNearLimit
        expr: coopnode_relay_month_bytes > 0.9 * coopnode_relay_month_limit_bytes
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: The relay has used 90% of its monthly traffic.
          description: Raise the `max_circuit_mb_per_month` setting, or members behind routers will lose this relay.

      - alert: HighErrorRate
        expr: >
          sum by (instance) (rate(coopnode_http_requests_total{status=~"5.."}[10m]))
          / sum by (instance) (rate(coopnode_http_requests_total[10m])) > 0.05
        for: 10m
        labels: { severity: page }
        annotations:
          summary: More than 5% of HTTP responses are server errors.
          description: Check the node's log.

      - alert: SlowSearches
        expr: >
          histogram_quantile(0.95,
          sum by (instance, le) (rate(coopnode_http_request_duration_seconds_bucket{kind="search"}[10m]))) > 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: The 95th percentile of search latency exceeds one second.
          description: Add `workers` behind a load balancer if the machine has idle cores.

      - alert: SearchIndexLagging
        expr: coopnode_search_index_lag_seconds > 300
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: The search index is more than five minutes behind.
          description: "This is normal after a large import. Otherwise, check the log and run `coopnode doctor`."

      - alert: MessagesUndelivered
        expr: coopnode_outbox_oldest_message_age_seconds > 2 * 86400
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: A direct message has not been acknowledged for two days.
          description: "`coopnode outbox` shows the recipient. Contact them; their node may be offline."

      - alert: TaskStalled
        expr: coopnode_task_stalled > 0
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "The background task '{{ $labels.task }}' makes no progress."
          description: "`coopnode doctor` shows the cause."

      - alert: JobsFailed
        expr: coopnode_failed_jobs > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "Jobs of the kind '{{ $labels.kind }}' have failed."
          description: Retry or discard them at /admin/jobs.

      - alert: OrdersAwaitingAction
        expr: min_over_time(coopnode_orders_awaiting_action[1d]) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Orders have been waiting for your action for a whole day.
          description: Open /admin/orders.

      - alert: BallotMissing
        expr: coopnode_polls_awaiting_ballot > 0
        for: 1d
        labels: { severity: ticket }
        annotations:
          summary: A poll has been open for a day without your ballot.
          description: "`coopnode vote list` shows it."
