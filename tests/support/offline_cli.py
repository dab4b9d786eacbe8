"""Run commands on the data directory of an in-memory member."""

from __future__ import annotations

from tests.modules.group_buys.group_buy_environment import GroupBuyEnvironment
from tests.support.cli_runner import NodeCli
from tests.support.order_environment import OrderEnvironment


def open_offline_cli(market: OrderEnvironment | GroupBuyEnvironment, name: str) -> NodeCli:
    """Stop a member's node and return a CLI runner for its data directory."""
    market.net.stop(name)
    member = NodeCli(market.net.path / name)
    member.home = market.net.path / name
    return member
