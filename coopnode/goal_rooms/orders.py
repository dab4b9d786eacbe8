"""Orders attached to a goal room, and the shopping list of what the room's tasks still need.

Only an order's title, number, total and status are shared. Other participants cannot read the order itself, so the node
of the participant who attached it posts its status changes.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.core import rpc
from coopnode.core.context import NodeContext
from coopnode.goal_rooms import notifications, parsing, service
from coopnode.goal_rooms.actions import RoomActor
from coopnode.goal_rooms.parsing import ActionInput, get_text, require_text
from coopnode.goal_rooms.rpc_schemas import GetRoomShoppingList, RoomShoppingList
from coopnode.goal_rooms.service import MEMBER_SEAT, LoadedRoom
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.goal_rooms.changes import ITEM_KEY_BYTES, ORDER, TASK, ChangeKind
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem
from coopnode.protocol.goal_rooms.visibility import get_active_members
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.cart import checkout
from coopnode.sales.orders import operations as order_operations
from coopnode.shopping import models as shopping_models
from coopnode.shopping.models import ShoppingList
from coopnode.storage import Transaction
from coopnode.storage.tables.goal_rooms import RoomOrderRow
from coopnode.storage.tables.orders import GUEST_SIDE, OrderFilter, OrderRow

log = logging.getLogger(__name__)
MAX_TITLE_BYTES = 500
MAX_ATTACHABLE_ORDERS = 20
"""Number of recent orders offered for attaching."""
VOID_STATUSES = frozenset({OrderStatus.REJECTED.value, OrderStatus.CANCELED.value})
"""Tasks whose order has one of these statuses still need their supplies."""


def link_orders(actor: RoomActor, form: ActionInput) -> list[dict[str, Any]]:
    """Attach the acting participant's orders to the goal room, optionally to one `task`.

    `order` has one order number, ID or cart link per line. An order that is already attached moves to the given task.
    """
    queries = require_text(form, "order", Message("Enter an order number or the link to your order."))
    order_rows = {
        order_row.thread_id: order_row
        for line in queries.splitlines()
        if line.strip()
        for order_row in _resolve_orders(actor, line.strip())
    }
    task_key = parsing.resolve_item(actor.room, get_text(form, "task"), TASK).key if get_text(form, "task") else None
    attached = {_get_value_by_author(item, "thread", item.author): item for item in actor.room.iter_items(ORDER)}
    changes = []
    for order_row in order_rows.values():
        existing = attached.get(order_row.thread_id)
        if existing is None:
            fields = {
                "seller": _get_seller_id(actor.context, order_row),
                "thread": order_row.thread_id,
                **_get_shared_fields(order_row),
            }
            key = actor.context.env.random_bytes(ITEM_KEY_BYTES)
            changes.append(_build_order_change(key, fields | ({} if task_key is None else {"task": task_key})))
        elif task_key is not None and existing.get("task") != task_key:
            changes.append(_build_order_change(existing.key, {"task": task_key}))
    if not changes:
        raise InvalidInputError("This order is already attached to the plan.")
    return changes


def get_room_shopping_list(tx: Transaction, context: NodeContext, request: GetRoomShoppingList) -> RoomShoppingList:
    """Return a shopping list of what open tasks need and no one has ordered."""
    room = service.resolve_room(tx, context, request.room, request.seat).room
    lines = list(iter_needed_lines(room))
    text = "\n".join(lines)
    return RoomShoppingList(
        room=room.room_id.hex(), title=room.title, text=text, lines=lines, path=build_list_path(text)
    )


def build_list_path(list_text: str) -> str:
    """Return the URL path that opens `list_text` on the shopping list page, or "" if the text is empty."""
    return f"/list#{shopping_models.encode_list_link(ShoppingList(list_text))}" if list_text else ""


def iter_needed_lines(room: GoalRoom) -> Iterator[str]:
    """Yield the shopping list lines of a goal room's open tasks that have no order attached."""
    ordered = {item.get("task") for item in room.iter_items(ORDER) if item.get("status") not in VOID_STATUSES}
    for task in room.iter_items(TASK):
        if task.get("status", "open") not in notifications.FINISHED_STATES and task.key not in ordered:
            yield from (line.strip() for line in task.get("supplies", "").split("\n") if line.strip())


def list_attachable_orders(tx: Transaction, catalog: CatalogReader, room: GoalRoom, party: bytes) -> Sequence[Json]:
    """Return the member's recent orders that can be attached to a goal room; none for a guest."""
    if party[-1] != MEMBER_SEAT:
        return []
    attached = {_get_value_by_author(item, "thread", party) for item in room.iter_items(ORDER)}
    buyers = get_active_members(room)
    bought = tx.orders.search(OrderFilter(OrderSide.BUYER), MAX_ATTACHABLE_ORDERS)
    sold = [
        order_row
        for order_row in tx.orders.search(OrderFilter(OrderSide.SELLER), MAX_ATTACHABLE_ORDERS)
        if order_row.member_id in buyers
    ]
    return [
        {
            "order": order_row.thread_id.hex(),
            "title": order_row.title,
            "number": order_row.number,
            "member_name": catalog.get_member_name(order_row.member_id),
            "status": order_row.status,
        }
        for order_row in sorted((*bought, *sold), key=lambda order_row: -order_row.created_at_ms)
        if order_row.thread_id not in attached and order_row.status not in VOID_STATUSES
    ][:MAX_ATTACHABLE_ORDERS]


