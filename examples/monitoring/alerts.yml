# What is worth being woken for, and what can wait until morning (severity: page, ticket).
groups:
  - name: coopnode
    rules:
      - alert: NodeDown
        expr: up{job="coopnode"} == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The node does not answer.
          advice: Look at its log, and start it again. Buyers see nothing of it meanwhile; letters wait for it.

      - alert: NodeNotReady
        expr: coopnode_ready == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The node runs, but cannot do its work.
          advice: "`coopnode status` and /readyz say why, `coopnode doctor` what to do."

      - alert: DiskNearlyFull
        # A forecast from a few minutes is worth little, so it counts only where little is left.
        expr: >
          coopnode_disk_free_bytes < 1e9
          or (coopnode_disk_free_bytes < 20e9 and predict_linear(coopnode_disk_free_bytes[6h], 86400) < 0)
        for: 15m
        labels: { severity: page }
        annotations:
          summary: The disk has less than 1 GB left, or will be full within a day.
          advice: Free some space. A node with a full disk takes no orders; it goes on by itself when there is room.

      - alert: NodeAlone
        expr: coopnode_connected_peers == 0 and coopnode_members > 1
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: No other member's node has been linked for half an hour.
          advice: "Look at the machine's way to the internet. `coopnode peers` shows which addresses are known."

      - alert: ErrorsForBuyers
        expr: >
          sum by (instance) (rate(coopnode_http_requests_total{status=~"5.."}[10m]))
          / sum by (instance) (rate(coopnode_http_requests_total[10m])) > 0.05
        for: 10m
        labels: { severity: page }
        annotations:
          summary: More than one in twenty answers is an error.
          advice: The log says why.

      - alert: SlowSearches
        expr: >
          histogram_quantile(0.95,
          sum by (instance, le) (rate(coopnode_http_request_duration_seconds_bucket{kind="search"}[10m]))) > 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: One search in twenty takes longer than a second.
          advice: Raise the setting `workers` if the machine has cores left.

      - alert: SearchesBehind
        expr: coopnode_search_index_lag_seconds > 300
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: Searches do not find what has changed since some minutes.
          advice: "After a large import this passes. Else look at the log, and run `coopnode doctor`."

      - alert: LettersDoNotArrive
        expr: coopnode_outbox_oldest_message_age_seconds > 2 * 86400
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: A letter has not been acknowledged for two days.
          advice: "`coopnode outbox` shows for whom it is. Call that member: its node may be off."

      - alert: OrdersWait
        expr: min_over_time(coopnode_orders_awaiting_action[1d]) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: All day long at least one order has been waiting for you.
          advice: Open the page of your orders.

      - alert: BallotMissing
        expr: coopnode_polls_awaiting_ballot > 0
        for: 1d
        labels: { severity: ticket }
        annotations:
          summary: A vote has been open for a day without your ballot.
          advice: "`coopnode vote list` shows it."
