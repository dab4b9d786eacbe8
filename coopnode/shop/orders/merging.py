"""Add the orders that another copy of this shop has and this one lacks.

An order is a thread of signed messages, so adding one means adding its messages and handling the thread again. The
other copy's stock has already been merged with the catalog, so its sales are recorded as deducted.
"""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.node.p2p.messaging.send_receive import BranchMessage, MessageBox, MessageThread, load_thread
from coopnode.node.runtime.backups import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.local_coop_state import load_all_keys
from coopnode.node.storage import Transaction
from coopnode.node.storage.row_copies import copy_message
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.orders import integration_events, numbering, replay, reservations
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables import order_rows
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.status import is_joint_payment, iter_events
from coopnode.shop.payments.views import list_transactions


@hooks.merge_orders.implement
def merge_orders(tx: Transaction, context: NodeContext, source: Transaction) -> list[bytes]:
    """Add the orders, events and links that only *source* has, and return the IDs of the orders that changed.

    Idempotent. Numbers used twice and orders that both copies changed go into the `fork_report`. Raises ProtocolError
    if a message is damaged or forged, and NodeError if this node may not sign.
    """
    changed = []
    with context.publish_together(tx):
        for thread_id in order_rows.list_threads_with_missing_messages(tx, source):
            if _merge_order(MessageBox(tx, context), MessageBox(source, context), thread_id):
                changed.append(thread_id)
                MessageBox(tx, context).dispatch(ORDER_MESSAGE_KIND, thread_id)
        # Just after a repair, an order may still lack the row that takes its link.
        for deferred in tx.table(OrderTable).list_deferred():
            MessageBox(tx, context).dispatch(ORDER_MESSAGE_KIND, deferred.thread_id)
        for thread_id in order_rows.link_checkouts(tx, source):
            changed.append(thread_id)
            MessageBox(tx, context).dispatch(ORDER_MESSAGE_KIND, thread_id)
    tx.post_commit.has_outgoing_messages |= bool(changed)
    return list(dict.fromkeys(changed))


def _merge_order(mailbox: MessageBox, source: MessageBox, thread_id: bytes) -> bool:
    """Add an order's missing messages without acting on them, and return whether there were any."""
    tx = mailbox.tx
    thread = load_thread(source.tx, thread_id)
    theirs = reduce_thread(thread)
    if theirs is None:
        return False
    missing = [event.message for event in theirs.history if not _has_message(tx, event.message)]
    if not missing:
        return False
    unaccepted = [message for message in missing if not _verify(mailbox, source.tx, message)]
    is_new = not tx.messages.list_thread(thread_id)
    if not _has_forked(tx, thread_id, theirs):
        for message in missing:
            copy_message(tx, source.tx, message.message_id)
        with mailbox.pause(thread_id):
            for message in unaccepted:
                _sign_again_if_undelivered(mailbox, message)
    elif _is_only_answered_twice(mailbox, source, thread_id, theirs):
        return False
    else:
        replay.report_changed_twice(tx, thread_id)
        standing = _list_only_ours(mailbox, source.tx, thread_id)
        if not _can_replay(mailbox, theirs, standing, missing):
            return False  # The other member's copy decides, and they send it by themselves.
        _replay_events(mailbox, source.tx, theirs, standing, missing)
    if is_new:
        order_rows.copy_order_rows(tx, source.tx, thread_id)
    if get_party_member_id(theirs.seller) == mailbox.context.member_id:
        if is_new:
            integration_events.announce_copied_sale(tx, mailbox.context, thread_id, theirs)
        else:
            reservations.record_as_deducted(tx, thread_id, _reduce_without(thread, missing), theirs)
        numbering.report_duplicates(tx, thread_id, theirs)
    return True


def _has_message(tx: Transaction, message: DirectMessage) -> bool:
    return replay.is_replayed(tx, message) or tx.messages.get(message.message_id) is not None


def _verify(mailbox: MessageBox, source: Transaction, message: DirectMessage) -> bool:
    """Return whether other members accept a message's signature. Raises ProtocolError if it is forged."""
    coop = mailbox.context.require_coop()
    if (identity := coop.get_identity(message.member_id)) is None:
        return True  # We may not know a newcomer yet.
    try:
        messages.verify_direct_message(message, coop.origin_id, identity)
    except ProtocolError:
        all_keys = load_all_keys(mailbox.tx, source, coop, message.member_id)
        messages.verify_direct_message(message, coop.origin_id, all_keys)
        return False
    return True


def _sign_again_if_undelivered(mailbox: MessageBox, message: DirectMessage) -> None:
    """Sign a copied message with our current key if another member still has to accept it."""
    own_id = mailbox.context.member_id
    others = set(map(get_party_member_id, message.recipients)) - {own_id}
    if message.member_id != own_id or all(_has_reached(mailbox.tx, [message], member_id) for member_id in others):
        return
    stored = mailbox.tx.messages.get(message.message_id)
    assert stored is not None, "it was just copied"
    mailbox.sign_again(message, stored.private, message.sent_at_ms)
    replay.mark_replayed(mailbox.tx, message)


