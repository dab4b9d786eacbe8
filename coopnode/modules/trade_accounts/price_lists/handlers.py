"""Send price lists to their customers' home nodes, and activate those that arrive.

A home node gets the lines once for all its customers; a change of customers sends only a new head. Both sides keep the
latest messages, so a node that is restored from a backup gets them back like any direct message.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from functools import cache
from typing import Any

from coopnode.modules.trade_accounts.price_lists.contracts import load_audience
from coopnode.modules.trade_accounts.price_lists.tables import PriceListMessageRow, PriceListRow, PriceListTable
from coopnode.modules.trade_accounts.tables import TradeAccountRow
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, load_thread
from coopnode.node.state import destinations
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MIB
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, make_party_id
from coopnode.protocol.orders import price_lists
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.protocol.orders.price_lists import HEAD, PRICE_LIST

MAX_BYTES_PER_SELLER = 256 * MIB
"""Storage for one seller's messages, which is enough for about 60 lists of the maximum length."""
_PENDING_KEY = "price_lists_pending"
MessageBody = Mapping[str, Any]


class _ListChannel:
    """The stored messages about one price list, from its seller to one home node."""

    def __init__(self, mailbox: MessageBox, seller: bytes, home: bytes, name: str) -> None:
        self._mailbox = mailbox
        self._table = mailbox.tx.table(PriceListTable)
        self.seller = seller
        self.home = home
        self.name = name

    def list_messages(self) -> list[PriceListMessageRow]:
        return self._table.list_messages(self.seller, self.home, self.name)

    def load_head(self) -> MessageBody | None:
        """Return the head with the highest revision, or None."""
        heads = [message for message in self.list_messages() if message.part == HEAD]
        return self._load_body(heads[-1]) if heads else None

    def is_complete(self, head: MessageBody) -> bool:
        return set(_list_parts(head)) <= set(self.list_messages())

    def load_lines(self, head: MessageBody) -> list[PriceLine]:
        return [line for part in _list_parts(head) for line in price_lists.decode_part(self._load_body(part)["lines"])]

    def record(self, body: MessageBody) -> None:
        size = len(body.get("lines", b"")) + sum(map(len, body.get("customers", ()))) + 500
        position = PriceListMessageRow(body["revision"], body["part"])
        self._table.add_message(self.seller, self.home, self.name, position, size)

    def send(self, revision: int, part: int, fields: MessageBody) -> None:
        body = {"name": self.name, "revision": revision, "part": part, **fields}
        self.record(body)  # first, so that the handler can tell it from a message that a restore has recovered
        thread_id = self._get_thread_id(PriceListMessageRow(revision, part))
        self._mailbox.send(PRICE_LIST, body, thread_id=thread_id, to=[make_party_id(self.home)])

    def delete_superseded(self, head: MessageBody) -> None:
        """Delete the messages that the latest head makes obsolete. Parts of a later head may have overtaken it."""
        for message in self.list_messages():
            if message.revision < head["revision" if message.part == HEAD else "parts_revision"]:
                self._mailbox.tx.messages.delete_thread(self._get_thread_id(message))
                self._table.delete_message(self.seller, self.home, self.name, message)

    def _load_body(self, position: PriceListMessageRow) -> MessageBody:
        message = load_thread(self._mailbox.tx, self._get_thread_id(position)).first_message
        assert message is not None, "only stored messages are recorded"
        return message.body

    def _get_thread_id(self, position: PriceListMessageRow) -> bytes:
        return price_lists.compute_thread_id(self.seller, self.home, self.name, *position)


def _list_parts(head: MessageBody) -> list[PriceListMessageRow]:
    return [PriceListMessageRow(head["parts_revision"], part + 1) for part in range(head["parts"])]


# The seller


def send_changes(mailbox: MessageBox, name: str) -> None:
    """Bring every home node up to date with one of this member's lists, which may have been deleted.

    Raises NodeError if something must be sent and this node may not sign now.
    """
    tx = mailbox.tx
    own_id = mailbox.context.member_id
    row = tx.table(PriceListTable).get(own_id, name)
    customers_by_home = defaultdict(list)
    for customer_id, home in sorted(({} if row is None else load_audience(tx, own_id, row)).items()):
        customers_by_home[home].append(customer_id)
    encode_parts = cache(lambda list_id: price_lists.encode_parts(tx.table(PriceListTable).list_lines(list_id)))
    for home in sorted({*customers_by_home, *tx.table(PriceListTable).list_homes(own_id, name)} - {own_id}):
        if not mailbox.context.require_state().is_member(home):
            continue
        channel = _ListChannel(mailbox, own_id, home, name)
        customers = customers_by_home[home]
        last = channel.load_head()
        has_lines = row is not None and last is not None and bool(last["customers"]) and last["version"] == row.version
        if customers == (last["customers"] if last else []) and (has_lines or not customers):
            continue
        revision = max(mailbox.context.env.now_ms(), 0, *(known.revision + 1 for known in channel.list_messages()))
        if row is None or not customers:
            head = {**(last or {}), "parts_revision": revision, "parts": 0}
        elif has_lines:
            head = {**(last or {})}
        else:
            parts = encode_parts(row.list_id)
            for number, lines in enumerate(parts, 1):
                channel.send(revision, number, {"lines": lines})
            head = {"version": row.version, "currency": row.currency, "tax_included": row.tax_included}
            head |= {"parts_revision": revision, "parts": len(parts)}
        head |= {"revision": revision, "customers": customers}
        channel.send(revision, HEAD, head)
        channel.delete_superseded(head)


