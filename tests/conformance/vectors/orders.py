"""Vectors for order events, order state and totals (protocol/spec/core.md §11 and orders.md).

Many vectors start with the same messages, so each message is stored once, named after its event.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, cast

from coopnode.protocol.encoding import encode
from coopnode.protocol.messaging.messages import make_thread_id
from coopnode.protocol.orders.bodies import QuoteBody
from coopnode.protocol.orders.models import compute_quote_total
from tests.conformance.vectors import builders
from tests.conformance.vectors.builders import NOW_MS, Vector, get_object_id, make_vector
from tests.conformance.vectors.messaging import ANNA, BERT, CLEO, make_message
from tests.protocol.orders.sample_events import COLLECTED, JOINT_PAYMENT

FLOUR = {"sku": "FLOUR", "title": "Flour 1 kg", "quantity": 6, "unit_price_minor": 250, "tax_bp": 700}
SOAP = {"sku": "SOAP", "title": "Soap", "quantity": 2, "unit_price_minor": 399, "tax_bp": 1900, "tax_included": False}
SHIPPING = {"name": "parcel", "kind": "ship", "fee_minor": 590}
PICKUP = {"name": "pick-up", "kind": "pickup", "fee_minor": 0, "location": "Quay 1"}
QUOTE: dict[str, Any] = {
    "currency": "EUR",
    "lines": [FLOUR, SOAP],
    "shipping_methods": [SHIPPING, PICKUP],
    "until_ms": NOW_MS + 86_400_000,
}
TOTAL = compute_quote_total(cast("QuoteBody", QUOTE), 0).total_minor
ACCOUNT = {"name": "Bert", "iban": "DE02120300000000202051"}


@dataclass(frozen=True)
class OrderThread:
    """The messages of an order that Anna places with Bert. Each has read all earlier ones."""

    messages: tuple[bytes, ...] = ()
    authors: tuple[bytes, ...] = ()
    buyer: bytes = ANNA
    sent_ms: int = NOW_MS

    def append_event(self, author: bytes, event: str | None, fields: dict[str, Any]) -> OrderThread:
        body = fields if event is None else {"event": event, **fields}
        by, other = ("anna key 0", BERT) if author == self.buyer else ("bert key 0", self.buyer)
        number = self.authors.count(author)
        read = [self.authors.count(other)]
        data = make_message(by, author=author, to=[other], number=number, read=read, body=body, sent_ms=self.sent_ms)
        return self.append_message(data, f"{len(self.messages) + 1} {event}", author)

    def append_message(self, data: bytes, name: str, author: bytes) -> OrderThread:
        while builders.SHARED.get(name, data.hex()) != data.hex():
            name += "'"
        builders.share_value(name, data.hex())
        return OrderThread((*self.messages, data), (*self.authors, author), self.buyer, self.sent_ms)

    def from_buyer(self, event: str | None, /, **fields: Any) -> OrderThread:
        return self.append_event(self.buyer, event, fields)

    def from_seller(self, event: str | None, /, **fields: Any) -> OrderThread:
        return self.append_event(BERT, event, fields)

    @property
    def last_id(self) -> bytes:
        return get_object_id(self.messages[-1])


def make_requested() -> OrderThread:
    return OrderThread().from_buyer("request_quote", items=[["FLOUR", 6], ["SOAP", 2]], country="DE")


def make_quoted(**changes: Any) -> OrderThread:
    return make_requested().from_seller("quote", **{**QUOTE, **changes})


def make_ordered(**changes: Any) -> OrderThread:
    thread = make_quoted()
    return thread.from_buyer(
        "place_order", **{"quote": thread.last_id, "shipping_method": 0, "total_minor": TOTAL, **changes}
    )


def make_accepted(**changes: Any) -> OrderThread:
    return make_ordered().from_seller("accept", **{"number": "2027-00001", **changes})


def make_shipped() -> OrderThread:
    return make_accepted().from_seller("shipment", shipment=1, status="shipped")


def list_collecting_cases() -> list[tuple[str, str, OrderThread, str]]:
    """Return cases as below, in which Anna collects for a guest (collecting.md). Without the soap, 20.90 is due."""

    def place(buyer: bytes) -> OrderThread:
        thread = OrderThread(buyer=buyer).from_buyer("request_quote", items=[["FLOUR", 6]], joint_payment=JOINT_PAYMENT)
        thread = thread.from_seller("quote", **QUOTE, payment_methods=[COLLECTED])
        return thread.from_buyer(
            "place_order", quote=thread.last_id, shipping_method=0, payment_method=0, total_minor=TOTAL
        )

    def receipt(thread: OrderThread, total_minor: int) -> OrderThread:
        return thread.from_buyer("payment_receipt", total_minor=total_minor, paid_ms=NOW_MS)

    def remit(thread: OrderThread, amount_minor: int) -> OrderThread:
        return thread.from_seller("confirm_remittance", amount_minor=amount_minor, paid_ms=NOW_MS)

    def repay(thread: OrderThread, amount_minor: int) -> OrderThread:
        return thread.from_buyer("confirm_repayment", amount_minor=amount_minor, paid_ms=NOW_MS)

    def refund(thread: OrderThread, amount_minor: int, **fields: str) -> OrderThread:
        return thread.from_seller("refund", amount_minor=amount_minor, method="collector", **fields)

    placed = place(ANNA[:20] + b"\x01")
    accepted = placed.from_buyer("confirm_funds").from_seller("accept", number="2027-00001")
    paid = receipt(accepted, TOTAL).from_seller("confirm_payment", amount_minor=TOTAL, payment_id="receipt:1")
    reduced = paid.from_seller("cancel", lines=[[1, 2]])
    paid_twice = paid.from_seller("confirm_payment", amount_minor=TOTAL).from_seller(
        "confirm_payment", amount_minor=1, currency="CHF"
    )
    by_member = place(ANNA).from_seller("accept", number="2027-00001")
    return [
        ("collected", "and acknowledged", paid, "ok"),
        ("receipt without a license", "an ordinary order", receipt(make_accepted(), 1), "invalid_transition"),
        ("receipt of a member", "only a guest has a collector", receipt(by_member, 1), "invalid_transition"),
        ("receipt too early", "before the acceptance", receipt(placed, 1), "invalid_transition"),
        (
            "receipt never accepted",
            "after a cancellation",
            receipt(placed.from_buyer("cancel"), 1),
            "invalid_transition",
        ),
        ("receipt above the total", "by a cent", receipt(accepted, TOTAL + 1), "limit_exceeded"),
        ("receipt after a cancellation", "the two have crossed", receipt(accepted.from_seller("cancel"), TOTAL), "ok"),
        ("receipt taken back", "although the order costs less", receipt(reduced, TOTAL - 1), "limit_exceeded"),
        ("refund through the collector", "of canceled goods", refund(reduced, 950), "ok"),
        ("refund reported", "by a receipt with the same total", receipt(refund(reduced, 950), TOTAL), "ok"),
        ("refund collected again", "the order needs it", receipt(refund(paid, 950), TOTAL + 950), "ok"),
        ("refund above the receipt", "by a cent", refund(paid_twice, TOTAL + 1), "limit_exceeded"),
        ("refund taken back", "the collector may have paid it", refund(refund(reduced, 950), -1), "limit_exceeded"),
        ("refund of uncollected francs", "none was collected", refund(paid_twice, 1, currency="CHF"), "limit_exceeded"),
        ("refund twice", "in cash first", refund(paid.from_seller("refund", amount_minor=TOTAL), 1), "limit_exceeded"),
        ("remitted and repaid", "each signs what they got", repay(remit(paid, TOTAL), 950), "ok"),
        ("remittance after a refund", "it was on its way", remit(refund(reduced, 950), TOTAL), "ok"),
        ("receipt denied", "by a reversal", paid.from_seller("confirm_payment", amount_minor=-1), "limit_exceeded"),
        ("remittance too high", "by a cent", remit(paid, TOTAL + 1), "limit_exceeded"),
        ("repayment too high", "nothing was remitted", repay(paid, 1), "limit_exceeded"),
    ]


def list_amendment_cases() -> list[tuple[str, str, OrderThread, str]]:
    """Return (name, description, thread, expected result). The order total is 15.00 + 9.50 + 5.90 = 30.40."""
    accepted = make_accepted()
    issued = {"issued_ms": NOW_MS}
    discount = {"changes": [{"line": 0, "price": {"unit_price_minor": 250, "allowance_minor": 50}}]}
    repricing = {"changes": [{"line": 0, "price": {"unit_price_minor": 240}}], "shipping": {"fee_minor": 490}}
    rye = FLOUR | {"sku": "RYE", "quantity": 2}
    proposed = accepted.from_seller("amend", changes=[{"line": 0, "quantity": 0}], additions=[rye], total_minor=2_040)
    consent = {"amendment": proposed.last_id}
    lapsed = proposed.from_buyer("cancel", lines=[[1, 1]])
    invoiced = accepted.from_seller("invoice", number="R1", **issued)
    refunded = invoiced.from_seller("amend", **discount, total_minor=2_740)
    refunded = refunded.from_seller("credit_note", number="G1", invoice="R1", **issued)
    canceled = refunded.from_buyer("cancel", lines=[[0, 2]]).from_seller(
        "credit_note", number="G2", invoice="R1", **issued
    )
    repriced = invoiced.from_seller("amend", **repricing, total_minor=2_880)
    repriced = repriced.from_seller("credit_note", number="G1", invoice="R1", **issued)
    cheese = make_quoted(lines=[FLOUR | {"quantity": "0.35", "unit_price_minor": 2_490, "weight_tolerance_bp": 1_000}])
    cheese = cheese.from_buyer("place_order", quote=cheese.last_id, shipping_method=1, total_minor=872)
    cheese = cheese.from_seller("accept", number="2027-00001")

    def weigh(thread: OrderThread, quantity: int | str, total_minor: int) -> OrderThread:
        return thread.from_seller("amend", changes=[{"line": 0, "quantity": quantity}], total_minor=total_minor)

    def spread(
        quantity: str, allowance_minor: int, total_minor: int, rise_minor: int = 0, **quote: bool
    ) -> OrderThread:
        """Reweigh 0.5 kg at 20.00 with 2.20 off, after the seller has weighed it at 0.45 kg if *quantity* is 0.5."""
        price = {"unit_price_minor": 2_000, "allowance_minor": 440}
        thread = make_quoted(lines=[FLOUR | price | {"quantity": "0.5", "weight_tolerance_bp": 1_000}], **quote)
        thread = thread.from_buyer("place_order", quote=thread.last_id, shipping_method=1, total_minor=780)
        thread = thread.from_seller("accept", number="2027-00001")
        if quantity == "0.5":
            thread = weigh(thread, "0.45", 702)
        price = {"unit_price_minor": 2_000 + rise_minor, "allowance_minor": allowance_minor}
        change = {"line": 0, "quantity": quantity, "price": price}
        return thread.from_seller("amend", changes=[change], total_minor=total_minor)

    fee = accepted.from_seller("amend", shipping={"fee_minor": 591}, total_minor=3_041)
    unknown = accepted.from_seller("amend", changes=[{"line": 2, "quantity": 1}], total_minor=0)
    exempt = {"changes": [{"line": 1, "tax": {"tax_category": "E", "tax_included": False}}]}
    voided = invoiced.from_seller(
        "credit_note", number="G1", invoice="R1", lines=[[0, 6], [1, 2]], includes_shipping=True, **issued
    )
    exempted = voided.from_seller("amend", **exempt, total_minor=2_888).from_seller("invoice", number="R2", **issued)
    raised = [
        {"line": 0, "price": {"unit_price_minor": 100}},
        {"line": 1, "tax": {"tax_bp": 2_000, "tax_included": False}},
    ]
    return [
        ("exempted", "voided, amended and invoiced again", exempted, "ok"),
        (
            "invoiced tax changed",
            "not voided",
            invoiced.from_seller("amend", **exempt, total_minor=2_888),
            "limit_exceeded",
        ),
        (
            "tax raised",
            "although the total falls",
            accepted.from_seller("amend", changes=raised, total_minor=2_148),
            "limit_exceeded",
        ),
        ("discounted", "applies at once", accepted.from_seller("amend", **discount, total_minor=2_740), "ok"),
        ("reweighed", "at the limit of the tolerance", weigh(cheese, "0.385", 959), "ok"),
        ("reweighed twice", "the tolerance does not compound", weigh(weigh(cheese, "0.385", 959), "0.386", 961), "ok"),
        ("fixed discount kept", "applies at once", spread("0.55", 400, 880, fixed_discount=True), "ok"),
        ("fixed discount reduced", "waits for consent", spread("0.55", 398, 881, fixed_discount=True), "ok"),
        ("fixed discount worn away", "waits for consent", spread("0.5", 396, 802, fixed_discount=True), "ok"),
        ("fixed discount, dearer", "waits for consent", spread("0.55", 400, 891, 20, fixed_discount=True), "ok"),
        ("discount not quoted as fixed", "waits for consent", spread("0.55", 400, 880), "ok"),
        ("higher shipping fee", "waits for consent", fee, "ok"),
        ("substitute proposed", "waits for consent, although it is cheaper", proposed, "ok"),
        ("substitute accepted", "by the buyer", proposed.from_buyer("accept_amendment", **consent), "ok"),
        ("substitute withdrawn", "by the seller", proposed.from_seller("reject_amendment", **consent), "ok"),
        ("discount credited", "after the invoice", refunded, "ok"),
        ("discounted goods credited", "less their allowance", canceled, "ok"),
        (
            "repriced after invoicing",
            "credited and invoiced again",
            repriced.from_seller("invoice", number="R2", **issued),
            "ok",
        ),
        ("amendment lapsed", "by a cancellation", lapsed.from_buyer("accept_amendment", **consent), "quote_mismatch"),
        ("wrong amended total", "a cent more", weigh(cheese, "0.385", 960), "total_mismatch"),
        ("shipped goods removed", "they must be returned", weigh(make_shipped(), 5, 2_790), "limit_exceeded"),
        ("unknown line amended", "there are two", unknown, "out_of_range"),
    ]


def list_remaining_cases() -> list[tuple[str, str, OrderThread, str]]:
    """Return cases as above, in which Anna gives up two of six bags of flour and wants to keep four."""
    quoted = make_quoted(accepts_remaining=True)
    placed = quoted.from_buyer("place_order", quote=quoted.last_id, shipping_method=0, total_minor=TOTAL)
    accepted = placed.from_seller("accept", number="2027-00001")
    reduced = accepted.from_seller("cancel", lines=[[0, 1]])
    shipped = accepted.from_seller("shipment", shipment=1, status="shipped", lines=[[0, 5]])
    returned = shipped.from_seller("receive_return", lines=[[0, 1]])

    def keep(thread: OrderThread, event: str = "cancel", **changes: Any) -> OrderThread:
        return thread.from_buyer(event, **{"lines": [[0, 2]], "remaining": [[0, 4]], **changes})

    by_seller = reduced.from_seller("cancel", lines=[[0, 2]], remaining=[[0, 4]])
    repeated = keep(accepted, lines=[[0, 1], [0, 1]], remaining=[[0, 6], [0, 5]])
    return [
        ("remaining after a reduction", "four are left", keep(reduced), "ok"),
        ("remaining above the rest", "one is left", keep(accepted.from_seller("cancel", lines=[[0, 5]])), "ok"),
        ("remaining below the shipped", "five are left", keep(shipped), "ok"),
        ("remaining in a withdrawal", "one is canceled, one to be returned", keep(shipped, "withdraw"), "ok"),
        ("remaining after a return", "no more is to be returned", keep(returned, "withdraw"), "ok"),
        ("remaining not quoted", "is ignored", keep(make_accepted(), remaining=[[0, 0]]), "ok"),
        ("remaining from the seller", "is ignored", by_seller, "ok"),
        ("remaining without lines", "is ignored", accepted.from_buyer("cancel", remaining=[[0, 4]]), "ok"),
        ("remaining before acceptance", "is ignored", keep(placed), "limit_exceeded"),
        ("remaining of another line", "than in lines", keep(accepted, remaining=[[1, 1]]), "out_of_range"),
        ("remaining of no line", "there are two", keep(accepted, lines=[[2, 1]], remaining=[[2, 1]]), "out_of_range"),
        ("remaining twice", "for one line", repeated, "out_of_range"),
    ]


def list_negotiation_cases() -> list[tuple[str, str, OrderThread, str]]:
    """Return (name, description, thread, expected result) for offers and requests for quotation."""
    offer = bytes(range(16))
    rfq = {"title": "Spring", "descriptions": ["6 kg flour"], "until_ms": NOW_MS}

    def request(sku: str = "#1", **fields: Any) -> OrderThread:
        return OrderThread().from_buyer("request_quote", items=[[sku, 6]], **fields)

    def answer(index: int) -> OrderThread:
        fields = {**QUOTE, "lines": [FLOUR], "offer": offer, "rfq_lines": [["FLOUR", index]]}
        return request(rfq=rfq).from_seller("quote", **fields)

    return [
        ("offer accepted", "the request names it", request("FLOUR", offer=offer), "ok"),
        ("short offer ID", "it has 16 bytes", request("FLOUR", offer=offer[1:]), "wrong_shape"),
        ("guest is emailed", "by their site", request("FLOUR", emails_buyer=True), "ok"),
        ("emails_buyer is a number", "it is a bool", request("FLOUR", emails_buyer=1), "wrong_shape"),
        ("site without email", "it asks the seller", request("FLOUR", emails_buyer=False, email_by_seller=True), "ok"),
        ("email_by_seller is a number", "it is a bool", request("FLOUR", email_by_seller=1), "wrong_shape"),
        ("request for quotation", "with a placeholder", request(rfq=rfq), "ok"),
        ("request for quotation without a title", "required", request(rfq={"descriptions": ["Rye"]}), "wrong_shape"),
        ("request for quotation answered", "the quote says which item", answer(0), "ok"),
        ("answer to item 1000", "the index ends at 999", answer(1_000), "out_of_range"),
    ]


def build_order_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, description: str, thread: OrderThread, expect: str = "ok") -> None:
        vectors.append(
            make_vector(name, description, "order", expect, letters=[message.hex() for message in thread.messages])
        )

    partial = [[0, 2]]
    invoice = {"number": "R1", "issued_ms": NOW_MS}
    add_case("requested", "the buyer requests a quote", make_requested())
    add_case("quoted", "with two shipping methods", make_quoted())
    add_case("quoted again", "the line quantities are reset", make_ordered().from_seller("quote", **QUOTE))
    deposit = FLOUR | {"title": "Deposit", "unit_price_minor": 25, "deposit": True}
    add_case("deposit first", "it follows no goods", make_quoted(lines=[deposit, FLOUR]), "out_of_range")
    no_shipping = [{"name": "none", "kind": "none", "fee_minor": 0}]
    digital = make_quoted(lines=[FLOUR | {"fulfillment": "digital"}], shipping_methods=no_shipping)
    digital = digital.from_buyer("place_order", quote=digital.last_id, shipping_method=0, total_minor=1_500)
    add_case("digital goods ordered", "without shipping", digital)
    add_case(
        "unknown fulfillment", "goods have none", make_quoted(lines=[FLOUR | {"fulfillment": "x"}]), "out_of_range"
    )
    untaxed = {"sku": "NUTS", "title": "Nuts", "quantity": "0.35", "unit_price_minor": 2_490}
    mixed = make_quoted(lines=[FLOUR, deposit, untaxed])
    mixed = mixed.from_buyer("place_order", quote=mixed.last_id, shipping_method=0, total_minor=1_500 + 150 + 872 + 590)
    mixed = mixed.from_seller("accept", number="2027-00001")
    add_case("deposit follows", "its goods are canceled", mixed.from_buyer("cancel", lines=[[0, 2], [2, "0.1"]]))
    add_case("deposit canceled", "without its goods", mixed.from_buyer("cancel", lines=[[1, 2]]), "out_of_range")
    delivered = mixed.from_seller("shipment", shipment=1, status="shipped")
    add_case("deposit returned", "empty containers", delivered.from_seller("receive_return", lines=[[1, 4]]))
    stated = [{"line": 2, "tax_bp": 1_900}]
    add_case("tax stated", "on the invoice", mixed.from_seller("invoice", **invoice, taxes=stated))
    restated = mixed.from_seller("invoice", **invoice, taxes=[{"line": 0, "tax_bp": 0}])
    add_case("tax restated", "the line already has one", restated, "out_of_range")
    for name, description, thread, expect in list_negotiation_cases():
        add_case(name, description, thread, expect)
    for name, description, collective, expect in (
        ("collective invoice", "it covers other orders too", {"total_minor": 2 * TOTAL}, "ok"),
        (
            "collective invoice elsewhere",
            "another message has the files",
            {"total_minor": TOTAL, "document": bytes(32)},
            "ok",
        ),
        ("collective invoice without a total", "required", {"document": bytes(32)}, "wrong_shape"),
    ):
        add_case(name, description, make_accepted().from_seller("invoice", **invoice, collective=collective), expect)
    add_case("ordered", "on the quote", make_ordered())
    add_case("accepted", "all", make_accepted())
    add_case("partly accepted", "one line, in part", make_accepted(lines=partial))
    add_case("rejected", "by the seller", make_ordered().from_seller("reject", reason="Sold out"))
    add_case("canceled before the quote", "before there was a quote", make_requested().from_buyer("cancel"))
    add_case("canceled", "nothing is owed", make_accepted().from_buyer("cancel", reason="Too late"))
    add_case("canceled in part", "by the seller", make_accepted().from_seller("cancel", lines=partial))
    add_case(
        "partly shipped",
        "the rest is still to be shipped",
        make_accepted().from_seller("shipment", shipment=1, status="shipped", lines=partial),
    )
    add_case("shipped", "everything in one shipment", make_shipped())
    add_case(
        "delivered",
        "as reported by the carrier",
        make_shipped().from_seller("shipment", shipment=1, status="delivered"),
    )
    add_case("received", "all", make_shipped().from_buyer("receive"))
    add_case("received in part", "two of six", make_shipped().from_buyer("receive", lines=partial, shipment=1))
    add_case("completed", "and received afterwards", make_shipped().from_seller("complete").from_buyer("receive"))
    add_case(
        "returned",
        "and received by the seller",
        make_shipped().from_buyer("request_return", lines=partial).from_seller("receive_return", lines=[[0, 1]]),
    )
    half_shipped = make_accepted().from_seller("shipment", shipment=1, status="shipped", lines=partial)
    add_case("withdrawn", "canceled as far as it has not shipped", half_shipped.from_buyer("withdraw"))
    add_case("withdrawn in part", "unshipped goods first", half_shipped.from_buyer("withdraw", lines=[[0, 5]]))
    add_case("withdrawn, too many", "limited to what is left", make_shipped().from_buyer("withdraw", lines=[[1, 9]]))
    add_case("legal texts", "named by the quote", make_quoted(legal=[["terms", "de", bytes(32)]]))
    add_case(
        "lost in transit",
        "everything counts as returned",
        make_shipped().from_seller("receive_return", lines=[[0, 6], [1, 2]]),
    )
    everything: dict[str, Any] = {"lines": [[0, 6], [1, 2]], "keep_shipping": True}
    add_case("shipping not kept", "the buyer's node cannot", make_shipped().from_seller("receive_return", **everything))
    capable = OrderThread().from_buyer("request_quote", items=[["FLOUR", 6], ["SOAP", 2]], named_taxes=True)
    capable = capable.from_seller("quote", **QUOTE)
    capable = capable.from_buyer("place_order", quote=capable.last_id, shipping_method=0, total_minor=TOTAL)
    capable = capable.from_seller("accept", number="2027-00001").from_seller("shipment", shipment=1, status="shipped")
    capable = capable.from_seller("invoice", **invoice).from_seller("receive_return", **everything)
    capable = capable.from_seller("credit_note", number="G1", issued_ms=NOW_MS, invoice="R1")
    add_case("shipping kept", "and not credited", capable)
    add_case(
        "dispute closed",
        "nothing is disputed or returning",
        make_shipped().from_buyer("request_return", lines=partial).from_buyer("close_dispute"),
    )
    paid = (
        make_accepted()
        .from_buyer("report_payment", amount_minor=TOTAL)
        .from_seller("confirm_payment", amount_minor=TOTAL)
    )
    add_case("paid", "reported and confirmed", paid)
    add_case(
        "payment on the buyer's bank statement",
        "only amount_minor counts toward the sums",
        make_accepted().from_buyer("report_payment", amount_minor=0, debited_minor=TOTAL, paid_ms=1, payment_id="b"),
    )
    add_case("payment corrected", "by a negative amount", paid.from_seller("confirm_payment", amount_minor=-500))
    add_case("paid, then canceled", "all is owed to the buyer", paid.from_buyer("cancel"))
    invoiced = make_accepted().from_seller("invoice", **invoice, account=ACCOUNT)
    add_case("invoiced", "all and the fee", invoiced)
    second_invoice = {"number": "R2", "issued_ms": NOW_MS}
    add_case(
        "two invoices",
        "the rest on the second",
        make_accepted().from_seller("invoice", **invoice, lines=partial).from_seller("invoice", **second_invoice),
    )
    credited = invoiced.from_buyer("cancel").from_seller("credit_note", number="G1", issued_ms=NOW_MS, invoice="R1")
    add_case("credited", "what was canceled", credited)
    add_case(
        "after an invalid event",
        "it is in the history",
        make_ordered().from_buyer("place_order").from_seller("accept", number="1"),
    )

    for case in list_amendment_cases() + list_collecting_cases() + list_remaining_cases():
        add_case(*case)

    def add_rejected(name: str, description: str, expect: str, thread: OrderThread) -> None:
        add_case(name, description, thread, expect)

    add_rejected("unknown event", "no event", "unknown_event", make_requested().from_seller("recite", text="O flour"))
    add_rejected("no event", "the key is missing", "unknown_event", make_requested().from_seller(None, text="O flour"))
    add_rejected("event is a list", "no text", "unknown_event", make_requested().from_seller(None, event=["comment"]))
    add_rejected("comment without text", "no text", "wrong_shape", make_requested().from_seller("comment"))
    add_rejected(
        "zero quantity", "at least one", "out_of_range", OrderThread().from_buyer("request_quote", items=[["FLOUR", 0]])
    )
    add_rejected("lowercase currency", "no currency", "wrong_shape", make_quoted(currency="eur"))
    by_seller = make_quoted().from_seller("place_order", quote=bytes(32), shipping_method=0, total_minor=0)
    add_rejected("the seller orders", "only the buyer can", "invalid_transition", by_seller)
    add_rejected(
        "accepted before it was ordered",
        "too early",
        "invalid_transition",
        make_quoted().from_seller("accept", number="1"),
    )
    add_rejected("canceled after shipping", "too late", "invalid_transition", make_shipped().from_buyer("cancel"))
    add_rejected(
        "quoted when it was accepted", "too late", "invalid_transition", make_accepted().from_seller("quote", **QUOTE)
    )
    add_rejected("an earlier quote", "not the latest", "quote_mismatch", make_ordered(quote=bytes(32)))
    add_rejected("wrong total", "a cent less", "total_mismatch", make_ordered(total_minor=TOTAL - 1))
    add_rejected("unknown shipping method", "there are two", "out_of_range", make_ordered(shipping_method=2))
    add_rejected(
        "total too high",
        "more than 10^15",
        "out_of_range",
        make_quoted(lines=[{**FLOUR, "unit_price_minor": 10**15 - 1}]),
    )
    francs = (
        make_ordered().from_buyer("report_payment", amount_minor=5).from_seller("quote", **{**QUOTE, "currency": "CHF"})
    )
    add_rejected("another currency", "after money was paid", "quote_mismatch", francs)
    add_rejected("more than was ordered", "seven of six", "limit_exceeded", make_accepted(lines=[[0, 7]]))
    add_rejected("a line twice", "two and two", "out_of_range", make_accepted(lines=partial * 2))
    add_rejected("a third line", "there are two", "out_of_range", make_accepted(lines=[[2, 1]]))
    add_rejected(
        "empty shipment",
        "everything is shipped",
        "limit_exceeded",
        make_shipped().from_seller("shipment", shipment=2, status="shipped"),
    )
    add_rejected(
        "skipped shipment number",
        "the next is 2",
        "out_of_range",
        make_shipped().from_seller("shipment", shipment=3, status="shipped"),
    )
    filled = make_shipped().from_seller("shipment", shipment=1, status="shipped", lines=partial)
    add_rejected("shipment contents changed", "they are fixed", "out_of_range", filled)
    add_rejected(
        "received before shipping", "nothing is in transit", "limit_exceeded", make_accepted().from_buyer("receive")
    )
    add_rejected(
        "received twice",
        "shipment 1",
        "out_of_range",
        make_shipped().from_buyer("receive", shipment=1).from_buyer("receive", shipment=1),
    )
    add_rejected(
        "invoiced twice", "nothing is left", "limit_exceeded", invoiced.from_seller("invoice", **second_invoice)
    )
    same_number = make_accepted().from_seller("invoice", **invoice, lines=partial).from_seller("invoice", **invoice)
    add_rejected("number used twice", "each once", "out_of_range", same_number)
    add_rejected(
        "credit without an invoice",
        "R9",
        "out_of_range",
        make_accepted().from_seller("credit_note", **invoice, invoice="R9"),
    )
    add_rejected(
        "refund before payment", "nothing", "limit_exceeded", make_accepted().from_seller("refund", amount_minor=1)
    )
    too_much = (
        make_ordered().from_buyer("report_payment", amount_minor=10**15).from_buyer("report_payment", amount_minor=1)
    )
    add_rejected(
        "negative payment total",
        "below zero",
        "out_of_range",
        make_accepted().from_buyer("report_payment", amount_minor=-1),
    )
    add_rejected("payment total too high", "10^15 in all", "out_of_range", too_much)
    methods = [{"name": "cash", "kind": "pickup"}, {"name": "transfer", "kind": "transfer", "account": ACCOUNT}]
    offered = make_quoted(payment_methods=methods, payment_reference="RF18539007547034", emails_payment_details=True)
    placement = {"quote": offered.last_id, "shipping_method": 0, "total_minor": TOTAL}
    add_case("quote lacks tax", "it changes no total", make_quoted(lacks_tax=True))
    add_case("payment method", "the second", offered.from_buyer("place_order", **placement, payment_method=1))
    add_rejected("no payment method", "one is required", "out_of_range", offered.from_buyer("place_order", **placement))
    add_rejected("unknown payment method", "the quote has none", "out_of_range", make_ordered(payment_method=0))
    cash = offered.from_buyer("place_order", **placement, payment_method=0)
    add_rejected("pay at pickup, but shipped", "the parties do not meet", "out_of_range", cash)
    once = make_accepted().from_seller("confirm_payment", amount_minor=500, payment_id="tx1")
    twice = once.from_seller("confirm_payment", amount_minor=500, payment_id="tx1")
    add_rejected("payment recorded twice", "the same payment ID", "out_of_range", twice)
    foreign = make_accepted().from_seller("confirm_payment", amount_minor=TOTAL, currency="CHF")
    add_case("paid in another currency", "everything is still due", foreign)
    excess = foreign.from_seller("refund", amount_minor=TOTAL + 1, currency="CHF")
    add_rejected("refund in another currency", "more than arrived", "out_of_range", excess)
    unquoted = make_requested().from_seller("confirm_payment", amount_minor=1)
    add_rejected("paid before the quote", "there is no currency", "out_of_range", unquoted)
    to_two = make_message(
        to=sorted([BERT, CLEO]), read=[0, 0], body={"event": "request_quote", "items": [["FLOUR", 1]]}
    )
    add_rejected(
        "two sellers",
        "an order has one seller",
        "not_a_party",
        OrderThread().append_message(to_two, "1 request to two sellers", ANNA),
    )
    by_cleo = make_message("cleo key 0", author=CLEO, to=[BERT], body={"event": "comment", "text": "For me too"})
    add_rejected(
        "third party",
        "not of this order",
        "not_a_party",
        make_quoted().append_message(by_cleo, "3 comment by a third party", CLEO),
    )

    def add_total(
        name: str, description: str, lines: list[dict[str, Any]], method: dict[str, Any] | None = None
    ) -> None:
        vectors.append(make_vector(name, description, "order_total", lines=lines, shipping_method=method))

    add_total("two rates", "and a fee", [FLOUR, SOAP], SHIPPING)
    add_total(
        "allowances", "limited to the line", [FLOUR | {"allowance_minor": "0.25"}, SOAP | {"allowance_minor": 999}]
    )
    gst = {"place": "CA", "name": "GST", "tax_bp": 500}
    pst = {"place": "CA-BC", "name": "PST", "tax_bp": 700, "exempts_shipping": True}
    texas = [{"place": "US-TX", "tax_bp": rate_bp, "combined": True} for rate_bp in (625, 200)]
    pencil = {"quantity": 1, "unit_price_minor": 110, "tax_included": False}
    marked_down = pencil | {"unit_price_minor": 10000, "markdown_minor": 1000, "tax_bp": 825}
    add_total("markdowns", "before tax, and limited to the line", [marked_down, SOAP | {"markdown_minor": 999}])
    canadian = [pencil | {"tax_bp": 500, "taxes": [gst]}, pencil | {"tax_bp": 1200, "taxes": [gst, pst]}]
    add_total("separate taxes", "each is rounded once", canadian)
    add_total("shipping exempt from one tax", "but not from the other", canadian, SHIPPING)
    add_total("combined taxes", "are rounded together", [pencil | {"unit_price_minor": 125, "taxes": texas}])
    add_total("unshipped line", "takes no share of the fee", [FLOUR, SOAP | {"unshipped": True}], SHIPPING)
    add_total("no rate", "no tax rate is stated", [{"quantity": 3, "unit_price_minor": 199}], PICKUP)
    add_total("half a cent", "rounds up", [{"quantity": 1, "unit_price_minor": 1, "tax_bp": 10_000}])
    tenths = {"quantity": 1, "unit_price_minor": 10, "tax_bp": 500, "tax_included": False}
    add_total("one rate, three lines", "rounded once", [tenths] * 3)

    add_total(
        "base quantity", "250 at 3.80 per 100", [{"quantity": 250, "unit_price_minor": 380, "base_quantity": 100}]
    )
    add_total("loose goods", "0.35 kg at 24.90", [{"quantity": "0.35", "unit_price_minor": 2_490, "tax_bp": 700}])
    add_total(
        "rounding amount", "no net amount gives it", [{"quantity": 1, "unit_price_minor": 11_903, "tax_bp": 1_900}]
    )
    exempt = {"quantity": 10_000, "unit_price_minor": "2.5210084", "tax_category": "AE", "tax_included": False}
    add_total(
        "net fee",
        "split over 8.875 % and reverse charge",
        [SOAP | {"tax_bp": "887.5"}, exempt],
        SHIPPING | {"tax_included": False},
    )
    gift = {"quantity": 1, "unit_price_minor": 2_000, "tax_category": "O"}
    add_total("fee beside category O", "the taxed goods take all of it", [SOAP, gift], SHIPPING)

    def add_split(name: str, description: str, **inputs: Any) -> None:
        vectors.append(make_vector(name, description, "order_split", **inputs))

    add_split("in proportion", "the remaining unit goes to the largest remainder", total=1_000, weights=[590, 490, 390])
    add_split("in equal parts", "the remaining unit goes to the first share", total=100, weights=[1, 1, 1])
    for name, description, bought, handed_out in (
        ("group buy with a surplus", "the organizer takes it", 36, [0, 0, 0]),
        ("short group buy", "everyone gets half", 12, [0, 0, 0]),
        ("short group buy, partly handed out", "the shortage falls on the others", 12, [0, 7, 0]),
    ):
        shares = {"requested": [6, 8, 10], "handed_out": handed_out}
        vectors.append(make_vector(name, description, "group_buy_split", "ok", cost=[bought, 6_100, 500], **shares))
    for name, description, milli in (
        ("heavier group buy", "requests rise in proportion", 8_600),
        ("much heavier group buy", "requests rise by the tolerance", 9_500),
    ):
        weights = {"ordered": 8, "delivered_milli": milli, "requested_milli": [0, 500, 7_500], "tolerance_bp": 1_000}
        vectors.append(make_vector(name, description, "group_buy_weights", "ok", **weights))
    return vectors + build_price_list_vectors() + build_billing_vectors() + build_share_fee_vectors()


def build_share_fee_vectors() -> list[Vector]:
    vectors = []
    for name, description, payer in (
        ("share without a fee payer", "it has no fee of its own", {}),
        ("share of a member's goods", "it has no fee of its own", {"fee_payer": bytes(20)}),
        ("share of an outside supplier's goods", "the organizer owes its fee", {"fee_payer": BERT[:20]}),
    ):
        thread = OrderThread().from_buyer("request_quote", items=[["FLOUR", 6], ["SOAP", 2]], group_buy="spring")
        thread = thread.from_seller("quote", **{**QUOTE, "fee_bp": 200, **payer})
        thread = thread.from_buyer("place_order", quote=thread.last_id, shipping_method=0, total_minor=TOTAL)
        thread = thread.from_seller("accept", number="2027-00001").from_seller("shipment", shipment=1, status="shipped")
        letters = [data.hex() for data in thread.from_buyer("receive").messages]
        vectors.append(make_vector(name, description, "share_fee", letters=letters))
    return vectors


def build_billing_vectors() -> list[Vector]:
    def ship(**quote_fields: bool) -> OrderThread:
        thread = make_quoted(**quote_fields)
        thread = thread.from_buyer("place_order", quote=thread.last_id, shipping_method=0, total_minor=TOTAL)
        thread = thread.from_seller("accept", number="2027-00001")
        return thread.from_seller("shipment", shipment=1, status="shipped", shipped_ms=NOW_MS)

    def dispute(thread: OrderThread) -> OrderThread:
        return thread.from_buyer("dispute", text="A bag is torn")

    shipped = ship(on_statement=True, binding_receipt=True)
    received = shipped.from_buyer("receive")
    partly_received = shipped.from_buyer("receive", lines=[[0, 1]]).from_seller("complete")
    overpaid = received.from_seller("confirm_payment", amount_minor=3 * TOTAL)
    cases = [
        ("shipped order", "it is not billed yet", shipped),
        ("received order", "its total is billed", received),
        ("dispute after a binding receipt", "the order stays billed", dispute(received)),
        (
            "dispute after another receipt",
            "billing is suspended",
            dispute(ship(on_statement=True).from_buyer("receive")),
        ),
        ("dispute after a partial receipt", "only the confirmed goods are billed", dispute(partly_received)),
        (
            "dispute after a partial receipt and a payment",
            "the payment counts toward the confirmed goods",
            dispute(partly_received.from_seller("confirm_payment", amount_minor=100)),
        ),
        (
            "dispute after a partial receipt and a return",
            "the return is taken from the unconfirmed goods",
            dispute(partly_received.from_seller("receive_return", lines=[[0, 1]])),
        ),
        ("dispute without a receipt", "nothing is billed", dispute(shipped.from_seller("complete"))),
        ("closed dispute", "billing resumes", dispute(partly_received).from_buyer("close_dispute")),
        ("overpaid order", "the excess is not credited", overpaid),
        (
            "overpaid order with a return",
            "the return is credited",
            overpaid.from_seller("receive_return", lines=[[0, 1]]),
        ),
    ]
    vectors = [
        make_vector(f"billing: {name}", description, "order_billing", letters=[data.hex() for data in thread.messages])
        for name, description, thread in cases
    ]
    day_ms = 86_400_000
    for name, description, thread, delay_ms in (
        ("a day in transit", "the stated time counts", received, day_ms),
        ("a late message", "its arrival counts", received, day_ms + 1),
        ("a late shipment", "the 14 days start on arrival", shipped, 20 * day_ms),
        ("late without a binding receipt", "the stated time counts", ship(on_statement=True), 20 * day_ms),
    ):
        letters = [data.hex() for data in thread.messages]
        arrivals = [NOW_MS] * (len(letters) - 1) + [NOW_MS + delay_ms]
        vectors.append(make_vector(f"billing: {name}", description, "billing_time", letters=letters, arrivals=arrivals))
    return vectors


def build_price_list_vectors() -> list[Vector]:
    line = ["PAN", 10, "899.5", 0, 0, NOW_MS, "K-1", "", "", False]
    head = {"part": 0, "customers": [BERT[:20], bytes(32)], "version": 1, "parts_revision": NOW_MS, "parts": 1}
    head |= {"currency": "EUR", "tax_included": False}

    def part(*lines: Any) -> dict[str, Any]:
        return {"part": 1, "lines": encode(list(lines))}

    def make(name: str, description: str, expect: str = "ok", content: Any = head, **changes: Any) -> Vector:
        subject = NOW_MS.to_bytes(8, "big") + bytes([content["part"]]) + b"Contract"
        thread = make_thread_id("price_list", ANNA[:20], BERT[:20], subject)
        fields = {"kind": "price_list", "thread": thread, "body": {"name": "Contract", "revision": NOW_MS, **content}}
        return make_vector(name, description, "price_list", expect, data=make_message(**fields | changes).hex())

    return [
        make("price list head", "for a member and a company"),
        make("price list withdrawal", "no customers", content=head | {"customers": [], "parts": 0}),
        make("price list head before its parts", "a later revision", "out_of_range", head | {"parts_revision": 2**53}),
        make("price list part", "a tier and a percentage", content=part(line, ["", 1, None, 500, *line[4:]])),
        make("price list part 26", "at most 25 parts", "out_of_range", part(line) | {"part": 26}),
        make("price list line with two amounts", "price or discount", "out_of_range", part([*line[:3], 1, *line[4:]])),
        make("price list with a number", "a line is a list", "wrong_shape", part(1)),
        make("price list in another thread", "it could delete an order", "not_a_party", thread=bytes(16)),
        make("price list as a reply", "it must start its thread", "not_a_party", number=1),
        make("price list for a guest", "seat 1", "not_a_party", to=[BERT[:20] + b"\x01"]),
        make("price list for two", "one recipient", "not_a_party", to=sorted([BERT, CLEO]), read=[0, 0]),
    ]
