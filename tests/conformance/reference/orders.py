"""Reference for order events, transitions and totals (protocol/spec/orders.md).

The `do_<event>` handlers are looked up by name.
"""

from __future__ import annotations

from collections.abc import Callable
from fractions import Fraction
from itertools import permutations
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
    integer,
    one_of,
    require,
    text_field,
    tuple_of,
    unhex,
)
from tests.conformance.reference.messaging import parse_message

Order = dict[str, Any]
MAX_MINOR = 10**15
QUANTITY, MINOR, MS, AMOUNT = (
    integer(1, 10**9),
    integer(0, MAX_MINOR),
    integer(0, 2**53),
    integer(-MAX_MINOR, MAX_MINOR),
)
SHORT_TEXT, TEXT, SKU = text_field(1, 100), text_field(1, 8000, multiline=True), text_field(1, 64)
LINES = array_of(1, 1000, tuple_of(integer(0, 999), QUANTITY))
COUNTRY, TAX = text_field(2, 2), integer(0, 10000)
ADDRESS = text_field(1, 500, multiline=True)


def check_currency(value: Any) -> None:
    check_alphabet(value, UPPER, 3, 3)


def check_coordinates(value: Any) -> None:
    check_fields(value, {"lat_e7": integer(-900000000, 900000000), "lon_e7": integer(-1800000000, 1800000000)})


def open_map(required: dict[str, Validator], optional: dict[str, Validator]) -> Validator:
    return lambda value: check_fields(value, required, optional, allow_unknown=True)


