"""Vectors for order events, order state and totals (protocol/spec/orders.md).

Many vectors start with the same messages, so each message is stored once, named after its event.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from coopnode.protocol.orders.models import compute_quote_total
from tests.conformance.vectors import builders
from tests.conformance.vectors.builders import NOW_MS, Vector, get_object_id, make_vector
from tests.conformance.vectors.messaging import ANNA, BERT, CLEO, make_message

FLOUR = {"sku": "FLOUR", "title": "Flour 1 kg", "packs": 6, "each_minor": 250, "tax_bp": 700}
SOAP = {"sku": "SOAP", "title": "Soap", "packs": 2, "each_minor": 399, "tax_bp": 1900, "tax_included": False}
SHIPPING = {"name": "parcel", "way": "send", "fee_minor": 590, "tax_bp": 1900}
PICKUP = {"name": "pick-up", "way": "fetch", "fee_minor": 0, "where": "Quay 1"}
QUOTE: dict[str, Any] = {
    "currency": "EUR",
    "lines": [FLOUR, SOAP],
    "delivery": [SHIPPING, PICKUP],
    "until_ms": NOW_MS + 86_400_000,
}
TOTAL = compute_quote_total(QUOTE, 0).total_minor
ACCOUNT = {"name": "Bert", "iban": "DE02120300000000202051"}


@dataclass(frozen=True)
class OrderThread:
    """The messages of an order that Anna places with Bert. Each has read all earlier ones."""

    messages: tuple[bytes, ...] = ()
    authors: tuple[bytes, ...] = ()

    def append_event(self, author: bytes, step: str | None, fields: dict[str, Any]) -> OrderThread:
        body = fields if step is None else {"step": step, **fields}
        by, other = ("anna key 0", BERT) if author == ANNA else ("bert key 0", ANNA)
        number, read = self.authors.count(author), [self.authors.count(other)]
        data = make_message(by, author=author, to=[other], number=number, read=read, body=body)
        return self.append_message(data, f"{len(self.messages) + 1} {step}", author)

    def append_message(self, data: bytes, name: str, author: bytes) -> OrderThread:
        while builders.SHARED.get(name, data.hex()) != data.hex():
            name += "'"
        builders.share_value(name, data.hex())
        return OrderThread((*self.messages, data), (*self.authors, author))

    def from_buyer(self, step: str | None, /, **fields: Any) -> OrderThread:
        return self.append_event(ANNA, step, fields)

    def from_seller(self, step: str | None, /, **fields: Any) -> OrderThread:
        return self.append_event(BERT, step, fields)

    @property
    def last_id(self) -> bytes:
        return get_object_id(self.messages[-1])


def make_requested() -> OrderThread:
    return OrderThread().from_buyer("ask", items=[["FLOUR", 6], ["SOAP", 2]], country="DE")


def make_quoted(**changes: Any) -> OrderThread:
    return make_requested().from_seller("quote", **{**QUOTE, **changes})


def make_ordered(**changes: Any) -> OrderThread:
    thread = make_quoted()
    return thread.from_buyer("order", **{"quote": thread.last_id, "delivery": 0, "total_minor": TOTAL, **changes})


def make_accepted(**changes: Any) -> OrderThread:
    return make_ordered().from_seller("accept", **{"number": "2027-00001", **changes})


def make_shipped() -> OrderThread:
    return make_accepted().from_seller("parcel", parcel=1, state="sent")


def build_order_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, description: str, thread: OrderThread, expect: str = "ok") -> None:
        vectors.append(
            make_vector(name, description, "order", expect, letters=[message.hex() for message in thread.messages])
        )

    partial = [[0, 2]]
    invoice = {"number": "R1", "issued_ms": NOW_MS}
    add_case("asked", "the buyer begins", make_requested())
    add_case("quoted", "with two ways of delivery", make_quoted())
    add_case("quoted again", "the counts restart", make_ordered().from_seller("quote", **QUOTE))
    add_case("ordered", "on the quote", make_ordered())
    add_case("accepted", "all", make_accepted())
    add_case("partly accepted", "one line, in part", make_accepted(lines=partial))
    add_case("refused", "the seller does not want to", make_ordered().from_seller("refuse", why="Sold out"))
    add_case("canceled at once", "before there was a quote", make_requested().from_buyer("cancel"))
    add_case("canceled", "nothing is owed", make_accepted().from_buyer("cancel", why="Too late"))
    add_case("canceled in part", "by the seller", make_accepted().from_seller("cancel", lines=partial))
    add_case(
        "part sent",
        "the rest is still to be sent",
        make_accepted().from_seller("parcel", parcel=1, state="sent", lines=partial),
    )
    add_case("sent", "all in one parcel", make_shipped())
    add_case("delivered", "the carrier says so", make_shipped().from_seller("parcel", parcel=1, state="delivered"))
    add_case("received", "all", make_shipped().from_buyer("receive"))
    add_case("received in part", "two of six", make_shipped().from_buyer("receive", lines=partial, parcel=1))
    add_case("completed", "and received afterwards", make_shipped().from_seller("complete").from_buyer("receive"))
    add_case(
        "returned",
        "and taken back",
        make_shipped().from_buyer("return", lines=partial).from_seller("take_back", lines=[[0, 1]]),
    )
    add_case("lost on its way", "all is taken back", make_shipped().from_seller("take_back", lines=[[0, 6], [1, 2]]))
    add_case(
        "content",
        "nothing is disputed or returning",
        make_shipped().from_buyer("return", lines=partial).from_buyer("settle"),
    )
    paid = make_accepted().from_buyer("pay", amount_minor=TOTAL).from_seller("paid", amount_minor=TOTAL)
    add_case("paid", "as both say", paid)
    add_case("paid, by mistake", "a part is taken back", paid.from_seller("paid", amount_minor=-500))
    add_case("paid, then canceled", "all is owed to the buyer", paid.from_buyer("cancel"))
    invoiced = make_accepted().from_seller("bill", **invoice, account=ACCOUNT)
    add_case("invoiced", "all and the fee", invoiced)
    second_invoice = {"number": "R2", "issued_ms": NOW_MS}
    add_case(
        "two invoices",
        "the rest on the second",
        make_accepted().from_seller("bill", **invoice, lines=partial).from_seller("bill", **second_invoice),
    )
    credited = invoiced.from_buyer("cancel").from_seller("credit", number="G1", issued_ms=NOW_MS, bill="R1")
    add_case("credited", "what was canceled", credited)
    add_case(
        "after a step that broke a rule",
        "it is in the history",
        make_ordered().from_buyer("order").from_seller("accept", number="1"),
    )

    def add_rejected(name: str, description: str, expect: str, thread: OrderThread) -> None:
        add_case(name, description, thread, expect)

    add_rejected("a poem", "no step", "unknown_step", make_requested().from_seller("recite", text="O flour"))
    add_rejected("no step", "nothing says which", "unknown_step", make_requested().from_seller(None, text="O flour"))
    add_rejected("a list of steps", "no text", "unknown_step", make_requested().from_seller(None, step=["say"]))
    add_rejected("nothing to say", "no text", "wrong_shape", make_requested().from_seller("say"))
    add_rejected("no packs", "at least one", "out_of_range", OrderThread().from_buyer("ask", items=[["FLOUR", 0]]))
    add_rejected("small letters", "no currency", "wrong_shape", make_quoted(currency="eur"))
    by_seller = make_quoted().from_seller("order", quote=bytes(32), delivery=0, total_minor=0)
    add_rejected("the seller orders", "not for it to say", "wrong_turn", by_seller)
    add_rejected(
        "accepted before it was ordered", "too early", "wrong_turn", make_quoted().from_seller("accept", number="1")
    )
    add_rejected("canceled when it is on its way", "too late", "wrong_turn", make_shipped().from_buyer("cancel"))
    add_rejected("quoted when it was accepted", "too late", "wrong_turn", make_accepted().from_seller("quote", **QUOTE))
    add_rejected("an earlier quote", "not the latest", "wrong_quote", make_ordered(quote=bytes(32)))
    add_rejected("another sum", "a cent less", "wrong_sum", make_ordered(total_minor=TOTAL - 1))
    add_rejected("a third way", "there are two", "out_of_range", make_ordered(delivery=2))
    add_rejected(
        "too dear", "more than 10^15", "out_of_range", make_quoted(lines=[{**FLOUR, "each_minor": 10**15 - 1}])
    )
    francs = make_ordered().from_buyer("pay", amount_minor=5).from_seller("quote", **{**QUOTE, "currency": "CHF"})
    add_rejected("another currency", "after money was paid", "wrong_quote", francs)
    add_rejected("more than was ordered", "seven of six", "too_much", make_accepted(lines=[[0, 7]]))
    add_rejected("a line twice", "two and two", "out_of_range", make_accepted(lines=partial * 2))
    add_rejected("a third line", "there are two", "out_of_range", make_accepted(lines=[[2, 1]]))
    add_rejected(
        "an empty parcel", "all is sent", "too_much", make_shipped().from_seller("parcel", parcel=2, state="sent")
    )
    add_rejected(
        "parcel 3", "the next is 2", "out_of_range", make_shipped().from_seller("parcel", parcel=3, state="sent")
    )
    filled = make_shipped().from_seller("parcel", parcel=1, state="sent", lines=partial)
    add_rejected("parcel filled again", "it was said", "out_of_range", filled)
    add_rejected(
        "received before it was sent", "nothing is on its way", "too_much", make_accepted().from_buyer("receive")
    )
    add_rejected(
        "received twice",
        "parcel 1",
        "out_of_range",
        make_shipped().from_buyer("receive", parcel=1).from_buyer("receive", parcel=1),
    )
    add_rejected("invoiced twice", "nothing is left", "too_much", invoiced.from_seller("bill", **second_invoice))
    same_number = make_accepted().from_seller("bill", **invoice, lines=partial).from_seller("bill", **invoice)
    add_rejected("number used twice", "each once", "out_of_range", same_number)
    add_rejected(
        "credit without an invoice", "R9", "out_of_range", make_accepted().from_seller("credit", **invoice, bill="R9")
    )
    add_rejected(
        "given back before it was paid", "nothing", "too_much", make_accepted().from_seller("refund", amount_minor=1)
    )
    too_much = make_ordered().from_buyer("pay", amount_minor=10**15).from_buyer("pay", amount_minor=1)
    add_rejected(
        "taken back twice", "less than nothing", "out_of_range", make_accepted().from_buyer("pay", amount_minor=-1)
    )
    add_rejected("paid more than there is", "10^15 in all", "out_of_range", too_much)
    to_two = make_message(to=sorted([BERT, CLEO]), read=[0, 0], body={"step": "ask", "items": [["FLOUR", 1]]})
    add_rejected(
        "two owners", "an order is with one", "not_a_party", OrderThread().append_message(to_two, "1 ask two", ANNA)
    )
    by_cleo = make_message("cleo key 0", author=CLEO, to=[BERT], body={"step": "say", "text": "For me too"})
    add_rejected(
        "someone else",
        "not of this order",
        "not_a_party",
        make_quoted().append_message(by_cleo, "3 say, another", CLEO),
    )

    def add_total(
        name: str, description: str, lines: list[dict[str, Any]], delivery: dict[str, Any] | None = None
    ) -> None:
        vectors.append(make_vector(name, description, "order_sum", lines=lines, delivery=delivery))

    add_total("two rates", "and a fee", [FLOUR, SOAP], SHIPPING)
    add_total("no rate", "nothing is said of tax", [{"packs": 3, "each_minor": 199}], PICKUP)
    add_total("half a cent", "goes up", [{"packs": 1, "each_minor": 1, "tax_bp": 10_000}])
    tenths = {"packs": 1, "each_minor": 10, "tax_bp": 500, "tax_included": False}
    add_total("one rate, three lines", "rounded once", [tenths] * 3)

    def add_split(name: str, description: str, **inputs: Any) -> None:
        vectors.append(make_vector(name, description, "order_split", **inputs))

    add_split("in proportion", "the unit left goes to the part that was cut most", total=1_000, weights=[590, 490, 390])
    add_split("in equal parts", "the unit left goes to the first", total=100, weights=[1, 1, 1])
    add_split(
        "by what each adds", "two neighbours, and one far away", costs=[0, 500, 500, 600, 900, 1_300, 1_300, 1_400]
    )
    return vectors
