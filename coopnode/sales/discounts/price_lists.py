"""Send and receive confidential discounts for named members.

The latest price list between two members is the only copy of these discounts, on both nodes. A node that is restored
from a backup therefore gets them back from the other side like any direct message.
"""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.common.errors import InvalidInputError
from coopnode.p2p.messaging.handlers import MessageHandler
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.catalog.discounts import NAMED, DiscountRule
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_DIRECT_MESSAGE_BYTES
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, make_party_id
from coopnode.protocol.orders.price_lists import PRICE_LIST, check_price_list, compute_thread_id
from coopnode.storage import Transaction


def load_rules(tx: Transaction, seller: bytes, customer: bytes) -> list[DiscountRule]:
    """Return the discounts that one member grants another; none unless this node is one of the two."""
    return [{**rule, "audience": NAMED, "members": [customer]} for rule in _load(tx, seller, customer)[1]]


def send_rules(mailbox: MessageBox, customer: bytes, rules: Sequence[DiscountRule]) -> None:
    """Replace all discounts that this member grants a customer. Raises InvalidInputError."""
    seller, to = mailbox.context.member_id, make_party_id(customer)
    revision = max(mailbox.context.env.now_ms(), _load(mailbox.tx, seller, customer)[0] + 1)
    terms = [{name: value for name, value in rule.items() if name not in ("audience", "members")} for rule in rules]
    try:
        thread_id = compute_thread_id(make_party_id(seller), to, revision)
        mailbox.send(PRICE_LIST, {"revision": revision, "discounts": terms}, thread_id=thread_id, to=[to])
    except ProtocolError as error:
        raise InvalidInputError("Cannot publish: {detail}.", detail=error.detail, code=error.reason.value) from error


def _validate_message(message: DirectMessage, first: DirectMessage | None) -> None:
    check_price_list(message)
    if first is not None and first.kind != PRICE_LIST:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "this thread is not a price list")


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Keep the later of a new price list and the current one, and delete the other."""
    message = mailbox.load_thread(thread_id).first_message
    if message is None or message.kind != PRICE_LIST:
        return
    seller, customer = message.member_id, get_party_member_id(message.recipients[0])
    current, revision = _load(mailbox.tx, seller, customer)[0], message.body["revision"]
    if revision > current:
        mailbox.tx.meta.set(_get_key(seller, customer), encode([revision, message.body["discounts"]]))
    if current not in (-1, revision):
        superseded = compute_thread_id(message.author, message.recipients[0], min(current, revision))
        mailbox.tx.messages.delete_thread(superseded)


def _load(tx: Transaction, seller: bytes, customer: bytes) -> tuple[int, list[DiscountRule]]:
    """Return the revision of the current price list, or -1, and its discounts."""
    data = tx.meta.get(_get_key(seller, customer))
    revision, rules = (-1, []) if data is None else decode(data, MAX_DIRECT_MESSAGE_BYTES)
    return revision, rules


def _get_key(seller: bytes, customer: bytes) -> str:
    return f"price_list/{seller.hex()}/{customer.hex()}"


HANDLERS = {PRICE_LIST: MessageHandler(_validate_message, _handle_thread, lambda _: None, lambda _: False)}
