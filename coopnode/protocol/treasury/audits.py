"""Audits: deciding a disputed trade from the order messages that both members signed.

A treasurer asks both members for their copies. Either may lie by omission, so the copies are merged, and the sales are
derived from the result as the two nodes should have derived them. See protocol/spec/treasury.md, section 7.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import count, takewhile
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, MemberIdentity
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_DIRECT_MESSAGE_BYTES
from coopnode.protocol.messaging import envelopes, messages
from coopnode.protocol.messaging.messages import THREAD_ID_BYTES, DirectMessage, get_party_member_id
from coopnode.protocol.orders import commissions, reducer
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.treasury import sales, sales_reports
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.protocol.treasury.sales_reports import (
    MAX_MONTH,
    NO_ENTRY,
    AccountEntry,
    AccountKey,
    BilledAmounts,
    TradeKey,
)

AUDIT = "audit"
"""Kind of the messages in which a treasurer requests evidence and a member supplies it."""
RESPONSE_PERIOD_MS = 7 * DAY_MS
"""How long a member has to respond before the other member's evidence counts alone."""
MAX_PART_BYTES = 2**19
MAX_MESSAGES_PER_SIDE = 128
MAX_REQUESTED_THREADS = 40_000

_MEMBER = validation.binary(MEMBER_ID_BYTES)
_REQUEST_FIELDS = {
    "month": validation.integer(0, MAX_MONTH),
    "currency": records.validate_currency,
    "seller": _MEMBER,
    "buyer": _MEMBER,
    "threads": validation.array(validation.binary(THREAD_ID_BYTES), 0, MAX_REQUESTED_THREADS),
}
_RESPONSE_FIELDS = {"part": validation.blob(1, MAX_PART_BYTES), "last": validation.boolean}
_BYTES = validation.blob(1, MAX_DIRECT_MESSAGE_BYTES)
_EVIDENCE = validation.array(
    validation.tuple_of(("message", _BYTES), ("receipt", validation.nullable(_BYTES))), 0, 2**20
)
IdentityLookup = Callable[[bytes], MemberIdentity | None]


class EvidenceItem(Struct, frozen=True):
    """A message with a valid signature that one of the two members has presented."""

    message: DirectMessage
    presenter_id: bytes
    arrived_ms: int | None
    """The time on the recipient's receipt, if one came with it."""

    @property
    def has_receipt(self) -> bool:
        """Whether the recipient has signed for the message."""
        return self.arrived_ms is not None


def check_request(body: Mapping[str, Any]) -> None:
    """Validate a treasurer's request for evidence. Raises ProtocolError (wrong_shape, out_of_range)."""
    validation.check_fields(dict(body), _REQUEST_FIELDS, allow_extra=True)


def check_response(body: Mapping[str, Any]) -> None:
    """Validate one part of a member's response. Raises ProtocolError (wrong_shape, out_of_range)."""
    validation.check_fields(dict(body), _RESPONSE_FIELDS, allow_extra=True)


def encode_response(items: Iterable[tuple[bytes, bytes | None]]) -> list[dict[str, Any]]:
    """Return the message bodies that carry (signed message, receipt) pairs to the treasurer."""
    data = encode([list(item) for item in items])
    return [
        {"part": data[start : start + MAX_PART_BYTES], "last": start + MAX_PART_BYTES >= len(data)}
        for start in range(0, len(data), MAX_PART_BYTES)
    ]


def verify_responses(
    bodies: Iterable[Mapping[str, Any]],
    presenter_id: bytes,
    trade: TradeKey,
    coop_id: bytes,
    get_identity: IdentityLookup,
) -> list[EvidenceItem]:
    """Return the messages between the trade's members in one member's responses. Anything invalid is left out."""
    identities = {member_id: identity for member_id in trade[2:] if (identity := get_identity(member_id)) is not None}
    items = []
    parts = []
    for body in bodies:
        parts.append(body["part"])
        if not body["last"]:
            continue
        data = b"".join(parts)
        parts = []
        try:
            rows = decode(data, len(data))
            _EVIDENCE(rows, "evidence")
        except ProtocolError:
            continue
        for encoded, receipt in rows:
            try:
                items += _verify_item(encoded, receipt, presenter_id, coop_id, identities)
            except ProtocolError:
                continue
    return items


def _verify_item(
    encoded: bytes,
    receipt: bytes | None,
    presenter_id: bytes,
    coop_id: bytes,
    identities: Mapping[bytes, MemberIdentity],
) -> list[EvidenceItem]:
    message = messages.decode_direct_message(encoded)
    if sorted(map(get_party_member_id, message.parties)) != sorted(identities):
        return []
    messages.verify_direct_message(message, coop_id, identities[message.member_id])
    if receipt is None:
        return [EvidenceItem(message, presenter_id, None)]
    packet = envelopes.decode_packet(receipt)
    envelopes.verify_packet(packet, coop_id, identities[get_party_member_id(message.recipients[0])])
    has_receipt = packet.kind == envelopes.RECEIPT and packet.fields["message_id"] == message.message_id
    return [EvidenceItem(message, presenter_id, packet.fields["at_ms"] if has_receipt else None)]


