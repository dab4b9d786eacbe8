"""Tests for the group buy commands."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.modules.group_buys import group_buy_environment
from tests.modules.group_buys.group_buy_environment import GroupBuyEnvironment
from tests.support.offline_cli import open_offline_cli


@pytest.fixture
def environment(tmp_path: Path) -> Iterator[GroupBuyEnvironment]:
    environment = group_buy_environment.create_environment(tmp_path)
    yield environment
    environment.net.close()


def test_member_joins_and_leaves(environment: GroupBuyEnvironment) -> None:
    group_buy = environment.create_group_buy(allows_withdrawal=True, text="Cold pressed.")
    cora = open_offline_cli(environment.net, "cora")
    assert cora.invoke("group-buy", "join", "olive", "6").stdout == ("Your share: 6 x oil. This is binding.\n")
    assert "8 x oil" in cora.invoke("group-buy", "join", "olive", "oil=8").stdout
    assert "no product 'tea'" in cora.run_failing("group-buy", "join", "olive", "tea=1")
    assert "1 group buy." in cora.invoke("group-buy", "list").stdout
    output = cora.invoke("group-buy", "show", group_buy).stdout
    assert "from anna, organized by bert" in output
    assert "Cold pressed." in output
    assert "You left the group buy" in cora.invoke("group-buy", "leave", "olive").stdout
    assert "no share" in cora.run_failing("group-buy", "leave", "olive")
    assert "Only the organizer" in cora.run_failing("group-buy", "close", "olive")


def test_organizer_opens_inspects_and_closes(environment: GroupBuyEnvironment) -> None:
    environment.create_group_buy()
    environment.join("olive", cora=24)
    bert = open_offline_cli(environment.net, "bert")
    assert "cora" in bert.invoke("group-buy", "show", "olive").stdout
    output = bert.invoke("group-buy", "add", "anna", "oil=12", "--title", "Oil", "--max-price", "5.50").stdout
    assert "5.50 EUR" in output
    assert "12 more units are needed" in output
    assert bert.invoke("group-buy", "close", "olive").stdout == "Closed and ordered from anna.\n"
    assert "is already closed" in bert.run_failing("group-buy", "close", "olive")
    assert "Canceled by the organizer" in bert.invoke("group-buy", "cancel", "oil").stdout
