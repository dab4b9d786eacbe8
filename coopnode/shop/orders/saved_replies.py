"""Saved replies: templates for messages that a seller often sends to customers."""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_TEXT_BYTES
from coopnode.shop.notifications.tables.notifications import NotificationTable
from coopnode.shop.orders.rpc_schemas import (
    ListSavedReplies,
    OrderView,
    RemoveSavedReply,
    SavedReply,
    SavedReplyList,
    SetSavedReply,
)

MAX_SAVED_REPLIES = 100
MAX_REPLY_NAME_CHARS = 60


def list_saved_replies(tx: Transaction, _context: NodeContext, _: ListSavedReplies) -> SavedReplyList:
    """Return the seller's saved replies."""
    return SavedReplyList([SavedReply(name, text) for name, text in tx.table(NotificationTable).get_replies().items()])


def set_saved_reply(tx: Transaction, context: NodeContext, request: SetSavedReply) -> SavedReplyList:
    """Add or replace a saved reply. Raises InvalidInputError."""
    name = " ".join(request.name.split())
    text = request.text.strip()
    if not name or len(name) > MAX_REPLY_NAME_CHARS:
        raise InvalidInputError("Enter a name of at most {limit} characters.", limit=MAX_REPLY_NAME_CHARS)
    if not text or len(text.encode()) > MAX_TEXT_BYTES:
        raise InvalidInputError("The reply is empty or too long.")
    replies = tx.table(NotificationTable).get_replies()
    if name not in replies and len(replies) >= MAX_SAVED_REPLIES:
        raise InvalidInputError("You already have {limit} saved replies. Remove one first.", limit=MAX_SAVED_REPLIES)
    tx.table(NotificationTable).save_reply(name, text)
    return list_saved_replies(tx, context, ListSavedReplies())


def remove_saved_reply(tx: Transaction, context: NodeContext, request: RemoveSavedReply) -> SavedReplyList:
    """Delete a saved reply. Raises NotFoundError."""
    if not tx.table(NotificationTable).delete_reply(request.name):
        raise NotFoundError("There is no saved reply named '{name}'.", name=truncate_input(request.name))
    return list_saved_replies(tx, context, ListSavedReplies())


def render_saved_reply(text: str, order: OrderView) -> str:
    """Fill in a saved reply's placeholders."""
    values = {
        "{name}": order.customer.name or order.member_name,
        "{number}": order.number,
        "{total}": "" if order.total is None else order.total.text,
    }
    for placeholder, value in values.items():
        text = text.replace(placeholder, value)
    return text


OPERATIONS = (
    query(ListSavedReplies, list_saved_replies),
    mutation(SetSavedReply, set_saved_reply),
    mutation(RemoveSavedReply, remove_saved_reply),
)