def prove_trade(
    trade: TradeKey, evidence: Iterable[EvidenceItem], fee_at: Callable[[int], int], now_ms: int
) -> tuple[AccountEntry, AccountEntry]:
    """Return the entries that the seller and the buyer should have published for the sales that *evidence* proves."""
    threads: defaultdict[tuple[bytes, frozenset[bytes]], list[EvidenceItem]] = defaultdict(list)
    for item in evidence:
        threads[item.message.thread_id, item.message.parties].append(item)
    month, currency, seller, buyer = trade
    proven = [
        sale
        for items in threads.values()
        for sale in _derive_sales(_select_delivered(items), fee_at, now_ms, _select_arrivals(items, now_ms))
        if sale.seller == seller
    ]
    return (
        sales_reports.build_account(seller, proven).get(AccountKey(month, currency, buyer), NO_ENTRY),
        sales_reports.build_account(buyer, proven).get(AccountKey(month, currency, seller), NO_ENTRY),
    )


def _select_delivered(items: Sequence[EvidenceItem]) -> dict[bytes, list[DirectMessage]]:
    """Return each party's messages in one thread that demonstrably reached the other party, up to the first gap.

    Members can sign anything for the audit, so their own copy of their own message is the weakest evidence.
    """
    read_counts: defaultdict[bytes, int] = defaultdict(int)
    for item in items:
        recipient = item.message.recipients[0]
        read_counts[recipient] = max(read_counts[recipient], item.message.read_counts[0])
    selected: dict[bytes, dict[int, DirectMessage]] = {party: {} for party in items[0].message.parties}
    for item in sorted(items, key=lambda item: (item.presenter_id != item.message.member_id, item.has_receipt)):
        message = item.message
        if item.presenter_id != message.member_id or item.has_receipt or message.number < read_counts[message.author]:
            selected[message.author][message.number] = message
    return {
        party: [by_number[number] for number in takewhile(by_number.__contains__, count())]
        for party, by_number in sorted(selected.items())
    }


def _select_arrivals(items: Sequence[EvidenceItem], now_ms: int) -> sales.ArrivalTimes:
    """Return when each message arrived. The author's receipt wins, since the recipient can sign another at any time."""
    return {
        item.message.message_id: item.arrived_ms
        for item in sorted(items, key=lambda item: item.presenter_id == item.message.member_id)
        if item.arrived_ms is not None and item.arrived_ms <= now_ms + sales.MAX_CLOCK_LEAD_MS
    }


def _derive_sales(
    by_author: Mapping[bytes, Sequence[DirectMessage]],
    fee_at: Callable[[int], int],
    now_ms: int,
    arrivals: sales.ArrivalTimes,
) -> list[RecognizedSale]:
    first = next((sent[0] for sent in by_author.values() if sent and sent[0].starts_thread), None)
    if first is None:
        return []
    if first.kind == ORDER_MESSAGE_KIND:
        merged = messages.merge_messages(by_author[first.recipients[0]], by_author[first.author])
        order = reducer.reduce_order(merged or [first])
        return [
            *sales.derive_order_sales(first.thread_id, order, fee_at, now_ms, arrivals),
            *sales.derive_referral_sales(first.thread_id, order, now_ms, arrivals),
        ]
    reports = []
    for message in by_author[first.author]:
        try:
            commissions.check_commission(message.body, message.thread_id)
        except ProtocolError:
            continue
        reports.append(message)
    return sales.derive_commission_sales(first.thread_id, reports)


def apply_proof(
    reported: tuple[AccountEntry, AccountEntry], proven: tuple[AccountEntry, AccountEntry]
) -> tuple[AccountEntry, AccountEntry]:
    """Return the seller's and the buyer's entry for an audited trade, corrected by the result of `prove_trade`.

    Evidence can be incomplete, so what a member has admitted in their own report still counts.
    """
    seller_entry, buyer_entry = reported
    proven_sales, proven_purchases = proven
    is_admitted = seller_entry.sold.count and seller_entry.sold.fee_minor > proven_sales.sold.fee_minor
    sold = seller_entry.sold if is_admitted else proven_sales.sold
    claimed = seller_entry.billed_sales
    accepted = buyer_entry.billed_purchases
    shown = proven_sales.billed_sales
    billed = BilledAmounts(
        max(shown.charged_minor, min(claimed.charged_minor, accepted.charged_minor)),
        max(shown.credited_minor, min(claimed.credited_minor, accepted.credited_minor)),
    )
    shares_minor = max(seller_entry.group_buy_fees.sold_minor, proven_sales.group_buy_fees.sold_minor)
    seller_fees = replace(seller_entry.group_buy_fees, sold_minor=shares_minor)
    buyer_fees = replace(proven_purchases.group_buy_fees, sold_minor=buyer_entry.group_buy_fees.sold_minor)
    return (
        replace(
            seller_entry,
            sold=sold,
            billed_sales=billed,
            collected_sales=proven_sales.collected_sales,
            group_buy_fees=seller_fees,
        ),
        replace(
            buyer_entry,
            bought=proven_purchases.bought,
            billed_purchases=billed,
            collected_purchases=proven_purchases.collected_purchases,
            group_buy_fees=buyer_fees,
            guest_purchases=proven_purchases.guest_purchases,
        ),
    )
