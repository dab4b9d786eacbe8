"""Reference for order events, transitions and totals (protocol/spec/core.md §11 and orders.md).

The `do_<event>` handlers are looked up by name.
"""

from __future__ import annotations

from collections.abc import Callable
from fractions import Fraction
from itertools import zip_longest
from math import floor
from typing import Any

from tests.conformance.reference.catalog import UPPER, check_alphabet
from tests.conformance.reference.encoding import (
    RejectionError,
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    boolean,
    check_fields,
    decimal,
    decode_canonical,
    format_decimal,
    integer,
    one_of,
    require,
    sha256,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.messaging import compute_thread, parse_message

Order = dict[str, Any]
MAX_MINOR = 10**15
QUANTITY = decimal(1, 10**9, 3)
MINOR = integer(0, MAX_MINOR)
MS = integer(0, 2**53)
AMOUNT = integer(-MAX_MINOR, MAX_MINOR)
SHORT_TEXT = text_field(1, 100)
TEXT = text_field(1, 8000, multiline=True)
SKU = text_field(1, 64)
LINES = array_of(1, 1000, tuple_of(integer(0, 999), QUANTITY))
REMAINING = array_of(1, 1000, tuple_of(integer(0, 999), decimal(0, 10**9, 3)))
COUNTRY = text_field(2, 2)
TAX = integer(0, 10000)
ADDRESS = text_field(1, 500, multiline=True)


def check_currency(value: Any) -> None:
    check_alphabet(value, UPPER, 3, 3)


def check_region(value: Any) -> None:
    check_alphabet(value, UPPER + "0123456789", 1, 3)


def check_coordinates(value: Any) -> None:
    check_fields(value, {"lat_e7": integer(-900000000, 900000000), "lon_e7": integer(-1800000000, 1800000000)})


def open_map(required: dict[str, Validator], optional: dict[str, Validator]) -> Validator:
    return lambda value: check_fields(value, required, optional, allow_unknown=True)


DATE = text_field(10, 10)
PICKUP = open_map(
    {
        "member": binary(20),
        "number": SHORT_TEXT,
        "status": one_of("preparing", "ready", "collected", "received", "canceled"),
    },
    {"date": DATE, "goods": array_of(1, 1000, tuple_of(text_field(1, 500), QUANTITY))},
)
UNIT_PRICE = decimal(0, MAX_MINOR, 8)
TAX_FIELDS = {
    "exemption_reason": text_field(1, 500),
    "tax_bp": decimal(0, 10000, 2),
    "tax_category": one_of("E", "O", "AE", "K", "G"),
}
PRICE_DETAILS = {
    "allowance_minor": UNIT_PRICE,
    "allowance_reason": text_field(1, 500),
    "markdown_minor": UNIT_PRICE,
    "discounts": array_of(1, 8, text_field(1, 200)),
    "list_price_minor": UNIT_PRICE,
    "tier_quantity": integer(1, 10**9),
}
NAMED_TAX = open_map(
    {"place": text_field(2, 6), "tax_bp": decimal(0, 10000, 2)},
    {"combined": boolean, "exempts_shipping": boolean, "name": SHORT_TEXT},
)
LINE_TAX = {**TAX_FIELDS, "tax_included": boolean, "taxes": array_of(1, 8, NAMED_TAX)}
CHANGE = open_map(
    {"line": integer(0, 999)},
    {
        "price": open_map({"unit_price_minor": UNIT_PRICE}, PRICE_DETAILS),
        "quantity": decimal(0, 10**9, 3),
        "tax": open_map({}, LINE_TAX),
    },
)
LINE = open_map(
    {"sku": SKU, "title": text_field(1, 500), "quantity": QUANTITY, "unit_price_minor": UNIT_PRICE},
    {
        "commission_bp": TAX,
        "gtin": text_field(8, 14),
        "pack_milli": integer(1, MAX_MINOR),
        **TAX_FIELDS,
        "base_quantity": integer(1, 10**9),
        "deposit": boolean,
        "weight_tolerance_bp": TAX,
        "fulfillment": one_of("digital", "service"),
        "tax_included": boolean,
        "taxes": array_of(1, 8, NAMED_TAX),
        "unit": text_field(2, 3),
        "unshipped": boolean,
        "weight_g": integer(0, 10**9),
        **PRICE_DETAILS,
    },
)
SHIPPING_METHOD = open_map(
    {"name": text_field(1, 120), "kind": one_of("ship", "pickup", "hub", "none"), "fee_minor": MINOR},
    {"days": tuple_of(integer(0, 365), integer(0, 365)), "tax_included": boolean, "text": TEXT, "location": ADDRESS},
)
ACCOUNT = open_map(
    {"name": text_field(1, 70), "iban": text_field(15, 34)}, {"bic": text_field(8, 11), "reference": text_field(1, 140)}
)
URL = text_field(1, 2000)
PAYMENT_ID = text_field(1, 255)
PAYMENT_METHOD = open_map(
    {"name": text_field(1, 120), "kind": one_of("pickup", "invoice", "transfer", "link", "stripe")},
    {
        "account": ACCOUNT,
        "due_days": integer(0, 365),
        "monthly_invoice": boolean,
        "collected": boolean,
        "on_account": boolean,
        "text": text_field(1, 500),
        "url": URL,
    },
)
PAYMENT_DETAILS = {"currency": check_currency, "method": SHORT_TEXT, "paid_ms": MS, "payment_id": PAYMENT_ID}
SELLER_DETAILS = open_map(
    {"name": text_field(1, 120)},
    {
        "address": ADDRESS,
        "city": SHORT_TEXT,
        "country": COUNTRY,
        "email": text_field(3, 254),
        "exemption_reason": text_field(1, 500),
        "exemption_code": text_field(1, 40),
        "peppol": text_field(6, 60),
        "phone": text_field(1, 40),
        "postcode": text_field(1, 16),
        "registration": SHORT_TEXT,
        "tax_number": SHORT_TEXT,
        "vat_id": text_field(4, 20),
    },
)
STOREFRONT = open_map({"member": binary(20), "storefront": text_field(1, 96)}, {})
LEGAL_KIND = one_of("imprint", "terms", "privacy", "withdrawal")
LEGAL = array_of(1, 4, tuple_of(LEGAL_KIND, lambda value: check_alphabet(value, UPPER.lower(), 2, 3), binary(32)))
EVENT_SCHEMAS: dict[str, tuple[dict[str, Validator], dict[str, Validator]]] = {
    "request_quote": (
        {"items": array_of(1, 1000, tuple_of(SKU, QUANTITY))},
        {
            "requires_shipping": boolean,
            "company": open_map({"key": binary(32), "signature": binary(64)}, {}),
            "purchase_order_number": SHORT_TEXT,
            "country": COUNTRY,
            "delivery_date": DATE,
            "discount_key": binary(32),
            "email_by_seller": boolean,
            "emails_buyer": boolean,
            "entered_by_seller": boolean,
            "trade_account": binary(32),
            "for_group_buy": SKU,
            "guest": boolean,
            "named_taxes": boolean,
            "joint_payment": open_map(
                {
                    "subject": binary(16),
                    "currency": check_currency,
                    "in_advance": boolean,
                    "method": text_field(1, 120),
                    "order_count": integer(1, 1000),
                },
                {"due_days": integer(0, 365)},
            ),
            "exemption": tuple_of(text_field(2, 6), text_field(0, 100), SHORT_TEXT),
            "taxable": boolean,
            "language": text_field(2, 35),
            "legal": LEGAL,
            "offer": binary(16),
            "rfq": open_map(
                {"title": SHORT_TEXT, "descriptions": array_of(1, 1000, text_field(1, 500))}, {"until_ms": MS}
            ),
            "place": check_coordinates,
            "group_buy": SKU,
            "tolerances_bp": array_of(1, 1000, integer(0, 10_000)),
            "max_prices": array_of(1, 1000, integer(0, 10**15)),
            "postcode": text_field(1, 16),
            "region": check_region,
            "stops": array_of(1, 10, tuple_of(binary(20), integer(0, 10**9))),
            "text": TEXT,
            "vat_id": text_field(4, 20),
            "referrer": STOREFRONT,
            "return_url": URL,
        },
    ),
    "quote": (
        {
            "currency": check_currency,
            "lines": array_of(1, 1000, LINE),
            "shipping_methods": array_of(1, 32, SHIPPING_METHOD),
            "until_ms": MS,
        },
        {
            "commission": STOREFRONT,
            "delivery_dates": array_of(1, 32, tuple_of(integer(0, 31), array_of(0, 64, DATE), text_field(0, 40))),
            "export": boolean,
            "fee_bp": TAX,
            "fee_payer": binary(20),
            "legal": LEGAL,
            "offer": binary(16),
            "rfq_lines": array_of(1, 1000, tuple_of(SKU, integer(0, 999))),
            "reserved_until_ms": MS,
            "unavailable": array_of(1, 1000, tuple_of(SKU, SHORT_TEXT)),
            "on_statement": boolean,
            "accepts_remaining": boolean,
            "binding_receipt": boolean,
            "block": integer(0, 2**48),
            "payment_methods": array_of(1, 16, PAYMENT_METHOD),
            "discount_code": SHORT_TEXT,
            "fixed_discount": boolean,
            "emails_payment_details": boolean,
            "lacks_tax": boolean,
            "payment_reference": text_field(5, 25),
            "text": TEXT,
            "tax_country": COUNTRY,
            "tax_exemption": one_of("AE", "K"),
        },
    ),
    "place_order": (
        {"quote": binary(32), "shipping_method": integer(0, 31), "total_minor": MINOR},
        {
            "collector": binary(20),
            "delivery_date": DATE,
            "payment_method": integer(0, 15),
            "purchase_order_number": SHORT_TEXT,
            "text": TEXT,
        },
    ),
    "accept": ({"number": SHORT_TEXT}, {"lines": LINES, "text": TEXT}),
    "reject": ({"reason": text_field(1, 500)}, {}),
    "cancel": ({}, {"lines": LINES, "reason": text_field(1, 500), "remaining": REMAINING, "restock": boolean}),
    "amend": (
        {"total_minor": MINOR},
        {
            "additions": array_of(1, 1000, LINE),
            "changes": array_of(1, 1000, CHANGE),
            "reason": text_field(1, 500),
            "shipping": open_map({"fee_minor": MINOR}, {"tax_included": boolean}),
        },
    ),
    "accept_amendment": ({"amendment": binary(32)}, {}),
    "reject_amendment": ({"amendment": binary(32)}, {"text": TEXT}),
    "shipment": (
        {"shipment": integer(1, 1000), "status": one_of("ready", "shipped", "delivered")},
        {
            "eta_ms": MS,
            "shipped_ms": MS,
            "carrier": SHORT_TEXT,
            "lines": LINES,
            "text": TEXT,
            "tracking_number": text_field(1, 500),
            "location": ADDRESS,
        },
    ),
    "receive": ({}, {"lines": LINES, "shipment": integer(1, 1000), "text": TEXT}),
    "request_return": ({"lines": LINES}, {"reason": text_field(1, 500)}),
    "withdraw": ({}, {"acknowledged": boolean, "lines": LINES, "remaining": REMAINING}),
    "receive_return": ({"lines": LINES}, {"keep_shipping": boolean, "restock": boolean, "text": TEXT}),
    "complete": ({}, {}),
    "invoice": (
        {"number": SHORT_TEXT, "issued_ms": MS},
        {
            "account": ACCOUNT,
            "collective": open_map({"total_minor": MINOR}, {"document": binary(32)}),
            "includes_shipping": boolean,
            "booked_ms": MS,
            "receipt": boolean,
            "due_ms": MS,
            "lines": LINES,
            "seller": SELLER_DETAILS,
            "taxes": array_of(1, 1000, open_map({"line": integer(0, 999)}, TAX_FIELDS)),
            "text": TEXT,
        },
    ),
    "credit_note": (
        {"invoice": SHORT_TEXT, "number": SHORT_TEXT, "issued_ms": MS},
        {"booked_ms": MS, "includes_shipping": boolean, "lines": LINES, "seller": SELLER_DETAILS, "text": TEXT},
    ),
    "report_payment": (
        {"amount_minor": AMOUNT},
        {
            "credited_minor": AMOUNT,
            "debited_minor": AMOUNT,
            "method": SHORT_TEXT,
            "paid_ms": MS,
            "payment_id": PAYMENT_ID,
        },
    ),
    "confirm_payment": ({"amount_minor": AMOUNT}, PAYMENT_DETAILS),
    "refund": ({"amount_minor": AMOUNT}, PAYMENT_DETAILS),
    "confirm_funds": ({}, {}),
    "payment_receipt": (
        {"paid_ms": MS, "total_minor": MINOR},
        {"transactions": array_of(0, 50, tuple_of(AMOUNT, MS, text_field(0, 100), text_field(0, 255)))},
    ),
    "confirm_remittance": ({"amount_minor": integer(1, MAX_MINOR), "paid_ms": MS}, {}),
    "confirm_repayment": ({"amount_minor": integer(1, MAX_MINOR), "paid_ms": MS}, {}),
    "request_payment_link": ({}, {}),
    "update_pickups": ({"pickups": array_of(1, 10, PICKUP)}, {}),
    "payment_link": ({"amount_minor": MINOR, "payment_id": PAYMENT_ID, "until_ms": MS, "url": URL}, {}),
    "correct_customer": ({}, {}),
    "payment_reminder": ({}, {"text": TEXT}),
    "dispute": ({"text": TEXT}, {}),
    "close_dispute": ({}, {"text": TEXT}),
    "comment": ({"text": TEXT}, {}),
}
ACCEPTED_STATES = "accepted shipped received completed"
STARTED_STATES = f"requested quoted ordered {ACCEPTED_STATES} rejected canceled"
TRANSITIONS = {
    "buyer request_quote": ("new requested quoted", "requested"),
    "seller quote": ("requested quoted ordered", "quoted"),
    "seller reject": ("requested quoted ordered", "rejected"),
    "buyer place_order": ("quoted", "ordered"),
    "seller accept": ("ordered", "accepted"),
    "buyer cancel": ("requested quoted ordered accepted", "goods"),
    "seller cancel": ("accepted", "goods"),
    "seller amend": (ACCEPTED_STATES, "goods"),
    "buyer accept_amendment": (ACCEPTED_STATES, "goods"),
    "buyer reject_amendment": (ACCEPTED_STATES, ""),
    "seller reject_amendment": (ACCEPTED_STATES, ""),
    "seller shipment": (ACCEPTED_STATES, "goods"),
    "buyer receive": (ACCEPTED_STATES, "goods"),
    "buyer withdraw": (f"requested quoted ordered {ACCEPTED_STATES}", "goods"),
    "buyer request_return": (ACCEPTED_STATES, ""),
    "seller receive_return": (ACCEPTED_STATES, "goods"),
    "seller complete": ("shipped received", "completed"),
    "seller invoice": (ACCEPTED_STATES, ""),
    "seller credit_note": (f"{ACCEPTED_STATES} canceled", ""),
    "buyer report_payment": (f"ordered {ACCEPTED_STATES} rejected canceled", ""),
    "seller confirm_payment": (STARTED_STATES, ""),
    "seller refund": (STARTED_STATES, ""),
    "buyer confirm_funds": (f"requested quoted ordered {ACCEPTED_STATES} rejected canceled", ""),
    "buyer payment_receipt": (f"{ACCEPTED_STATES} canceled", ""),
    "seller confirm_remittance": (f"{ACCEPTED_STATES} canceled", ""),
    "buyer confirm_repayment": (f"{ACCEPTED_STATES} canceled", ""),
    "buyer update_pickups": ("ordered accepted shipped", ""),
    "buyer request_payment_link": (f"ordered {ACCEPTED_STATES}", ""),
    "seller payment_link": (STARTED_STATES, ""),
    "seller correct_customer": (f"ordered {ACCEPTED_STATES}", ""),
    "seller payment_reminder": (f"ordered {ACCEPTED_STATES}", ""),
    "buyer dispute": (f"{ACCEPTED_STATES} rejected canceled", ""),
    "buyer close_dispute": (f"{ACCEPTED_STATES} rejected canceled", ""),
    "buyer comment": (STARTED_STATES, ""),
    "seller comment": (STARTED_STATES, ""),
}
LINE_COUNTERS = ("ordered", "accepted", "canceled", "fulfilled", "received", "returning", "returned", "invoiced")


# Totals


PricedItems = list[tuple[dict[str, Any], Any]]
Parts = tuple[tuple[str, str, Fraction, bool, bool], ...]
Tax = tuple[str, Fraction, Parts]


def tax_of(line: dict[str, Any], *, for_fee: bool = False) -> Tax:
    """Return the category, the rate and the named taxes."""
    parts: Parts = ()
    for part in line.get("taxes", []):
        flags = part.get("combined", False), part.get("exempts_shipping", False)
        is_free = "tax_category" in line or (for_fee and flags[1])
        parts += ((part["place"], part.get("name", ""), Fraction(0 if is_free else part["tax_bp"]) / 10000, *flags),)
    if "tax_category" in line or not (parts or "tax_bp" in line):
        return line.get("tax_category", ""), Fraction(0), parts
    rate = Fraction(sum(part[2] for part in parts)) if parts else Fraction(line["tax_bp"]) / 10000
    return "S" if rate else "Z", rate, parts


def levy(amounts: list[tuple[Tax, int]]) -> int:
    """Return the tax on net amounts, rounded once for each group."""
    exact = dict[object, Fraction]()
    for (_, rate, parts), amount in amounts:
        if not parts:
            exact[rate] = exact.get(rate, 0) + amount * rate
        for part in parts:
            group = tuple(other for other in parts if other[3]) if part[3] else part
            exact[group] = exact.get(group, 0) + amount * part[2]
    return sum(map(round_half_up, exact.values()))


def levy_last(amounts: list[tuple[Tax, int]]) -> int:
    return levy(amounts) - levy(amounts[:-1])


def line_amount(line: dict[str, Any], quantity: Any) -> int:
    return round_half_up(Fraction(line["unit_price_minor"]) * Fraction(quantity) / line.get("base_quantity", 1))


def marked_down_amount(line: dict[str, Any], quantity: Any) -> int:
    markdown = 0 if line.get("deposit") else line.get("markdown_minor", 0)
    return max(0, line_amount(line, quantity) - line_amount(line | {"unit_price_minor": markdown}, quantity))


def list_allowances(lines: PricedItems) -> list[int]:
    """Return each line's allowance, which is limited to what the line adds to the total."""
    allowances = []
    exclusive = []
    for line, quantity in lines:
        tax = tax_of(line)
        value = 0 if line.get("deposit") else marked_down_amount(line, quantity)
        if not line.get("tax_included", True):
            exclusive.append((tax, value))
            value += levy_last(exclusive)
        stated = line_amount(line | {"unit_price_minor": line.get("allowance_minor", 0)}, quantity)
        allowances.append(min(stated, value))
    return allowances


def split_pro_rata(amount: int, is_gross: bool, basis: PricedItems) -> list[tuple[Tax, int]]:
    values: dict[Tax, int] = {}
    goods = [(line, quantity) for line, quantity in basis if quantity and not line.get("deposit")]
    for line, quantity in goods:
        if not line.get("unshipped") or all(other.get("unshipped") for other, _ in goods):
            tax = tax_of(line)
            value = line_amount(line, quantity)
            if line.get("tax_included", True) != is_gross:
                value = round_half_up(value * (1 + tax[1]) if is_gross else value / (1 + tax[1]))
            tax = tax_of(line, for_fee=True)
            values[tax] = values.get(tax, 0) + value
    values = {tax: value for tax, value in values.items() if tax[0] != "O"} or values
    if not any(values.values()):
        values = dict.fromkeys(values or [("", Fraction(0), ())], 1)
    parts = round_largest_remainder([Fraction(amount * values[tax], sum(values.values())) for tax in sorted(values)])
    return [(tax, part) for tax, part in zip(sorted(values), parts, strict=True) if part]


def compute_totals(
    lines: PricedItems, shipping_method: dict[str, Any] | None, basis: PricedItems | None = None
) -> list[list[Any]]:
    """Return one [category, rate, net, tax, rounding] row per tax category and rate."""
    amounts = [
        (tax_of(item), item.get("tax_included", True), marked_down_amount(item, quantity))
        for item, quantity in lines
        if quantity
    ]
    amounts += [(tax_of(item), True, -off) for (item, _), off in zip(lines, list_allowances(lines), strict=True) if off]
    if shipping_method is not None:
        is_gross = shipping_method.get("tax_included", True)
        parts = split_pro_rata(shipping_method["fee_minor"], is_gross, lines if basis is None else basis)
        amounts += [(tax, is_gross, part) for tax, part in parts]
    rows = []
    nets = []
    exclusives = []
    for key in sorted({item[0] for item in amounts}):
        category, rate, _ = key
        inclusive = sum(amount for tax, included, amount in amounts if tax == key and included)
        exclusive = sum(amount for tax, included, amount in amounts if tax == key and not included)
        net = round_half_up(inclusive / (1 + rate)) + exclusive
        nets.append((key, net))
        exclusives.append((key, exclusive))
        due = inclusive + exclusive + levy_last(exclusives)
        tax_amount = levy_last(nets)
        rows.append([category, format_decimal(rate * 10000), net, tax_amount, due - net - tax_amount])
    return rows


def round_half_up(number: Fraction) -> int:
    return floor(number + Fraction(1, 2))


def grand_total(rows: list[list[Any]]) -> int:
    return sum(sum(row[2:]) for row in rows)


# Reducer


def new_order() -> Order:
    zero = dict.fromkeys(("reported", "paid", "refunded"), 0)
    return {
        **dict.fromkeys(("is_guest", "is_joint", "is_licensed"), False),
        **dict.fromkeys(("receipt", "returned", "highest_total", "acknowledged", "remitted"), 0),
        "status": "new",
        "quote": None,
        "lines": [],
        "shipping_method": None,
        "pending": None,
        "shipments": [],
        "invoices": [],
        "dispute": "",
        "payment_ids": [],
        "foreign": {},
        **zero,
    }


def effective_quantities(order: Order) -> list[Any]:
    if "number" not in order:
        return [Fraction(item["quoted"]["quantity"]) for item in order["lines"]]
    return [item["accepted"] - item["canceled"] - item["returned"] for item in order["lines"]]


def is_fee_invoiced(order: Order) -> bool:
    return any(item["fee"] for item in order["invoices"])


def tax_basis(order: Order) -> PricedItems:
    if is_fee_invoiced(order):
        return list(next(item for item in order["invoices"] if item["fee"])["basis"])
    return [
        (
            item["quoted"],
            item["accepted"] - item["canceled"] if "number" in order else Fraction(item["quoted"]["quantity"]),
        )
        for item in order["lines"]
    ]


def is_fee_owed(order: Order) -> bool:
    return "keep_shipping" in order or any(effective_quantities(order))


def order_totals(order: Order) -> list[list[Any]]:
    quantities = effective_quantities(order)
    lines = [(item["quoted"], number) for item, number in zip(order["lines"], quantities, strict=True)]
    return compute_totals(lines, order["shipping_method"] if is_fee_owed(order) else None, tax_basis(order))


def amount_owed(order: Order) -> int:
    due = grand_total(order_totals(order)) if "number" in order or order["status"] == "ordered" else 0
    return int(due - max(order["paid"] - order["refunded"], 0))


def select_quantities(order: Order, body: dict[str, Any], available: list[Any]) -> list[Any]:
    """Return the quantity that the event selects for each line; by default, all that is available."""
    if "lines" not in body:
        return [max(0, item) for item in available]
    deposits = [number for number, item in enumerate(order["lines"]) if item["quoted"].get("deposit")]
    can_list_deposits = body["event"] in ("request_return", "receive_return", "invoice", "credit_note")
    chosen = [Fraction(0)] * len(available)
    for number, quantity in body["lines"]:
        require(number < len(available) and not chosen[number], "out_of_range")
        require(can_list_deposits or number not in deposits, "out_of_range")
        require(Fraction(quantity) <= available[number], "limit_exceeded")
        chosen[number] = Fraction(quantity)
    for number in deposits:
        chosen[number] = chosen[number] or max(Fraction(0), min(chosen[number - 1], available[number]))
    return chosen


def add_to_counter(order: Order, name: str, chosen: list[Any], sign: int = 1) -> None:
    for line, quantity in zip(order["lines"], chosen, strict=True):
        line[name] += sign * quantity


def unshipped(line: dict[str, Any]) -> Fraction:
    return Fraction(line["accepted"] - line["canceled"] - line["fulfilled"])


def in_transit(line: dict[str, Any]) -> Fraction:
    return Fraction(line["fulfilled"] - max(line["received"], line["returned"]))


def uninvoiced(line: dict[str, Any]) -> Fraction:
    return Fraction(line["accepted"] - line["canceled"] - line["returned"] - line["invoiced"])


def map_lines(order: Order, rule: Callable[[dict[str, Any]], Fraction]) -> list[Fraction]:
    return [rule(item) for item in order["lines"]]


def do_request_quote(order: Order, body: dict[str, Any], _: bytes) -> None:
    order["is_joint"] = "joint_payment" in body
    order["named_taxes"] = body.get("named_taxes", False)


def check_deposits(lines: list[dict[str, Any]]) -> None:
    for number, item in enumerate(lines):
        if item.get("deposit"):
            goods = lines[number - 1]
            require(number > 0 and not goods.get("deposit"), "out_of_range")
            require((goods["sku"], goods["quantity"]) == (item["sku"], item["quantity"]), "out_of_range")


def do_quote(order: Order, body: dict[str, Any], message_id: bytes) -> None:
    quoted_lines = [(item, Fraction(item["quantity"])) for item in body["lines"]]
    require(
        all(
            grand_total(compute_totals(quoted_lines, shipping_method)) <= MAX_MINOR
            for shipping_method in body["shipping_methods"]
        ),
        "out_of_range",
    )
    if order["reported"] or order["payment_ids"]:
        require(body["currency"] == order["quote"]["currency"], "quote_mismatch")
    check_deposits(body["lines"])
    order["is_licensed"] = False
    order["quote"], order["quote_id"], order["shipping_method"] = body, message_id, None
    order["lines"] = [{"quoted": item, **dict.fromkeys(LINE_COUNTERS, 0)} for item in body["lines"]]


def do_place_order(order: Order, body: dict[str, Any], _: bytes) -> None:
    require(body["quote"] == order["quote_id"], "quote_mismatch")
    require(body["shipping_method"] < len(order["quote"]["shipping_methods"]), "out_of_range")
    shipping_method = order["quote"]["shipping_methods"][body["shipping_method"]]
    require(
        body["total_minor"]
        == grand_total(
            compute_totals([(item, Fraction(item["quantity"])) for item in order["quote"]["lines"]], shipping_method)
        ),
        "total_mismatch",
    )
    offered = order["quote"].get("payment_methods", [])
    if offered or "payment_method" in body:
        require(body.get("payment_method") in range(len(offered)), "out_of_range")
        in_person = shipping_method["kind"] == "pickup" and "collector" not in body
        require(in_person or offered[body["payment_method"]]["kind"] != "pickup", "out_of_range")
    order["shipping_method"] = shipping_method
    add_to_counter(order, "ordered", [Fraction(item["quoted"]["quantity"]) for item in order["lines"]])
    if "payment_method" in body:
        order["is_licensed"] = order["quote"]["payment_methods"][body["payment_method"]].get("collected", False)


def do_accept(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_to_counter(
        order, "accepted", select_quantities(order, body, map_lines(order, lambda item: Fraction(item["ordered"])))
    )
    order["number"] = body["number"]


def do_reject(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


def do_cancel(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_to_counter(order, "canceled", select_quantities(order, body, map_lines(order, unshipped)))


def terms_of(line: dict[str, Any]) -> tuple[Fraction, ...]:
    return tuple(Fraction(line.get(name, 0)) for name in ("unit_price_minor", "allowance_minor", "markdown_minor"))


def with_terms(line: dict[str, Any], terms: tuple[Fraction, ...]) -> dict[str, Any]:
    return line | {"unit_price_minor": terms[0], "allowance_minor": terms[1], "markdown_minor": terms[2]}


def keeps_fixed_discount(order: Order, change: dict[str, Any]) -> bool:
    line = order["lines"][change["line"]]
    old_quantity = line["accepted"] - line["canceled"]
    quantity = Fraction(change.get("quantity", old_quantity))
    quote = order["quote"]
    if not quote.get("fixed_discount") or change["line"] >= len(quote["lines"]) or quantity <= old_quantity:
        return False
    quoted = quote["lines"][change["line"]]
    agreed = min(Fraction(quoted["quantity"]), line["ordered"] - line["canceled"])

    def amount(fields: dict[str, Any], index: int, count: Fraction) -> int:
        return round_half_up(terms_of(fields)[index] * count / quoted.get("base_quantity", 1))

    return all(
        amount(change["price"], n, quantity) >= max(amount(line["quoted"], n, old_quantity), amount(quoted, n, agreed))
        for n in (1, 2)
    )


def amend_order(order: Order, body: dict[str, Any], is_agreed: bool) -> bool:
    """Apply an amendment and return whether it needs the buyer's consent."""
    lines = order["lines"]
    additions = body.get("additions", [])
    method = order["shipping_method"]
    numbers = [change["line"] for change in body.get("changes", [])]
    require(len(set(numbers)) == len(numbers) and len(lines) + len(additions) <= 1000, "out_of_range")
    retaxed = {change["line"] for change in body.get("changes", []) if "tax" in change}
    require(all(n < len(lines) for n in numbers), "out_of_range")
    require(all(n in retaxed or not lines[n]["quoted"].get("deposit") for n in numbers), "out_of_range")
    require(not retaxed or not (additions or any("quantity" in change for change in body["changes"])), "out_of_range")
    check_deposits(additions)
    needs_consent = bool(additions)
    for change in body.get("changes", []):
        line, *following = lines[change["line"] : change["line"] + 2]
        if "price" in change:
            old = terms_of(line["quoted"])
            new = terms_of(change["price"])
            is_lowered = new[1] < old[1] or new[2] < old[2]
            needs_consent |= new[0] > old[0] or (is_lowered and not keeps_fixed_discount(order, change))
            line["quoted"] = with_terms(line["quoted"], new)
        if "tax" in change:
            kept = {name: value for name, value in line["quoted"].items() if name not in LINE_TAX}
            line["quoted"] = kept | {name: value for name, value in change["tax"].items() if name in LINE_TAX}
        quantity = Fraction(change.get("quantity", line["accepted"] - line["canceled"]))
        if quantity == line["accepted"] - line["canceled"]:
            continue
        require(quantity >= line["fulfilled"], "limit_exceeded")
        if quantity > line["accepted"] - line["canceled"]:
            tolerance = line["quoted"].get("weight_tolerance_bp")
            limit = (line["ordered"] - line["canceled"]) * (1 + Fraction(tolerance or 0, 10000))
            needs_consent |= tolerance is None or not unshipped(line) or quantity > limit
        for item in (line, *(item for item in following if item["quoted"].get("deposit"))):
            item["accepted"] = item["canceled"] + quantity
            item["ordered"] = item["accepted"] if is_agreed else item["ordered"]
    for quoted in additions:
        agreed = dict.fromkeys(("ordered", "accepted"), Fraction(quoted["quantity"]))
        lines.append({"quoted": quoted, **dict.fromkeys(LINE_COUNTERS, 0), **agreed})
    with_old_fee = grand_total(order_totals(order))
    order["shipping_method"], order["pending"] = body.get("shipping", method), None
    require(grand_total(order_totals(order)) == body["total_minor"], "total_mismatch")
    return needs_consent or body["total_minor"] > with_old_fee


def list_costs(order: Order) -> list[Any]:
    """Return the order total, and the total of each line by itself."""
    items = [(line["quoted"], line["accepted"] - line["canceled"]) for line in order["lines"]]
    return [grand_total(order_totals(order)), *(grand_total(compute_totals([item], None, [])) for item in items)]


def do_amend(order: Order, body: dict[str, Any], message_id: bytes) -> None:
    amended = deep_copy(order)
    needs_consent = amend_order(amended, body, is_agreed=False)
    if any("tax" in change for change in body.get("changes", [])):
        require(not any(item["open"] or item["fee"] for item in order["invoices"]), "limit_exceeded")
        require(
            all(new <= old for old, new in zip(list_costs(order), list_costs(amended), strict=True)), "limit_exceeded"
        )
        needs_consent = False
    if needs_consent:
        order["pending"] = (message_id, body)
    else:
        amend_order(order, body, is_agreed=False)


def do_accept_amendment(order: Order, body: dict[str, Any], message_id: bytes) -> None:
    pending = order["pending"]
    do_reject_amendment(order, body, message_id)
    amend_order(order, pending[1], is_agreed=True)


def do_reject_amendment(order: Order, body: dict[str, Any], _: bytes) -> None:
    require(order["pending"] is not None and order["pending"][0] == body["amendment"], "quote_mismatch")
    order["pending"] = None


def do_shipment(order: Order, body: dict[str, Any], _: bytes) -> None:
    shipments = order["shipments"]
    if body["shipment"] <= len(shipments):
        require("lines" not in body, "out_of_range")
        shipments[body["shipment"] - 1]["status"] = body["status"]
        return
    require(body["shipment"] == len(shipments) + 1, "out_of_range")
    chosen = select_quantities(order, body, map_lines(order, unshipped))
    require(any(chosen), "limit_exceeded")
    add_to_counter(order, "fulfilled", chosen)
    shipments.append({"status": body["status"], "in": chosen, "received": False})


def do_receive(order: Order, body: dict[str, Any], _: bytes) -> None:
    coming = map_lines(order, in_transit)
    shipments = order["shipments"]
    if "shipment" in body:
        require(body["shipment"] <= len(shipments) and not shipments[body["shipment"] - 1]["received"], "out_of_range")
        shipments = [shipments[body["shipment"] - 1]]
        coming = [min(pair) for pair in zip_longest(coming, shipments[0]["in"], fillvalue=Fraction(0))]
    chosen = select_quantities(order, body, coming)
    require(any(chosen), "limit_exceeded")
    add_to_counter(order, "received", chosen)
    if "shipment" in body or "lines" not in body:
        for item in shipments:
            item["received"] = True


def do_request_return(order: Order, body: dict[str, Any], _: bytes) -> None:
    returnable = map_lines(order, lambda item: Fraction(item["fulfilled"] - item["returned"] - item["returning"]))
    add_to_counter(order, "returning", select_quantities(order, body, returnable))


def do_withdraw(order: Order, body: dict[str, Any], _: bytes) -> None:
    chosen = select_quantities(order, body, [10**9 for _ in order["lines"]])
    for line, quantity in zip(order["lines"], chosen, strict=True):
        stopped = min(quantity, unshipped(line))
        line["canceled"] += stopped
        line["returning"] = min(line["returning"] + quantity - stopped, line["fulfilled"] - line["returned"])


def do_receive_return(order: Order, body: dict[str, Any], _: bytes) -> None:
    chosen = select_quantities(
        order, body, map_lines(order, lambda item: Fraction(item["fulfilled"] - item["returned"]))
    )
    add_to_counter(order, "returned", chosen)
    if body.get("keep_shipping") and order["named_taxes"]:
        order["keep_shipping"] = True
    for line, quantity in zip(order["lines"], chosen, strict=True):
        line["returning"] = max(0, line["returning"] - quantity)


def do_complete(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


def add_document(order: Order, body: dict[str, Any], document: dict[str, Any], is_empty: bool) -> None:
    documents = order["invoices"]
    require(body["number"] not in [item["number"] for item in documents], "out_of_range")
    require(not is_empty, "limit_exceeded")
    before = sum(item["amount"] if item["of"] is None else -item["amount"] for item in documents)
    documents.append(document)
    billed: dict[tuple[int, Any], Any] = {}
    for item in documents:
        for number, (quantity, terms) in item["open"].items():
            billed[number, terms] = billed.get((number, terms), 0) + quantity
    lines = [(with_terms(order["lines"][n]["quoted"], terms), billed[n, terms]) for n, terms in sorted(billed)]
    method = next((item["fee"] for item in documents if item["fee"]), None)
    after = grand_total(compute_totals(lines, method, tax_basis(order)))
    document.update(number=body["number"], amount=after - before if document["of"] is None else before - after)


def do_invoice(order: Order, body: dict[str, Any], _: bytes) -> None:
    agreed = grand_total(order_totals(order))
    for stated in body.get("taxes", []):
        require(stated["line"] < len(order["lines"]), "out_of_range")
        quoted = order["lines"][stated["line"]]["quoted"]
        require(tax_of(quoted)[0] == "", "out_of_range")
        quoted.update({name: stated[name] for name in TAX_FIELDS if name in stated}, tax_included=True)
    require(grand_total(order_totals(order)) == agreed, "total_mismatch")
    chosen = select_quantities(order, body, map_lines(order, uninvoiced))
    possible = is_fee_owed(order) and not is_fee_invoiced(order)
    require(possible or not body.get("includes_shipping"), "limit_exceeded")
    method = order["shipping_method"]
    has_fee = possible and method["fee_minor"] > 0 and body.get("includes_shipping", "lines" not in body)
    items = {n: [quantity, terms_of(order["lines"][n]["quoted"])] for n, quantity in enumerate(chosen) if quantity}
    add_to_counter(order, "invoiced", chosen)
    document = {"of": None, "open": items, "fee": method if has_fee else None, "basis": tax_basis(order)}
    add_document(order, body, document, is_empty=not items and not has_fee)


def do_credit_note(order: Order, body: dict[str, Any], _: bytes) -> None:
    invoices = [item for item in order["invoices"] if item["number"] == body["invoice"] and item["of"] is None]
    require(bool(invoices), "out_of_range")
    invoice = invoices[0]
    is_default = "lines" not in body
    creditable: list[Any] = [0] * len(order["lines"])
    for number, (quantity, terms) in invoice["open"].items():
        price, allowance, markdown = terms_of(order["lines"][number]["quoted"])
        is_whole = not is_default or price != terms[0] or allowance < terms[1] or markdown < terms[2]
        creditable[number] = quantity if is_whole else min(quantity, -uninvoiced(order["lines"][number]))
    chosen = select_quantities(order, body, creditable)
    require(bool(invoice["fee"]) or not body.get("includes_shipping"), "limit_exceeded")
    add_to_counter(order, "invoiced", chosen, -1)
    is_empty = not any(chosen)
    for number, (quantity, terms) in list(invoice["open"].items()):
        current = terms_of(order["lines"][number]["quoted"]) if is_default else terms
        is_empty &= current == terms
        invoice["open"][number] = [quantity - chosen[number], current]
        if quantity == chosen[number]:
            del invoice["open"][number]
    if invoice["fee"]:
        fees = {
            (item["fee_minor"], item.get("tax_included", True)) for item in (invoice["fee"], order["shipping_method"])
        }
        if body.get("includes_shipping", not is_fee_owed(order) or (is_default and len(fees) > 1)):
            invoice["fee"] = None
            is_empty = False
    add_document(order, body, {"of": body["invoice"], "open": {}, "fee": None}, is_empty)


def add_payment(order: Order, name: str, body: dict[str, Any]) -> None:
    order[name] += body["amount_minor"]
    require(0 <= order[name] <= MAX_MINOR, "out_of_range")
    require(order["refunded"] <= max(order["reported"], order["paid"]), "limit_exceeded")


def do_report_payment(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_payment(order, "reported", body)


def add_transaction(order: Order, name: str, body: dict[str, Any]) -> None:
    require(order["quote"] is not None, "out_of_range")
    require(body.get("payment_id", "") not in order["payment_ids"], "out_of_range")
    order["payment_ids"].append(body.get("payment_id"))
    currency = body.get("currency")
    if currency in (None, order["quote"]["currency"]):
        add_payment(order, name, body)
        if body.get("payment_id", "").startswith("receipt:"):
            order["acknowledged"] += body["amount_minor"] if name == "paid" else -body["amount_minor"]
        return
    change = body["amount_minor"] if name == "paid" else -body["amount_minor"]
    order["foreign"][currency] = order["foreign"].get(currency, 0) + change
    require(0 <= order["foreign"][currency] <= MAX_MINOR, "out_of_range")


def do_confirm_payment(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_transaction(order, "paid", body)
    require(not is_collected(order) or order["paid"] >= order["acknowledged"], "limit_exceeded")


def do_refund(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_transaction(order, "refunded", body)
    if is_collected(order) and body.get("method") in ("collector", "joint_payment"):
        require(body.get("currency") in (None, order["quote"]["currency"]), "limit_exceeded")
        require(0 < body["amount_minor"] <= collected(order), "limit_exceeded")
        order["returned"] += body["amount_minor"]


def is_collected(order: Order) -> bool:
    return bool(order["is_guest"] and order["is_joint"] and order["is_licensed"])


def collected(order: Order) -> int:
    return int(order["receipt"] - order["returned"])


def do_confirm_funds(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


def do_payment_receipt(order: Order, body: dict[str, Any], _: bytes) -> None:
    require(is_collected(order) and "number" in order, "invalid_transition")
    require(body["total_minor"] >= order["receipt"], "limit_exceeded")
    order["receipt"] = body["total_minor"]
    require(collected(order) <= order["highest_total"], "limit_exceeded")


def do_confirm_remittance(order: Order, body: dict[str, Any], _: bytes) -> None:
    order["remitted"] += body["amount_minor"]
    require(order["remitted"] <= order["receipt"], "limit_exceeded")


def do_confirm_repayment(order: Order, body: dict[str, Any], _: bytes) -> None:
    order["remitted"] -= body["amount_minor"]
    require(order["remitted"] >= 0, "limit_exceeded")


def do_dispute(order: Order, body: dict[str, Any], _: bytes) -> None:
    order["dispute"] = body["text"]


def do_close_dispute(order: Order, body: dict[str, Any], _: bytes) -> None:
    order["dispute"] = ""
    for line in order["lines"]:
        line["returning"] = 0


def do_comment(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


do_update_pickups = do_request_payment_link = do_payment_link = do_payment_reminder = do_comment


do_correct_customer = do_comment


def status_from_lines(order: Order) -> str:
    if order["status"] == "completed":
        return "completed"
    if all(item["accepted"] == item["canceled"] for item in order["lines"]):
        return "canceled"
    if any(map_lines(order, unshipped)):
        return "accepted"
    return "shipped" if any(map_lines(order, in_transit)) else "received"


def deep_copy(value: Any) -> Any:
    if type(value) is dict:
        return {name: deep_copy(item) for name, item in value.items()}
    return type(value)(deep_copy(item) for item in value) if type(value) in (list, tuple) else value


def validate_event(body: dict[str, Any]) -> str:
    event = body.get("event")
    if type(event) is not str or event not in EVENT_SCHEMAS:
        raise RejectionError("unknown_event")
    check_fields(body, *EVENT_SCHEMAS[event], allow_unknown=True)
    return event


def with_remaining(order: Order, body: dict[str, Any]) -> dict[str, Any]:
    if not (order["quote"].get("accepts_remaining") and "lines" in body and "remaining" in body):
        return body
    numbers = [row[0] for row in body["lines"]]
    require(numbers == list(dict(body["remaining"])) and len(numbers) == len(body["remaining"]), "out_of_range")
    rows = []
    for number, wanted in body["remaining"]:
        require(number < len(order["lines"]), "out_of_range")
        line = order["lines"][number]
        if body["event"] == "cancel":
            floor = max(Fraction(wanted), line["fulfilled"])
        else:
            floor = Fraction(wanted) + line["returned"] + line["returning"]
        rows.append([number, max(0, line["accepted"] - line["canceled"] - floor)])
    return body | {"lines": rows}


def apply_event(order: Order, side: str, body: dict[str, Any], message_id: bytes) -> Order:
    """Return the order after one event. Raises RejectionError if the event is invalid."""
    event = validate_event(body)
    allowed, target = TRANSITIONS.get(f"{side} {event}", ("", ""))
    require(order["status"] in allowed.split(), "invalid_transition")
    if side == "buyer" and event in ("cancel", "withdraw") and "number" in order:
        body = with_remaining(order, body)
    changed: Order = deep_copy(order)
    globals()[f"do_{event}"](changed, body, message_id)
    if event in ("cancel", "withdraw", "shipment", "receive_return") and changed["lines"] != order["lines"]:
        changed["pending"] = None
    changed["status"] = status_from_lines(changed) if target == "goods" else target or order["status"]
    if event == "place_order":
        changed["highest_total"] = body["total_minor"]
    elif event == "amend":
        changed["highest_total"] = max(order["highest_total"], body["total_minor"])
    return changed


def reduce_order(messages: list[dict[str, Any]]) -> tuple[Order, list[str | None]]:
    """Return the order and the rejection reason, or None, of each message."""
    order = new_order()
    reasons = list[str | None]()
    require(len(messages[0]["to"]) == 1, "not_a_party")
    buyer = messages[0]["author"]
    order["is_guest"] = buyer[20] != 0
    parties = {messages[0]["author"], *messages[0]["to"]}
    for message in messages:
        try:
            require({message["author"], *message["to"]} == parties, "not_a_party")
            order = apply_event(
                order, "buyer" if message["author"] == buyer else "seller", message["body"], message["id"]
            )
            reasons.append(None)
        except RejectionError as error:
            reasons.append(error.reason)
    return order, reasons


def order_to_json(order: Order) -> VectorOutput:
    return {
        "status": order["status"],
        "quantities": [[format_decimal(item[name]) for name in LINE_COUNTERS] for item in order["lines"]],
        "shipments": [[item["status"], item["received"]] for item in order["shipments"]],
        "invoices": [[item["number"], item["amount"]] for item in order["invoices"]],
        "totals": [row[:4] for row in order_totals(order)],
        "is_amendment_pending": order["pending"] is not None,
        "balance_due": amount_owed(order),
    }


def op_order(inputs: VectorInput) -> VectorOutput:
    order, reasons = reduce_order([parse_message(unhex(item)) for item in inputs["letters"]])
    if reasons[-1] is not None:
        raise RejectionError(reasons[-1])
    return {**order_to_json(order), "history": reasons}


def op_order_billing(inputs: VectorInput) -> VectorOutput:
    messages = [parse_message(unhex(item)) for item in inputs["letters"]]
    history = [reduce_order(messages[: count + 1])[0] for count in range(len(messages))]
    order = history[-1]
    is_delivered = any(state["status"] in ("received", "completed") for state in history)
    is_received = all(
        max(item["received"], item["returned"]) == item["accepted"] - item["canceled"] for item in order["lines"]
    )
    is_suspended = order["dispute"] and not (order["quote"].get("binding_receipt") and is_received)
    if not order["quote"].get("on_statement") or not is_delivered:
        return {"billed": 0}
    totals = [grand_total(order_totals(state)) for state in history if "number" in state]
    balance = totals[-1] - min(order["paid"] - order["refunded"], max(totals))
    if not is_suspended:
        return {"billed": balance}
    if not order["quote"].get("binding_receipt"):
        return {"billed": 0}
    confirmed = [
        (item["quoted"], min(item["received"], quantity))
        for item, quantity in zip(order["lines"], effective_quantities(order), strict=True)
    ]
    unconfirmed = max(totals[-1] - grand_total(compute_totals(confirmed, None, confirmed)), 0)
    return {"billed": max(min(balance, totals[-1]) - unconfirmed, 0)}


def op_share_fee(inputs: VectorInput) -> VectorOutput:
    messages = [parse_message(unhex(item)) for item in inputs["letters"]]
    order = reduce_order(messages)[0]
    net = sum(row[2] for row in order_totals(order | {"shipping_method": None}))
    fee = max(0, net - 2) * order["quote"]["fee_bp"] // 10_000
    is_own = order["quote"].get("fee_payer") == messages[0]["to"][0][:20]
    return {"fee": fee if is_own else 0, "shares_sold": 0 if is_own else fee}


def op_billing_time(inputs: VectorInput) -> VectorOutput:
    day_ms = 86_400_000
    messages = [parse_message(unhex(item)) for item in inputs["letters"]]
    is_binding = reduce_order(messages)[0]["quote"].get("binding_receipt")
    delays_ms = {"shipment": 14 * day_ms, "receive": 0}
    time_ms = 0
    deliveries_ms = []
    for message, arrived_ms in zip(messages, inputs["arrivals"], strict=True):
        is_late = arrived_ms - message["sent_ms"] > day_ms
        time_ms = max(time_ms, arrived_ms if is_binding and is_late else message["sent_ms"])
        if message["body"]["event"] in delays_ms:
            deliveries_ms.append(time_ms + delays_ms[message["body"]["event"]])
    return {"at_ms": min(deliveries_ms)}


# Allocation


def round_largest_remainder(parts: list[Fraction]) -> list[int]:
    rounded = [floor(item) for item in parts]
    remainders = [(rounded[index] - item, index) for index, item in enumerate(parts)]
    for _, index in sorted(remainders)[: int(sum(parts)) - sum(rounded)]:
        rounded[index] += 1
    return rounded


def check_price_line(line: Any) -> None:
    def check_price(value: Any) -> None:
        if value is not None:
            UNIT_PRICE(value)

    code = text_field(0, 64)
    texts = (text_field(0, 500), text_field(0, 120))
    tuple_of(code, integer(1, 10**9), check_price, integer(0, 10000), MS, MS, code, *texts, boolean)(line)
    require(line[2] is None or line[3] == 0, "out_of_range")


def op_price_list(inputs: VectorInput) -> VectorOutput:
    message = parse_message(unhex(inputs["data"]))
    body = message["body"]
    author = message["author"]
    recipients = message["to"]
    common = {"name": text_field(1, 120), "revision": MS, "part": integer(0, 25)}
    if body.get("part") == 0:
        head = {
            "customers": array_of(0, 20000, binary(20, 32)),
            "version": MS,
            "parts_revision": MS,
            "parts": integer(0, 25),
            "currency": check_currency,
            "tax_included": lambda value: None if value is None else boolean(value),
        }
        check_fields(body, common | head)
        require(body["parts_revision"] <= body["revision"], "out_of_range")
    else:
        check_fields(body, common | {"lines": binary(1, 921600)})
        array_of(1, 4000, check_price_line)(decode_canonical(body["lines"], 921600))
    subject = body["revision"].to_bytes(8, "big") + bytes([body["part"]]) + body["name"].encode()
    thread = compute_thread(sha256(subject)[:8], author, recipients[0], "price_list")
    require(len(recipients) == 1 and author[20] == recipients[0][20] == 0, "not_a_party")
    require((message["number"], message["read"], message["thread"]) == (0, [0], thread), "not_a_party")
    return {"revision": body["revision"]}


def op_order_split(inputs: VectorInput) -> VectorOutput:
    total_weight = sum(inputs["weights"])
    shares = [Fraction(inputs["total"] * weight, total_weight) for weight in inputs["weights"]]
    return {"parts": round_largest_remainder(shares)}


def op_group_buy_split(inputs: VectorInput) -> VectorOutput:
    def split(total: int, weights: list[int]) -> list[int]:
        return round_largest_remainder([Fraction(total * weight, sum(weights)) for weight in weights])

    (bought, price, shipping) = inputs["cost"]
    handed_out = inputs["handed_out"]
    kept = set[int]()
    for _ in range(len(handed_out) + 1):
        rest = max(0, bought - sum(handed_out[index] for index in kept))
        wanted = [0 if index in kept else count for index, count in enumerate(inputs["requested"])]
        pieces = split(rest, wanted) if sum(wanted) > rest else [rest - sum(wanted[1:]), *wanted[1:]]
        pieces = [handed_out[index] if index in kept else count for index, count in enumerate(pieces)]
        kept |= {index for index, count in enumerate(pieces) if count < handed_out[index]}
    return {"parts": [list(row) for row in zip(pieces, split(price, pieces), split(shipping, pieces), strict=True)]}


def op_order_total(inputs: VectorInput) -> VectorOutput:
    rows = compute_totals([(item, Fraction(item["quantity"])) for item in inputs["lines"]], inputs["shipping_method"])
    return {"rates": [row[:4] for row in rows], "total": grand_total(rows)}


def op_group_buy_weights(inputs: VectorInput) -> VectorOutput:
    wanted = inputs["requested_milli"]
    expected = max(inputs["ordered"] * 1000, sum(inputs["requested_milli"]))
    total = sum(wanted) * max(inputs["delivered_milli"], expected) // expected
    raised = round_largest_remainder([Fraction(total * milli, sum(wanted)) for milli in wanted])
    limits = [milli + milli * inputs["tolerance_bp"] // 10_000 for milli in wanted]
    return {"raised_milli": list(map(min, raised, limits))}
