"""The names under which a room's participants are shown.

The names in a room's log are whatever the inviting node wrote, so they prove nothing. Only the member in a party ID is
authenticated.
"""

from __future__ import annotations

from coopnode.common.confusables import clean_name
from coopnode.common.i18n import _
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomParticipant, is_visitor_party
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party


def list_names(tx: Transaction, context: NodeContext, room: GoalRoom, viewer: bytes) -> dict[bytes, str]:
    """Return each participant's name by party ID, as `get_full_name` does.

    The guests and staff of the *viewer*'s own node go by their name alone, unless it imitates another member's.
    """
    catalog = CatalogReader(tx, context)
    trading_names = context.get_trading_names(tx)
    own_id = get_party_member_id(viewer)
    names = {}
    for party, participant in room.participants.items():
        is_hosted = is_guest_party(party) and get_party_member_id(party) == own_id
        is_plain = is_hosted and trading_names.find_holder(participant.name, own_id) is None
        names[party] = participant.name if is_plain else get_full_name(catalog, participant)
    return names


def list_shown_names(tx: Transaction, context: NodeContext, room: GoalRoom, viewer: bytes) -> dict[bytes, str]:
    """Like `list_names`, but point out who is still in the room although their member has left the co-op."""
    coop = context.require_coop()
    names = list_names(tx, context, room, viewer)
    for party, participant in room.participants.items():
        if participant.is_active and coop.is_former_member(get_party_member_id(party)):
            names[party] = _("{name} (left the co-op)", name=names[party])
    return names


def get_full_name(catalog: CatalogReader, participant: RoomParticipant) -> str:
    """Return a member's trading name, or a person's name with that of the member who vouches for them."""
    member = catalog.get_member_name(get_party_member_id(participant.party))
    if not is_guest_party(participant.party):
        return member
    name = clean_name(participant.name)
    if is_visitor_party(participant.party):
        return _("{name} (guest via {member})", name=name, member=member)
    return _("{name} (staff of {member})", name=name, member=member)
