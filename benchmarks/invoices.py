"""Benchmark rendering an invoice as a Factur-X PDF. The target is 0.5 s."""

from __future__ import annotations

import os
import statistics
import time
from collections.abc import Iterator
from decimal import Decimal
from importlib import import_module

from benchmarks.results import BenchmarkResult
from coopnode.common.garbage_collector import reduce_collections
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.shop.invoices import files, models

TARGET_S = 0.5


def benchmark_invoices(repeats: int = 9) -> Iterator[BenchmarkResult]:
    """Measure the processor time for the first PDF of a process, which loads library and fonts, and for later ones."""
    # As in a node, which has its own modules loaded, but not the PDF library.
    reduce_collections()
    import_module("coopnode.shop.invoices.layout")
    for name, line_count, count in (("first", 10, 1), ("later", 10, repeats), ("later", 100, repeats)):
        invoice = _build_invoice(line_count)
        times_s = []
        for _ in range(count):
            start_s = time.process_time()
            size = len(files.render_file(invoice, models.DocumentFormat.PDF))
            times_s.append(time.process_time() - start_s)
        params = {"lines": line_count, "bytes": size, "load": round(os.getloadavg()[0], 1)}
        yield BenchmarkResult(f"invoice PDF, {name}", statistics.median(times_s), "s", TARGET_S, "target", params)


def _build_invoice(line_count: int) -> models.Invoice:
    tax = models.DocumentTax(TaxCategory.STANDARD, Decimal(19))
    net_minor = 1_000 * line_count
    tax_minor = 190 * line_count
    amounts = models.LineAmounts(
        tax=tax,
        net_minor=1_000,
        net_price_minor=Decimal(1_000),
        tax_included=True,
        quoted_minor=1_190,
        quoted_price_minor=Decimal(1_190),
    )
    one = Decimal(1)
    gross_minor = net_minor + tax_minor
    return models.Invoice(
        kind=models.DocumentKind.INVOICE,
        number="2027-00001",
        issued_ms=1_800_000_000_000,
        order_id="0" * 32,
        order_number="2027-00001",
        purchase_order_number="",
        seller=models.DocumentParty("Mill GmbH", ("Mill Street 1",), "10115", "Berlin", "DE", vat_id="DE136695976"),
        buyer=models.DocumentParty("Cedar GmbH", ("Lime Street 2",), "20095", "Hamburg", "DE"),
        currency="EUR",
        lines=tuple(
            models.DocumentLine(
                number=n, sku=f"PAN-{n}", title=f"Baking pan {n}", quantity=one, ordered=one, amounts=amounts
            )
            for n in range(1, line_count + 1)
        ),
        taxes=(models.TaxBreakdown(tax, net_minor, tax_minor),),
        totals=models.DocumentTotals(
            lines_minor=net_minor,
            net_minor=net_minor,
            tax_minor=tax_minor,
            gross_minor=gross_minor,
            payable_minor=gross_minor,
        ),
        payment_means=models.PaymentMeans.SEPA_TRANSFER,
        account=models.BankAccount("Mill GmbH", "DE89370400440532013000", "", "RF18539007547034"),
    )
