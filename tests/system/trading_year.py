"""A German co-op at the turn of a year: anna sells, bert buys, and cara is the treasurer."""

from __future__ import annotations

import csv
import subprocess
from collections import Counter
from decimal import Decimal
from pathlib import Path
from typing import Any, Self

from coopnode.modules.bills.rpc_schemas import IssueBill, ListBills, SetCoopDetails
from coopnode.modules.books.operations import export_books
from coopnode.modules.books.rpc_schemas import ExportBooks, GetBookReport
from coopnode.modules.group_buys import rpc_schemas as group_buys
from coopnode.modules.ownership.rpc_schemas import DivideRebate, GetAnnualReport
from coopnode.protocol.encoding import encode
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry
from tests.modules.bills.billing_coop import CONTACT, PARTY
from tests.modules.books.bookkeeping import open_shop, set_time
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts, set_policy
from tests.support.members import built_once
from tests.support.rpc import rpc

COOP = "co-op"
"""In place of a member's name, the co-op's books."""


class TradingYear:
    """The co-op on 1 December 2027, with a fee of 5.95 % and free shipping."""

    def __init__(self, directory: Path) -> None:
        self.env = open_shop(directory, "cara")
        set_policy(self.env.net, "fee_bp", 595)
        appoint_treasurer(self.env.net, "cara")
        set_time(self.env, "2027-12-01T09:00Z")
        self.run("anna", SetShippingMethod, name="parcel", fee_minor=0, currency="EUR")
        self.run("anna", SetInvoiceSettings, **CONTACT)
        self.run("cara", SetInvoiceSettings, **PARTY | CONTACT)
        self.run("bert", SetInvoiceSettings, **PARTY | CONTACT | {"name": "Cafe"})
        self.run("cara", SetCoopDetails, **PARTY | CONTACT | {"name": "Valley eG"})

    @classmethod
    def create(cls, directory: Path) -> Self:
        """Like the constructor, but copy the co-op if this process has set it up before."""
        return built_once(cls)(directory)

    def run(self, member: str, request_type: Any, /, **fields: Any) -> Any:
        if member == COOP:
            return self.run("cara", request_type, coop=True, **fields)
        return self.env.post.execute(member, rpc(request_type), **fields)

    def record(self, kind: str, amount: str, **fields: Any) -> str:
        return str(self.run("cara", RecordJournalEntry, kind=kind, amount=amount, **fields)["id"])

    def divide_rebate(self, amount: str, **fields: str) -> str:
        rebate = self.record("rebate", amount, name="Far Foods", **fields)
        self.run("cara", DivideRebate, rebate=rebate, report="anna;100\nbert;200", total="300")
        return rebate

    def issue_bills(self, member: str, month: str) -> None:
        publish_all_accounts(self.env.post)
        for bill in self.run(member, ListBills, period=month)["bills"]:
            if bill["defaults"] and bill["uninvoiced"]["minor"]:
                self.run(member, IssueBill, reference=bill["reference"], tax="19", **PARTY)

    def receive_juice(self) -> None:
        """Have bert buy ten bottles from an outside supplier, at 2.00 plus 19 %."""
        juice = {"title": "Juice", "price_minor": 200, "currency": "EUR", "tax_bp": 1_900, "tax_included": False}
        self.run("bert", group_buys.ImportSupplierList, supplier="Far Foods", listings={"juice": encode(juice)})
        self.run("bert", group_buys.CreateGroupBuy, member="far foods", products=[])
        self.run("bert", group_buys.JoinGroupBuy, group_buy="far", pieces={"juice": 10})
        self.run("bert", group_buys.CloseGroupBuy, group_buy="far")
        self.run("bert", group_buys.ReceiveDelivery, group_buy="far", invoice="FF-1")

    def export(self, member: str, period: str, layout: str = "hledger", reader: str = "bert") -> str:
        context = self.env.net[reader if member == COOP else member].context
        request = ExportBooks(period, layout, consultant=1_001, client=7, coop=member == COOP)
        return context.database.read(export_books, context, request).content.decode("utf-8", "replace")

    def ask_hledger(self, member: str, period: str, *query: str) -> Counter[str]:
        """Return the changes of all accounts and their parents, in cents. hledger refuses what does not balance."""
        command = [
            "hledger",
            "-f-",
            "--strict",
            "balance",
            "not:tag:opening",
            "--tree",
            "--no-elide",
            "-N",
            "-Ocsv",
            *query,
        ]
        output = subprocess.check_output(command, input=self.export(member, period), text=True)
        rows = csv.reader(output.splitlines()[1:])
        return Counter({account: int(100 * Decimal(amount.split()[0])) for account, amount in rows})

    def get_tables(self, member: str, period: str) -> dict[str, list[tuple[Any, ...]]]:
        return {
            name: [(*row["texts"], *(amount["minor"] for amount in row["amounts"])) for row in table["rows"]]
            for name, table in self.run(member, GetBookReport, period=period)["tables"].items()
        }

    def get_annual_figures(self, year: str) -> Counter[str]:
        figures = self.run("bert", GetAnnualReport, year=year)["finances"].get("EUR", ())
        return Counter({figure["name"]: figure["amount"]["minor"] for figure in figures})
