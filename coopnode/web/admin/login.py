"""Login, logout and session management pages.

A login link opens a page with a button, so link previews do not consume the token.
"""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import urlsplit

from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogReader
from coopnode.common.config import NodeConfig
from coopnode.common.errors import NodeError
from coopnode.common.i18n import _
from coopnode.common.schemas import Json
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware import admin_sessions, csrf
from coopnode.web.middleware.rate_limit import get_client_key
from coopnode.web.middleware.redirects import see_other

ADMIN_HOME = "/admin"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the login and session routes."""
    node = admin.node
    throttle = admin_sessions.LoginThrottle()

    async def show_login(request: web.Request) -> web.StreamResponse:
        """Show the login page, or the confirmation button for a login link."""
        csrf.check_host(request, node.context.config.public_url)
        token = request.match_info.get("token", "")
        if await admin.is_logged_in(request) and not token:
            return see_other(ADMIN_HOME)
        return await render_login(request, token, "")

    async def render_login(request: web.Request, token: str, error_message: str, status: int = 200) -> web.Response:
        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {
                "token": token,
                "is_valid_token": bool(token)
                and admin_sessions.is_valid_login_token(tx, token, node.context.env.now_ms()),
                "has_passphrase": admin_sessions.has_passphrase(tx),
                "next_path": _get_safe_next_path(request.query.get("next", "")),
                "error_message": error_message,
                "tenant_name": _get_tenant_name(node.context.config),
                "is_insecure": _is_insecure_connection(request, node.context.config.public_url),
            }

        response = await admin.render_page(request, "admin/login.html", build, status=status)
        response.headers["Cache-Control"] = "no-store"
        return response

    async def log_in(request: web.Request) -> web.StreamResponse:
        """Log in with a link token or the passphrase."""
        csrf.check_host(request, node.context.config.public_url)
        csrf.check_origin(request, node.context.config.public_url)
        form, env = await request.post(), node.context.env
        user_agent = request.headers.get("User-Agent", "")
        next_path = _get_safe_next_path(str(form.get("next", "")))
        link_token = str(form.get("token", ""))
        if link_token:
            token = await node.write(admin_sessions.redeem_login_token, env, link_token, user_agent)
            if token is None:
                return await render_login(
                    request,
                    "",
                    _("This link has expired or was already used. Run `coopnode login` to get a new one."),
                    403,
                )
            return redirect_with_session(request, token, next_path)
        throttle.begin_attempt(get_client_key(request), env.now_ms())
        if not await node.read(admin_sessions.verify_passphrase, str(form.get("passphrase", ""))):
            return await render_login(request, "", _("Incorrect passphrase."), 403)
        throttle.record_success(get_client_key(request))
        return redirect_with_session(
            request, await node.write(admin_sessions.create_session, env, user_agent), next_path
        )

    def redirect_with_session(request: web.Request, token: str, next_path: str) -> web.Response:
        response = see_other(next_path)
        response.set_cookie(
            admin_sessions.get_session_cookie_name(node.context.member_id),
            token,
            max_age=admin_sessions.SESSION_MAX_AGE_MS // 1_000,
            httponly=True,
            samesite="Strict",
            secure=csrf.is_https(request, node.context.config.public_url),
        )
        response.headers["Cache-Control"] = "no-store"
        return response

    async def log_out(request: web.Request, _form: Form) -> web.StreamResponse:
        """End the current session."""
        await node.write(admin_sessions.end_session, admin.get_session_token(request))
        response = see_other("/")
        response.del_cookie(admin_sessions.get_session_cookie_name(node.context.member_id))
        return response

    async def show_sessions(request: web.Request) -> web.StreamResponse:
        """Show the active sessions and the passphrase form."""
        token = admin.get_session_token(request)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            now_ms = node.context.env.now_ms()
            current = admin_sessions.find_session(tx, token, now_ms)
            rows = [
                {
                    "id": session.token_hash.hex(),
                    "device": _describe_user_agent(session.device),
                    "idle_s": (now_ms - session.last_seen_ms) // 1_000,
                    "created_at_ms": session.created_at_ms,
                    "is_current": session == current,
                }
                for session in tx.sessions.list_all()
            ]
            return {"sessions": rows, "has_passphrase": admin_sessions.has_passphrase(tx)}

        return await admin.render_page(request, "admin/sessions.html", build)

    async def revoke_session(_request: web.Request, form: Form) -> web.StreamResponse:
        """End the admin login session that the form field `id` identifies."""
        try:
            token_hash = bytes.fromhex(form.get("id", ""))
        except ValueError:
            raise NodeError("This session has already ended.") from None
        await node.write(lambda tx: tx.sessions.delete(token_hash))
        return see_other("/admin/sessions", done="ended")

    async def set_passphrase(_request: web.Request, form: Form) -> web.StreamResponse:
        """Set or remove the login passphrase."""
        passphrase = form.get("passphrase", "")
        await node.write(admin_sessions.set_passphrase, node.context.env, passphrase)
        return see_other("/admin/sessions", done="passphrase" if passphrase else "no_passphrase")

    yield web.get("/login", show_login)
    yield web.get("/login/{token}", show_login)
    yield web.post("/login", log_in)
    yield admin.form_route("/admin/logout", log_out, Permission.ADMIN_ACCESS)
    yield admin.page_route("/admin/sessions", show_sessions, Permission.ADMIN_ACCESS)
    yield admin.form_route("/admin/sessions/end", revoke_session, Permission.ADMIN_ACCESS)
    yield admin.form_route("/admin/passphrase", set_passphrase, Permission.ADMIN_ACCESS)


def _get_safe_next_path(path: str) -> str:
    """Return the post-login redirect target, restricted to admin and voting pages."""
    return path if path == ADMIN_HOME or path.startswith(("/admin/", "/admin?", "/votes/")) else ADMIN_HOME


def _get_tenant_name(config: NodeConfig) -> str:
    """Return the name under which another member hosts this node, taken from its public URL, or "" if not hosted."""
    parts = urlsplit(config.public_url)
    name = parts.path.strip("/").rpartition("/")[2] or (parts.hostname or "").partition(".")[0]
    return name if config.hosting_url else ""


def _is_insecure_connection(request: web.Request, public_url: str) -> bool:
    """Return whether the connection is neither HTTPS nor local."""
    hostname = request.url.host or ""
    return (
        not csrf.is_https(request, public_url)
        and hostname not in ("localhost", "::1")
        and not hostname.startswith("127.")
    )


def _describe_user_agent(agent: str) -> str:
    """Return the browser and operating system named in a User-Agent header."""
    browsers = ("Edg", "OPR", "Firefox", "Chrome", "Safari")
    systems = ("Android", "iPhone", "iPad", "Windows", "Mac OS", "Linux")
    browser = next((marker for marker in browsers if marker in agent), "")
    system = next((marker for marker in systems if marker in agent), "")
    browser_name = {"Edg": "Edge", "OPR": "Opera"}.get(browser, browser)
    return ", ".join(filter(None, (browser_name, system))) or agent[:40] or "?"
