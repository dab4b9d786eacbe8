"""A buyer's cookies, and the checks that all account pages share.

The session cookie goes to every page, since a company has its own prices and its order pages need a sign-in. It is
unrelated to the admin's session.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from http.cookies import SimpleCookie

from aiohttp import hdrs, web

from coopnode.common.errors import NodeError
from coopnode.common.schemas import Json
from coopnode.common.session_cookies import get_buyer_cookie_name
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import mark_private
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import order_history, sign_in
from coopnode.shop.buyers.guests.retention import SESSION_MAX_AGE_MS
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.site import csrf, rendering
from coopnode.shop.site.admin.auth import Form, read_form
from coopnode.shop.site.flash import flash, get_flash_message
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import admin_sessions, passkeys

ACCOUNT_PATH = "/account"
SIGN_IN_PATH = f"{ACCOUNT_PATH}/sign-in"
SIGN_IN_PURPOSE = "buyer sign-in"
"""The purpose of passkey challenges. It keeps a buyer's response from being valid for an admin, and the reverse."""
MAX_BROWSER_CHECKOUTS = 20
ORDERS_COOKIE_MAX_AGE_S = 180 * 86_400
_ACCESS_TOKEN = re.compile("[A-Za-z0-9_-]{20,64}")

PageHandler = Callable[[web.Request, BuyerSession], Awaitable[web.Response]]
FormHandler = Callable[[web.Request, BuyerSession, Form], Awaitable[web.Response]]
_CONFIRM = flash("confirm", "For your security, sign in again to make this change.", for_buyers=True)


class BuyerAuth:
    """Authenticates buyers and renders their pages."""

    def __init__(self, node: NodeRuntime) -> None:
        self.node = node

    @property
    def can_send_links(self) -> bool:
        """Whether buyers can sign in by email, and therefore create accounts."""
        config = self.node.context.config
        return bool(config.smtp_server and config.guest_checkouts_per_hour)

    def page_route(self, path: str, handler: PageHandler) -> web.RouteDef:
        """Return the route of a page that requires a session."""

        async def handle(request: web.Request) -> web.Response:
            session = await self.find_session(request)
            return see_other(SIGN_IN_PATH, next=request.path) if session is None else await handler(request, session)

        return web.get(path, handle)

    def form_route(self, path: str, handler: FormHandler, *, page: str, fresh: bool = False) -> web.RouteDef:
        """Return the route of a form on *page* that requires a session, and with *fresh* a recent sign-in."""

        async def handle(request: web.Request) -> web.Response:
            form = await self.read_form(request)
            session = await self.find_session(request)
            if session is None:
                return see_other(SIGN_IN_PATH, next=page)
            csrf.check_csrf_token(session.token, form)
            if fresh and not session.is_fresh:
                return see_other(SIGN_IN_PATH, next=page, done=_CONFIRM)
            return await handler(request, session, form)

        return web.post(path, handle)

    async def read_form(self, request: web.Request) -> Form:
        """Return a form's fields. Raises NodeError if another site has sent it."""
        csrf.check_origin(request, self.node.context.config.public_url)
        return await read_form(request)

    async def render(
        self,
        request: web.Request,
        session: BuyerSession | None,
        name: str,
        build: rendering.ContextBuilder = lambda *_unused: {},
        *,
        form: Mapping[str, str] | None = None,
        error: NodeError | None = None,
    ) -> web.Response:
        """Render the template `shop/account/NAME.html`, with a rejected *form* and its *error* if there is one."""

        def build_page(tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "buyer": None if session is None else session.user,
                "buyer_form_token": "" if session is None else admin_sessions.get_csrf_token(session.token),
                "can_send_links": self.can_send_links,
                "sign_in_challenge": passkeys.create_challenge(self.node.context, SIGN_IN_PURPOSE).hex(),
                "notice": get_flash_message(request.query.get("done", ""), for_buyers=True),
                "form": form or {},
                "errors": {} if error is None else {"": error.message},
                **build(tx, catalog),
            }

        template = f"shop/account/{name}.html"
        status = 200 if error is None else error.status
        return mark_private(await rendering.render_page(self.node, request, template, build_page, status=status))

    # The session

    def get_session_token(self, request: web.Request) -> str:
        """Return the session cookie's value, not yet validated."""
        return request.cookies.get(get_buyer_cookie_name(self.node.context.member_id), "")

    async def find_session(self, request: web.Request) -> BuyerSession | None:
        """Return the visitor's session, or None."""
        token = self.get_session_token(request)
        return await self.node.read(sign_in.find_session, self.node.context, token) if token else None

    def save_session_token(self, request: web.Request, response: web.Response, token: str) -> None:
        """Set the session cookie, or delete it if *token* is empty."""
        name = get_buyer_cookie_name(self.node.context.member_id)
        self._set_cookie(request, response, name, token, SESSION_MAX_AGE_MS // 1_000, ("/",))

    # Checkouts that only this browser knows. The node stores nothing that links one of them to another.

    def load_browser_checkouts(self, request: web.Request) -> list[str]:
        """Return the access tokens of the guest checkouts in this browser, newest first."""
        cookie = request.cookies.get(rendering.get_orders_cookie_name(self.node.context.member_id), "")
        return [token for token in cookie.split(".")[:MAX_BROWSER_CHECKOUTS] if _ACCESS_TOKEN.fullmatch(token)]

    def save_browser_checkouts(self, request: web.Request, response: web.Response, tokens: Sequence[str]) -> None:
        """Replace the browser's list of access tokens."""
        value = ".".join(list(dict.fromkeys(tokens))[:MAX_BROWSER_CHECKOUTS])
        name = rendering.get_orders_cookie_name(self.node.context.member_id)
        self._set_cookie(request, response, name, value, ORDERS_COOKIE_MAX_AGE_S, (rendering.CART_PATH, ACCOUNT_PATH))

    def list_recent_checkouts(self, tx: Transaction, request: web.Request) -> list[str]:
        """Return the access tokens of the latest checkouts in the visitor's account, and then in their browser."""
        context = self.node.context
        tokens = []
        if session := sign_in.find_session(tx, context, self.get_session_token(request)):
            tokens = order_history.list_access_tokens(
                tx, context, session.user.account_id, slice(MAX_BROWSER_CHECKOUTS)
            )
        return list(dict.fromkeys([*tokens, *self.load_browser_checkouts(request)]))

    async def remember_checkout(self, request: web.Request, response: web.Response, access_token: str) -> None:
        """Add a new checkout to the buyer's account, or to the browser's list if they are not signed in."""
        session = await self.find_session(request)
        if session is None:
            self.save_browser_checkouts(request, response, [access_token, *self.load_browser_checkouts(request)])
        else:
            await self.node.write(order_history.add_checkouts, self.node.context, session.user, [access_token])

    def _set_cookie(
        self, request: web.Request, response: web.Response, name: str, value: str, max_age_s: int, paths: Sequence[str]
    ) -> None:
        # `Response.set_cookie` keeps only one cookie for each name.
        for path in paths:
            cookie = SimpleCookie({name: value})[name]
            cookie.update({"path": path, "max-age": str(max_age_s if value else 0), "samesite": "Lax"})
            cookie["httponly"] = True
            cookie["secure"] = csrf.is_https(request, self.node.context.config.public_url)
            response.headers.add(hdrs.SET_COOKIE, cookie.OutputString())
        response.headers[hdrs.CACHE_CONTROL] = "no-store"
