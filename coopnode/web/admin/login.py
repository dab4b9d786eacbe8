"""Login, logout, and the confirmation that sensitive changes require.

A login link opens a page with a button, so link previews do not consume the token.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.storage import Transaction
from coopnode.web.admin import auth
from coopnode.web.admin.authenticator import Authenticator
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware import admin_sessions, csrf
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.headers import mark_no_store

ADMIN_HOME = "/admin"
DEVICE_COOKIE_MAX_AGE_S = 365 * 86_400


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
        try:
            login = await authenticator.authenticate(request, form)
        except NodeError as error:
            return await render_login(request, form, error)
        user, next_path = login.user, _get_safe_next_path(form.get("next", ""))
        if login.method == "link" and next_path == ADMIN_HOME and await node.read(_needs_credentials, user.user_id):
            next_path = auth.ACCOUNT_PATH
        response = see_other(next_path)
        # Only a link counts as fresh, since it is how credentials are reset. After any other login, a stolen cookie
        # is of no use for sensitive changes even in its first minutes.
        await admin.start_session(request, response, user, is_fresh=login.method == "link")
        response.set_cookie(
            admin_sessions.get_device_cookie_name(node.context.member_id),
            authenticator.create_device_token(user),
            max_age=DEVICE_COOKIE_MAX_AGE_S,
            path="/login",
            httponly=True,
            samesite="Strict",
            secure=csrf.is_https(request, node.context.config.public_url),
        )
        return response

    async def confirm_identity(request: web.Request, form: auth.Form) -> web.StreamResponse:
        """Authenticate the user again, then continue with the page or form that asked for it."""
        token, saved_form = admin.get_session_token(request), form.get(auth.SAVED_FORM_FIELD, "")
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
        response.del_cookie(admin_sessions.get_session_cookie_name(node.context.member_id))
        return response

    yield web.get("/login", show_login)
    yield web.get("/login/{token}", show_login)
    yield web.post("/login", log_in)
    yield admin.form_route(auth.CONFIRM_PATH, confirm_identity, Permission.ADMIN_ACCESS)
    yield admin.form_route(auth.LOGOUT_PATH, log_out, Permission.ADMIN_ACCESS)


def _needs_credentials(tx: Transaction, user_id: int) -> bool:
    """Return whether a user depends on links, unless they are the first owner, who can create links themselves."""
    first, *others = tx.users.list_all()
    user = next((user for user in others if user.user_id == user_id), first)
    return user is not first and not user.password_hash and not tx.users.list_passkeys(user_id)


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
