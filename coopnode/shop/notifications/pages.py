"""The pages behind the links in emails to guests: confirm an address, or unsubscribe.

Both act only on POST, because mail scanners follow links. The code in the URL is the credential, so the origin is not
checked; mail providers unsubscribe from their own servers (RFC 8058).
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.node.server.headers import mark_no_store
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests import email_consent
from coopnode.shop.buyers.guests.email_consent import EmailLinkPurpose, EmailSubscription
from coopnode.shop.moderation import reports
from coopnode.shop.moderation.tables import ListingReportTable
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.orders import notifications as order_notifications
from coopnode.shop.orders.email_status import report_to_sellers
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.site.hooks import find_subscription_page
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import render_page


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes of the links in emails."""
    node = services.node

    def read_link(request: web.Request) -> tuple[EmailLinkPurpose, EmailSubscription]:
        purpose = EmailLinkPurpose(request.match_info["purpose"])
        return purpose, email_consent.verify_link_code(node.context, purpose, request.match_info["code"])

    async def render(request: web.Request, step: str) -> web.Response:
        values = {"step": step, "page_path": request.path}
        return mark_no_store(await render_page(node, request, "shop/email_link.html", values))

    async def show_link(request: web.Request) -> web.Response:
        """Ask whether to confirm or unsubscribe."""
        purpose, subscription = read_link(request)
        if purpose is EmailLinkPurpose.CONFIRM:
            await node.read(_get_private_path, node.context, subscription, request.match_info["code"])
            if "invitation" in request.query:
                return await render(request, "invitation")
        elif not subscription.subscription_id:
            return await render(request, "block")
        elif await node.read(_is_unconfirmed_checkout, subscription):
            return await render(request, "stop_order")
        return await render(request, purpose)

    async def follow_link(request: web.Request) -> web.Response:
        """Unsubscribe, or confirm the address and redirect to the order, room or report."""
        purpose, subscription = read_link(request)
        if purpose is EmailLinkPurpose.CONFIRM:
            path = await node.write(_confirm, node.context, subscription, request.match_info["code"])
            return mark_no_store(see_other(path))
        if "only" in request.query:
            await node.run_action(lambda tx: _stop_checkout(tx, node.context, subscription))
        else:
            await node.run_action(lambda tx: _unsubscribe(tx, node.context, subscription, request.match_info["code"]))
        return await render(request, "unsubscribed")

    yield web.get("/email/{purpose:confirm|unsubscribe}/{code}", show_link)
    yield web.post("/email/{purpose:confirm|unsubscribe}/{code}", follow_link)


def _is_unconfirmed_checkout(tx: Transaction, subscription: EmailSubscription) -> bool:
    unconfirmed = tx.table(EmailSubscriptionTable).list_unconfirmed(subscription.address_key)
    checkout_id = subscription.subscription_id
    return checkout_id in unconfirmed and bool(tx.table(OrderTable).list_by_cart(checkout_id))


def _stop_checkout(tx: Transaction, context: NodeContext, subscription: EmailSubscription) -> None:
    if tx.table(EmailSubscriptionTable).has_address(*subscription):
        tx.table(EmailSubscriptionTable).delete(subscription.subscription_id)
        report_to_sellers(tx, context, subscription.subscription_id, is_emailed=False)


def _unsubscribe(tx: Transaction, context: NodeContext, subscription: EmailSubscription, code: str) -> None:
    table = tx.table(EmailSubscriptionTable)
    affected = [subscription.subscription_id, *table.list_unconfirmed(subscription.address_key)]
    email_consent.unsubscribe(tx, context, subscription, code)
    for checkout_id in affected:
        if checkout_id and not table.is_active(checkout_id):
            report_to_sellers(tx, context, checkout_id, is_emailed=False)


def _confirm(tx: Transaction, context: NodeContext, subscription: EmailSubscription, code: str) -> str:
    path = _get_private_path(tx, context, subscription, code)
    email_consent.confirm_subscription(tx, subscription)
    return path


def _get_private_path(tx: Transaction, context: NodeContext, subscription: EmailSubscription, code: str) -> str:
    """Return the path of the order, room or report that a subscription is about. Raises NotFoundError."""
    subscription_id = subscription.subscription_id
    if tx.table(EmailSubscriptionTable).has_address(*subscription):  # The shop may have corrected a mistyped one.
        if token := order_notifications.get_access_token(tx, context, subscription_id):  # a link sent by 0.3
            return f"/order/{token}"
        paths = find_subscription_page.run_with_disabled(tx, context, subscription_id, email_consent.get_link_tag(code))
        if path := next(filter(None, paths), None):
            return path
        if tx.table(ListingReportTable).get(subscription_id) is not None:
            return f"/report/{reports.make_token(context, subscription_id)}"
    raise NotFoundError("This link is invalid or has expired.")
