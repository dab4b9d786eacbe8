"""Access control and shared helpers for admin pages.

Every admin route is registered through `page_route`, `form_route` or `upload_route`. They check the host, session,
permission and CSRF token, ask for fresh authentication, and write the audit log. A route names the operation that it
runs or shows, whose declaration decides all of this.
"""

from __future__ import annotations

import base64
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any
from urllib.parse import urlsplit

import msgspec
from aiohttp import hdrs, web

from coopnode.common.config import NodeConfig
from coopnode.common.errors import NodeError
from coopnode.common.i18n import use_zone
from coopnode.common.permissions import Permission
from coopnode.common.rpc import DeclaredOperation, ResultT, RpcRequest, get_operation_name, list_required_permissions
from coopnode.common.schemas import Json
from coopnode.common.session_cookies import get_session_cookie_name
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime import audit
from coopnode.node.runtime.actors import Actor, PermissionDeniedError, StaleAuthenticationError
from coopnode.node.runtime.audit_schemas import AuditChannel, AuditOutcome
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import mark_no_store
from coopnode.node.server.middleware.rate_limit import get_client_address
from coopnode.node.server.request_bodies import MAX_BODY_BYTES, read_posted_form
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.shop.site import csrf, rendering
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import admin_sessions, passkeys
from coopnode.shop.users.admin_sessions import UserSession
from coopnode.shop.users.tables.sessions import SessionTable
from coopnode.shop.users.tables.users import UserRow, UserTable

Form = Mapping[str, str]
PageHandler = Callable[[web.Request], Awaitable[web.StreamResponse]]
FormHandler = Callable[[web.Request, Form], Awaitable[web.StreamResponse]]
ACCOUNT_PATH = "/admin/account"
CONFIRM_PATH = "/admin/confirm"
LOGOUT_PATH = "/admin/logout"
SAVED_FORM_FIELD = "saved_form"
"""Carries a submitted form, encrypted, through the page that asks the user to authenticate again."""


@dataclass(slots=True)
class _AdminRequest:
    """What an admin route knows about its request."""

    current: UserSession
    actor: Actor
    is_sensitive: bool = False


PRODUCT_FIELDS = "product_fields"
"""The form field that names the product choosers; see `macros/product_chooser.html`."""
_STATE_KEY = web.RequestKey("admin", _AdminRequest)


