"""Render a run's delivery latency and traffic as a self-contained SVG chart.

The colors come from the colorblind-safe palette of Okabe and Ito (2008), and every line is also labeled.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from html import escape
from typing import Any

from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.recorder import KIND_NAMES, MESSAGE_GROUPS

WIDTH = 960
HEIGHT = 620
LEFT = 70
RIGHT = 140
TOP = 50
PLOT_HEIGHT = 200
COLORS = ("#0072B2", "#D55E00", "#009E73", "#CC79A7", "#E69F00", "#56B4E9")
Points = list[tuple[float, float]]


def render_chart(result: dict[str, Any], cluster: SimulatedCluster) -> str:
    """Return an SVG chart of a simulation run's delivery latency and traffic."""
    title = f"{result['scenario']}: {result['nodes']:,} nodes, seed {result['seed']}"
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" role="img"'
        ' font-family="sans-serif" font-size="12">',
        f"<title>{escape(title)}</title>",
        f'<rect width="{WIDTH}" height="{HEIGHT}" fill="#ffffff"/>',
        f'<text x="{LEFT}" y="28" font-size="16">{escape(title)}</text>',
    ]
    parts += _render_plot(
        "share of nodes that have an item, by seconds since publication", 0, get_coverage_series(cluster), y_max=1.0
    )
    parts += _render_plot(
        "traffic on all connections (kB/s), by seconds of the run", 1, get_traffic_series(cluster), y_max=None
    )
    parts.append("</svg>")
    return "\n".join(parts) + "\n"


def get_coverage_series(cluster: SimulatedCluster) -> dict[str, Points]:
    """Return two CDFs of delivery latency: over all broadcasts, and for the slowest broadcast alone."""
    traces = [trace for trace in cluster.recorder.traces.values() if trace.delays_ms]
    if not traces:
        return {}
    slowest = max(traces, key=lambda trace: trace.last_us - trace.published_us)
    live_count = max(1, len(cluster.get_live_nodes()))
    all_delays = sorted(delay for trace in traces for delay in trace.delays_ms)
    return {
        "all items": _build_cdf(all_delays, len(traces) * max(1, live_count - 1)),
        "slowest item": _build_cdf(sorted(slowest.delays_ms), max(1, live_count - 1)),
    }


def get_traffic_series(cluster: SimulatedCluster) -> dict[str, Points]:
    """Return kilobytes per second for each message group."""
    group_of = {kind: name for name, kinds in MESSAGE_GROUPS.items() for kind in kinds}
    bytes_by_group: dict[str, Counter[int]] = {name: Counter() for name in ("push", *MESSAGE_GROUPS)}
    for (second, number), size in cluster.recorder.traffic_by_second.items():
        bytes_by_group[group_of.get(KIND_NAMES.get(number, ""), "push")][second] += size
    last = max((second for second, _ in cluster.recorder.traffic_by_second), default=0)
    step = max(1, last // 400)
    return {
        name: [
            (float(start), sum(sizes[second] for second in range(start, start + step)) / step / 1_000)
            for start in range(0, last + 1, step)
        ]
        for name, sizes in bytes_by_group.items()
        if sizes
    }


def _build_cdf(values: Sequence[int], total: int) -> Points:
    """Return about 200 points of the CDF of the sorted *values* (in ms), as a share of *total*."""
    step = max(1, len(values) // 200)
    indexes = [*range(step - 1, len(values), step), len(values) - 1]
    return [(0.0, 0.0), *((values[index] / 1_000, min(1.0, (index + 1) / total)) for index in indexes)]


def _render_plot(name: str, row: int, lines: dict[str, Points], y_max: float | None) -> list[str]:
    top = TOP + 20 + row * (PLOT_HEIGHT + 70)
    bottom = top + PLOT_HEIGHT
    plot_width = WIDTH - LEFT - RIGHT
    x_max = max((x for points in lines.values() for x, _ in points), default=0.0) or 1.0
    y_top = y_max or max((y for points in lines.values() for _, y in points), default=0.0) or 1.0
    parts = [
        f'<text x="{LEFT}" y="{top - 8}">{escape(name)}</text>',
        f'<path d="M{LEFT} {top}V{bottom}H{LEFT + plot_width}" fill="none" stroke="#333333"/>',
    ]
    for tick in range(5):
        x = LEFT + plot_width * tick / 4
        y = bottom - PLOT_HEIGHT * tick / 4
        parts.append(f'<text x="{x:.0f}" y="{bottom + 16}" text-anchor="middle">{x_max * tick / 4:.4g}</text>')
        parts.append(f'<text x="{LEFT - 6}" y="{y + 4:.0f}" text-anchor="end">{y_top * tick / 4:.3g}</text>')
        parts.append(f'<path d="M{LEFT} {y:.1f}H{LEFT + plot_width}" stroke="#dddddd"/>')
    for number, (label, points) in enumerate(lines.items()):
        color = COLORS[number % len(COLORS)]
        coordinates = " ".join(
            f"{LEFT + plot_width * x / x_max:.1f},{bottom - PLOT_HEIGHT * y / y_top:.1f}" for x, y in points
        )
        parts.append(f'<polyline points="{coordinates}" fill="none" stroke="{color}" stroke-width="2"/>')
        parts.append(
            f'<text x="{LEFT + plot_width + 8}" y="{top + 14 + 18 * number}" fill="{color}">{escape(label)}</text>'
        )
    return parts
