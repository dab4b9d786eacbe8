"""Notices about standing orders. They name only the products that are missing."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common import i18n
from coopnode.common.i18n import _
from coopnode.common.money import format_money
from coopnode.modules.companies import users
from coopnode.modules.companies.tables import CompanyRole, CompanyTable
from coopnode.modules.standing_orders import models, views
from coopnode.modules.standing_orders.models import MEMBER, NoticeKind, StandingOrder
from coopnode.modules.standing_orders.tables import StandingOrderTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.procedure.schedule import format_moment
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.notifications import guest_email
from coopnode.shop.notifications.channels import OutgoingNotification
from coopnode.shop.notifications.tables.notifications import NotificationRow


def build_notification(
    tx: Transaction, context: NodeContext, notice: NotificationRow, url: str
) -> OutgoingNotification | None:
    """Return the notice for a standing order's owner, or None if it no longer applies."""
    row = tx.table(StandingOrderTable).get(notice.thread_id)
    kind = NoticeKind(notice.event_kind)
    standing = None if row is None else models.decode_standing_order(row)
    if standing is None or standing.is_paused != (kind is NoticeKind.PAUSED):
        return None
    is_member = standing.owner == MEMBER
    address = _find_address(tx, standing)
    if (kind is NoticeKind.UPCOMING and not standing.order_at_ms) or not (is_member or address):
        return None
    language = i18n.parse_locale(standing.request_fields.get("language", ""), i18n.get_locale())
    with i18n.use_locale(i18n.get_locale() if is_member else language):
        subject, *paragraphs = _write(tx, context, standing, kind)
        page_url = f"{url}/{'admin' if is_member else 'account'}/standing-orders#{standing.standing_id.hex()}"
        paragraphs.append(_("Skip, change, pause or end it here:"))
        text = "\n\n".join(paragraphs) + f" {page_url}"
        notification_id = f"{notice.notification_id}.{notice.thread_id.hex()}"
        body = {"id": notification_id, "kind": models.NOTIFICATION_SIDE, "event": kind.value, "text": text}
        notification = OutgoingNotification(notification_id, body, subject)
        return notification if is_member else guest_email.address_to_user(tx, context, notification, address, url)


def _find_address(tx: Transaction, standing: StandingOrder) -> str:
    """Return the owner's email address, or an administrator's if the owner has left the company."""
    owner = standing.owner
    if tx.table(CompanyTable).get(owner.account_id) is None:
        user = tx.table(BuyerUserTable).get(owner.user_id)
        return "" if user is None else user.email
    active = users.list_active_users(tx, owner.account_id)
    candidates = [row for row in active if row.user_id == owner.user_id and row.roles & CompanyRole.REQUESTER]
    candidates += [row for row in active if row.roles & CompanyRole.ADMINISTRATOR]
    return candidates[0].email if candidates else ""


def _write(tx: Transaction, context: NodeContext, standing: StandingOrder, kind: NoticeKind) -> Iterator[str]:
    """Yield the subject and then the paragraphs."""
    if kind is NoticeKind.PAUSED:
        yield _("Your standing order was paused")
        yield _("Nothing more will be ordered until you resume it.")
        yield i18n.translate_message(standing.problem or "")
        return
    if kind is NoticeKind.RESTORED:
        yield _("Please check your standing order")
        yield _(
            "This site was restored from a backup. If you changed or ended this standing order recently, do so again."
        )
        return
    if kind is NoticeKind.UNCONFIRMED:
        yield _("Please check your last order")
        yield _(
            "This site was restored from a backup and cannot tell whether your last order from {name} was placed."
            " It is now waiting in your orders. Cancel it if you already have a confirmation, and otherwise place it.",
            name=CatalogReader(tx, context).get_member_name(context.member_id),
        )
        return
    if kind is NoticeKind.REDUCED:
        yield _("Part of your standing order is out of stock")
        yield _(
            "You get less or none of: {titles}. Check the new total and shipping fee in your order.",
            titles=", ".join(standing.short_titles),
        )
        return
    view = views.build_view(tx, context, standing)
    ordered = [part for part in view.parts if not part.is_already_ordered and (part.late_order_ms or not part.holiday)]
    needs_consent = any(part.needs_consent for part in ordered)
    if not ordered:
        yield _("Your next order is skipped")
    else:
        yield _("Your standing order costs more") if needs_consent else _("Your next order is coming up")
    if not all(part.holiday for part in ordered):
        moment = format_moment(view.order_at_ms, view.time_zone)
        yield _("Your standing order will be placed on {moment}.", moment=moment)
    if standing.get_date_to_order(context.env.now_ms()) != standing.next_date:
        yield _("This site was offline and missed earlier dates, which will not be ordered.")
    for part in view.parts:
        if part.is_already_ordered:
            yield _(
                "You already have an order from {name} for {day}, so no second one will be placed.",
                name=part.member_name,
                day=i18n.format_day(part.delivery_date),
            )
            continue
        if part.holiday:
            yield part.holiday.describe(part.member_name).translate()
            if part.late_order_ms:
                moment = format_moment(part.late_order_ms, view.time_zone)
                yield _("Your order from {name} will be placed on {moment}.", name=part.member_name, moment=moment)
            else:
                yield _(
                    "Nothing will be ordered from {name} this time, unless you change the next order date.",
                    name=part.member_name,
                )
                continue
        agreed, current = (
            total and format_money(total.minor, total.currency) for total in (part.agreed_total, part.current_total)
        )
        if part.needs_consent:
            yield _(
                "Your total with {name} is now {new} instead of {old}.",
                name=part.member_name,
                old=agreed or "?",
                new=current,
            )
        elif current and part.is_day_available:
            details = ", ".join(filter(None, (current, i18n.format_day(part.delivery_date))))
            yield _("{label}: {value}", label=part.member_name, value=details)
        for item in part.items:
            if not item.is_available:
                yield _("{label}: {value}", label=item.title, value=_("not available as ordered"))
        if part.is_reduced and part.is_day_available:
            yield _("Items that are out of stock when it is ordered will be left out.")
        elif part.current_total and not any(item.is_available for item in part.items):
            yield _("Unless it is back in stock in time, you will get nothing from {name}.", name=part.member_name)
        elif not part.is_complete or not part.is_day_available:
            yield _(
                "{name} may not be able to supply it as usual. If so, you will be asked first.", name=part.member_name
            )
    if needs_consent:
        yield _("Nothing is ordered at a higher price until you agree.")
