"""How goal rooms take part in the rest of the node."""

from __future__ import annotations

from coopnode.modules.goal_rooms.erasure import erase_guest
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.sales.guests import hooks as guest_hooks
from coopnode.sales.guests.hooks import Erasure
from coopnode.storage import Transaction


@guest_hooks.erase_personal_data.implement
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> dict[str, int]:
    """Erase the guests who entered the address."""
    guests = tx.table(GoalRoomTable).list_guests_with_email() if erasure.includes_guest_data else []
    guests = [guest for guest in guests if guest.email.casefold() == erasure.email.casefold()]
    for guest in guests:
        erase_guest(mailbox, guest.room_id, guest.seat)
    return {"rooms": len(guests)}
