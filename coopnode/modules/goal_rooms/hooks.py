"""How goal rooms take part in the rest of the node."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import Erasure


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
