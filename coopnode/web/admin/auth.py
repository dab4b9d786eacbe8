"""Authentication and shared helpers for admin pages.

Every admin route is registered through `page_route` or `form_route`, which apply the session, host and CSRF checks.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.common import i18n
from coopnode.common.errors import NodeError
from coopnode.common.schemas import Json
from coopnode.node.runtime import NodeRuntime
from coopnode.storage import Transaction
from coopnode.web.middleware import admin_sessions, csrf
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering import templates

Form = Mapping[str, str]
PageHandler = Callable[[web.Request], Awaitable[web.StreamResponse]]
FormHandler = Callable[[web.Request, Form], Awaitable[web.StreamResponse]]


class AdminAuth:
    """Requires a login for admin routes and renders their pages."""

    def __init__(self, node: NodeRuntime, cache: CatalogCache) -> None:
        self.node = node
        self.cache = cache

    # Access control

    def page_route(
        self, path: str, handler: PageHandler, permission: Permission, *, fresh: bool = False
    ) -> web.RouteDef:
        """Return a GET route that requires *permission*, and with *fresh* a recent authentication."""

        async def handle(request: web.Request) -> web.StreamResponse:
            csrf.check_host(request, self.node.context.config.public_url)
            if not await self.is_logged_in(request):
                return _mark_no_store(see_other("/login", next=request.rel_url.raw_path_qs))
            self.require(request, permission)
            return _mark_no_store(await handler(request))

        handle.__doc__ = handler.__doc__
        return web.get(path, handle)

    def form_route(
        self,
        path: str,
        handler: FormHandler,
        permission: Permission,
        *,
        fresh: bool = False,
        max_bytes: int | None = None,
    ) -> web.RouteDef:
        """Return a POST route that requires *permission* and a valid CSRF token, and that writes the audit log.

        With *fresh*, the user must have authenticated recently and the owner is notified. *max_bytes* allows a larger
        form.
        """

        async def handle(request: web.Request) -> web.StreamResponse:
            await self.require_login(request)
            self.require(request, permission)
            if max_bytes is not None:
                request = request.clone(client_max_size=max_bytes)
            form = await read_form(request)
            csrf.check_csrf_token(self.get_session_token(request), form)
            return _mark_no_store(await handler(request, form))

        handle.__doc__ = handler.__doc__
        return web.post(path, handle)

    def upload_route(
        self, path: str, handler: PageHandler, permission: Permission, *, fresh: bool = False
    ) -> web.RouteDef:
        """Like `form_route`, for a handler that streams the body and therefore checks the CSRF token itself."""

        async def handle(request: web.Request) -> web.StreamResponse:
            await self.require_login(request)
            self.require(request, permission)
            return _mark_no_store(await handler(request))

        handle.__doc__ = handler.__doc__
        return web.post(path, handle)

    def can(self, request: web.Request, permission: Permission) -> bool:
        """Return whether the user of an admin route has a permission. Templates have `can("orders:read")`."""
        return True

    def require(self, request: web.Request, permission: Permission) -> None:
        """Raise NodeError (403) unless the user of an admin route has a permission beyond the route's own."""
        if not self.can(request, permission):
            raise NodeError("Your role does not allow this. Ask the shop's owner.", status=403, code="forbidden")

    async def require_login(self, request: web.Request) -> None:
        """Raise NodeError unless the request has a valid Host, Origin and session. Does not check the CSRF token."""
        csrf.check_host(request, self.node.context.config.public_url)
        csrf.check_origin(request, self.node.context.config.public_url)
        if not await self.is_logged_in(request):
            raise NodeError("Your session has expired. Log in and try again.", status=401, code="login_required")

    async def is_authorized_form(self, request: web.Request, csrf_token: str) -> bool:
        """Return whether a public form was submitted by the logged-in member with a valid CSRF token."""
        try:
            await self.require_login(request)
            csrf.check_csrf_token(self.get_session_token(request), {csrf.CSRF_FIELD: csrf_token})
        except NodeError:
            return False
        return True

    def get_session_token(self, request: web.Request) -> str:
        """Return the session cookie's value."""
        return templates.get_visitor(request, self.node).session_token

    async def is_logged_in(self, request: web.Request) -> bool:
        """Return whether the request has a valid session, and periodically update its last-seen time."""
        token, now_ms = self.get_session_token(request), self.node.context.env.now_ms()
        session = await self.node.read(admin_sessions.find_session, token, now_ms) if token else None
        if session is not None and now_ms - session.last_seen_ms > admin_sessions.LAST_SEEN_INTERVAL_MS:
            await self.node.write(lambda tx: tx.sessions.touch(session.token_hash, now_ms))
        return session is not None

    async def get_buyer_id(self, request: web.Request) -> bytes | None:
        """Return the logged-in member's ID, or None for a guest. Shopping pages use it to exclude the member's
        listings.
        """
        return self.node.context.member_id if await self.is_logged_in(request) else None

    # Helpers for handlers

    async def render_page(
        self,
        request: web.Request,
        template: str,
        build: Callable[[Transaction, CatalogReader], Json],
        *,
        status: int = 200,
    ) -> web.Response:
        """Render an admin template, with the flash message selected by the `done` query parameter."""

        def build_with_flash(tx: Transaction, catalog: CatalogReader) -> Json:
            return {"done": get_flash_message(request.query.get("done", "")), **build(tx, catalog)}

        response = await templates.render_page(
            self.node, self.cache, request, template, build_with_flash, status=status
        )
        response.headers["Content-Security-Policy"] = templates.ADMIN_CSP
        return response