def handle_account_change(mailbox: MessageBox, account: TradeAccountRow, previous: TradeAccountRow | None) -> None:
    """Send or withdraw the lists of a customer whose trade account was approved, changed, suspended or moved."""
    if not mailbox.can_auto_reply:
        mailbox.tx.meta.set_int(_PENDING_KEY, 1)
        return
    named = mailbox.tx.table(PriceListTable).list_by_customer(account.customer_id)
    names = {row.name for row in named if row.seller == account.seller}
    for name in sorted({*names, account.price_list, previous.price_list if previous else ""} - {""}):
        send_changes(mailbox, name)


def _process_pending(mailbox: MessageBox) -> None:
    if mailbox.tx.meta.get_int(_PENDING_KEY) and mailbox.can_auto_reply:
        mailbox.tx.meta.set_int(_PENDING_KEY, 0)
        for row in mailbox.tx.table(PriceListTable).list_by_seller(mailbox.context.member_id):
            send_changes(mailbox, row.name)


def _recover_own_list(mailbox: MessageBox, channel: _ListChannel, head: MessageBody) -> None:
    """Apply a change that this seller made after the backup from which it has been restored."""
    table = mailbox.tx.table(PriceListTable)
    row = mailbox.tx.table(PriceListTable).get(channel.seller, channel.name)
    if head["customers"] and (row is None or row.version < head["version"]):
        row = _save_list(mailbox.tx, channel, head, head["version"])
    if row is not None:
        audience = load_audience(mailbox.tx, channel.seller, row)
        current = {customer_id for customer_id, home in audience.items() if home == channel.home}
        removed = current - set(head["customers"])
        added = set(head["customers"]) - current
        table.set_customers(row.list_id, (set(table.list_customers(row.list_id)) - removed) | added)


# The home node


def _validate_message(message: DirectMessage, first: DirectMessage | None) -> None:
    price_lists.check_price_list(message)
    if first is not None and first.kind != PRICE_LIST:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "this thread is not a price list")


def _admit_message(mailbox: MessageBox, message: DirectMessage) -> None:
    table = mailbox.tx.table(PriceListTable)
    # A head without parts can only free storage, unless its name is new.
    is_withdrawal = message.body.get("parts") == 0 and table.get(message.member_id, message.body["name"])
    if (
        message.member_id != mailbox.context.member_id
        and not is_withdrawal
        and table.get_message_bytes(message.member_id) > MAX_BYTES_PER_SELLER
    ):
        raise ProtocolError(RejectionReason.QUOTA, "the storage limit for this seller's price lists has been reached")


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Record a new head or part, and replace the list in one step once its latest head has all its parts."""
    message = load_thread(mailbox.tx, thread_id).first_message
    if message is None or message.kind != PRICE_LIST:
        return
    body = message.body
    channel = _ListChannel(mailbox, message.member_id, get_party_member_id(message.recipients[0]), body["name"])
    if (body["revision"], body["part"]) in channel.list_messages():
        return
    channel.record(body)
    if (head := channel.load_head()) is None:
        return
    channel.delete_superseded(head)
    if body["revision"] != head["revision" if body["part"] == HEAD else "parts_revision"]:
        return
    if channel.is_complete(head):
        apply = _recover_own_list if channel.seller == mailbox.context.member_id else _activate_list
        with destinations.review_if_suspect(mailbox.tx, mailbox.context, mailbox.context.env, thread_id):
            apply(mailbox, channel, head)


def _activate_list(mailbox: MessageBox, channel: _ListChannel, head: MessageBody) -> None:
    table = mailbox.tx.table(PriceListTable)
    row = mailbox.tx.table(PriceListTable).get(channel.seller, channel.name)
    if head["customers"]:
        if row is None or row.version != head["parts_revision"]:
            row = _save_list(mailbox.tx, channel, head, head["parts_revision"])
        table.set_customers(row.list_id, head["customers"])
    elif row is not None:
        table.delete(row.list_id)


def _save_list(tx: Transaction, channel: _ListChannel, head: MessageBody, version: int) -> PriceListRow:
    return tx.table(PriceListTable).save(
        channel.seller, channel.name, version, head["currency"], head["tax_included"], channel.load_lines(head)
    )


HANDLERS = {
    PRICE_LIST: MessageHandler(_validate_message, _handle_thread, _process_pending, lambda _: False, _admit_message)
}
