"""Format the results of a simulation run as a table and a text summary."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

SimulationResult = dict[str, Any]


def build_table_rows(result: SimulationResult) -> list[tuple[str, str]]:
    """Return the (label, value) rows of the results table."""
    return [(name, value) for name, value in _iter_rows(result) if value != ""]


def _iter_rows(result: SimulationResult) -> Iterator[tuple[str, str]]:
    yield "scenario", result["scenario"]
    yield "nodes", f"{result['nodes']:,}"
    yield "seed", str(result["seed"])
    yield "virtual time", f"{result['virtual_seconds']:,.0f} s"
    broadcast = result.get("broadcast")
    if broadcast is not None:
        yield "items", f"{broadcast['items']:,}"
        yield "missed", f"{broadcast['missed']:,}"
        yield "last hop (max, mean)", f"{broadcast['last_hop']}, {broadcast['last_hop_mean']}"
        yield "payload redundancy (mean, max)", f"{broadcast['redundancy']:.3f}, {broadcast['max_redundancy']:.3f}"
        yield "delivery latency (p50, p99, max)", _format_latency(broadcast["delay_ms"])
        yield "time to reach all nodes (p50, p99, max)", _format_latency(broadcast["full_delivery_ms"])
        yield "deliveries by anti-entropy", f"{broadcast['anti_entropy_deliveries']:,}"
    traffic = result.get("traffic")
    if traffic is not None:
        for name, size in traffic["groups"].items():
            yield f"bytes: {name}", f"{size:,}"
        yield "control and duplicate bytes per payload byte", f"{traffic['overhead']:.3f}"
        yield "wire traffic per node per day", f"{traffic['node_wire_bytes_per_day'] / 1e6:,.1f} MB"
    connections = result["connections"]
    yield (
        "connections per node (min, mean, max)",
        f"{connections['min']}, {connections['mean']}, {connections['max']}",
    )
    for name, value in result.get("scenario_metrics", {}).items():
        if isinstance(value, dict) and "kinds" in value:
            yield f"{name.replace('_', ' ')}: bytes after the handshake", _format_value(value["bytes_after_handshake"])
            yield f"{name.replace('_', ' ')}: round trips of both sides", _format_value(value["rounds_both_sides"])
        else:
            yield name.replace("_", " "), _format_value(value)
    yield "trace", result["trace"][:16]
    machine = result["machine"]
    yield "events per second (full protocol)", f"{machine['events_per_second']:,}"
    yield "events per second (scheduler only)", f"{machine['scheduler_events_per_second']:,}"
    if machine.get("cpu_seconds"):
        yield "CPU seconds", f"{machine['cpu_seconds']:,.1f}"
    if machine.get("peak_memory_mb") is not None:
        yield "memory", f"{machine['peak_memory_mb']:,.0f} MB"


def _format_latency(distribution: dict[str, int]) -> str:
    return ", ".join(f"{distribution[name]:,}" for name in ("p50", "p99", "max")) + " ms"


def _format_value(value: Any) -> str:
    if isinstance(value, dict):
        return ", ".join(f"{name.replace('_', ' ')} {_format_value(item)}" for name, item in value.items())
    if isinstance(value, bool) or value is None:
        return {True: "yes", False: "no", None: "never"}[value]
    return f"{value:,}" if isinstance(value, int | float) else str(value)


def build_summary(result: SimulationResult) -> list[str]:
    """Return text that summarizes a simulation's bandwidth cost and whether its invariants held."""
    paragraphs = []
    cost = result.get("cost")
    if cost is not None:
        paragraphs.append(
            f"Bandwidth cost: with {cost['members']:,} members publishing {cost['heads_per_day']:g} heads a day "
            f"each, every node receives {cost['heads_per_second']:.2f} heads per second. A node sends "
            f"{_format_size(cost['sent_per_hour'])} per hour ({_format_size(cost['sent_per_day'])} per day) and "
            f"receives about the same. The heads alone would be {_format_size(cost['payload_per_day'])} per "
            "day; catalog sync is not included. Daily traffic without packet headers: "
            f"{_format_groups(cost['by_group_per_day'])}. Both directions together use "
            f"{cost['sent_per_day'] * 60 / 1e10:.0%} of a 10 GB monthly data plan."
        )
    if result["violations"]:
        paragraphs.append(f"Invariant violations: {len(result['violations'])}.")
    else:
        paragraphs.append("All invariants hold.")
    return paragraphs


def _format_groups(sizes: dict[str, int]) -> str:
    return ", ".join(f"{_format_size(size)} of {name}" for name, size in sizes.items())


def _format_size(size: float) -> str:
    for unit, name in ((1e9, "GB"), (1e6, "MB"), (1e3, "kB")):
        if size >= unit:
            return f"{size / unit:,.1f} {name}"
    return f"{size:.0f} B"
