"""Record journal entries and read the resulting figures."""

from __future__ import annotations

from typing import Any

from coopnode.shop.treasury.rpc_schemas import GetStatement, GetTreasuryReport, RecordJournalEntry
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.rpc import rpc

MONTH = "2027-01"


def record(transport: FakeTransport, kind: str, amount: str, member: str = "", **fields: Any) -> str:
    member_hex = transport.net[member].member_id.hex() if member else ""
    return str(
        transport.execute("mill", rpc(RecordJournalEntry), kind=kind, amount=amount, member=member_hex, **fields)["id"]
    )


def get_report(transport: FakeTransport, period: str = "2027") -> Any:
    return transport.net.run_operation("tools", rpc(GetTreasuryReport), period=period)["currencies"][0]


def get_figure(transport: FakeTransport, name: str, field: str) -> int:
    reports = transport.net.run_operation("tools", rpc(GetTreasuryReport), period="2027")["currencies"]
    return sum(row[field]["minor"] for report in reports for row in report["members"] if row["member_name"] == name)


def list_items(transport: FakeTransport, name: str) -> list[tuple[str, str, str, int]]:
    (statement,) = transport.net.run_operation(name, rpc(GetStatement), period=MONTH)["statements"]
    rows = [
        (section["kind"], item["order_number"], item["member_name"], item["amount"]["minor"])
        for section in statement["sections"]
        for item in section["items"]
    ]
    assert sum(row[-1] for row in rows) == statement["balance"]["minor"]
    return rows
