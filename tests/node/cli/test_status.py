"""The text output of `coopnode status`."""

from __future__ import annotations

from coopnode.node.cli.commands.status import describe_rejections


def test_ordinary_network_events_are_not_reported_as_rejections() -> None:
    ordinary = {"timed_out": 1, "same_node": 11, "address": 1}
    assert describe_rejections(ordinary) == ""
    assert describe_rejections(ordinary | {"bad_signature": 2}).endswith("keeps growing): bad_signature 2.")
