"""Tests for the total that an invoice document states."""

from __future__ import annotations

from dataclasses import replace

import pytest

from coopnode.protocol.orders.models import OrderInvoice
from coopnode.protocol.orders.totals import OrderTotal

pytestmark = pytest.mark.quick


def test_collective_invoice_states_the_total_of_all_its_orders() -> None:
    total = OrderTotal(rounding_minor=1_190)
    single = OrderInvoice(bytes(32), "2026-1", 0, (), includes_shipping=False, total=total, body={})
    collective = replace(single, body={"collective": {"total_minor": 5_000}})
    credit_note = replace(collective, credited_invoice="2026-1")
    assert [document.document_total_minor for document in (single, collective, credit_note)] == [1_190, 5_000, 1_190]
