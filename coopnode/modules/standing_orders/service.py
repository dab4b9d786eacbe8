"""Send each standing order's notices and orders when they are due.

An order is identified by its date, not by a time, so no clock change can repeat it. Its access token and thread IDs are
derived from that date. A node that has forgotten an order by restoring a backup therefore addresses the same threads
again, and each seller keeps the one order that they have. If the seller is this node's own member, no copy survives, so
the buyer is asked.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from datetime import date
from functools import partial

import msgspec

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.modules.companies import service as purchases
from coopnode.modules.companies import users
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, PurchaseRow
from coopnode.modules.standing_orders import models, views
from coopnode.modules.standing_orders.models import MEMBER, NoticeKind, Outcome, PostponedOrder, StandingOrder
from coopnode.modules.standing_orders.tables import StandingOrderRow, StandingOrderTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime.module_services import ModuleService
from coopnode.node.runtime.periodic_tasks import IDLE_INTERVAL_S
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.isolation import set_aside
from coopnode.node.state.jobs import JobKind, in_transaction
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.state.supervision import repeat, report_progress
from coopnode.node.storage import StorageError, Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.messaging.messages import decode_direct_message
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import sum_by_sku
from coopnode.shop.buyers import order_history
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.orders.buyer_automation import MEMBER_SEAT

MAX_STANDING_ORDERS_PER_RUN = 100


class StandingOrderService(ModuleService[NodeHost]):
    """Runs the scheduler."""

    def start(self) -> None:
        """Look for due standing orders at regular intervals."""
        self.node.start_task("standing orders", repeat(IDLE_INTERVAL_S, partial(run_standing_orders, self.node)))


async def run_standing_orders(host: NodeHost) -> None:
    """Send the standing orders' due notices and orders, each in a transaction of its own."""
    context = host.context

    def list_due(tx: Transaction) -> list[bytes]:
        restored_ms = tx.meta.get_int(RESTORED_AT_KEY)
        return tx.table(StandingOrderTable).list_due(context.env.now_ms(), restored_ms, MAX_STANDING_ORDERS_PER_RUN)

    for standing_id in await host.read(list_due):
        await process_standing_order(host, standing_id)
        report_progress()


async def process_standing_order(host: NodeHost, standing_id: bytes) -> None:
    """Advance a standing order, pause it if it cannot be ordered, or else set it aside. Raises StorageError."""
    context = host.context
    try:
        try:
            await host.run_action(partial(advance_standing_order, context=context, standing_id=standing_id))
        except NodeError as error:
            if error.status != 503:  # "service unavailable" passes by itself
                await host.run_action(
                    partial(pause_standing_order, context=context, standing_id=standing_id, problem=error.message)
                )
    except StorageError:
        raise
    except Exception as error:
        await host.write(_set_aside, context, standing_id, error)


