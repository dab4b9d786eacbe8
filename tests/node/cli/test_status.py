"""The text output of `coopnode status`."""

from __future__ import annotations

from coopnode.node.cli.commands.status import describe_rejections


def test_ordinary_network_events_are_not_reported_as_rejections() -> None:
    ordinary = {"timed_out": 1, "same_node": 11, "address": 1, "bad_signature": 1}
    assert describe_rejections(ordinary) == ""
    assert describe_rejections(ordinary | {"wrong_coop": 2}).endswith("keeps growing): wrong_coop 2.")
