"""The `coopnode policy` command: policy parameters and decision rules."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples

QUOTA_PREFIX = "quota_"


@click.command()
@click.argument("name", required=False)
@click.option("--history", is_flag=True, help="With NAME: show all past values.")
@click.option("--all", "everything", is_flag=True, help="Include quotas that have their default value.")
@json_option
@with_examples("coopnode policy", "coopnode policy fee --history")
@pass_state
def policy(state: CliContext, name: str | None, *, history: bool, everything: bool, as_json: bool) -> None:
    """Show the co-op's current policies and decision rules.

    With NAME, show that parameter's bounds, the range allowed for a single decision, and when it last changed.
    """
    if history and name is None:
        raise click.UsageError("--history requires a parameter NAME: coopnode policy fee --history")
    response = state.call("coop.policy", name=name)
    if as_json:
        output.print_json(response)
    elif name is None:
        _print_policy(response, everything=everything)
    else:
        _print_parameter(response, history=history)


def _print_policy(response: dict[str, Any], *, everything: bool) -> None:
    values = response["policy"]
    visible = [
        entry
        for entry in values
        if everything or entry["page"] is not None or not entry["name"].startswith(QUOTA_PREFIX)
    ]
    output.print_table(
        ("name", "value", "range per decision", "since", "block", "decision class"),
        [
            (
                entry["name"],
                entry["text"],
                _format_range(entry),
                _format_since(entry),
                _format_block(entry),
                entry["decision"],
            )
            for entry in visible
        ],
    )
    if len(visible) < len(values):
        output.print_line(
            f"{len(values) - len(visible)} quotas with default values are hidden. See `coopnode policy --all`."
        )
    output.print_line()
    output.print_table(
        ("decision class", "rule"), [(entry["decision"], entry["text"]) for entry in response["charter"]]
    )


def _print_parameter(parameter: dict[str, Any], *, history: bool) -> None:
    output.print_line(f"{parameter['name']}: {parameter['text']}")
    if parameter["meaning"]:
        output.print_line(f"Meaning: {parameter['meaning']}.")
    if parameter["bounds"]:
        low, high = parameter["bounds_text"]
        output.print_line(
            f"Allowed range: {low} to {high}. A single decision can set it from {_format_range(parameter)}."
        )
    elif parameter["words"]:
        output.print_line(f"Allowed values: {', '.join(parameter['words'])}.")
    output.print_line(
        f"In effect since {_format_since(parameter)}, block {_format_block(parameter)}."
        if parameter["page"] is not None
        else "It has its default value."
    )
    if parameter["rule"]:
        output.print_line(f"Decision class '{parameter['decision']}': {parameter['rule']['text']}.")
    if history:
        output.print_line()
        rows = [
            (output.format_time(entry["since_ms"]), str(entry["page"]), entry["text"], (entry["proposal"] or "")[:8])
            for entry in parameter["history"]
        ]
        output.print_table(("since", ">block", "value", "by vote"), rows)


def _format_range(parameter: dict[str, Any]) -> str:
    if parameter["reach_text"]:
        low, high = parameter["reach_text"]
        return f"{low} to {high}"
    return " or ".join(parameter["words"]) or "anything"


def _format_since(parameter: dict[str, Any]) -> str:
    return "" if parameter["since_ms"] is None else output.format_time(parameter["since_ms"])


def _format_block(parameter: dict[str, Any]) -> str:
    return "" if parameter["page"] is None else str(parameter["page"])
