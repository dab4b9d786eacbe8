"""The `coopnode policy` command: policy parameters and decision rules."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, define_command
from coopnode.node.governance.rpc_schemas import GetPolicyParameter, ListPolicy, PolicyList, PolicyParameterView

QUOTA_PREFIX = "quota_"
BASIS_POINTS_SUFFIX = ", in basis points (0.01%)"


@define_command("policy", "coopnode policy", "coopnode policy fee --history")
@click.argument("name", required=False)
@click.option("--history", is_flag=True, help="With NAME: show all past values.")
@click.option("--all", "include_all", is_flag=True, help="Include quotas that have their default value.")
def policy(state: CliContext, name: str | None, *, history: bool, include_all: bool) -> None:
    """Show the co-op's current policies and decision rules.

    With NAME, show that parameter's bounds, the range allowed for a single decision, and when it last changed.
    """
    if history and name is None:
        raise click.UsageError("--history requires a parameter NAME: coopnode policy fee --history")
    result = state.execute(ListPolicy()) if name is None else state.execute(GetPolicyParameter(name))
    output.exit_if_json(result)
    if isinstance(result, PolicyList):
        _print_policy(result, include_all=include_all)
    else:
        _print_parameter(result, history=history)


def _print_policy(result: PolicyList, *, include_all: bool) -> None:
    values = result.policy
    visible = [
        entry for entry in values if include_all or entry.block is not None or not entry.name.startswith(QUOTA_PREFIX)
    ]
    output.print_table(
        ("name", "value", "meaning"),
        [(entry.name, entry.text, entry.description.removesuffix(BASIS_POINTS_SUFFIX)) for entry in visible],
    )
    output.print_line("For a parameter's allowed values and voting rule, run `coopnode policy NAME`.")
    if len(visible) < len(values):
        output.print_line(
            f"{len(values) - len(visible)} quotas with default values are hidden. See `coopnode policy --all`."
        )
    output.print_line()
    output.print_table(("decision class", "rule"), [(entry.decision, entry.text) for entry in result.charter])


def _print_parameter(parameter: PolicyParameterView, *, history: bool) -> None:
    # The name and description give the stored unit, but the value is shown as a percentage.
    output.print_line(f"{parameter.name.removesuffix('_bp')}: {parameter.text}")
    if parameter.description:
        output.print_line(f"Meaning: {parameter.description.removesuffix(BASIS_POINTS_SUFFIX)}.")
    if parameter.bounds_text and parameter.allowed_range_text:
        bounds = " to ".join(parameter.bounds_text)
        step = " to ".join(parameter.allowed_range_text)
        output.print_line(f"Allowed range: {bounds}. A single decision can set it from {step}.")
    elif parameter.choices:
        output.print_line(f"Allowed values: {', '.join(parameter.choices)}.")
    output.print_line(
        f"In effect since {output.format_time(parameter.since_ms)}, minutes entry {parameter.block}."
        if parameter.since_ms is not None
        else "It has its default value."
    )
    if parameter.rule:
        output.print_line(f"Voting rule for changing it: {parameter.rule.text}.")
    if history:
        output.print_line()
        rows = [
            (output.format_time(entry.since_ms), str(entry.block), entry.text, (entry.proposal or "")[:8])
            for entry in parameter.history
        ]
        output.print_table(("since", ">block", "value", "by vote"), rows)
