"""What the treasury adds to a proposal to spend money."""

from __future__ import annotations

import pytest

from tests.node.cli.voters import members, open_poll
from tests.support.members import InMemoryCoop
from tests.support.network_runner import NetworkCliRunner
from tests.support.voting import advance_time

__all__ = ["members"]


pytestmark = pytest.mark.batch


def test_voters_see_whether_the_treasury_covers_an_expense(
    net: InMemoryCoop, members: dict[str, NetworkCliRunner]
) -> None:
    anna, bert, *_ = members.values()

    def propose_expense(amount: str, currency: str = "EUR") -> str:
        return bert.run_ok("vote", "propose", "Van", "--spend", amount, currency, "--to", "Garage", "--closes", "5s")

    output = propose_expense("90000")
    assert "Treasury balance: 0.00 EUR." in output
    assert "Warning: The treasury does not cover this expense: it is 90000.00 EUR short." in output
    election = open_poll(net, anna, "Treasurer", "--elect", "treasurer", "--candidate", net["anna"].member_id.hex())
    anna.run_ok("vote", "cast", election, "1")
    assert "90000.00 EUR short" in anna.run_ok("vote", "cast", output.splitlines()[-1], "no")
    advance_time(net)
    anna.run_ok("treasury", "record", "contribution", "500", "--currency", "EUR", "--name", "Mill")
    advance_time(net, 1)
    assert "Warning" not in propose_expense("500")
    assert "1.00 CHF short" in propose_expense("1", "CHF")

    van = propose_expense("300").splitlines()[-1]
    advance_time(net, 1)
    assert "Passing needs at least two yes votes." in anna.run_ok("vote", "show", van)
    for voter in (anna, bert):
        voter.run_ok("vote", "cast", van, "yes")
    advance_time(net)
    assert "Treasury" not in bert.run_ok("vote", "show", van)
    anna.run_ok("treasury", "record", "expense", "100", "--currency", "EUR", "--name", "Garage", "--proposal", van)
    advance_time(net, 1)
    output = propose_expense("250")
    assert (
        "Treasury balance: 400.00 EUR. Already approved for spending, or owed to members or as tax: 200.00 EUR."
        in output
    )
    assert "50.00 EUR short" in anna.run_ok("vote", "show", output.splitlines()[-1])