LINE = open_map(
    {"sku": SKU, "title": text_field(1, 500), "packs": QUANTITY, "each_minor": MINOR},
    {
        "commission_bp": TAX,
        "gtin": text_field(8, 14),
        "list_minor": MINOR,
        "pack_milli": integer(1, MAX_MINOR),
        "tax_bp": TAX,
        "tax_included": boolean,
        "unit": text_field(2, 3),
        "weight_g": integer(0, 10**9),
        "why": array_of(1, 8, text_field(1, 200)),
    },
)
SHIPPING_METHOD = open_map(
    {"name": text_field(1, 120), "way": one_of("send", "fetch", "hub"), "fee_minor": MINOR},
    {"days": tuple_of(integer(0, 365), integer(0, 365)), "tax_bp": TAX, "text": TEXT, "where": ADDRESS},
)
ACCOUNT = open_map(
    {"name": text_field(1, 70), "iban": text_field(15, 34)}, {"bic": text_field(8, 11), "reference": text_field(1, 140)}
)
SELLER_DETAILS = open_map(
    {"name": text_field(1, 120)},
    {
        "address": ADDRESS,
        "city": SHORT_TEXT,
        "country": COUNTRY,
        "email": text_field(3, 254),
        "exempt": text_field(1, 500),
        "exempt_code": text_field(1, 40),
        "peppol": text_field(6, 60),
        "phone": text_field(1, 40),
        "postcode": text_field(1, 16),
        "registration": SHORT_TEXT,
        "tax_number": SHORT_TEXT,
        "vat_id": text_field(4, 20),
    },
)
STOREFRONT = open_map({"member": binary(20), "storefront": text_field(1, 96)}, {})
EVENT_SCHEMAS: dict[str, tuple[dict[str, Validator], dict[str, Validator]]] = {
    "ask": (
        {"items": array_of(1, 1000, tuple_of(SKU, QUANTITY))},
        {
            "brought": boolean,
            "country": COUNTRY,
            "for_pool": SKU,
            "guest": boolean,
            "language": text_field(2, 35),
            "place": check_coordinates,
            "pool": SKU,
            "postcode": text_field(1, 16),
            "stops": array_of(1, 10, tuple_of(binary(20), integer(0, 10**9))),
            "text": TEXT,
            "vat_id": text_field(4, 20),
            "via": STOREFRONT,
        },
    ),
    "quote": (
        {
            "currency": check_currency,
            "lines": array_of(1, 1000, LINE),
            "delivery": array_of(1, 32, SHIPPING_METHOD),
            "until_ms": MS,
        },
        {
            "commission": STOREFRONT,
            "export": boolean,
            "fee_bp": TAX,
            "fee_by": binary(20),
            "held_ms": MS,
            "lacks": array_of(1, 1000, tuple_of(SKU, SHORT_TEXT)),
            "on_bill": boolean,
            "page": integer(0, 2**48),
            "text": TEXT,
            "untaxed": one_of("AE", "K"),
        },
    ),
    "order": (
        {"quote": binary(32), "delivery": integer(0, 31), "total_minor": MINOR},
        {
            "fetched_by": binary(20),
            "pickups": array_of(1, 10, tuple_of(binary(20), SHORT_TEXT)),
            "reference": SHORT_TEXT,
            "text": TEXT,
        },
    ),
    "accept": ({"number": SHORT_TEXT}, {"lines": LINES, "text": TEXT}),
    "refuse": ({"why": text_field(1, 500)}, {}),
    "cancel": ({}, {"lines": LINES, "why": text_field(1, 500)}),
    "parcel": (
        {"parcel": integer(1, 1000), "state": one_of("ready", "sent", "delivered")},
        {
            "by_ms": MS,
            "carrier": SHORT_TEXT,
            "lines": LINES,
            "text": TEXT,
            "track": text_field(1, 500),
            "where": ADDRESS,
        },
    ),
    "receive": ({}, {"lines": LINES, "parcel": integer(1, 1000), "text": TEXT}),
    "return": ({"lines": LINES}, {"why": text_field(1, 500)}),
    "take_back": ({"lines": LINES}, {"text": TEXT}),
    "complete": ({}, {}),
    "bill": (
        {"number": SHORT_TEXT, "issued_ms": MS},
        {"account": ACCOUNT, "delivery": boolean, "due_ms": MS, "lines": LINES, "seller": SELLER_DETAILS, "text": TEXT},
    ),
    "credit": (
        {"bill": SHORT_TEXT, "number": SHORT_TEXT, "issued_ms": MS},
        {"delivery": boolean, "lines": LINES, "seller": SELLER_DETAILS, "text": TEXT},
    ),
    "pay": ({"amount_minor": AMOUNT}, {"how": SHORT_TEXT}),
    "paid": ({"amount_minor": AMOUNT}, {"how": SHORT_TEXT}),
    "refund": ({"amount_minor": AMOUNT}, {"how": SHORT_TEXT}),
    "dispute": ({"text": TEXT}, {}),
    "settle": ({}, {"text": TEXT}),
    "say": ({"text": TEXT}, {}),
}
ACCEPTED_STATES = "accepted sent received completed"
STARTED_STATES = f"asked quoted ordered {ACCEPTED_STATES} refused cancelled"
TRANSITIONS = {
    "buyer ask": ("new asked quoted", "asked"),
    "seller quote": ("asked quoted ordered", "quoted"),
    "seller refuse": ("asked quoted ordered", "refused"),
    "buyer order": ("quoted", "ordered"),
    "seller accept": ("ordered", "accepted"),
    "buyer cancel": ("asked quoted ordered accepted", "goods"),
    "seller cancel": ("accepted", "goods"),
    "seller parcel": (ACCEPTED_STATES, "goods"),
    "buyer receive": (ACCEPTED_STATES, "goods"),
    "buyer return": (ACCEPTED_STATES, ""),
    "seller take_back": (ACCEPTED_STATES, "goods"),
    "seller complete": ("sent received", "completed"),
    "seller bill": (ACCEPTED_STATES, ""),
    "seller credit": (f"{ACCEPTED_STATES} cancelled", ""),
    "buyer pay": (f"ordered {ACCEPTED_STATES} refused cancelled", ""),
    "seller paid": (f"ordered {ACCEPTED_STATES} refused cancelled", ""),
    "seller refund": (f"ordered {ACCEPTED_STATES} refused cancelled", ""),
    "buyer dispute": (f"{ACCEPTED_STATES} refused cancelled", ""),
    "buyer settle": (f"{ACCEPTED_STATES} refused cancelled", ""),
    "buyer say": (STARTED_STATES, ""),
    "seller say": (STARTED_STATES, ""),
}
LINE_COUNTERS = ("ordered", "accepted", "canceled", "packed", "received", "returning", "taken_back", "billed")


# Totals