class AdminAuth:
    """Controls access to admin routes and renders their pages."""

    def __init__(self, node: NodeRuntime) -> None:
        self.node = node

    # Routes

    def page_route(self, path: str, handler: PageHandler, operation: DeclaredOperation) -> web.RouteDef:
        """Return a GET route for those who may run *operation*. Downloads are audited."""

        async def handle(request: web.Request) -> web.StreamResponse:
            csrf.check_host(request, self.node.context.config.public_url)
            current = await self._find_session(request)
            if current is None:
                return mark_no_store(see_other("/login", next=request.rel_url.raw_path_qs))
            request[_STATE_KEY] = self._create_state(request, current)
            return await self._run(request, None, partial(handler, request), operation)

        return web.get(path, handle)

    def form_route(
        self,
        path: str,
        handler: FormHandler,
        operation: DeclaredOperation,
        *,
        max_bytes: int = MAX_BODY_BYTES,
    ) -> web.RouteDef:
        """Return a POST route for those who may run *operation*. It checks the CSRF token and writes the audit log.

        *max_bytes* allows a larger form.
        """
        permissions = list_required_permissions(operation)

        async def handle(request: web.Request) -> web.StreamResponse:
            current = await self.require_login(request)
            is_allowed = all(map(current.can, permissions))
            await read_posted_form(request, max_bytes if is_allowed else MAX_BODY_BYTES, is_staff=True)
            form = await read_form(request)
            # Checked again because a client can hold back the body until its user has been removed.
            request[_STATE_KEY] = self._create_state(request, await self.require_login(request))
            csrf.check_csrf_token(self.get_session_token(request), form)
            if SAVED_FORM_FIELD in form and path != CONFIRM_PATH:
                form = self._restore_form(request, form[SAVED_FORM_FIELD])
            if is_allowed and PRODUCT_FIELDS in form:
                form = await self.node.read(_resolve_products, self.node.context, form)
            return await self._run(request, form, partial(handler, request, form), operation)

        return web.post(path, handle)

    def upload_route(self, path: str, handler: PageHandler, operation: DeclaredOperation) -> web.RouteDef:
        """Like `form_route`, for a handler that streams the body and therefore checks the CSRF token itself.

        An upload is not kept while the user authenticates again, so give the page with the form the same operation.
        """

        async def handle(request: web.Request) -> web.StreamResponse:
            request[_STATE_KEY] = self._create_state(request, await self.require_login(request))
            return await self._run(request, None, partial(handler, request), operation)

        return web.post(path, handle)

    async def _run(
        self,
        request: web.Request,
        form: Form | None,
        call: Callable[[], Awaitable[web.StreamResponse]],
        operation: DeclaredOperation,
    ) -> web.StreamResponse:
        """Run a handler if the user may, and record the outcome unless an operation has done so."""
        action = get_operation_name(operation if isinstance(operation, type) else type(operation))
        state = request[_STATE_KEY]
        is_post = request.method == "POST"
        outcome = AuditOutcome.FAILED
        is_audited = is_post and request.path != CONFIRM_PATH
        try:
            if not state.current.needs_second_factor:
                state.actor.require(*list_required_permissions(operation))
            elif "/".join(request.path.split("/")[:3]) not in (ACCOUNT_PATH, CONFIRM_PATH, LOGOUT_PATH):
                outcome = AuditOutcome.DENIED
                return mark_no_store(see_other(ACCOUNT_PATH))
            if _is_sensitive(operation):
                self.require_fresh(request)
            with use_zone(self.node.context.config.zone):  # for the dates in forms
                response = await call()
            if is_post:
                await self.require_no_recovery_since(state.current.recovery_id)
            if response.status < 400:
                outcome = AuditOutcome.OK
            is_audited |= state.is_sensitive or response.headers.get(hdrs.CONTENT_DISPOSITION, "").startswith("attach")
        except PermissionDeniedError:
            outcome = AuditOutcome.DENIED
            is_audited = True
            raise permission_denied_error() from None
        except StaleAuthenticationError:
            is_audited = False
            next_path = request.rel_url.raw_path_qs if form is not None or not is_post else "/admin"
            response = await self.render_confirmation(request, next_path, self._save_form(request, form))
        finally:
            if is_audited and not state.actor.events:
                await self._record(state, action, audit.describe_target(form or {}, request.path), outcome)
        return mark_no_store(response)

    def _create_state(self, request: web.Request, current: UserSession) -> _AdminRequest:
        is_fresh = self.node.context.env.now_ms() < current.session.fresh_until_ms
        address = get_client_address(request)
        actor = Actor(AuditChannel.WEB, current.user.username, current.permissions, is_fresh, address, request.path)
        return _AdminRequest(current, actor)

    async def _record(self, state: _AdminRequest, action: str, target: str, outcome: AuditOutcome) -> None:
        actor = state.actor
        event = audit.AuditEvent(actor.channel, actor.name, action, target, outcome, state.is_sensitive, actor.address)
        await self.node.record_audit_event(event)

    # Inside the handler of an admin route

    async def execute(
        self,
        request: web.Request,
        operation: RpcRequest[ResultT],
        run: Callable[[Any], Awaitable[ResultT]] | None = None,
    ) -> ResultT:
        """Call `NodeRuntime.execute_as` for the user. It can end the request as `require_operation` does."""
        return await self.node.execute_as(request[_STATE_KEY].actor, operation, run)

    def get_user(self, request: web.Request) -> UserRow:
        """Return the logged-in user."""
        return request[_STATE_KEY].current.user

    def can(self, request: web.Request, *permissions: Permission) -> bool:
        """Return whether the user has all the permissions. Templates have `can("orders:read")`."""
        return request[_STATE_KEY].current.permissions.issuperset(permissions)

    def require_operation(self, request: web.Request, operation: DeclaredOperation) -> None:
        """End the request as `execute` would if the user may not run an operation, without running it."""
        request[_STATE_KEY].actor.require(*list_required_permissions(operation), fresh=_is_sensitive(operation))

    def require_fresh(self, request: web.Request) -> None:
        """Mark the request as sensitive, so that the owner is notified if it succeeds. Call it before any change.

        Unless the user has authenticated in the last minutes, this ends the request with a page that asks them to. The
        request is then repeated with the same form.
        """
        state = request[_STATE_KEY]
        state.actor.require(fresh=True)
        state.is_sensitive = True

    # Checks for pages outside /admin

    async def is_allowed(self, request: web.Request, permission: Permission) -> bool:
        """Return whether the visitor is logged in and has a permission."""
        current = await self._find_session(request)
        return current is not None and current.can(permission)

    async def require_login(self, request: web.Request) -> UserSession:
        """Raise NodeError unless the request has a valid Host, Origin and session. Does not check the CSRF token."""
        csrf.check_host(request, self.node.context.config.public_url)
        csrf.check_origin(request, self.node.context.config.public_url)
        current = await self._find_session(request)
        if current is None:
            raise admin_sessions.session_expired_error()
        return current

    async def require_form(self, request: web.Request, csrf_token: str, permission: Permission) -> None:
        """Raise NodeError unless a public form comes from a user with a permission and has a valid CSRF token."""
        if not (await self.require_login(request)).can(permission):
            raise permission_denied_error()
        csrf.check_csrf_token(self.get_session_token(request), {csrf.CSRF_FIELD: csrf_token})

    async def is_authorized_form(self, request: web.Request, csrf_token: str, permission: Permission) -> bool:
        """Return whether `require_form` passes."""
        try:
            await self.require_form(request, csrf_token, permission)
        except NodeError:
            return False
        return True

    async def record_action(self, request: web.Request, action: str, target: str = "") -> None:
        """Record in the audit log that the logged-in user did something for the business on a public page."""
        if current := await self._find_session(request):
            await self._record(self._create_state(request, current), action, target, AuditOutcome.OK)

    async def get_buyer_id(self, request: web.Request) -> bytes | None:
        """Return the member's ID if the visitor buys for it, or None. Shopping pages then exclude its listings."""
        return self.node.context.member_id if await self.is_allowed(request, Permission.PURCHASING_WRITE) else None

    # Sessions

    def get_session_token(self, request: web.Request) -> str:
        """Return the session cookie's value."""
        return rendering.get_visitor(request, self.node).session_token

    async def start_session(
        self, request: web.Request, response: web.Response, user: UserRow, *, is_fresh: bool
    ) -> None:
        """Log the browser in as an authenticated user, ending the session that it had."""
        old_token = self.get_session_token(request)
        user_agent = request.headers.get(hdrs.USER_AGENT, "")

        def start(tx: Transaction) -> str:
            stored = tx.table(UserTable).get(user.user_id)
            if stored is None or stored.is_disabled or stored.password_hash != user.password_hash:  # changed meanwhile
                raise admin_sessions.session_expired_error()
            admin_sessions.end_session(tx, old_token)
            return admin_sessions.create_session(tx, self.node.context.env, user_agent, user, is_fresh=is_fresh)

        self.set_session_cookie(request, response, await self.node.write(start))

    async def require_no_recovery_since(self, recovery_id: bytes | None) -> None:
        """Raise NodeError (401) if a recovery has overtaken a request, whose response could hold a new login."""
        if await self.node.read(destinations.get_recovery_id) != recovery_id:
            raise admin_sessions.session_expired_error()

    async def resume_session(self, request: web.Request) -> str:
        """Keep the user who has just recovered the keys logged in, and return the token for their new cookie."""
        state = request[_STATE_KEY]
        env = self.node.context.env
        token = await self.node.write(
            admin_sessions.reissue_session, env, self.get_session_token(request), state.current.session
        )
        state.current = await self.node.read(admin_sessions.require_session, token, env.now_ms())
        request[rendering.SESSION_TOKEN_KEY] = token
        return token

    def set_session_cookie(self, request: web.Request, response: web.Response, token: str) -> web.Response:
        """Set the session cookie on *response* and return it."""
        set_session_cookie(request, response, self.node.context.member_id, token, self.node.context.config.public_url)
        return response

    async def _find_session(self, request: web.Request) -> UserSession | None:
        """Return the request's valid session, and periodically update its last-seen time."""
        token = self.get_session_token(request)
        now_ms = self.node.context.env.now_ms()
        current = await self.node.read(admin_sessions.find_session, token, now_ms) if token else None
        if current is not None and now_ms - current.session.last_seen_ms > admin_sessions.LAST_SEEN_INTERVAL_MS:
            await self.node.write(lambda tx: tx.table(SessionTable).touch(current.session.token_hash, now_ms))
        return current

    # Fresh authentication

    async def render_confirmation(
        self, request: web.Request, next_path: str, saved_form: str, error: NodeError | None = None
    ) -> web.Response:
        """Ask the user to authenticate again before the request for *next_path* is repeated."""

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {
                "next_path": next_path,
                "saved_form": saved_form,
                "passkeys": tx.table(UserTable).list_passkeys(self.get_user(request).user_id),
                "errors": FormErrors.of(error),
                **self.build_credential_context(self.get_session_token(request)),
            }

        return await self.render_page(request, "admin/confirm.html", build, status=error.status if error else 401)

    def build_credential_context(self, session_token: str) -> Json:
        """Return the template values for a page that asks for credentials."""
        challenge = passkeys.create_challenge(self.node.context, get_challenge_purpose(session_token))
        return {"challenge": challenge.hex(), "tenant_name": _get_tenant_name(self.node.context.config)}

    def _save_form(self, request: web.Request, form: Form | None) -> str:
        """Encrypt a form for this session and path. It may hold secrets, which pages never send back in the clear."""
        if form is None:
            return ""
        context = self.node.context
        label = self._get_form_label(request)
        data = encrypt_secret(context.keys, msgspec.json.encode(form), label, context.env.random_bytes)
        return base64.urlsafe_b64encode(data).decode()

    def _restore_form(self, request: web.Request, saved_form: str) -> Form:
        try:
            data = base64.urlsafe_b64decode(saved_form)
            label = self._get_form_label(request)
            return msgspec.json.decode(decrypt_secret(self.node.context.keys, data, label), type=dict[str, str])
        except (ValueError, SecretDecryptionError):
            raise admin_sessions.session_expired_error() from None

    def _get_form_label(self, request: web.Request) -> str:
        return f"form {admin_sessions.get_session_id(self.get_session_token(request))} {request.path}"

    # Helpers for handlers

    async def render_page(
        self, request: web.Request, template: str, build: rendering.ContextBuilder | Json, *, status: int = 200
    ) -> web.Response:
        """Render an admin template."""
        return await rendering.render_page(self.node, request, template, build, status=status)


