"""Login, logout, and the confirmation that sensitive changes require.

A login link opens a page with a button, so link previews do not consume the token.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import web
from msgspec import Struct

from coopnode.common.clients import is_address
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.common.session_cookies import get_session_cookie_name
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.audit import AuditEvent
from coopnode.node.runtime.audit_schemas import AuditChannel, AuditOutcome
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import mark_no_store
from coopnode.node.server.middleware.rate_limit import get_client_address, get_client_key
from coopnode.node.state import destinations
from coopnode.node.storage import Transaction
from coopnode.shop.site import csrf
from coopnode.shop.site.admin import auth
from coopnode.shop.site.admin.auth import Form, get_challenge_purpose
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import admin_sessions, passkeys, passwords, totp, users
from coopnode.shop.users.destinations import get_passkey_key, get_password_key
from coopnode.shop.users.device_cookies import find_device_id, set_device_cookie
from coopnode.shop.users.login_throttle import LoginThrottle
from coopnode.shop.users.tables.users import UserRow, UserTable
from coopnode.shop.users.web_operations import ConfirmIdentity, LogOut

ADMIN_HOME = "/admin"
MAX_CONCURRENT_HASHES = 2
_EXPIRED_LINK = Message(
    "This link has expired or was already used. Ask the shop's owner for a new one, or run `coopnode login`."
)
_PAUSED_LOGIN = Message(
    "This login is paused since the shop's recovery. The owner can confirm it with a link from `coopnode login`."
)


def create_routes(admin: auth.AdminAuth) -> Iterator[web.RouteDef]:
    """Return the login, confirmation and logout routes."""
    node = admin.node
    authenticator = Authenticator(node)

    async def show_login(request: web.Request) -> web.StreamResponse:
        """Show the login page, or the confirmation button for a login link."""
        csrf.check_host(request, node.context.config.public_url)
        if "token" not in request.match_info and await admin.is_allowed(request, Permission.ADMIN_ACCESS):
            return see_other(ADMIN_HOME)
        return await render_login(request, {"next": request.query.get("next", "")})

    async def render_login(request: web.Request, form: auth.Form, error: NodeError | None = None) -> web.Response:
        token = request.match_info.get("token", "")

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            link_user = admin_sessions.find_login_user(tx, token, node.context.env.now_ms()) if token else None
            return {
                "token": token,
                "link_username": link_user.username if link_user else "",
                "form": {"username": form.get("username", "")},
                "next_path": _get_safe_next_path(form.get("next", "")),
                "errors": FormErrors.of(error),
                "is_insecure": _is_insecure_connection(request, node.context.config.public_url),
                **admin.build_credential_context(""),
            }

        response = await admin.render_page(request, "admin/login.html", build, status=error.status if error else 200)
        return mark_no_store(response)

    async def log_in(request: web.Request) -> web.StreamResponse:
        """Log in with a link token, a passkey or a password."""
        csrf.check_host(request, node.context.config.public_url)
        csrf.check_origin(request, node.context.config.public_url)
        form = await auth.read_form(request)
        recovery_id = await node.read(destinations.get_recovery_id)
        try:
            login = await authenticator.authenticate(request, form)
        except NodeError as error:
            return await render_login(request, form, error)
        user = login.user
        next_path = _get_safe_next_path(form.get("next", ""))
        if login.method == "link" and next_path == ADMIN_HOME and await node.read(_needs_credentials, user.user_id):
            next_path = auth.ACCOUNT_PATH
        response = see_other(next_path)
        # Only a link counts as fresh, since it is how credentials are reset. After any other login, a stolen cookie
        # is of no use for sensitive changes even in its first minutes.
        await admin.start_session(request, response, user, is_fresh=login.method == "link")
        await admin.require_no_recovery_since(recovery_id)
        set_device_cookie(node.context, request, response, user)
        return response

    async def confirm_identity(request: web.Request, form: auth.Form) -> web.StreamResponse:
        """Authenticate the user again, then continue with the page or form that asked for it."""
        token = admin.get_session_token(request)
        saved_form = form.get(auth.SAVED_FORM_FIELD, "")
        next_path = _get_safe_next_path(form.get("next", ""))
        try:
            await authenticator.authenticate(request, form, token)
        except NodeError as error:
            return await admin.render_confirmation(request, next_path, saved_form, error)
        response = see_other(next_path)
        if saved_form:
            response.set_status(307)  # the browser posts this form again, with the new cookie
        new_token = await node.write(admin_sessions.refresh_session, node.context.env, token)
        return admin.set_session_cookie(request, response, new_token)

    async def log_out(request: web.Request, _form: auth.Form) -> web.StreamResponse:
        """End the current session."""
        await node.write(admin_sessions.end_session, admin.get_session_token(request))
        response = see_other("/")
        response.del_cookie(get_session_cookie_name(node.context.member_id))
        return response

    yield web.get("/login", show_login)
    yield web.get("/login/{token}", show_login)
    yield web.post("/login", log_in)
    yield admin.form_route(auth.CONFIRM_PATH, confirm_identity, ConfirmIdentity)
    yield admin.form_route(auth.LOGOUT_PATH, log_out, LogOut)


def _needs_credentials(tx: Transaction, user_id: int) -> bool:
    """Return whether a user depends on links, unless they are the first owner, who can create links themselves."""
    first, *others = tx.table(UserTable).list_all()
    user = next((user for user in others if user.user_id == user_id), first)
    return user is not first and not user.password_hash and not tx.table(UserTable).list_passkeys(user_id)


def _get_safe_next_path(path: str) -> str:
    """Return the post-login redirect target, restricted to admin and voting pages."""
    return path if path == ADMIN_HOME or path.startswith(("/admin/", "/admin?", "/votes/")) else ADMIN_HOME


def _is_insecure_connection(request: web.Request, public_url: str) -> bool:
    """Return whether the connection is neither HTTPS nor local."""
    hostname = request.url.host or ""
    return (
        not csrf.is_https(request, public_url)
        and hostname not in ("localhost", "::1")
        and not hostname.startswith("127.")
    )


class Authentication(Struct, frozen=True):
    """A user who has proved their identity."""

    user: UserRow
    method: str
    """`link`, `passkey`, `password` or `recovery_code`."""


class Authenticator:
    """Verifies credentials, slows down guessing and records the attempts in the audit log."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self._password_throttle = LoginThrottle()
        self._code_throttle = LoginThrottle()
        self._hash_slots = asyncio.Semaphore(MAX_CONCURRENT_HASHES)

    async def authenticate(self, request: web.Request, form: Form, session_token: str = "") -> Authentication:
        """Return who the form's credentials belong to. Raises NodeError (403 or 429).

        With *session_token*, only the credentials of that session's user are accepted.
        """
        node = self._node
        expected = None
        if session_token:
            expected = (await node.read(admin_sessions.require_session, session_token, node.context.env.now_ms())).user
        if form.get("token"):
            result = await self._check_link(form["token"])
        elif form.get("passkey"):
            result = await self._check_passkey(request, form["passkey"], get_challenge_purpose(session_token))
        else:
            user = expected or await node.read(users.find_user, form.get("username", ""))
            client = admin_sessions.get_session_id(session_token) or self._get_client(request, user)
            result = await self._check_password(request, form, user, client)
        if expected is not None and result.user.user_id != expected.user_id:
            raise _login_error(Message("This link or passkey belongs to another user."))
        await self._record(request, result.user, result.method, AuditOutcome.OK)
        return result

    def _get_client(self, request: web.Request, user: UserRow | None) -> str | None:
        device_id = None if user is None else find_device_id(self._node.context, request, user)
        return device_id or get_client_key(request)

    async def _check_link(self, link: str) -> Authentication:
        token = link.strip().rpartition("/")[2]
        user = await self._node.write(admin_sessions.consume_login_token, token, self._node.context.env.now_ms())
        if user is None:
            raise _login_error(_EXPIRED_LINK)
        return Authentication(user, "link")

    async def _check_passkey(self, request: web.Request, response: str, purpose: str) -> Authentication:
        node = self._node
        origin = request.headers.get("Origin", "")
        passkey = await node.read(
            lambda tx: passkeys.verify_assertion(
                tx.table(UserTable), node.context, response, purpose=purpose, origin=origin
            )
        )

        def accept(tx: Transaction) -> UserRow | None:
            assert passkey is not None
            _require_confirmed(tx, get_passkey_key(passkey))
            return (
                tx.table(UserTable).get(passkey.user_id) if passkeys.record_use(tx.table(UserTable), passkey) else None
            )

        user = None if passkey is None else await node.write(accept)
        if user is None or user.is_disabled:
            raise _login_error(Message("This passkey was not accepted. Try again, or log in another way."))
        return Authentication(user, "passkey")

    async def _check_password(
        self, request: web.Request, form: Form, user: UserRow | None, client: str | None
    ) -> Authentication:
        now_ms = self._node.context.env.now_ms()
        self._password_throttle.begin_attempt(client, now_ms)
        async with self._hash_slots:
            password_hash = user.password_hash if user and not user.is_disabled else ""
            is_correct = await asyncio.to_thread(passwords.verify_password, password_hash, form.get("password", ""))
        method = await self._check_code(user, form.get("code", ""), client) if user and is_correct else ""
        if user is None or not method:
            if user is not None:  # an unknown name is not logged: it may be a password in the wrong field
                await self._record(request, user, "password", AuditOutcome.FAILED)
            raise _login_error(Message("The username, password or code is incorrect. Each code works only once."))
        self._password_throttle.record_success(client, now_ms)
        await self._node.read(_require_confirmed, get_password_key(user))
        if await self._node.read(users.must_use_passkey, user):
            await self._record(request, user, method, AuditOutcome.DENIED)
            raise _login_error(Message("This shop requires a second factor. Use your passkey."))
        return Authentication(user, method)

    async def _check_code(self, user: UserRow, code: str, client: str | None) -> str:
        """Check the second factor of a user whose password was correct. Returns the method, or "" if it fails."""
        context = self._node.context
        now_ms = self._node.context.env.now_ms()
        if user.totp_secret and not code:
            return ""

        def consume(tx: Transaction) -> str:
            current = tx.table(UserTable).get(user.user_id)
            if current is None or current.password_hash != user.password_hash:  # changed while it was being checked
                return ""
            if not current.totp_secret or totp.consume_code(tx, context, current, code):
                return "password"
            return "recovery_code" if totp.consume_recovery_code(tx, current, code) else ""

        # Six digits could be guessed from many addresses. Only someone who knows the password can trigger this limit,
        # and known browsers have their own.
        is_stranger = client is None or is_address(client)
        guesser = user.password_hash if is_stranger else f"known {user.password_hash}"
        self._code_throttle.begin_attempt(guesser, now_ms)
        method = await self._node.write(consume)
        if method:
            self._code_throttle.record_success(guesser, now_ms)
        return method

    async def _record(self, request: web.Request, user: UserRow, method: str, outcome: AuditOutcome) -> None:
        is_sensitive = method == "recovery_code"
        address = get_client_address(request)
        await self._node.record_audit_event(
            AuditEvent(AuditChannel.WEB, user.username, f"login.{method}", request.path, outcome, is_sensitive, address)
        )


def _require_confirmed(tx: Transaction, key: destinations.DestinationKey) -> None:
    if destinations.is_paused(tx, key):
        raise _login_error(_PAUSED_LOGIN)


def _login_error(message: Message) -> NodeError:
    return NodeError(message, status=403, code="login_failed")