def compute_totals(lines: list[tuple[dict[str, Any], int]], shipping_method: dict[str, Any] | None) -> list[list[Any]]:
    """Return one [rate, net, tax] row per tax rate."""
    amounts = [
        (item.get("tax_bp"), item.get("tax_included", True), item["each_minor"] * quantity)
        for item, quantity in lines
        if quantity
    ]
    if shipping_method is not None and shipping_method["fee_minor"]:
        amounts.append((shipping_method.get("tax_bp"), True, shipping_method["fee_minor"]))
    rows = []
    for rate in sorted({item[0] for item in amounts}, key=lambda item: (item is not None, item)):
        gross = sum(amount for item_rate, included, amount in amounts if item_rate == rate and included)
        net = sum(amount for item_rate, included, amount in amounts if item_rate == rate and not included)
        contained = round_half_up(Fraction(gross * (rate or 0), 10000 + (rate or 0)))
        added = round_half_up(Fraction(net * (rate or 0), 10000))
        rows.append([rate, gross - contained + net, contained + added])
    return rows


def round_half_up(number: Fraction) -> int:
    return floor(number + Fraction(1, 2))


def grand_total(rows: list[list[Any]]) -> int:
    return sum(net + tax for _, net, tax in rows)


# Reducer


def new_order() -> Order:
    zero = dict.fromkeys(("said", "paid", "refunded"), 0)
    return {"status": "new", "quote": None, "lines": [], "way": None, "parcels": [], "bills": [], "dispute": "", **zero}


def effective_quantities(order: Order) -> list[int]:
    if "number" not in order:
        return [item["quoted"]["packs"] for item in order["lines"]]
    return [item["accepted"] - item["canceled"] - item["taken_back"] for item in order["lines"]]


def order_totals(order: Order) -> list[list[Any]]:
    quantities = effective_quantities(order)
    lines = [(item["quoted"], number) for item, number in zip(order["lines"], quantities, strict=True)]
    return compute_totals(lines, order["way"] if any(quantities) else None)


def amount_owed(order: Order) -> int:
    due = grand_total(order_totals(order)) if "number" in order or order["status"] == "ordered" else 0
    return int(due - max(order["paid"] - order["refunded"], 0))


def select_quantities(body: dict[str, Any], available: list[int]) -> list[int]:
    """Return the quantity that the event selects for each line; by default, all that is available."""
    if "lines" not in body:
        return [max(0, item) for item in available]
    chosen = [0] * len(available)
    for number, quantity in body["lines"]:
        require(number < len(available) and not chosen[number], "out_of_range")
        require(quantity <= available[number], "too_much")
        chosen[number] = quantity
    return chosen


def add_to_counter(order: Order, name: str, chosen: list[int], sign: int = 1) -> None:
    for line, quantity in zip(order["lines"], chosen, strict=True):
        line[name] += sign * quantity


def unshipped(line: dict[str, Any]) -> int:
    return int(line["accepted"] - line["canceled"] - line["packed"])


def in_transit(line: dict[str, Any]) -> int:
    return int(line["packed"] - max(line["received"], line["taken_back"]))


def unbilled(line: dict[str, Any]) -> int:
    return int(line["accepted"] - line["canceled"] - line["taken_back"] - line["billed"])


def map_lines(order: Order, rule: Callable[[dict[str, Any]], int]) -> list[int]:
    return [rule(item) for item in order["lines"]]


