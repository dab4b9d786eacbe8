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
    if health["own_untold"]:
        violations.append(f"{health['own_untold']} own items were not pushed to all peers.")
    if health["twins"]:
        violations.append(f"{health['twins']} nodes were falsely reported as duplicates.")
    unexpected = {name: count for name, count in health["faults"].items() if not bounds.get("fault " + name)}
    if unexpected:
        details = ", ".join(f"{count} for {name}" for name, count in unexpected.items())
        violations.append(f"Sessions between honest nodes closed with errors: {details}.")
    # One entry per stream, plus one for evidence of equivocation.
    if health["longest_queue"] > bounds.get("longest_queue", 2 * result["nodes"]):
        violations.append(f"A queue grew to {health['longest_queue']} items.")
    if health["told_twice"] > bounds.get("told_twice", 1 << 60):
        violations.append(f"{health['told_twice']} items were pushed twice over the same connection.")
    if health["max_parked"] > MAX_DEFERRED_ITEMS:
        violations.append(f"A node deferred {health['max_parked']} items.")
    if health["suspected"] > bounds.get("suspected", 1 << 60):
        violations.append(f"{health['suspected']} connections were suspected although no node was offline.")
    if health["suspected"] < bounds.get("suspected_least", 0):
        violations.append(f"Only {health['suspected']} connections were suspected although many nodes went silent.")
    connections = result["links"]
    if connections["most"] > MAX_PEER_CONNECTIONS + MIN_CONNECTIONS:
        violations.append(f"A node has {connections['most']} connections.")
    if connections["fewest"] < bounds.get("links_fewest", 1):
        violations.append(f"A node has only {connections['fewest']} connections.")
    if connections["own_fewest"] < bounds.get("own_fewest", 0):
        violations.append(f"A node has only {connections['own_fewest']} outbound connections.")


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
    if broadcast["to_all_ms"]["max"] > bounds.get("to_all_ms", 1 << 60):
        violations.append(
            f"An item took {broadcast['to_all_ms']['max']} ms to reach all nodes, more than {bounds['to_all_ms']:.0f}."
        )
    deliveries = max(1, broadcast["words"] * (broadcast["living"] - 1))
    if broadcast["brought_by_anti_entropy"] / deliveries > bounds.get("brought", 1):
        violations.append(
            f"{broadcast['brought_by_anti_entropy']} of {deliveries} deliveries came by anti-entropy, not by broadcast."
        )


def _check_scenario(result: dict[str, Any], violations: list[str]) -> None:
    scenario_metrics, bounds = result.get("scenario_figures", {}), result["bounds"]
    violations.extend(dict.fromkeys(scenario_metrics.get("rules_broken", ())))
    if scenario_metrics.get("recovered_ms", 0) > bounds.get("recovered_ms", 1 << 60):
        violations.append(
            f"The surviving nodes recovered after {scenario_metrics['recovered_ms']} ms, more than "
            f"{bounds['recovered_ms']:.0f}."
        )
    if scenario_metrics.get("later_words_to_all_ms", {}).get("max", 0) > bounds.get("later_ms", 1 << 60):
        violations.append(
            f"Long after the crash, an item took {scenario_metrics['later_words_to_all_ms']['max']} ms to reach "
            "all nodes."
        )
    if scenario_metrics.get("fewest_living_links", 1 << 60) < bounds.get("fewest_living_links", 0):
        violations.append(
            f"After the crash, a survivor is connected to only {scenario_metrics['fewest_living_links']} live nodes."
        )
    if "equal_after_s" in scenario_metrics and (
        scenario_metrics["equal_after_s"] is None or scenario_metrics["equal_after_s"] > bounds["equal_after_s"]
    ):
        violations.append(
            f"Convergence took {scenario_metrics['equal_after_s']} s; the limit is {bounds['equal_after_s']:.0f}."
        )
    if scenario_metrics.get("words_lost"):
        violations.append(f"The latest head of {scenario_metrics['words_lost']} members is missing on an honest node.")
    if scenario_metrics.get("calls_to_hidden"):
        violations.append(f"Unreachable nodes were dialed {scenario_metrics['calls_to_hidden']} times.")
    if scenario_metrics.get("evidence_missing"):
        violations.append(f"Evidence of equivocation is missing in {scenario_metrics['evidence_missing']} cases.")
    if scenario_metrics.get("all_delivered_while_they_lied") is False:
        violations.append("Not all items were delivered while the Byzantine nodes were active.")
    for name in (
        "no_change",
        "changes",
        "changes_cursor_lost",
        "changes_both_cursors_lost",
        "all_changed",
        "most_lost",
    ):
        reconnect = scenario_metrics.get(name)
        if reconnect is None:
            continue
        if not reconnect["cursors_kept"]:
            violations.append(f"The reconnected nodes ({name}) did not save their cursors.")
        if not reconnect["equal"]:
            violations.append(f"The reconnected nodes ({name}) did not converge.")
        bound = bounds["reconnect_" + name]
        if reconnect["bytes_after_handshake"] > bound:
            violations.append(
                f"Reconnecting ({name}) took {reconnect['bytes_after_handshake']} bytes, more than {bound:.0f}."
            )