# Status updates


def track_attached_orders(mailbox: MessageBox, loaded: LoadedRoom) -> None:
    """Remember which orders this node's participants attached to a goal room, to post status changes later."""
    room, context = loaded.room, mailbox.context
    attachments = []
    for item in (
        room.iter_items(ORDER) if room.outcome is None and not mailbox.tx.goal_rooms.is_removed(room.room_id) else ()
    ):
        thread_id, seat = _get_value_by_author(item, "thread", item.author), item.author[-1]
        if (
            get_party_member_id(item.author) == context.member_id
            and room.get_active_participant(item.author) is not None
            and thread_id is not None
        ):
            is_sold = _get_value_by_author(item, "seller", item.author) == context.member_id
            side = GUEST_SIDE if seat != MEMBER_SEAT else OrderSide.SELLER.value if is_sold else OrderSide.BUYER.value
            attachments.append(
                RoomOrderRow(
                    room.room_id,
                    item.key,
                    seat,
                    thread_id,
                    side,
                    _get_value_by_author(item, "status", item.author) or "",
                )
            )
    mailbox.tx.goal_rooms.set_linked_orders(room.room_id, attachments)


def post_order_updates(mailbox: MessageBox) -> None:
    """Post each status change of an order to the goal room that the order is attached to, once."""
    if not mailbox.can_auto_reply:  # After a restore, the updates may already have been posted.
        return
    for (room_id, seat), changed in groupby(
        mailbox.tx.goal_rooms.list_changed_orders(), key=lambda attachment: (attachment.room_id, attachment.seat)
    ):
        loaded, _ = service.load_room(mailbox.tx, room_id)
        order_rows = [
            (attachment.key, mailbox.tx.orders.get(attachment.thread_id, attachment.side)) for attachment in changed
        ]
        changes = [
            _build_order_change(key, _get_shared_fields(order_row))
            for key, order_row in order_rows
            if order_row is not None
        ]
        try:
            if loaded is not None:
                service.append_entry(mailbox, loaded, *changes, seat=seat)
        except (InvalidInputError, NodeError) as error:  # Unexpected, but it must not block message delivery.
            log.warning("Could not post order updates to room %s: %s", room_id.hex(), error)
            mailbox.tx.goal_rooms.unlink_orders(room_id, seat)


# Helpers


def _resolve_orders(actor: RoomActor, query: str) -> Sequence[OrderRow]:
    """Return the orders that match a number, ID or cart link and that the participant may attach to a goal room.

    Raises NotFoundError or InvalidInputError.
    """
    tx, is_guest = actor.tx, actor.party[-1] != MEMBER_SEAT
    token = query.rstrip("/").rpartition("/")[2]  # Users paste the whole URL.
    order_rows = [
        order_row
        for order_row in tx.orders.list_by_cart(checkout.hash_access_token(token))
        if (order_row.side == GUEST_SIDE) == is_guest
    ]
    if order_rows:
        return order_rows
    if is_guest:
        raise NotFoundError("No orders of yours were found for this link.")
    order_row = order_operations.find_order(tx, query, "")
    if order_row.side == OrderSide.SELLER and order_row.member_id not in get_active_members(actor.room):
        raise InvalidInputError("The order's buyer is not in this room, so it cannot be shared here.")
    return [order_row]


def _get_seller_id(context: NodeContext, order_row: OrderRow) -> bytes:
    return context.member_id if order_row.side == OrderSide.SELLER else order_row.member_id


def _get_shared_fields(order_row: OrderRow) -> dict[str, Any]:
    """Return the current values of the order fields that are shared with the room."""
    title = " ".join(order_row.title.split()).encode()[:MAX_TITLE_BYTES].decode(errors="ignore")
    fields = {
        "title": title or order_row.number or order_row.thread_id.hex()[:12],
        "number": order_row.number,
        "status": order_row.status,
    }
    return fields | (
        {"total_minor": order_row.total_minor, "currency": order_row.currency} if order_row.currency else {}
    )


def _build_order_change(key: bytes, fields: Mapping[str, Any]) -> dict[str, Any]:
    return {"type": ChangeKind.UPSERT, "kind": ORDER, "key": key, "set": dict(fields)}


def _get_value_by_author(item: RoomItem, name: str, author: bytes) -> Any:
    """Return the last value that *author* wrote to a field of a room item.

    Other participants' writes are ignored, since they could trick the node into leaking an order.
    """
    register = item.fields.get(name)
    values = [] if register is None else [write.value for write in register.writes if write.author == author]
    return values[-1] if values else None


OPERATIONS = (rpc.query(GetRoomShoppingList, get_room_shopping_list),)
