"""Admin pages for users and the audit log."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from markupsafe import Markup

from coopnode.common.errors import InvalidInputError
from coopnode.common.permissions import Role
from coopnode.common.qr import render_qr_svg
from coopnode.node.runtime import audit
from coopnode.node.runtime.audit_schemas import AuditPage, ListAuditEntries
from coopnode.node.runtime.rpc_schemas import CreateLoginLink
from coopnode.node.server.api import catalog
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import rpc_schemas

PATH = "/admin/users"
AUDIT_LOG_PATH = "/admin/audit-log"
ENTRIES_PER_PAGE = 50
MAX_PAGE = 1_000_000
_AUDIT_FILTERS = ("actor", "channel", "q", "since", "sensitive")
_USER_CHANGED = flash("user_changed", "Saved. The change applies at once.")
_USER_LOCKED_OUT = flash(
    "user_locked_out",
    "The user is locked out. Check what they set up or knew: discount codes, feeds, tokens, webhooks, proxies, "
    "standing orders, logins to hosted shops and your calendar link stay valid until you change them. Members whom "
    "they invited stay in goal rooms.",
)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for user management and the audit log."""
    node = admin.node

    async def render_invitation(request: web.Request, username: str) -> web.StreamResponse:
        link = await admin.execute(request, CreateLoginLink(username, is_invitation=True))
        url = link.urls[-1]
        if not node.context.config.public_url:  # the address in the owner's browser is the best guess at one that works
            url = url.replace(node.local_url, f"{request.scheme}://{request.host}", 1)
        values = {"link": link, "url": url, "qr_code": Markup(render_qr_svg(url))}  # noqa: S704
        return await admin.render_page(request, "admin/user_invitation.html", values)

    async def invite_user(request: web.Request, form: Form) -> web.StreamResponse:
        """Add a user and show their one-time link."""
        errors = FormErrors()
        with errors.catch("role"):
            role = _parse_role(form)
        if not errors:
            with errors.catch("username"):
                user = await admin.execute(
                    request, rpc_schemas.AddUser(form.get("username", ""), role, "can_vote" in form)
                )
                return await render_invitation(request, user.username)
        return await users.render(request, form, errors)

    async def change_user(request: web.Request, form: Form) -> web.StreamResponse:
        """Change a user's role and right to vote, or disable, enable, reset or remove them, as `action` says."""
        username = form.get("username", "")
        action = form.get("action", "")
        if action == "reset":
            if username == admin.get_user(request).username:
                raise InvalidInputError("Change your own credentials on your account page.")
            return await render_invitation(
                request, (await admin.execute(request, rpc_schemas.ResetUser(username))).username
            )
        if action == "remove":
            await admin.execute(request, rpc_schemas.RemoveUser(username))
        elif action in ("disable", "enable"):
            await admin.execute(request, rpc_schemas.SetUser(username, is_disabled=action == "disable"))
        else:
            await admin.execute(request, rpc_schemas.SetUser(username, _parse_role(form), "can_vote" in form))
        if action in ("remove", "disable"):
            return see_other(AUDIT_LOG_PATH, actor=username, done=_USER_LOCKED_OUT)
        return see_other(PATH, done=_USER_CHANGED)

    async def show_audit_log(request: web.Request) -> web.StreamResponse:
        """Show the audit log. Query parameters: `actor`, `channel`, `q`, `since`, `sensitive`, `page`."""
        form = {name: request.query.get(name, "").strip() for name in _AUDIT_FILTERS}
        errors = FormErrors()
        page = catalog.parse_int_param(request, "page", 1, 1, MAX_PAGE)
        result = AuditPage([], 0)
        actor, channel, text, since, sensitive = ("".join(filter(str.isprintable, value)) for value in form.values())
        with errors.catch("since"):
            offset = (page - 1) * ENTRIES_PER_PAGE
            result = await admin.execute(
                request,
                ListAuditEntries(actor, channel, text, since, bool(sensitive), ENTRIES_PER_PAGE, offset),
            )
        values = {"result": result, "form": form, "errors": errors, "page": page, "page_size": ENTRIES_PER_PAGE}
        values["retention_days"] = audit.RETENTION_DAYS
        return await admin.render_page(request, "admin/audit_log.html", values, status=400 if errors else 200)

    users = AdminPage(admin, PATH, "admin/users.html", rpc_schemas.ListUsers)
    yield users.route(rpc_schemas.ListUsers)
    yield users.form("/change", change_user, rpc_schemas.SetUser, refill=False)
    yield users.button("/second-factor", rpc_schemas.SetSecondFactorPolicy, _USER_CHANGED)
    yield admin.form_route(PATH, invite_user, rpc_schemas.AddUser)
    yield admin.page_route(AUDIT_LOG_PATH, show_audit_log, ListAuditEntries)


def _parse_role(form: Form) -> Role:
    try:
        return Role(form.get("role", ""))
    except ValueError:
        raise InvalidInputError("Choose a role.") from None
