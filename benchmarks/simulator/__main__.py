"""The simulator's command line: `python -m benchmarks.simulator`."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import click

from benchmarks.simulator import runner
from benchmarks.simulator.chart import render_chart
from benchmarks.simulator.parameters import InvalidSimulationError, apply_overrides
from benchmarks.simulator.report import build_summary, build_table_rows
from coopnode.common.environment import Environment
from coopnode.node.cli import output
from coopnode.node.cli.context import json_option, with_examples


@click.command()
@click.option("--scenario", default="random", show_default=True, metavar="NAME", help="Scenario to run; see --list.")
@click.option("--list", "as_list", is_flag=True, help="List the scenarios and exit.")
@click.option("--nodes", type=int, metavar="NUMBER", help="Number of nodes.")
@click.option("--seed", type=int, metavar="NUMBER", help="Random seed. The same seed gives the same run.")
@click.option("--items", type=int, metavar="NUMBER", help="Number of items published and measured.")
@click.option("--warmup-items", type=int, metavar="NUMBER", help="Number of warm-up items published first.")
@click.option("--interval-ms", type=int, metavar="NUMBER", help="Mean interval between items, in milliseconds.")
@click.option("--streams", type=int, metavar="NUMBER", help="Maximum number of publishing members.")
@click.option("--latency-ms", type=float, metavar="NUMBER", help="One-way delay between two regions.")
@click.option("--loss", type=float, metavar="SHARE", help="Packet loss rate.")
@click.option("--bandwidth-mbit", type=float, metavar="NUMBER", help="Upstream bandwidth per node; 0 for unlimited.")
@click.option("--commit-ms", type=float, metavar="NUMBER", help="Duration of a durable commit.")
@click.option("--skew-ms", type=int, metavar="NUMBER", help="Maximum clock skew.")
@click.option(
    "--share", type=float, metavar="SHARE", help="Fraction of nodes that crash, misbehave or are unreachable."
)
@click.option("--minutes", type=float, metavar="NUMBER", help="Duration of the fault or measurement period.")
@click.option("--weeks", type=int, metavar="NUMBER", help="Simulated lifetime of the co-op, in weeks.")
@click.option(
    "--stored-heads", type=int, metavar="NUMBER", help="Number of heads that both sides share before reconnecting."
)
@click.option("--heads-per-day", type=float, metavar="NUMBER", help="New heads per member per day.")
@click.option("--members", type=int, metavar="NUMBER", help="Number of members to estimate the cost for.")
@click.option("--kinds", metavar="NAMES", help="Comma-separated kinds of Byzantine nodes.")
@click.option("--no-lazy", is_flag=True, help="Disable lazy push (announce and fetch), to measure its benefit.")
@click.option("--chart", type=click.Path(path_type=Path, dir_okay=False), metavar="FILE", help="Write an SVG chart.")
@json_option
@with_examples(
    "python -m benchmarks.simulator --scenario random --nodes 1000 --seed 7",
    "python -m benchmarks.simulator --scenario cost --nodes 200 --members 5000 --heads-per-day 24 --chart cost.svg",
)
def simulate(scenario: str, chart: Path | None, *, as_list: bool, no_lazy: bool, **overrides: Any) -> None:
    """Simulate a co-op in virtual time using the real protocol.

    Exits with code 1 if a check fails.
    """
    if as_list:
        rows = [(name, definition.description) for name, definition in runner.SCENARIOS.items()]
        output.print_table(("scenario", "description"), rows)
        return
    try:
        parameters = apply_overrides(
            runner.get_default_parameters(scenario), {**overrides, "lazy": False if no_lazy else None}
        )
        result, cluster = runner.run_simulation(parameters, Environment().monotonic_ms)
    except InvalidSimulationError as error:
        raise click.UsageError(str(error)) from error
    result["machine"]["cpu_seconds"] = round(os.times().user, 2)
    result["machine"]["peak_memory_mb"] = get_peak_memory_mb()
    if chart is not None:
        chart.write_text(render_chart(result, cluster), "utf-8")
    if output.wants_json():
        output.print_json(result)
    else:
        output.print_table(("metric", ">value"), build_table_rows(result))
        for paragraph in build_summary(result):
            output.print_line()
            output.print_line(paragraph)
    if result["violations"]:
        for failure in result["violations"]:
            output.print_note(f"Check failed: {failure}")
        raise click.exceptions.Exit(1)


def get_peak_memory_mb() -> float | None:
    """Return this process's peak memory use, or None if unavailable."""
    try:
        import resource
    except ImportError:
        return None
    size = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return round(size / (1_000_000 if sys.platform == "darwin" else 1_000), 1)


if __name__ == "__main__":
    simulate()