def _has_forked(tx: Transaction, thread_id: bytes, theirs: OrderState) -> bool:
    """Return whether we hold a different message at the position of one of theirs."""
    return any(
        tx.messages.get_id_at(thread_id, message.author, message.number) not in (None, message.message_id)
        for message in (event.message for event in theirs.history)
    )


def _is_only_answered_twice(mailbox: MessageBox, source: MessageBox, thread_id: bytes, theirs: OrderState) -> bool:
    """Settle a sale that both copies have quoted or accepted, and return whether that leaves nothing to report.

    Two running copies fetch the same messages from a relay. The answers that reached the buyer stand.
    """
    tx = mailbox.tx
    buyer_id = get_party_member_id(theirs.buyer)
    if buyer_id == mailbox.context.member_id:
        return False
    their_thread = load_thread(source.tx, thread_id)
    our_messages = load_thread(tx, thread_id).by_author.get(theirs.seller, ())
    only_ours = [message for message in our_messages if not _has_message(source.tx, message)]
    only_theirs = [message for message in their_thread.by_author[theirs.seller] if not _has_message(tx, message)]
    if _has_reached(source.tx, only_theirs, buyer_id):
        return all(map(replay.is_automatic, only_ours))  # The buyer returns theirs, as after a restore.
    if _has_reached(tx, only_ours, buyer_id) and all(map(replay.is_automatic, only_theirs)):
        # Stock that both copies have deducted goes back on the shelf.
        reservations.record_as_deducted(tx, thread_id, _reduce_without(their_thread, only_theirs), theirs)
        for message in only_theirs:
            replay.mark_replayed(tx, message)
        mailbox.dispatch(ORDER_MESSAGE_KIND, thread_id)
        return True
    return not any(map(replay.should_resend, (*only_ours, *only_theirs)))


def _has_reached(tx: Transaction, sent: Sequence[DirectMessage], member_id: bytes) -> bool:
    return any(tx.messages.get_receipt(message.message_id, member_id) is not None for message in sent)


def _list_only_ours(mailbox: MessageBox, source: Transaction, thread_id: bytes) -> list[DirectMessage]:
    """Return the messages of an order that this member has written and *source* lacks."""
    return [
        message
        for author, sent in load_thread(mailbox.tx, thread_id).by_author.items()
        for message in sent
        if get_party_member_id(author) == mailbox.context.member_id and not _has_message(source, message)
    ]


def _can_replay(
    mailbox: MessageBox, theirs: OrderState, standing: Sequence[DirectMessage], missing: Sequence[DirectMessage]
) -> bool:
    """Return whether our branch is known to stand: no other member is a party, or they have accepted it."""
    own_id = mailbox.context.member_id
    others = {get_party_member_id(theirs.buyer), get_party_member_id(theirs.seller)} - {own_id}
    return all(message.member_id == own_id for message in missing) and all(
        _has_reached(mailbox.tx, standing[:1], member_id) for member_id in others
    )


def _replay_events(
    mailbox: MessageBox,
    source: Transaction,
    theirs: OrderState,
    standing: Sequence[DirectMessage],
    missing: Sequence[DirectMessage],
) -> None:
    """Sign the other copy's events again after ours."""
    if get_party_member_id(theirs.seller) == mailbox.context.member_id:
        numbering.advance_counters(mailbox.tx, theirs)  # for a credit note that the replay may issue
    rebuilt_ids = _find_rebuilt_transactions(mailbox.tx, theirs)
    branch = []
    for message in missing:
        stored = source.messages.get(message.message_id)
        if stored is not None and message.message_id not in rebuilt_ids:
            branch.append(BranchMessage(message, messages.decode_private_part(message, stored.private)))
    if branch:
        thread_id = branch[0].message.thread_id
        mailbox.paused_threads.add(thread_id)
        replay.join_branches(mailbox, standing, branch)
    for message in missing:
        replay.mark_replayed(mailbox.tx, message)


def _find_rebuilt_transactions(tx: Transaction, theirs: OrderState) -> set[bytes]:
    """Return the IDs of a joint payment's payments and refunds that either copy has recovered from the receipts."""
    ours = reduce_thread(load_thread(tx, theirs.history[0].message.thread_id))
    if ours is None or not is_joint_payment(theirs):
        return set()
    unmatched = list(list_transactions(ours))
    message_ids = set()
    events = iter_events(theirs, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
    for transaction, event in zip(list_transactions(theirs), events, strict=True):
        if transaction in unmatched:
            unmatched.remove(transaction)
            message_ids.add(event.message.message_id)
    return message_ids


def _reduce_without(thread: MessageThread, left_out: Sequence[DirectMessage]) -> OrderState | None:
    return reduce_thread(thread.without({message.message_id for message in left_out}))
