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
        violations.append(f"At the end the nodes hold {health['frontiers']} different sets of items.")
    if health["forged_accepted"]:
        violations.append(f"{health['forged_accepted']} forged items were accepted.")
    if health["older_accepted"]:
        violations.append(f"{health['older_accepted']} times an older head took the place of a newer one.")
    if health["own_untold"]:
        violations.append(f"{health['own_untold']} own words were not told to all links.")
    if health["twins"]:
        violations.append(f"{health['twins']} nodes were told that they have a twin, and none has.")
    unexpected = {name: count for name, count in health["faults"].items() if not bounds.get("fault " + name)}
    if unexpected:
        details = ", ".join(f"{count} for {name}" for name, count in unexpected.items())
        violations.append(f"Sessions between honest nodes ended with a fault: {details}.")
    # One entry per stream, plus one for evidence of equivocation.
    if health["longest_queue"] > bounds.get("longest_queue", 2 * result["nodes"]):
        violations.append(f"A queue grew to {health['longest_queue']} items.")
    if health["told_twice"] > bounds.get("told_twice", 1 << 60):
        violations.append(f"{health['told_twice']} words were told twice over one link.")
    if health["most_parked"] > MAX_DEFERRED_ITEMS:
        violations.append(f"A node parked {health['most_parked']} items.")
    if health["suspected"] > bounds.get("suspected", 1 << 60):
        violations.append(f"{health['suspected']} links were suspected though nobody was away.")
    if health["suspected"] < bounds.get("suspected_least", 0):
        violations.append(f"Only {health['suspected']} links were suspected though many had fallen silent.")
    connections = result["links"]
    if connections["most"] > MAX_PEER_CONNECTIONS + MIN_CONNECTIONS:
        violations.append(f"A node has {connections['most']} links.")
    if connections["fewest"] < bounds.get("links_fewest", 1):
        violations.append(f"A node has only {connections['fewest']} links.")
    if connections["own_fewest"] < bounds.get("own_fewest", 0):
        violations.append(f"A node has only {connections['own_fewest']} links of its own choice.")


def _check_broadcast(result: dict[str, Any], violations: list[str]) -> None:
    broadcast, bounds = result.get("broadcast"), result["bounds"]
    if broadcast is None:
        return
    if broadcast["missed"]:
        violations.append(f"{broadcast['missed']} times a node has missed a word.")
    if broadcast["redundancy"] > bounds.get("redundancy", 1 << 60):
        violations.append(f"The payload redundancy is {broadcast['redundancy']}, more than {bounds['redundancy']:.3f}.")
    if broadcast["last_hop"] > bounds.get("last_hop", 1 << 60):
        violations.append(f"A word took {broadcast['last_hop']} hops, more than {bounds['last_hop']:.0f}.")
    if broadcast["to_all_ms"]["max"] > bounds.get("to_all_ms", 1 << 60):
        violations.append(
            f"A word took {broadcast['to_all_ms']['max']} ms to reach all, more than {bounds['to_all_ms']:.0f}."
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
            f"The survivors were current after {scenario_metrics['recovered_ms']} ms, not {bounds['recovered_ms']:.0f}."
        )
    if scenario_metrics.get("later_words_to_all_ms", {}).get("max", 0) > bounds.get("later_ms", 1 << 60):
        violations.append(
            f"Long after the crash a word took {scenario_metrics['later_words_to_all_ms']['max']} ms to reach all."
        )
    if scenario_metrics.get("fewest_living_links", 1 << 60) < bounds.get("fewest_living_links", 0):
        violations.append(
            f"After the crash a survivor is linked to {scenario_metrics['fewest_living_links']} nodes that are there."
        )
    if "equal_after_s" in scenario_metrics and (
        scenario_metrics["equal_after_s"] is None or scenario_metrics["equal_after_s"] > bounds["equal_after_s"]
    ):
        violations.append(
            f"All were equal after {scenario_metrics['equal_after_s']} s, not {bounds['equal_after_s']:.0f}."
        )
    if scenario_metrics.get("words_lost"):
        violations.append(f"The last word of {scenario_metrics['words_lost']} members is lost at some honest node.")
    if scenario_metrics.get("calls_to_hidden"):
        violations.append(f"{scenario_metrics['calls_to_hidden']} calls went to nodes that cannot be called.")
    if scenario_metrics.get("evidence_missing"):
        violations.append(
            f"{scenario_metrics['evidence_missing']} times a node does not keep the proof that a member has "
            "said two things."
        )
    if scenario_metrics.get("all_delivered_while_they_lied") is False:
        violations.append("Not everything was delivered while the liars lied.")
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
            violations.append(
                f"Two nodes that met again ({name}) have not noted how far they have heard each other out."
            )
        if not reconnect["equal"]:
            violations.append(f"Two nodes that met again ({name}) did not become equal.")
        bound = bounds["reconnect_" + name]
        if reconnect["bytes_after_handshake"] > bound:
            violations.append(
                f"Meeting again ({name}) took {reconnect['bytes_after_handshake']} bytes, more than {bound:.0f}."
            )
