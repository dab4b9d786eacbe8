"""Collected money that members have handled without a treasurer counts as one sum once they elect one."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.modules.books.rpc_schemas import CloseBooks
from coopnode.modules.joint_payments.rpc_schemas import ConfirmRemittance
from coopnode.protocol.catalog.office_records import OfficeTerm
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.rpc_schemas import GetStatement, GetTreasuryReport
from tests.modules.books.bookkeeping import set_time
from tests.modules.joint_payments.collecting_coop import CollectingCoop
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts
from tests.system.trading_year import COOP

MONTHS = ("2027-12", "2028-01", "2028-02")


class ElectingCoop(CollectingCoop):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.terms: list[OfficeTerm] = []
        appoint_treasurer(self.env.net, "cara", until_ms=1)

    def elect(self, time: str, days: int = 365) -> None:
        set_time(self.env, time)
        now_ms = self.env.net["cara"].context.env.now_ms()
        self.terms.append((now_ms, now_ms + days * DAY_MS))
        appoint_treasurer(self.env.net, "cara", until_ms=self.terms[-1][1])

    def list_demands(self, time: str) -> list[int]:
        """Return what each of `MONTHS` asks bert to pay in for anna, as both of them and the treasurer see it."""
        set_time(self.env, time)
        publish_all_accounts(self.env.post)
        (demands,) = {tuple(self._get_demand(name, month) for month in MONTHS) for name in ("anna", "bert", "cara")}
        return list(demands)

    def _get_demand(self, reader: str, month: str) -> int:
        report = self.run(reader, GetStatement, period=month)
        assert all(section["kind"] != "adjustments" for row in report["statements"] for section in row["sections"])
        rows = (row for summary in report["currencies"] for row in summary["members"])
        return -sum(int(row["outstanding"]["minor"]) for row in rows if row["member_name"] == "bert")


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[ElectingCoop]:
    members = ElectingCoop.create(tmp_path)
    with patch.object(reports, "get_treasurer_terms", lambda *_: {members.env.net["cara"].member_id: members.terms}):
        yield members
    members.env.net.close()


@pytest.mark.parametrize(("amount", "rest_minor"), [("23.80", 0), ("20", 380)])
@pytest.mark.parametrize("paid_at", ["2028-01-05T09:00Z", "2028-02-05T09:00Z"])
def test_only_the_rest_is_demanded(coop: ElectingCoop, paid_at: str, amount: str, rest_minor: int) -> None:
    coop.import_transfer(coop.check_out(anna=2, cara=1), 3_570)
    coop.run("cara", ConfirmRemittance, member="bert", amount="11.90")
    set_time(coop.env, paid_at)
    coop.run("anna", ConfirmRemittance, member="bert", amount=amount)
    coop.elect("2028-02-10T09:00Z")
    assert coop.list_demands("2028-03-05T09:00Z") == [0, 0, rest_minor]
    for month in MONTHS:
        assert coop.get_debt("anna") == rest_minor
        coop.settle(month)
    assert coop.get_debt("anna") == 0
    assert coop.list_demands("2028-03-06T09:00Z") == [0, 0, 0]
    for year in ("2027", "2028"):
        assert not any(row["excess_entries"] for row in coop.run("anna", GetTreasuryReport, period=year)["currencies"])


def test_refund_that_the_collector_has_retained_is_not_demanded(coop: ElectingCoop) -> None:
    cart = coop.check_out(anna=2, cara=1)
    coop.import_transfer(cart, 3_570)
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.cancel_and_refund("anna", cart)
    coop.elect("2028-02-10T09:00Z")
    assert coop.list_demands("2028-03-05T09:00Z") == [0, 0, 1_190]


def test_seller_still_owes_a_refund_after_the_fees_of_its_month_are_settled(coop: ElectingCoop) -> None:
    cart = coop.check_out(anna=2, cara=1)
    coop.import_transfer(cart, 3_570)
    coop.run("anna", ConfirmRemittance, member="bert", amount="23.80")
    set_time(coop.env, "2028-01-05T09:00Z")
    coop.cancel_and_refund("anna", cart)
    coop.elect("2028-02-10T09:00Z")
    assert coop.list_demands("2028-03-05T09:00Z") == [0, 0, 1_190 - 2_380]
    for month in MONTHS:
        assert coop.get_debt("anna") == -2_380
        coop.settle(month)
    assert coop.get_debt("anna") == 0


def test_reelection_in_time_moves_nothing(coop: ElectingCoop) -> None:
    coop.elect("2027-12-02T09:00Z", days=40)
    coop.import_transfer(coop.check_out(anna=2, cara=1), 3_570, "2027-12-02")
    coop.elect("2028-01-05T09:00Z")
    assert coop.list_demands("2028-03-05T09:00Z") == [3_570, 0, 0]


@pytest.mark.parametrize("is_settled", [False, True])
def test_vacancy_moves_only_what_no_treasurer_has_begun_to_settle(coop: ElectingCoop, *, is_settled: bool) -> None:
    coop.import_transfer(coop.check_out(anna=2, cara=1), 3_570)
    coop.elect("2028-01-05T09:00Z", days=30)
    if is_settled:
        set_time(coop.env, "2028-02-02T09:00Z")
        coop.settle("2028-01")
    coop.elect("2028-02-10T09:00Z")
    assert coop.list_demands("2028-03-05T09:00Z") == [0, 0, 0 if is_settled else 3_570]
    assert coop.get_debt("anna") == (0 if is_settled else 2_380)


def test_debt_from_a_closed_year_is_demanded_once(coop: ElectingCoop) -> None:
    coop.elect("2027-12-02T09:00Z", days=40)
    coop.import_transfer(coop.check_out(anna=2, cara=1), 3_570, "2027-12-02")
    assert coop.list_demands("2028-01-05T09:00Z") == [3_570, 0, 0]
    coop.run("cara", CloseBooks, period="2027", coop=True, incomplete=True)
    closed = coop.export(COOP, "2027")
    set_time(coop.env, "2028-01-20T09:00Z")
    coop.run("anna", ConfirmRemittance, member="bert", amount="23.80")
    coop.elect("2028-02-10T09:00Z")
    assert coop.list_demands("2028-03-05T09:00Z") == [0, 0, 1_190]
    assert coop.export(COOP, "2027") == closed
