"""A guest who is signed in accepts offers for their buyer account, or for their company.

Signing in has proved their email address, so they need no link to confirm.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.goal_rooms import offers, service
from coopnode.modules.goal_rooms.actions import RoomActor
from coopnode.modules.goal_rooms.parsing import get_line
from coopnode.modules.goal_rooms.tables import RoomGuestRow
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.goal_rooms.changes import OFFER
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.shop.buyers import order_history, saved_details
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.cart import business_orders
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.site import csrf
from coopnode.shop.users import admin_sessions

COMPANY_FIELD = "for_company"
"""Marks a form that was filled in for a company."""


class AccountForm(Struct, frozen=True):
    """What an account contributes to the form that accepts an offer."""

    session: BuyerSession
    csrf_token: str
    default_address: PostalAddress
    sites: list[tuple[str, str]]
    """Values and labels, as are `cost_centers`."""
    cost_centers: list[tuple[str, str]]


def build_form(tx: Transaction, session: BuyerSession) -> AccountForm:
    """Return the defaults and choices of a signed-in buyer."""
    saved = saved_details.list_addresses(tx, session.buying_account_id)
    centers = business_orders.list_cost_centers.run_until_result(tx, session.buying_account_id) or ()
    return AccountForm(
        session,
        admin_sessions.get_csrf_token(session.token),
        next(iter(saved.values()), PostalAddress()),
        [(str(key), f"{site.name}, {site.street}, {site.city}") for key, site in saved.items()],
        [(name, name) for name in centers],
    )


def list_unapproved_offers(tx: Transaction, context: NodeContext, guest: RoomGuestRow) -> dict[str, str]:
    """Return the paths of the buyer's purchases that await approval, by the key of the offer."""
    room = service.require_room(tx, context, guest.room_id, guest.seat).room
    if room.buyer != make_party_id(context.member_id, guest.seat):
        return {}
    paths = business_orders.list_unapproved_orders.run_until_result(tx)
    return {
        item.key.hex(): path
        for item in room.iter_goal_items(OFFER)
        if paths and (path := paths.get(offers.find_checkout(tx, context, room.room_id, item).thread_subject))
    }


def is_account_order(form: Mapping[str, str], session: BuyerSession | None) -> bool:
    """Return whether a form accepts an offer for an account, even if its session has ended since."""
    is_acceptance = form.get("action") == "accept_offer" and not form.get("confirmation")
    return is_acceptance and (session is not None or csrf.CSRF_FIELD in form)


def accept_offer(
    tx: Transaction, context: NodeContext, guest: RoomGuestRow, session: BuyerSession | None, form: Mapping[str, str]
) -> str | None:
    """Order an offer, or ask for approval. Return the path of a company's purchase. Raises NodeError."""
    if session is None or (COMPANY_FIELD in form) != (session.business is not None):
        raise NodeError("The form was invalid and nothing was changed. Reload the page and try again.", status=403)
    csrf.check_csrf_token(session.token, form)
    room = service.require_room(tx, context, guest.room_id, guest.seat).room
    actor = RoomActor(MessageBox(tx, context), room, make_party_id(context.member_id, guest.seat))
    form = {**form, "email": session.user.email}
    acceptance = offers.prepare_acceptance(actor, form, is_confirmed=True)
    if acceptance is None:
        return None
    if session.business is None:
        offers.place_order(actor, acceptance, offers.parse_customer(actor, form, acceptance.offer), is_confirmed=True)
        order_history.add_checkouts(tx, context, session.user, [acceptance.access_token])
        return None
    sites = {str(key): site for key, site in saved_details.list_addresses(tx, session.buying_account_id).items()}
    site = sites.get(get_line(form, "site"))
    if site is None and acceptance.offer.delivery is not None:
        raise InvalidInputError("Choose one of your company's delivery sites.")
    order = business_orders.BusinessOrder(
        acceptance.access_token,
        acceptance.draft,
        site,
        form.get("cost_center", ""),
        get_line(form, "purchase_order_number"),
    )
    return business_orders.submit_business_order.run_until_result(tx, context, session.user.user_id, order)
