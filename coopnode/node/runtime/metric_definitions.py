"""The node's scalar metrics, for Prometheus and `coopnode status`.

Each field declares its Prometheus name and help text, so new fields are exported automatically.
"""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct


def _metric(name: str, help_text: str) -> Meta:
    return Meta(title=name, description=help_text)


class DatabaseMetrics(Struct):
    """Metrics read from one database snapshot."""

    members: Annotated[int, _metric("coopnode_members", "Members of the co-op, including this one.")]
    finalized_slot: Annotated[
        int, _metric("coopnode_finalized_slot", "Slot of the latest finalized block, or -1 without a co-op.")
    ]
    open_polls: Annotated[int, _metric("coopnode_open_polls", "Polls that are open for voting.")]
    polls_awaiting_ballot: Annotated[
        int, _metric("coopnode_polls_awaiting_ballot", "Open polls in which this member has not voted yet.")
    ]
    listings: Annotated[int, _metric("coopnode_listings", "Listings stored, across all members.")]
    unpublished_records: Annotated[
        int, _metric("coopnode_unpublished_records", "Local records waiting to be published.")
    ]
    outbox_messages: Annotated[int, _metric("coopnode_outbox_messages", "Outgoing messages not yet acknowledged.")]
    oldest_message_age_s: Annotated[
        float, _metric("coopnode_outbox_oldest_message_age_seconds", "Age of the oldest unacknowledged message.")
    ]
    orders_awaiting_action: Annotated[
        int, _metric("coopnode_orders_awaiting_action", "Customer orders that need action from this member.")
    ]


class ProcessMetrics(Struct):
    """Metrics of the running process."""

    is_ready: Annotated[bool, _metric("coopnode_ready", "1 if the node is ready, otherwise 0. See /readyz.")]
    connected_peers: Annotated[int, _metric("coopnode_connected_peers", "Peers with an open connection.")]
    received_bytes: Annotated[int, _metric("coopnode_gossip_received_bytes_total", "Bytes received from peers.")]
    sent_bytes: Annotated[int, _metric("coopnode_gossip_sent_bytes_total", "Bytes sent to peers.")]
    missing_records: Annotated[
        int, _metric("coopnode_sync_missing_records", "Records from other members that are not yet synced.")
    ]
    index_lag_s: Annotated[
        float, _metric("coopnode_search_index_lag_seconds", "Time by which the search index lags behind the database.")
    ]
    workers: Annotated[int, _metric("coopnode_workers", "Worker processes that are ready.")]
    free_bytes: Annotated[int, _metric("coopnode_disk_free_bytes", "Free disk space for the data directory in bytes.")]
    database_bytes: Annotated[int, _metric("coopnode_database_size_bytes", "Database size in bytes.")]
    memory_bytes: Annotated[
        int, _metric("process_resident_memory_bytes", "Resident memory of the main process in bytes.")
    ]
    open_files: Annotated[int, _metric("process_open_fds", "Open file descriptors.")]
    cpu_s: Annotated[float, _metric("process_cpu_seconds_total", "CPU time used in seconds.")]


class ConnectivityMetrics(Struct):
    """Metrics derived from the connectivity report."""

    cut_off_s: Annotated[
        float, _metric("coopnode_cut_off_seconds", "Time for which no other member has been connected, or 0.")
    ]
    reachable_members: Annotated[
        int, _metric("coopnode_reachable_members", "Members with a direct address, except those known not to answer.")
    ]
    is_public_url_broken: Annotated[
        bool, _metric("coopnode_public_url_broken", "1 if other members cannot reach the configured public URL.")
    ]
    relays: Annotated[int, _metric("coopnode_circuit_relays", "Relays through which this node is reachable.")]
    relayed_members: Annotated[int, _metric("coopnode_relay_members", "Members for which this node relays.")]
    relayed_circuits: Annotated[int, _metric("coopnode_relay_circuits", "Connections that this node is relaying.")]
    relayed_bytes: Annotated[int, _metric("coopnode_relay_month_bytes", "Bytes relayed in this calendar month.")]
    max_relayed_bytes: Annotated[int, _metric("coopnode_relay_month_limit_bytes", "Monthly limit on relayed bytes.")]
    certificate_expiry_s: Annotated[
        float,
        _metric("coopnode_certificate_expiry_timestamp_seconds", "When the node's own certificate expires, or 0."),
    ]
    has_certificate_problem: Annotated[
        bool, _metric("coopnode_certificate_problem", "1 if the certificate has expired or cannot be obtained.")
    ]


class LivenessMetrics(Struct):
    """Metrics derived from a member's liveness report."""

    stalled_s: Annotated[
        float, _metric("coopnode_decisions_stalled_seconds", "Time for which decisions have been stalled, or 0.")
    ]
    missing_tellers: Annotated[int, _metric("coopnode_missing_tellers", "Tellers that appear to be offline.")]
    spare_tellers: Annotated[
        int, _metric("coopnode_spare_tellers", "Further tellers that can fail; negative if too many are missing.")
    ]
    reconvene_calls: Annotated[int, _metric("coopnode_reconvene_calls", "Members who have called to reconvene.")]
    required_reconvene_calls: Annotated[
        int, _metric("coopnode_reconvene_required_calls", "Calls that it takes to reconvene.")
    ]


class NodeMetrics(Struct):
    """All scalar metrics, with a summary of the HTTP statistics."""

    database: DatabaseMetrics
    process: ProcessMetrics
    http_requests: int
    http_server_errors: int
    max_loop_lag_s: float
    """The highest event loop lag in the last minute."""