def do_ask(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


def do_quote(order: Order, body: dict[str, Any], message_id: bytes) -> None:
    quoted_lines = [(item, item["packs"]) for item in body["lines"]]
    require(
        all(
            grand_total(compute_totals(quoted_lines, shipping_method)) <= MAX_MINOR
            for shipping_method in body["delivery"]
        ),
        "out_of_range",
    )
    if order["said"] or order["paid"]:
        require(body["currency"] == order["quote"]["currency"], "wrong_quote")
    order["quote"], order["quote_id"], order["way"] = body, message_id, None
    order["lines"] = [{"quoted": item, **dict.fromkeys(LINE_COUNTERS, 0)} for item in body["lines"]]


def do_order(order: Order, body: dict[str, Any], _: bytes) -> None:
    require(body["quote"] == order["quote_id"], "wrong_quote")
    require(body["delivery"] < len(order["quote"]["delivery"]), "out_of_range")
    shipping_method = order["quote"]["delivery"][body["delivery"]]
    require(
        body["total_minor"]
        == grand_total(compute_totals([(item, item["packs"]) for item in order["quote"]["lines"]], shipping_method)),
        "wrong_sum",
    )
    order["way"] = shipping_method
    add_to_counter(order, "ordered", [item["quoted"]["packs"] for item in order["lines"]])


def do_accept(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_to_counter(order, "accepted", select_quantities(body, map_lines(order, lambda item: int(item["ordered"]))))
    order["number"] = body["number"]


def do_refuse(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


def do_cancel(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_to_counter(order, "canceled", select_quantities(body, map_lines(order, unshipped)))


def do_parcel(order: Order, body: dict[str, Any], _: bytes) -> None:
    shipments = order["parcels"]
    if body["parcel"] <= len(shipments):
        require("lines" not in body, "out_of_range")
        shipments[body["parcel"] - 1]["state"] = body["state"]
        return
    require(body["parcel"] == len(shipments) + 1, "out_of_range")
    chosen = select_quantities(body, map_lines(order, unshipped))
    require(any(chosen), "too_much")
    add_to_counter(order, "packed", chosen)
    shipments.append({"state": body["state"], "in": chosen, "received": False})


def do_receive(order: Order, body: dict[str, Any], _: bytes) -> None:
    coming = map_lines(order, in_transit)
    shipments = order["parcels"]
    if "parcel" in body:
        require(body["parcel"] <= len(shipments) and not shipments[body["parcel"] - 1]["received"], "out_of_range")
        shipments = [shipments[body["parcel"] - 1]]
        coming = [min(pair) for pair in zip(coming, shipments[0]["in"], strict=True)]
    chosen = select_quantities(body, coming)
    require(any(chosen), "too_much")
    add_to_counter(order, "received", chosen)
    if "parcel" in body or "lines" not in body:
        for item in shipments:
            item["received"] = True


def do_return(order: Order, body: dict[str, Any], _: bytes) -> None:
    returnable = map_lines(order, lambda item: int(item["packed"] - item["taken_back"] - item["returning"]))
    add_to_counter(order, "returning", select_quantities(body, returnable))


def do_take_back(order: Order, body: dict[str, Any], _: bytes) -> None:
    chosen = select_quantities(body, map_lines(order, lambda item: int(item["packed"] - item["taken_back"])))
    add_to_counter(order, "taken_back", chosen)
    for line, quantity in zip(order["lines"], chosen, strict=True):
        line["returning"] = max(0, line["returning"] - quantity)


def do_complete(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


def add_document(order: Order, body: dict[str, Any], chosen: list[int], fee: bool, invoice_number: str | None) -> None:
    require(body["number"] not in [item["number"] for item in order["bills"]], "out_of_range")
    require(any(chosen) or fee, "too_much")
    lines = [(item["quoted"], quantity) for item, quantity in zip(order["lines"], chosen, strict=True) if quantity]
    amount = grand_total(compute_totals(lines, order["way"] if fee else None))
    order["bills"].append({"number": body["number"], "of": invoice_number, "in": chosen, "fee": fee, "amount": amount})
    add_to_counter(order, "billed", chosen, 1 if invoice_number is None else -1)


def do_bill(order: Order, body: dict[str, Any], _: bytes) -> None:
    chosen = select_quantities(body, map_lines(order, unbilled))
    billed = sum(item["fee"] if item["of"] is None else -item["fee"] for item in order["bills"])
    possible = any(effective_quantities(order)) and not billed
    require(possible or not body.get("delivery"), "too_much")
    add_document(order, body, chosen, body.get("delivery", possible and "lines" not in body), None)


def do_credit(order: Order, body: dict[str, Any], _: bytes) -> None:
    invoices = [item for item in order["bills"] if item["number"] == body["bill"] and item["of"] is None]
    require(bool(invoices), "out_of_range")
    credit_notes = [item for item in order["bills"] if item["of"] == body["bill"]]
    creditable = [
        quantity - sum(item["in"][number] for item in credit_notes) for number, quantity in enumerate(invoices[0]["in"])
    ]
    if "lines" not in body:
        creditable = [min(quantity, -unbilled(line)) for quantity, line in zip(creditable, order["lines"], strict=True)]
    chosen = select_quantities(body, creditable)
    possible = invoices[0]["fee"] and not any(item["fee"] for item in credit_notes)
    require(possible or not body.get("delivery"), "too_much")
    add_document(
        order, body, chosen, possible and body.get("delivery", not any(effective_quantities(order))), body["bill"]
    )


def add_payment(order: Order, name: str, body: dict[str, Any]) -> None:
    order[name] += body["amount_minor"]
    require(0 <= order[name] <= MAX_MINOR, "out_of_range")
    require(order["refunded"] <= max(order["said"], order["paid"]), "too_much")


def do_pay(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_payment(order, "said", body)


def do_paid(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_payment(order, "paid", body)


def do_refund(order: Order, body: dict[str, Any], _: bytes) -> None:
    add_payment(order, "refunded", body)


def do_dispute(order: Order, body: dict[str, Any], _: bytes) -> None:
    order["dispute"] = body["text"]


def do_settle(order: Order, body: dict[str, Any], _: bytes) -> None:
    order["dispute"] = ""
    for line in order["lines"]:
        line["returning"] = 0


def do_say(order: Order, body: dict[str, Any], _: bytes) -> None:
    pass


def status_from_lines(order: Order) -> str:
    if order["status"] == "completed":
        return "completed"
    if all(item["accepted"] == item["canceled"] for item in order["lines"]):
        return "cancelled"
    if any(map_lines(order, unshipped)):
        return "accepted"
    return "sent" if any(map_lines(order, in_transit)) else "received"


def deep_copy(value: Any) -> Any:
    if type(value) is dict:
        return {name: deep_copy(item) for name, item in value.items()}
    return [deep_copy(item) for item in value] if type(value) is list else value


def validate_event(body: dict[str, Any]) -> str:
    step = body.get("step")
    if type(step) is not str or step not in EVENT_SCHEMAS:
        raise RejectionError("unknown_step")
    check_fields(body, *EVENT_SCHEMAS[step], allow_unknown=True)
    return step


def apply_event(order: Order, side: str, body: dict[str, Any], message_id: bytes) -> Order:
    """Return the order after one event. Raises RejectionError if the event is invalid."""
    step = validate_event(body)
    allowed, target = TRANSITIONS.get(f"{side} {step}", ("", ""))
    require(order["status"] in allowed.split(), "wrong_turn")
    changed: Order = deep_copy(order)
    globals()[f"do_{step}"](changed, body, message_id)
    changed["status"] = status_from_lines(changed) if target == "goods" else target or order["status"]
    return changed


def reduce_order(messages: list[dict[str, Any]]) -> tuple[Order, list[str | None]]:
    """Return the order and the rejection reason, or None, of each message."""
    order, reasons = new_order(), list[str | None]()
    require(len(messages[0]["to"]) == 1, "not_a_party")
    buyer, parties = messages[0]["author"], {messages[0]["author"], *messages[0]["to"]}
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
        "counts": [[item[name] for name in LINE_COUNTERS] for item in order["lines"]],
        "parcels": [[item["state"], item["received"]] for item in order["parcels"]],
        "bills": [[item["number"], item["amount"]] for item in order["bills"]],
        "sum": order_totals(order),
        "owed": amount_owed(order),
    }


def op_order(inputs: VectorInput) -> VectorOutput:
    order, reasons = reduce_order([parse_message(unhex(item)) for item in inputs["letters"]])
    if reasons[-1] is not None:
        raise RejectionError(reasons[-1])
    return {**order_to_json(order), "history": reasons}


# Allocation


def round_largest_remainder(parts: list[Fraction]) -> list[int]:
    rounded = [floor(item) for item in parts]
    remainders = [(rounded[index] - item, index) for index, item in enumerate(parts)]
    for _, index in sorted(remainders)[: int(sum(parts)) - sum(rounded)]:
        rounded[index] += 1
    return rounded


def op_order_split(inputs: VectorInput) -> VectorOutput:
    if "weights" in inputs:
        total_weight = sum(inputs["weights"])
        return {
            "parts": round_largest_remainder(
                [Fraction(inputs["total"] * weight, total_weight) for weight in inputs["weights"]]
            )
        }
    costs, count = inputs["costs"], len(inputs["costs"]).bit_length() - 1
    added = [Fraction(0)] * count
    orderings = list(permutations(range(count)))
    for ordering in orderings:
        group = 0
        for player in ordering:
            added[player] += Fraction(costs[group + 2**player] - costs[group], len(orderings))
            group += 2**player
    return {"parts": round_largest_remainder(added)}


def op_order_sum(inputs: VectorInput) -> VectorOutput:
    rows = compute_totals([(item, item["packs"]) for item in inputs["lines"]], inputs["delivery"])
    return {"rates": rows, "total": grand_total(rows)}
