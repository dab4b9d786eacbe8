"""Deciding a disputed trade from the evidence of two members, either of whom may lie."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec import structs

from coopnode.protocol.crypto import signing
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import envelopes
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import commissions
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury import audits
from coopnode.protocol.treasury.audits import EvidenceItem
from coopnode.protocol.treasury.sales_reports import NO_ENTRY, AccountEntry, BilledAmounts, SalesTotal
from tests.protocol.builders import COOP, derive_bytes, raises_rejection
from tests.protocol.order_harness import BUYER, SELLER, START_MS, OrderHarness

pytestmark = pytest.mark.quick


SELLER_ID = SELLER[:-1]
BUYER_ID = BUYER[:-1]
TRADE = (202701, "EUR", SELLER_ID, BUYER_ID)
ANVIL = {"sku": "anvil", "title": "Anvil", "quantity": 1, "unit_price_minor": 100_000}
PICKUP = {"name": "pickup", "kind": "pickup", "fee_minor": 0}


@pytest.fixture
def harness() -> OrderHarness:
    """Return a paid order of 1,000 EUR, which the seller cancels in the last message."""
    harness = OrderHarness()
    harness.place_order([ANVIL], PICKUP)
    harness.send(OrderSide.SELLER, "confirm_payment", amount_minor=100_000)
    harness.send(OrderSide.SELLER, "cancel")
    return harness


def present(presenter_id: bytes, messages: Iterable[DirectMessage], *, has_receipt: bool = False) -> list[EvidenceItem]:
    return [EvidenceItem(message, presenter_id, message.sent_at_ms if has_receipt else None) for message in messages]


def prove_fee(evidence: list[EvidenceItem]) -> int:
    return audits.prove_trade(TRADE, evidence, lambda _: 100, START_MS)[0].sold.fee_minor


def test_buyer_cannot_hide_a_delivered_cancellation(harness: OrderHarness) -> None:
    prefix = present(BUYER_ID, harness.messages[:-1])
    assert prove_fee(prefix) == 1_000
    assert prove_fee(prefix + present(SELLER_ID, harness.messages, has_receipt=True)) == 0


def test_seller_cannot_add_a_cancellation_that_was_never_delivered(harness: OrderHarness) -> None:
    assert prove_fee(present(BUYER_ID, harness.messages[:-1]) + present(SELLER_ID, harness.messages)) == 1_000


def test_seller_cannot_replace_a_message_that_the_buyer_holds(harness: OrderHarness) -> None:
    forged = structs.replace(harness.messages[1], body={"event": "reject", "reason": "never quoted"})
    assert prove_fee(present(BUYER_ID, harness.messages[:-1]) + present(SELLER_ID, [forged])) == 1_000


def test_one_members_messages_prove_nothing(harness: OrderHarness) -> None:
    for author in (BUYER, SELLER):
        own = [message for message in harness.messages if message.author == author]
        assert prove_fee(present(author[:-1], own, has_receipt=True)) == 0


def test_commission_reports_prove_the_sellers_debt(harness: OrderHarness) -> None:
    body = {"order": bytes(16), "number": "1", "storefront": "s", "currency": "EUR", "amount_minor": 90, "due": True}
    thread_id = commissions.derive_commission_thread_id(bytes(16), bytes(20), bytes(20))
    report = structs.replace(
        harness.messages[0], kind="commission", thread_id=thread_id, body=body | {"on_statement": True}
    )
    evidence = present(SELLER_ID, [report, structs.replace(report, number=1, body={})])
    assert audits.prove_trade(TRADE, evidence, lambda _: 0, START_MS)[1].billed_purchases == BilledAmounts(90, 0)


def test_only_signed_messages_between_the_two_members_are_evidence(harness: OrderHarness) -> None:
    def make_identity(side: OrderSide) -> Any:
        def verify(signed: Any, domain: str, coop_id: bytes, _epoch: int) -> None:
            if signing.sign_object(domain, coop_id, signed.body, derive_bytes(side)).to_bytes() != signed.to_bytes():
                raise ProtocolError(RejectionReason.BAD_SIGNATURE, "forged")

        return SimpleNamespace(verify=verify)

    def sign_receipt(message: DirectMessage, side: OrderSide) -> bytes:
        fields = {"message_id": message.message_id, "at_ms": 0}
        return envelopes.sign_packet(
            envelopes.RECEIPT,
            member_id=SELLER_ID,
            epoch=0,
            recipient_id=BUYER_ID,
            coop_id=COOP,
            seed=derive_bytes(side),
            **fields,
        ).signed.to_bytes()

    identities = {SELLER_ID: make_identity(OrderSide.SELLER), BUYER_ID: make_identity(OrderSide.BUYER)}
    request, quote = harness.messages[:2]
    encoded = request.signed.to_bytes()
    bodies = audits.encode_response(
        [
            (encoded, sign_receipt(request, OrderSide.SELLER)),
            (encoded, sign_receipt(quote, OrderSide.SELLER)),
            (encoded, None),
            (encoded, sign_receipt(request, OrderSide.BUYER)),
            (quote.signed.to_bytes().replace(b"Anvil", b"Angel"), None),
            (bytes(audits.MAX_PART_BYTES), None),
        ]
    )
    assert [body["last"] for body in bodies] == [False, True]
    bodies.append({"part": b"garbage", "last": True})
    evidence = audits.verify_responses(bodies, BUYER_ID, TRADE, COOP, identities.get)
    assert [(item.message, item.has_receipt) for item in evidence] == [
        (request, True),
        (request, False),
        (request, False),
    ]
    assert audits.verify_responses(bodies, BUYER_ID, (*TRADE[:3], bytes(20)), COOP, identities.get) == []


def test_admitted_and_agreed_amounts_survive_missing_evidence() -> None:
    sold = SalesTotal(1_000, 20, 1, bytes(32))
    reported = (
        AccountEntry(sold, billed_sales=BilledAmounts(1_190, 0)),
        AccountEntry(bought=replace(sold, fee_minor=10**9), billed_purchases=BilledAmounts(500, 300)),
    )
    assert audits.apply_proof(reported, (NO_ENTRY, NO_ENTRY)) == (
        AccountEntry(sold, billed_sales=BilledAmounts(500, 0)),
        AccountEntry(billed_purchases=BilledAmounts(500, 0)),
    )


def test_malformed_bodies_are_rejected() -> None:
    for check in (audits.check_request, audits.check_response):
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            check({})


@pytest.mark.parametrize(
    ("authors_day", "recipients_day", "is_january"),
    [(None, 20, False), (0, 20, True), (20, 0, False), (None, 99, True)],
)
def test_receipts_date_a_late_shipment(authors_day: int | None, recipients_day: int, is_january: bool) -> None:
    harness = OrderHarness()
    harness.place_order([ANVIL], PICKUP, quote_fields={"on_statement": True, "binding_receipt": True})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    evidence = present(SELLER_ID, harness.messages) + present(BUYER_ID, harness.messages)
    for presenter_id, day in ((SELLER_ID, authors_day), (BUYER_ID, recipients_day)):
        if day is not None:
            evidence.append(EvidenceItem(harness.messages[-1], presenter_id, START_MS + day * DAY_MS))
    january, _ = audits.prove_trade(TRADE, evidence, lambda _: 0, START_MS + 40 * DAY_MS)
    assert january.billed_sales.charged_minor == (100_000 if is_january else 0)
