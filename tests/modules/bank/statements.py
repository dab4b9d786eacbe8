"""Import bank statements and match their transactions with orders."""

from __future__ import annotations

from typing import Any

import msgspec

from coopnode.modules.bank.csv_reader import CsvLayout
from coopnode.modules.bank.reader import read_statements
from coopnode.modules.bank.rpc_schemas import (
    AssignBankTransaction,
    BankImportReport,
    ImportBankStatements,
    ListBankTransactions,
    RecordBankTransactions,
    RecordingResult,
)
from tests.support.bank_files import camt, camt_entry
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

REVERSAL = "<RvslInd>true</RvslInd>"


def buy(shop: OrderEnvironment, *items: tuple[str, int]) -> tuple[str, str]:
    """Place an order and return its ID and payment reference."""
    order = shop.buy(*items)
    return order, shop.view_order("bert", order)["payment"]["reference"]


def import_files(shop: OrderEnvironment, *files: bytes, **options: Any) -> dict[str, Any]:
    """Import files as one, and return the counts that are not zero and the outcomes that are not "paid"."""
    statements = [statement for data in files for statement in read_statements(data, CsvLayout())]
    result = shop.post.execute("anna", rpc(ImportBankStatements), statements=msgspec.to_builtins(statements), **options)
    report = msgspec.convert(result, BankImportReport)
    while report.has_queued:
        report.add(msgspec.convert(shop.post.execute("anna", rpc(RecordBankTransactions)), RecordingResult))
    counts = {
        name: getattr(report, f"{name}_count") for name in ("matched", "review", "duplicate", "unrelated", "pending")
    }
    return {
        name: value
        for name, value in (counts | {"outcomes": [item.outcome for item in report.exceptions]}).items()
        if value
    }


def list_transactions(shop: OrderEnvironment, status: str = "review") -> Any:
    return shop.net.run_operation("anna", rpc(ListBankTransactions), status=status)["transactions"]


def assign(shop: OrderEnvironment, transaction: Any, order: str, **fields: Any) -> Any:
    return shop.post.execute("anna", rpc(AssignBankTransaction), transaction=transaction["id"], order=order, **fields)


def to_camt(*entries: tuple[int, str]) -> bytes:
    return camt(*(camt_entry(*entry) for entry in entries))


def decide(shop: OrderEnvironment, request: Any, transaction: Any, **fields: Any) -> Any:
    return shop.post.execute("anna", rpc(request), transaction=transaction["id"], **fields)
