"""Signing in with an email link or a passkey, and signing out."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from aiohttp import web

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import Message, get_locale
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import order_history, sign_in
from coopnode.shop.buyers.guest_quota import GuestQuota
from coopnode.shop.buyers.pages.session import ACCOUNT_PATH, SIGN_IN_PATH, SIGN_IN_PURPOSE, BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import passkeys

_NO_LINKS = Message("This site cannot send sign-in links. You can still order as a guest.")
_SIGNED_OUT = flash("signed_out", "You have signed out.", for_buyers=True)


def create_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes for signing in and out."""
    node = auth.node
    quota = GuestQuota(node, Message("Too many requests in the last hour. Try again later."), disabled=_NO_LINKS)

    async def show_form(request: web.Request) -> web.Response:
        """Ask for an email address or a passkey."""
        session = await auth.find_session(request)
        form = {"next": request.query.get("next", ""), "email": "" if session is None else session.user.email}
        return await auth.render(request, None, "sign_in", form=form)

    async def submit_form(request: web.Request) -> web.Response:
        """Sign in with a passkey, or request a link."""
        form = await auth.read_form(request)
        try:
            return await (use_passkey if "passkey" in form else request_link)(request, form)
        except NodeError as error:
            return await auth.render(request, None, "sign_in", form=form, error=error)

    async def request_link(request: web.Request, form: Form) -> web.Response:
        if not auth.can_send_links:
            raise NodeError(_NO_LINKS, status=503, code="no_email")
        email = form.get("email", "")
        next_path = form.get("next", "")
        async with quota.acquire(request):
            await node.write(sign_in.request_link, node.context, email, get_locale(), next_path)
        values = {"minutes": sign_in.LINK_TTL_MINUTES}
        return await auth.render(request, None, "link_sent", lambda *_unused: values, form=form)

    async def use_passkey(request: web.Request, form: Form) -> web.Response:
        origin = request.headers.get("Origin", "")
        passkey = await node.read(
            lambda tx: passkeys.verify_assertion(
                tx.table(BuyerUserTable), node.context, form["passkey"], purpose=SIGN_IN_PURPOSE, origin=origin
            )
        )
        rejection = NodeError(
            "This passkey was not accepted. Try again, or log in another way.", status=403, code="login_failed"
        )
        if passkey is None:
            raise rejection

        def authenticate(tx: Transaction) -> tuple[BuyerUserRow, str]:
            user = tx.table(BuyerUserTable).get(passkey.user_id)
            if user is None or not passkeys.record_use(tx.table(BuyerUserTable), passkey):
                raise rejection
            return user, form.get("next", "")

        return await complete_sign_in(request, authenticate)

    async def show_link(request: web.Request) -> web.Response:
        """Name the account and ask for a click, because mail scanners open links and anyone can send their own."""
        try:
            link = await node.read(sign_in.require_link, node.context, request.match_info["token"])
        except NotFoundError as error:
            return await auth.render(request, None, "sign_in", error=error)
        return await auth.render(request, None, "link", lambda *_unused: {"email": link.email})

    async def use_link(request: web.Request) -> web.Response:
        """Sign in with a link, which creates the account if it is new."""
        await auth.read_form(request)
        token = request.match_info["token"]
        try:
            await node.read(sign_in.require_link, node.context, token)  # keeps guesses off the writer thread
            return await complete_sign_in(request, lambda tx: sign_in.consume_link(tx, node.context, token))
        except NotFoundError as error:
            return await auth.render(request, None, "sign_in", error=error)

    async def complete_sign_in(
        request: web.Request, authenticate: Callable[[Transaction], tuple[BuyerUserRow, str]]
    ) -> web.Response:
        """Replace the browser's session, and move the buyer's own orders from the browser to the account."""
        old_token = auth.get_session_token(request)
        checkouts = auth.load_browser_checkouts(request)

        def start(tx: Transaction) -> tuple[str, list[str], str]:
            user, next_path = authenticate(tx)
            sign_in.end_session(tx, old_token)
            token = sign_in.start_session(tx, node.context, user)
            return token, order_history.add_checkouts(tx, node.context, user, checkouts, only_own=True), next_path

        token, other_checkouts, next_path = await node.write(start)
        response = see_other(next_path or ACCOUNT_PATH)
        auth.save_session_token(request, response, token)
        auth.save_browser_checkouts(request, response, other_checkouts)
        return response

    async def sign_out(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """End this session, or with `everywhere` all of the buyer's sessions."""
        if "everywhere" in form:
            await node.write(lambda tx: tx.table(BuyerUserTable).delete_user_sessions(session.user.user_id))
        else:
            await node.write(sign_in.end_session, session.token)
        response = see_other(ACCOUNT_PATH, done=_SIGNED_OUT)
        auth.save_session_token(request, response, "")
        return response

    yield web.get(SIGN_IN_PATH, show_form)
    yield web.post(SIGN_IN_PATH, submit_form)
    yield web.get(f"{SIGN_IN_PATH}/{{token}}", show_link)
    yield web.post(f"{SIGN_IN_PATH}/{{token}}", use_link)
    yield auth.form_route(f"{ACCOUNT_PATH}/sign-out", sign_out, page=ACCOUNT_PATH)
