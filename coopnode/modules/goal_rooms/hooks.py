"""How goal rooms take part in the rest of the node."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import Erasure
from coopnode.shop.cart import business_orders
from coopnode.shop.orders import hooks as order_hooks


@guest_hooks.erase_personal_data.implement
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> dict[str, int]:
    """Erase the guests who entered the address."""
    guests = tx.table(GoalRoomTable).list_guests_with_email() if erasure.includes_guest_data else []
    guests = [guest for guest in guests if guest.email.casefold() == erasure.email.casefold()]
    for guest in guests:
        from coopnode.modules.goal_rooms.erasure import erase_guest  # Shops without rooms run this hook too.

        erase_guest(mailbox, guest.room_id, guest.seat)
    return {"rooms": len(guests)}


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Count the open rooms in which this member or one of its guests takes part."""
    rooms = tx.table(GoalRoomTable)
    count = len(
        {row.room_id for row in (*rooms.list_summaries(), *rooms.list_guest_summaries()) if row.status == "open"}
    )
    return [Message("Open goal rooms: {count}", count=count)] if count else []


@order_hooks.advance_order.implement
def advance_order(tx: Transaction, local: order_hooks.LocalOrder) -> bool:
    """Show the state of a sale in the room whose offer it accepts."""
    if local.side is OrderSide.SELLER and "offer" in (local.order.request or {}):
        from coopnode.modules.goal_rooms.offers import post_order_updates  # Few orders come from a room.

        post_order_updates(local.mailbox)
    return False


@state_hooks.revoke_user_secrets.implement
def revoke_user_secrets(tx: Transaction, context: NodeContext, username: str, lost: frozenset[Permission]) -> None:
    """Revoke the calendar's link, which release 0.3 also showed to readers, and the user's guests' links and offers."""
    if lost & {Permission.PURCHASING_READ, Permission.PURCHASING_WRITE}:
        from coopnode.modules.goal_rooms import calendar, guests, offers  # Every order loads this file.

        tx.meta.set(calendar.CALENDAR_TOKEN_KEY, None)
        guests.revoke_user_links(tx, context, username)
        offers.revoke_user_offers(tx, context, username)


@business_orders.business_user_removed.implement
def business_user_removed(tx: Transaction, context: NodeContext, removal: business_orders.BusinessUserRemoval) -> None:
    """Revoke a former user's links to the rooms in which their company has ordered."""
    if removal.requesters:
        from coopnode.modules.goal_rooms import guests  # Every order loads this file.

        guests.revoke_company_links(tx, context, removal)