def advance_standing_order(tx: Transaction, context: NodeContext, standing_id: bytes) -> None:
    """Send a standing order's notice or order, if one is due. Safe to call at any time.

    Raises:
        NodeError: It cannot be ordered. The caller must roll back and call `pause_standing_order`.
    """
    row = tx.table(StandingOrderTable).get(standing_id)
    now_ms = context.env.now_ms()
    is_ready = context.is_member and MessageBox(tx, context).can_auto_reply
    if row is None or row.wake_at_ms is None or not is_ready:
        return
    standing = models.decode_standing_order(row)
    _check_owner(tx, context, standing)
    if row.restored_ms != tx.meta.get_int(RESTORED_AT_KEY):  # the user may have skipped or ended it since the backup
        standing.order_at_ms = 0
        standing.drop_postponed()
        models.queue_notice(tx, context, standing, NoticeKind.RESTORED)
    _order_postponed(tx, context, standing)
    latest = standing.get_date_to_order(now_ms)
    latest_ms = standing.get_order_time_ms(latest)
    if standing.order_at_ms > max(latest_ms, now_ms + models.MIN_NOTICE_MS):  # the clock was ahead
        standing.order_at_ms = 0
    if standing.order_at_ms < latest_ms:  # the notice was about an earlier date
        standing.order_at_ms = 0
    is_due = 0 < standing.order_at_ms <= now_ms
    while standing.next_date <= latest:
        if (was_sent := _was_sent(tx, context, standing)) or (is_due and standing.next_date == latest):
            drafts = _list_open_drafts(tx, context, standing)
            if not was_sent:
                short = {
                    draft.seller
                    for draft in drafts
                    if _await_stock(tx, context, standing, draft.seller, standing.next_date)
                }
                drafts = [draft for draft in drafts if draft.seller not in short]
            if drafts:
                _order(tx, context, standing, drafts, was_sent=was_sent)
            day = standing.next_date
            left_out = [] if was_sent else [draft for draft in standing.drafts if draft not in drafts]
            closed = [
                draft.seller for draft in left_out if not views.is_already_ordered(tx, context, standing, draft, day)
            ]
            postponed = [_postpone(tx, context, standing, seller, day) for seller in dict.fromkeys(closed)]
            standing.postponed = [*standing.postponed, *filter(None, postponed)]
            is_ordered = drafts or was_sent or any(postponed)
            standing.advance(Outcome.ORDERED if is_ordered else Outcome.SKIPPED)
            if is_ordered and not all(postponed):
                standing.mark_left_out(day)
        elif is_due:
            standing.advance(Outcome.MISSED)
        else:
            break
    if not standing.order_at_ms and now_ms >= standing.scheduled_ms - models.NOTICE_LEAD_MS:
        order_ms = standing.get_order_time_ms(standing.get_date_to_order(now_ms))
        standing.order_at_ms = max(order_ms, _get_end_of_notice_ms(tx, context, standing))
        models.queue_notice(tx, context, standing, NoticeKind.UPCOMING)
    models.save_standing_order(tx, context, standing)


