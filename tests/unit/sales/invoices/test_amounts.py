"""Check that documents follow the calculation rules and match the agreed total for any prices."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from hypothesis import example, given
from hypothesis import strategies as st

from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.invoices import builder, xml_export
from coopnode.sales.invoices.amounts import QuotedCost, TaxCategory, compute_line_amounts, compute_net_amounts
from coopnode.sales.invoices.models import DocumentKind, DocumentParty, OrderDocument
from tests.unit.protocol.builders import FAST_SETTINGS
from tests.unit.protocol.order_harness import OrderHarness
from tests.unit.sales.invoices import en16931_rules

RATES = st.one_of(st.sampled_from([None, 0, 500, 700, 1_900, 2_500]), st.integers(1, 10_000))
MINOR = st.integers(0, 30_000)
LINES = st.lists(
    st.fixed_dictionaries(
        {"quantity": st.integers(1, 300), "unit_price_minor": MINOR, "tax_bp": RATES, "tax_included": st.booleans()},
        optional={"list_price_minor": MINOR},
    ),
    min_size=1,
    max_size=6,
)
FEES = st.fixed_dictionaries({"fee_minor": MINOR, "tax_bp": RATES})
SELLER, BUYER = DocumentParty("Mill", country="DE", vat_id="DE136695976"), DocumentParty("Ada", country="DE")


def drop_none_values(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


def create_invoiced_order(
    lines: list[Mapping[str, Any]], fee: Mapping[str, Any], currency: str = "EUR"
) -> OrderHarness:
    """Sell the given lines and issue the invoice."""
    scenario = OrderHarness()
    quoted_lines = [
        {"sku": f"a{index}", "title": f"A{index}", "discounts": ["many"], **drop_none_values(line)}
        for index, line in enumerate(lines)
    ]
    scenario.place_order(quoted_lines, {"name": "parcel", "kind": "ship", **drop_none_values(fee)}, currency=currency)
    assert scenario.send(OrderSide.SELLER, "invoice", number="1", issued_ms=1_800_000_000_000) is None
    return scenario


def build_document(scenario: OrderHarness, kind: DocumentKind, number: str = "") -> OrderDocument:
    return builder.build_document(scenario.order, bytes(16), kind, number, SELLER, BUYER)


@given(LINES, FEES, st.sampled_from(["EUR", "JPY", "KWD"]))
# No whole number of cents plus 19 % gives 119.03.
@example([{"quantity": 1, "unit_price_minor": 11_903, "tax_bp": 1_900}], {"fee_minor": 0, "tax_bp": None}, "EUR")
# A net price and a gross shipping fee at the same rate are taxed together.
@example(
    [{"quantity": 3, "unit_price_minor": 333, "tax_bp": 1_900, "tax_included": False}],
    {"fee_minor": 499, "tax_bp": 1_900},
    "EUR",
)
@FAST_SETTINGS
def test_document_totals_match_agreed_total(
    lines: list[Mapping[str, Any]], fee: Mapping[str, Any], currency: str
) -> None:
    scenario = create_invoiced_order(lines, fee, currency)
    order = scenario.order
    for kind, number in ((DocumentKind.ORDER, ""), (DocumentKind.INVOICE, "1")):
        document = build_document(scenario, kind, number)
        assert en16931_rules.find_violations(xml_export.render_ubl(document)) == []
        assert document.totals.total_minor == order.total.total_minor
        assert abs(document.totals.rounding_minor) <= len(document.totals.taxes)


def test_validator_detects_a_one_cent_error() -> None:
    xml = xml_export.render_ubl(
        build_document(
            create_invoiced_order([{"quantity": 1, "unit_price_minor": 11_903, "tax_bp": 1_900}], {"fee_minor": 0}),
            DocumentKind.INVOICE,
            "1",
        )
    )
    assert en16931_rules.find_violations(xml) == []
    assert en16931_rules.find_violations(xml.replace(">100.02<", ">100.03<")) == ["BR-CO-15", "BR-CO-17"]


def test_unreachable_gross_amount_uses_rounding() -> None:
    totals = build_document(
        create_invoiced_order([{"quantity": 1, "unit_price_minor": 11_903, "tax_bp": 1_900}], {"fee_minor": 0}),
        DocumentKind.INVOICE,
        "1",
    ).totals
    assert (totals.net_minor, totals.tax_minor, totals.rounding_minor, totals.total_minor) == (10_002, 1_900, 1, 11_903)


def test_prices_use_the_fewest_decimals_needed() -> None:
    bread = QuotedCost(6 * 250, TaxCategory("S", 700), includes_tax=True, quantity=6)
    (net,), _, _ = compute_net_amounts([bread], [(TaxCategory("S", 700), 1_500, 98)])
    assert (net, str(compute_line_amounts(bread, net).price_minor)) == (1_402, "233.64")
    tools = QuotedCost(3 * 1_000, TaxCategory("S", 1_900), includes_tax=False, quantity=3)
    assert str(compute_line_amounts(tools, 3_000).price_minor) == "1000"


def test_discount_is_listed_with_the_undiscounted_price() -> None:
    cost = QuotedCost(10 * 90, TaxCategory("S", 2_000), includes_tax=True, list_price_minor=10 * 108, quantity=10)
    line = compute_line_amounts(cost, 750, ["10 or more"])
    assert (line.discount_minor, int(line.price_minor), line.discount_reasons) == (150, 90, ("10 or more",))