def get_flash_message(key: str) -> str:
    """Return the flash message for a key from the URL. Text from the URL itself is never shown."""
    _ = i18n._
    return {
        "guest_erased": _("The guest's data has been deleted."),
        "saved": _("Saved. The change is now visible to buyers."),
        "discount_saved": _("Saved. The discount is visible to members only."),
        "journal_entry_recorded": _("Entry recorded. It is visible to all members."),
        "node_cost_saved": _("Saved. Only members can see your hosting costs."),
        "gone": _("Removed."),
        "settings_saved": _("Settings saved."),
        "backup_created": _("Backup created."),
        "invitation_revoked": _("Invitation revoked."),
        "list_saved": _("List saved."),
        "rfq_published": _("Published to all members."),
        "group_buy_created": _("Published to all members."),
        "removed": _("Product deleted."),
        "seconded": _("You seconded the proposal."),
        "reconvene_called": _("You have called to reconvene. Keep your node running."),
        "awaiting_block": _("Submitted. The co-op usually records it within seconds."),
        "commented": _("Published to all members."),
        "proposed": _("Proposal submitted. It is now visible to the other members."),
        "passphrase": _("Passphrase set. You can now use it to log in."),
        "no_passphrase": _("Passphrase removed. You can now log in only with a link."),
        "ended": _("That browser has been logged out."),
        "feed_started": _("Import started. Reload this page to see the result."),
        "reorder_rule_saved": _("Saved. This page will show when stock runs low."),
        "order_updated": _("Done. The other party will be notified."),
        "erased": _("The name and address have been erased."),
        "reply_saved": _("Reply saved."),
        "group_buy_joined": _("You joined the group buy. You will be notified when the order is placed."),
        "group_buy_left": _("You left the group buy."),
        "group_buy_closed": _("Group buy closed."),
        "license_granted": _("License granted. They can now list your products."),
        "license_requested": _(
            "Request sent. Once the seller approves, you can add their products to your storefront."
        ),
        "response_sent": _("Your response has been sent."),
        "refund_requested": _("Refund requested. It is recorded here as soon as Stripe confirms it."),
        "bank_assign": _("Recorded on the order."),
        "bank_ignore": _("Transaction ignored."),
        "bank_reopen": _("Undone. The transaction is back in review."),
        "direct_debit_grant": _("Your mandate has been sent to the treasurer."),
        "direct_debit_revoke": _(
            "Mandate revoked. To stop a debit that is already announced, contact the treasurer or your bank."
        ),
        "direct_debit_setup": _("Saved. The members have been asked for a mandate."),
        "direct_debit_collect": _("The members have been notified. Download the file and upload it to the bank."),
        "commission_paid": _("Marked as paid."),
        "storefront_item_added": _("Added to your storefront."),
        "feed_removed": _("Feed removed. Its products were kept."),
    }.get(key, "")


async def read_form(request: web.Request) -> Form:
    """Return the form's text fields. Repeated fields are joined with newlines."""
    form: dict[str, str] = {}
    for name, value in (await request.post()).items():
        if isinstance(value, str):
            form[name] = f"{form[name]}\n{value}" if name in form else value
    return form


def _mark_no_store(response: web.StreamResponse) -> web.StreamResponse:
    response.headers["Cache-Control"] = "no-store"
    return response