def _get_end_of_notice_ms(tx: Transaction, context: NodeContext, standing: StandingOrder) -> int:
    """Return until when an order waits after a notice sent now: at most halfway to a seller's cut-off."""
    now_ms = context.env.now_ms()
    day = standing.get_date_to_order(now_ms)
    wait_ms = models.MIN_NOTICE_MS
    for draft in standing.drafts:
        schedule = views.find_schedule(tx, context, draft)
        if schedule and (wanted := standing.get_delivery_date(draft, day, schedule)):
            left_ms = schedule.get_cutoff_ms(date.fromisoformat(wanted)) - now_ms
            if left_ms > 0:
                wait_ms = min(wait_ms, left_ms // 2)
    return now_ms + wait_ms


def pause_standing_order(tx: Transaction, context: NodeContext, standing_id: bytes, problem: Message) -> None:
    """Pause a standing order that cannot be ordered, and tell its owner why."""
    if (row := tx.table(StandingOrderTable).get(standing_id)) is not None:
        standing = models.decode_standing_order(row)
        standing.pause()
        standing.problem = problem
        models.save_standing_order(tx, context, standing)
        models.queue_notice(tx, context, standing, NoticeKind.PAUSED)


@purchases.purchase_declined.implement
def purchase_declined(tx: Transaction, context: NodeContext, purchase: PurchaseRow) -> None:
    """Pause the standing order that began with this request. Declining a later request only skips its date."""
    problem = Message("Its first order was rejected or withdrawn.")
    pause_standing_order(tx, context, models.get_standing_id(purchase.cart_id), problem)


def _set_aside(tx: Transaction, context: NodeContext, standing_id: bytes, error: Exception) -> None:
    row = tx.table(StandingOrderTable).get(standing_id)
    if row is not None and set_aside(tx, STANDING_ORDER_JOB.name, standing_id.hex(), error, context.env.now_ms()):
        tx.table(StandingOrderTable).save(replace(row, wake_at_ms=None))


def _find_set_aside(tx: Transaction, job: JobRow) -> StandingOrderRow | None:
    """Return the job's standing order, unless its owner has since changed, paused or ended it."""
    row = tx.table(StandingOrderTable).get(bytes.fromhex(job.key))
    return row if row and row.wake_at_ms is None and not models.decode_standing_order(row).is_paused else None


def _retry(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    if row := _find_set_aside(tx, job):
        tx.table(StandingOrderTable).save(replace(row, wake_at_ms=context.env.now_ms()))


def _discard(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    with suppress(msgspec.DecodeError):  # an unreadable one has no owner to tell
        if row := _find_set_aside(tx, job):
            problem = Message("It could not be processed because of a technical problem. Resume it to try again.")
            pause_standing_order(tx, context, row.standing_id, problem)


STANDING_ORDER_JOB = JobKind(
    "standing_order", Message("Place a standing order"), run=in_transaction(_retry), discard=_discard
)
JOB_KINDS = (STANDING_ORDER_JOB,)


def _check_owner(tx: Transaction, context: NodeContext, standing: StandingOrder) -> None:
    owner = standing.owner
    if tx.table(CompanyTable).get(owner.account_id) is not None:
        access = users.find_access(tx, owner.user_id)
        if not (access and access.company.account_id == owner.account_id and access.has_role(CompanyRole.REQUESTER)):
            raise NodeError(
                "Its user can no longer order for the company. An administrator can take it over by resuming it."
            )
    elif owner != MEMBER and not (
        tx.table(BuyerUserTable).get(owner.user_id) and context.config.guest_checkouts_per_hour
    ):
        raise NodeError("This site does not accept guest orders. Try another member's site.")


def _was_sent(tx: Transaction, context: NodeContext, standing: StandingOrder) -> bool:
    """Return whether a seller has returned an order for the next date that this node had forgotten."""
    thread_ids = (models.get_thread_id(context, standing, draft, standing.next_date) for draft in standing.drafts)
    return any(map(tx.messages.list_thread, thread_ids))


def _may_be_forgotten(tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft) -> bool:
    """Return whether a restore may have erased both the buyer's and the seller's copy of the next date's order."""
    return draft.seller == context.member_id and standing.scheduled_ms <= tx.meta.get_int(RESTORED_AT_KEY)


def _prepare_draft(
    tx: Transaction, context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft
) -> tuple[SellerOrderDraft, list[str]]:
    """Return a draft for the next date, and the titles of what is short.

    One that may be forgotten gets a limit that no quote meets, and waits.
    """
    subject = models.get_thread_subject(context, standing, draft, standing.next_date)
    short_titles: list[str] = []
    if sent_items := _find_sent_items(tx, context, models.get_thread_id(context, standing, draft, standing.next_date)):
        draft = replace(draft, items=sent_items)  # They depended on the stock at that time.
    else:
        draft, short_titles = views.fit_to_stock(tx, context, standing, draft)
    limit = draft.price_limit
    if limit and _may_be_forgotten(tx, context, standing, draft):
        limit = replace(limit, max_total_minor=-1)
    day = standing.get_delivery_date(draft, standing.next_date, views.find_schedule(tx, context, draft))
    return replace(draft, price_limit=limit, delivery_date=day, thread_subject=subject), short_titles


def _find_sent_items(tx: Transaction, context: NodeContext, thread_id: bytes) -> tuple[tuple[str, Quantity], ...]:
    """Return what this node requested before it forgot an order that the seller has returned."""
    for message in map(decode_direct_message, tx.messages.list_thread(thread_id)):
        if message.member_id == context.member_id and message.body.get("event") == OrderEventKind.REQUEST_QUOTE:
            return tuple(sum_by_sku(message.body["items"]).items())
    return ()


def _list_open_drafts(tx: Transaction, context: NodeContext, standing: StandingOrder) -> list[SellerOrderDraft]:
    """Leave out the sellers who are on holiday now or on the delivery day, or already have an order for that day."""
    day = standing.next_date
    drafts = [
        draft
        for draft in standing.drafts
        if not views.find_holiday(tx, context, standing, draft, day, context.env.now_ms())
        and not views.is_already_ordered(tx, context, standing, draft, day)
    ]
    is_route_broken = drafts != standing.drafts and any(draft.stops for draft in standing.drafts)
    return [] if is_route_broken else drafts


def _postpone(
    tx: Transaction, context: NodeContext, standing: StandingOrder, seller: bytes, day: date
) -> PostponedOrder | None:
    """Return when a seller who is closed or sold out gets a date's order instead; None if that is too late."""
    now_ms = context.env.now_ms()
    drafts = [draft for draft in standing.drafts if draft.seller == seller]
    if not any(views.find_holiday(tx, context, standing, draft, day, now_ms) for draft in drafts):
        return _await_stock(tx, context, standing, seller, day)
    order_at_ms = views.find_late_order_ms(tx, context, standing, seller, day, now_ms)
    return None if order_at_ms is None else PostponedOrder(day, seller, order_at_ms)


def _await_stock(
    tx: Transaction, context: NodeContext, standing: StandingOrder, seller: bytes, day: date
) -> PostponedOrder | None:
    drafts = (draft for draft in standing.drafts if draft.seller == seller)
    times_ms = [views.find_restock_check_ms(tx, context, standing, draft, day) for draft in drafts]
    check_ms = min(filter(None, times_ms), default=None)
    return None if check_ms is None else PostponedOrder(day, seller, check_ms, awaits_stock=True)


def _order_postponed(tx: Transaction, context: NodeContext, standing: StandingOrder) -> None:
    """Order from the sellers who have reopened or restocked, unless the next order has become due as well."""
    now_ms = context.env.now_ms()
    if now_ms >= standing.scheduled_ms:
        standing.drop_postponed()
    due = [part for part in standing.postponed if part.order_at_ms <= now_ms]
    standing.postponed = [part for part in standing.postponed if part not in due]
    for part in due:
        drafts = [draft for draft in standing.drafts if draft.seller == part.seller]
        if any(views.is_already_ordered(tx, context, standing, draft, part.day) for draft in drafts):
            standing.mark_left_out(part.day)
        elif any(views.find_holiday(tx, context, standing, draft, part.day, now_ms) for draft in drafts):  # extended
            if later := _postpone(tx, context, standing, part.seller, part.day):
                standing.postponed.append(later)
            else:
                standing.mark_left_out(part.day)
        elif later := _await_stock(tx, context, standing, part.seller, part.day):
            standing.postponed.append(later)
        elif drafts:
            past = msgspec.structs.replace(standing, next_date=part.day)
            _order(tx, context, past, drafts, was_sent=False)
            standing.short_titles = past.short_titles


def _order(
    tx: Transaction, context: NodeContext, standing: StandingOrder, parts: list[SellerOrderDraft], *, was_sent: bool
) -> None:
    """Check out for the next date. With *was_sent*, this only files the returned orders in the account again."""
    token = checkout.generate_access_token(context.env)  # not derived, or an old disk would open later orders
    owner = standing.owner
    if any(_may_be_forgotten(tx, context, standing, draft) for draft in standing.drafts):
        models.queue_notice(tx, context, standing, NoticeKind.UNCONFIRMED)
    prepared = [_prepare_draft(tx, context, standing, draft) for draft in parts]
    drafts = tuple(draft for draft, _titles in prepared)
    if short_titles := [title for _draft, titles in prepared for title in titles]:
        standing.short_titles = short_titles
        models.queue_notice(tx, context, standing, NoticeKind.REDUCED)
    customer = msgspec.to_builtins(standing.customer)
    fields = standing.request_fields
    if owner == MEMBER:
        checkout.check_out(tx, context, token, drafts, customer, fields, seat=MEMBER_SEAT)
        return
    if tx.table(CompanyTable).get(owner.account_id) is not None:
        request = purchases.PurchaseRequest(
            drafts,
            standing.customer.shipping_address,
            standing.cost_center,
            standing.purchase_order_number,
            request_fields=fields,
        )
        purchases.submit_purchase(tx, context, owner.user_id, token, request, is_approved=was_sent)
        return
    user = tx.table(BuyerUserTable).get(owner.user_id)
    assert user is not None, "checked by _check_owner"
    customer["email"] = user.email
    checkout.check_out(tx, context, token, drafts, customer, fields, verified_email=user.email)
    order_history.add_checkouts(tx, context, user, [token])
