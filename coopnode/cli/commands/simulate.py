"""The `coopnode simulate` command: an in-process network simulation. Needs no data directory."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import json_option, with_examples


@click.command()
@click.option("--scenario", default="random", show_default=True, metavar="NAME", help="What is played; see --list.")
@click.option("--list", "as_list", is_flag=True, help="List the scenarios and exit.")
@click.option("--nodes", type=int, metavar="NUMBER", help="How many nodes.")
@click.option("--seed", type=int, metavar="NUMBER", help="Where chance begins: equal seed, equal run.")
@click.option("--items", type=int, metavar="NUMBER", help="How many words are published and measured.")
@click.option("--warm", type=int, metavar="NUMBER", help="How many words are published before these.")
@click.option("--interval-ms", type=int, metavar="NUMBER", help="Milliseconds from one word to the next, on average.")
@click.option("--streams", type=int, metavar="NUMBER", help="How many members publish at all, at most.")
@click.option("--latency-ms", type=float, metavar="NUMBER", help="One-way delay between two regions.")
@click.option("--loss", type=float, metavar="SHARE", help="Share of packets that are lost.")
@click.option("--bandwidth-mbit", type=float, metavar="NUMBER", help="Upstream of a node; 0 for no limit.")
@click.option("--commit-ms", type=float, metavar="NUMBER", help="How long a durable commit takes.")
@click.option("--skew-ms", type=int, metavar="NUMBER", help="By how much clocks are wrong, at most.")
@click.option("--share", type=float, metavar="SHARE", help="Share of the nodes that crash, lie, or cannot be called.")
@click.option("--minutes", type=float, metavar="NUMBER", help="How long trouble or measuring lasts.")
@click.option("--weeks", type=int, metavar="NUMBER", help="How many weeks a co-op lives.")
@click.option("--held", type=int, metavar="NUMBER", help="Heads that both sides hold before they meet again.")
@click.option("--heads-per-day", type=float, metavar="NUMBER", help="New heads of each member a day.")
@click.option("--members", type=int, metavar="NUMBER", help="For how many members the cost is asked.")
@click.option("--kinds", metavar="NAMES", help="Which liars there are, with commas between.")
@click.option(
    "--no-lazy", is_flag=True, help="Neither tell names nor fetch what was named; shows what that is good for."
)
@click.option("--chart", type=click.Path(path_type=Path, dir_okay=False), metavar="FILE", help="Draw an SVG chart.")
@json_option
@with_examples(
    "coopnode simulate --scenario random --nodes 1000 --seed 7",
    "coopnode simulate --scenario cost --nodes 200 --members 5000 --heads-per-day 24 --chart cost.svg",
)
def simulate(scenario: str, chart: Path | None, *, as_list: bool, no_lazy: bool, as_json: bool, **given: Any) -> None:
    """Simulate a co-op in virtual time using the real protocol.

    Exits with code 1 if a check fails.
    """
    from coopnode.common.environment import Environment
    from coopnode.simulator import runner
    from coopnode.simulator.parameters import InvalidSimulationError, apply_overrides

    if as_list:
        output.print_table(
            ("scenario", "what is played"),
            [(name, definition.description) for name, definition in runner.SCENARIOS.items()],
        )
        return
    try:
        parameters = apply_overrides(
            runner.get_default_parameters(scenario), {**given, "lazy": False if no_lazy else None}
        )
        result, network = runner.run_simulation(parameters, Environment().monotonic_ms)
    except InvalidSimulationError as error:
        raise click.UsageError(str(error)) from error
    result["machine"]["processor_seconds"] = round(os.times().user, 2)
    result["machine"]["peak_memory_mb"] = get_peak_memory_mb()
    if chart is not None:
        from coopnode.simulator.chart import render_chart

        chart.write_text(render_chart(result, network), "utf-8")
    if as_json:
        output.print_json(result)
    else:
        from coopnode.simulator.report import build_summary, build_table_rows

        output.print_table(("figure", ">value"), build_table_rows(result))
        for paragraph in build_summary(result):
            output.print_line()
            output.print_line(paragraph)
    if result["verdict"]:
        for failure in result["verdict"]:
            output.print_note(f"Not as it must be: {failure}")
        raise click.exceptions.Exit(1)


def get_peak_memory_mb() -> float | None:
    """Return this process's peak memory use, or None if unavailable."""
    try:
        import resource
    except ImportError:
        return None
    size = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return round(size / (1_000_000 if sys.platform == "darwin" else 1_000), 1)
