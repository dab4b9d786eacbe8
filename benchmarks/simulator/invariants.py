"""The invariants that must hold at the end of a run, for any seed."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from coopnode.node.state.ingest.pipeline import MAX_DEFERRED_ITEMS
from coopnode.protocol.limits import MAX_PEER_CONNECTIONS, MIN_CONNECTIONS


def check_invariants(result: dict[str, Any]) -> list[str]:
    """Return a message for each invariant that the run violated."""
    return [*_check_health(result), *_check_broadcast(result), *_check_scenario(result)]


def _check_health(result: dict[str, Any]) -> Iterator[str]:
    health = result["health"]
    bounds = result["bounds"]
    if health["frontiers"] > 1:
        yield f"The nodes did not converge: they hold {health['frontiers']} different sets of items."
    if health["forged_accepted"]:
        yield f"{health['forged_accepted']} forged items were accepted."
    if health["older_accepted"]:
        yield f"An older head replaced a newer one {health['older_accepted']} times."
    if health["own_items_not_pushed"]:
        yield f"{health['own_items_not_pushed']} own items were not pushed to all peers."
    if health["duplicate_node_reports"]:
        yield f"{health['duplicate_node_reports']} nodes were falsely reported as duplicates."
    unexpected = {name: count for name, count in health["faults"].items() if not bounds.get("fault " + name)}
    if unexpected:
        details = ", ".join(f"{count} for {name}" for name, count in unexpected.items())
        yield f"Sessions between honest nodes closed with errors: {details}."
    # One entry per stream, plus one for evidence of equivocation.
    if health["longest_queue"] > bounds.get("longest_queue", 2 * result["nodes"]):
        yield f"A queue grew to {health['longest_queue']} items."
    if health["repeated_pushes"] > bounds.get("repeated_pushes", 1 << 60):
        yield f"{health['repeated_pushes']} items were pushed twice over the same connection."
    if health["max_deferred"] > MAX_DEFERRED_ITEMS:
        yield f"A node deferred {health['max_deferred']} items."
    if health["suspected"] > bounds.get("suspected", 1 << 60):
        yield f"{health['suspected']} connections were suspected although no node was offline."
    if health["suspected"] < bounds.get("min_suspected", 0):
        yield f"Only {health['suspected']} connections were suspected although many nodes went silent."
    connections = result["connections"]
    if connections["max"] > MAX_PEER_CONNECTIONS + MIN_CONNECTIONS:
        yield f"A node has {connections['max']} connections."
    if connections["min"] < bounds.get("min_connections", 1):
        yield f"A node has only {connections['min']} connections."
    if connections["min_outbound"] < bounds.get("min_outbound", 0):
        yield f"A node has only {connections['min_outbound']} outbound connections."


def _check_broadcast(result: dict[str, Any]) -> Iterator[str]:
    broadcast = result.get("broadcast")
    bounds = result["bounds"]
    if broadcast is None:
        return
    if broadcast["missed"]:
        yield f"{broadcast['missed']} deliveries are missing."
    if broadcast["redundancy"] > bounds.get("redundancy", 1 << 60):
        yield f"The payload redundancy is {broadcast['redundancy']}, more than {bounds['redundancy']:.3f}."
    if broadcast["last_hop"] > bounds.get("last_hop", 1 << 60):
        yield f"An item took {broadcast['last_hop']} hops, more than {bounds['last_hop']:.0f}."
    if (slowest_ms := broadcast["full_delivery_ms"]["max"]) > bounds.get("full_delivery_ms", 1 << 60):
        yield f"An item took {slowest_ms} ms to reach all nodes, more than {bounds['full_delivery_ms']:.0f}."
    deliveries = max(1, broadcast["items"] * (broadcast["live_nodes"] - 1))
    if (late := broadcast["anti_entropy_deliveries"]) / deliveries > bounds.get("anti_entropy_share", 1):
        yield f"{late} of {deliveries} deliveries came by anti-entropy, not by broadcast."


def _check_scenario(result: dict[str, Any]) -> Iterator[str]:
    metrics = result.get("scenario_metrics", {})
    bounds = result["bounds"]
    yield from dict.fromkeys(metrics.get("failed_checks", ()))
    if (recovered_ms := metrics.get("recovered_ms", 0)) > bounds.get("recovered_ms", 1 << 60):
        yield f"The surviving nodes recovered after {recovered_ms} ms, more than {bounds['recovered_ms']:.0f}."
    slowest_ms = metrics.get("post_crash_delivery_ms", {}).get("max", 0)
    if slowest_ms > bounds.get("post_crash_delivery_ms", 1 << 60):
        yield f"Long after the crash, an item took {slowest_ms} ms to reach all nodes."
    if (fewest := metrics.get("min_live_connections", 1 << 60)) < bounds.get("min_live_connections", 0):
        yield f"After the crash, a survivor is connected to only {fewest} live nodes."
    convergence_s = metrics.get("convergence_s")
    if "convergence_s" in metrics and (convergence_s is None or convergence_s > bounds["convergence_s"]):
        yield f"Convergence took {convergence_s} s; the limit is {bounds['convergence_s']:.0f}."
    if metrics.get("lost_heads"):
        yield f"The latest head of {metrics['lost_heads']} members is missing on an honest node."
    if metrics.get("dials_to_unreachable"):
        yield f"Unreachable nodes were dialed {metrics['dials_to_unreachable']} times."
    if metrics.get("evidence_missing"):
        yield f"Evidence of equivocation is missing in {metrics['evidence_missing']} cases."
    if metrics.get("delivered_under_attack") is False:
        yield "Not all items were delivered while the Byzantine nodes were active."
    names = "no_change", "changes", "changes_cursor_lost", "changes_both_cursors_lost", "all_changed", "heads_lost"
    for name in names:
        reconnect = metrics.get(name)
        if reconnect is None:
            continue
        if not reconnect["cursors_saved"]:
            yield f"The reconnected nodes ({name}) did not save their cursors."
        if not reconnect["converged"]:
            yield f"The reconnected nodes ({name}) did not converge."
        bound = bounds["reconnect_" + name]
        if reconnect["bytes_after_handshake"] > bound:
            yield f"Reconnecting ({name}) took {reconnect['bytes_after_handshake']} bytes, more than {bound:.0f}."
