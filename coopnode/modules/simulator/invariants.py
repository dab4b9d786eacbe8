"""The invariants that must hold at the end of a run, for any seed."""

from __future__ import annotations

from typing import Any

from coopnode.core.ingest.pipeline import MAX_DEFERRED_ITEMS
from coopnode.protocol.limits import MAX_PEER_CONNECTIONS, MIN_CONNECTIONS


def check_invariants(result: dict[str, Any]) -> list[str]:
    """Return a message for each invariant that the run violated."""
    violations: list[str] = []
    _check_health(result, violations)
    _check_broadcast(result, violations)
    _check_scenario(result, violations)
    return violations


def _check_health(result: dict[str, Any], violations: list[str]) -> None:
    health, bounds = result["health"], result["bounds"]
    if health["frontiers"] > 1:
        violations.append(f"The nodes did not converge: they hold {health['frontiers']} different sets of items.")
    if health["forged_accepted"]:
        violations.append(f"{health['forged_accepted']} forged items were accepted.")
    if health["older_accepted"]:
        violations.append(f"An older head replaced a newer one {health['older_accepted']} times.")
    if health["own_items_not_pushed"]:
        violations.append(f"{health['own_items_not_pushed']} own items were not pushed to all peers.")
    if health["duplicate_node_reports"]:
        violations.append(f"{health['duplicate_node_reports']} nodes were falsely reported as duplicates.")
    unexpected = {name: count for name, count in health["faults"].items() if not bounds.get("fault " + name)}
    if unexpected:
        details = ", ".join(f"{count} for {name}" for name, count in unexpected.items())
        violations.append(f"Sessions between honest nodes closed with errors: {details}.")
    # One entry per stream, plus one for evidence of equivocation.
    if health["longest_queue"] > bounds.get("longest_queue", 2 * result["nodes"]):
        violations.append(f"A queue grew to {health['longest_queue']} items.")
    if health["repeated_pushes"] > bounds.get("repeated_pushes", 1 << 60):
        violations.append(f"{health['repeated_pushes']} items were pushed twice over the same connection.")
    if health["max_deferred"] > MAX_DEFERRED_ITEMS:
        violations.append(f"A node deferred {health['max_deferred']} items.")
    if health["suspected"] > bounds.get("suspected", 1 << 60):
        violations.append(f"{health['suspected']} connections were suspected although no node was offline.")
    if health["suspected"] < bounds.get("min_suspected", 0):
        violations.append(f"Only {health['suspected']} connections were suspected although many nodes went silent.")
    connections = result["connections"]
    if connections["max"] > MAX_PEER_CONNECTIONS + MIN_CONNECTIONS:
        violations.append(f"A node has {connections['max']} connections.")
    if connections["min"] < bounds.get("min_connections", 1):
        violations.append(f"A node has only {connections['min']} connections.")
    if connections["min_outbound"] < bounds.get("min_outbound", 0):
        violations.append(f"A node has only {connections['min_outbound']} outbound connections.")


def _check_broadcast(result: dict[str, Any], violations: list[str]) -> None:
    broadcast, bounds = result.get("broadcast"), result["bounds"]
    if broadcast is None:
        return
    if broadcast["missed"]:
        violations.append(f"{broadcast['missed']} deliveries are missing.")
    if broadcast["redundancy"] > bounds.get("redundancy", 1 << 60):
        violations.append(f"The payload redundancy is {broadcast['redundancy']}, more than {bounds['redundancy']:.3f}.")
    if broadcast["last_hop"] > bounds.get("last_hop", 1 << 60):
        violations.append(f"An item took {broadcast['last_hop']} hops, more than {bounds['last_hop']:.0f}.")
    if broadcast["full_delivery_ms"]["max"] > bounds.get("full_delivery_ms", 1 << 60):
        violations.append(
            f"An item took {broadcast['full_delivery_ms']['max']} ms to reach all nodes, more than "
            f"{bounds['full_delivery_ms']:.0f}."
        )
    deliveries = max(1, broadcast["items"] * (broadcast["live_nodes"] - 1))
    if broadcast["anti_entropy_deliveries"] / deliveries > bounds.get("anti_entropy_share", 1):
        violations.append(
            f"{broadcast['anti_entropy_deliveries']} of {deliveries} deliveries came by anti-entropy, not by broadcast."
        )


def _check_scenario(result: dict[str, Any], violations: list[str]) -> None:
    scenario_metrics, bounds = result.get("scenario_metrics", {}), result["bounds"]
    violations.extend(dict.fromkeys(scenario_metrics.get("failed_checks", ())))
    if scenario_metrics.get("recovered_ms", 0) > bounds.get("recovered_ms", 1 << 60):
        violations.append(
            f"The surviving nodes recovered after {scenario_metrics['recovered_ms']} ms, more than "
            f"{bounds['recovered_ms']:.0f}."
        )
    if scenario_metrics.get("post_crash_delivery_ms", {}).get("max", 0) > bounds.get("post_crash_delivery_ms", 1 << 60):
        violations.append(
            f"Long after the crash, an item took {scenario_metrics['post_crash_delivery_ms']['max']} ms to reach "
            "all nodes."
        )
    if scenario_metrics.get("min_live_connections", 1 << 60) < bounds.get("min_live_connections", 0):
        violations.append(
            f"After the crash, a survivor is connected to only {scenario_metrics['min_live_connections']} live nodes."
        )
    if "convergence_s" in scenario_metrics and (
        scenario_metrics["convergence_s"] is None or scenario_metrics["convergence_s"] > bounds["convergence_s"]
    ):
        violations.append(
            f"Convergence took {scenario_metrics['convergence_s']} s; the limit is {bounds['convergence_s']:.0f}."
        )
    if scenario_metrics.get("lost_heads"):
        violations.append(f"The latest head of {scenario_metrics['lost_heads']} members is missing on an honest node.")
    if scenario_metrics.get("dials_to_unreachable"):
        violations.append(f"Unreachable nodes were dialed {scenario_metrics['dials_to_unreachable']} times.")
    if scenario_metrics.get("evidence_missing"):
        violations.append(f"Evidence of equivocation is missing in {scenario_metrics['evidence_missing']} cases.")
    if scenario_metrics.get("delivered_under_attack") is False:
        violations.append("Not all items were delivered while the Byzantine nodes were active.")
    for name in (
        "no_change",
        "changes",
        "changes_cursor_lost",
        "changes_both_cursors_lost",
        "all_changed",
        "heads_lost",
    ):
        reconnect = scenario_metrics.get(name)
        if reconnect is None:
            continue
        if not reconnect["cursors_saved"]:
            violations.append(f"The reconnected nodes ({name}) did not save their cursors.")
        if not reconnect["converged"]:
            violations.append(f"The reconnected nodes ({name}) did not converge.")
        bound = bounds["reconnect_" + name]
        if reconnect["bytes_after_handshake"] > bound:
            violations.append(
                f"Reconnecting ({name}) took {reconnect['bytes_after_handshake']} bytes, more than {bound:.0f}."
            )
