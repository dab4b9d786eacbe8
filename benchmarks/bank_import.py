"""Benchmark reading and matching a bank statement of 10,000 lines. The target is 5 s."""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.results import BenchmarkResult
from coopnode.common.rpc import ResultT, RpcRequest, get_operation_name
from coopnode.modules.bank.csv_reader import CsvLayout
from coopnode.modules.bank.reader import read_statements
from coopnode.modules.bank.rpc_schemas import ImportBankStatements, RecordBankTransactions
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.registry import get_operation
from coopnode.shop.payments.references import derive_payment_reference
from tests.support import bank_files
from tests.support.order_environment import SALT, OrderEnvironment, create_environment
from tests.support.rpc import rpc

TARGET_S = 5.0


def benchmark_bank_import(lines: int = 10_000, orders: int = 300) -> Iterator[BenchmarkResult]:
    """Measure the processor time to read, store and match a file, and then to sign a payment event for each order.

    The lines that pay no order are credits with unknown references, so each is looked up and stored for review.
    """
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        shop = create_environment(Path(base))
        shop.net.run_operation("anna", rpc(AddListing), sku="salt", listing=SALT, quantity_milli=orders * 2_000)
        ids = [bytes.fromhex(shop.buy(("salt", 1))) for _ in range(orders)]
        ids += [number.to_bytes(16) for number in range(lines - orders)]
        entries = [(100, derive_payment_reference(thread_id)) for thread_id in ids]
        files = (
            ("camt.053", bank_files.camt(*(bank_files.camt_entry(*entry) for entry in entries)), orders, 0),
            ("again as MT940", bank_files.mt940(*entries), 0, lines),
            ("again as CSV", bank_files.bank_csv(*entries), 0, lines),
        )
        params = {"lines": lines, "orders": orders, "load": round(os.getloadavg()[0], 1)}
        for name, data, *expected in files:
            start_s = time.process_time()
            report = _execute(shop, ImportBankStatements(read_statements(data, CsvLayout())))
            matched_s = time.process_time()
            first_count = report.matched_count
            while report.has_queued:
                report.add(_execute(shop, RecordBankTransactions()))
            recording_s = time.process_time() - matched_s
            assert [report.matched_count, report.duplicate_count] == expected
            yield BenchmarkResult(
                f"bank statement matched, {name}", matched_s - start_s, "s", TARGET_S, "target", params
            )
            if later_count := report.matched_count - first_count:
                yield BenchmarkResult("  payments recorded", later_count / recording_s, "payments/s", None, "", params)
        shop.net.close()


def _execute(shop: OrderEnvironment, request: RpcRequest[ResultT]) -> ResultT:
    context = shop.net["anna"].context
    result: ResultT = context.write(get_operation(get_operation_name(type(request))).run, context, request)
    return result
