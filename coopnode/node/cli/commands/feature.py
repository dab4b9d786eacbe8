"""The `coopnode feature` commands."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.runtime.rpc_schemas import DisableFeature, EnableFeature, FeatureList, FeatureView, ListFeatures


@click.group("feature")
@with_examples("coopnode feature list", "coopnode feature enable bank")
def feature() -> None:
    """List optional features, and switch them on or off.

    A feature switches itself on when you use it. Buyers and other members can also use those that are "on demand".
    """


def _print_features(listed: FeatureList) -> None:
    rows = (
        (
            view.name,
            _format_state(view),
            str(view.description),
            ", ".join(view.commands),
        )
        for view in listed.features
    )
    output.print_table(("Name", "State", "What it does", "Commands"), rows, empty="No optional features are installed.")


def _format_state(view: FeatureView) -> str:
    if view.is_enabled:
        return "on"
    if view.is_opt_in:
        return "off"
    return "on demand"


add_operation(feature, ListFeatures, _print_features)
add_operation(feature, EnableFeature, "Switched on: {result.title}.", "bank")
add_operation(feature, DisableFeature, "Switched off: {result.title}. Its data is kept.", "bank")
