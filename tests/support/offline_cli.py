"""Run commands on the data directory of an in-memory member."""

from __future__ import annotations

from tests.support.cli_runner import NodeCli
from tests.support.members import InMemoryCoop


def open_offline_cli(net: InMemoryCoop, name: str) -> NodeCli:
    """Stop a member's node and return a CLI runner for its data directory."""
    net.stop(name)
    member = NodeCli(net.path / name)
    member.home = net.path / name
    return member