def set_session_cookie(
    request: web.Request, response: web.Response, member_id: bytes, token: str, public_url: str
) -> None:
    """Set the session cookie of the node of *member_id* on a response."""
    response.set_cookie(
        get_session_cookie_name(member_id),
        token,
        max_age=admin_sessions.SESSION_MAX_AGE_MS // 1_000,
        httponly=True,
        samesite="Strict",
        secure=csrf.is_https(request, public_url),
    )
    mark_no_store(response)


def get_challenge_purpose(session_token: str) -> str:
    """Return what ties a passkey challenge to a session, or to logging in if the token is empty."""
    return f"session {admin_sessions.get_session_id(session_token)}"


def permission_denied_error() -> NodeError:
    """Return the error for a user who lacks a permission."""
    return NodeError("You do not have permission to do this. Ask the shop's owner.", status=403, code="forbidden")


async def read_form(request: web.Request) -> Form:
    """Return the form's text fields. Repeated fields are joined with newlines."""
    return {name: "\n".join(values) for name, values in (await read_posted_form(request)).texts.items()}


def _get_tenant_name(config: NodeConfig) -> str:
    """Return the name under which another member hosts this node, taken from its public URL, or "" if not hosted."""
    parts = urlsplit(config.public_url)
    name = parts.path.strip("/").rpartition("/")[2] or (parts.hostname or "").partition(".")[0]
    return name if config.hosting_url else ""


def _is_sensitive(operation: DeclaredOperation) -> bool:
    return operation.sensitive_action is not None if isinstance(operation, type) else operation.is_sensitive()


def _resolve_products(tx: Transaction, context: NodeContext, form: Form) -> Form:
    """Return a form whose product choosers hold SKUs instead of names and barcodes."""
    from coopnode.node.inventory.lookup import resolve_sku

    names = form.keys() & form[PRODUCT_FIELDS].split()
    return {**form, **{name: resolve_sku(tx, context, form[name]) for name in names}}
