"""A user's own account page: password, authenticator app, passkeys and sessions."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator

from aiohttp import web
from markupsafe import Markup
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.qr import render_qr_svg
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.shop.site.admin.auth import AdminAuth, Form, get_challenge_purpose
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import SESSION_TOKEN_KEY
from coopnode.shop.users import admin_sessions, passkeys, passwords, totp, web_operations
from coopnode.shop.users.device_cookies import set_device_cookie
from coopnode.shop.users.tables.sessions import SessionTable
from coopnode.shop.users.tables.users import UserRow, UserTable

PATH = "/admin/account"
CredentialChange = Callable[[Transaction, UserRow], list[str] | None]
"""Changes a user's credentials, and returns new recovery codes if it creates any."""
_CREDENTIALS_CHANGED = flash("credentials_changed", "Saved. You have been logged out everywhere else.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the account page."""

    async def show_account(request: web.Request) -> web.StreamResponse:
        """Show the user's credentials and sessions."""
        return await _render_account(admin, request, FormErrors())

    async def set_password(request: web.Request, form: Form) -> web.StreamResponse:
        """Set or change the user's password."""
        context = admin.node.context
        coop_name = context.coop.state.name if context.coop else ""
        words = admin.get_user(request).username, context.config.name, coop_name
        try:
            password = form.get("new_password", "")
            password_hash = await asyncio.to_thread(passwords.hash_new_password, context.env, password, words)
            response = await _change_credentials(
                admin, request, lambda tx, user: tx.table(UserTable).update(replace(user, password_hash=password_hash))
            )
        except NodeError as error:
            return await _render_account(admin, request, FormErrors({"new_password": error.message}))
        set_device_cookie(context, request, response, replace(admin.get_user(request), password_hash=password_hash))
        return response

    async def remove_password(request: web.Request, _form: Form) -> web.StreamResponse:
        """Remove the password, and with it the authenticator app, of a user who has a passkey."""

        def remove(tx: Transaction, user: UserRow) -> None:
            if not tx.table(UserTable).list_passkeys(user.user_id):
                raise NodeError("This is your only way to log in. Add another one first.")
            tx.table(UserTable).update(replace(user, password_hash="", totp_secret=b"", recovery_codes=""))

        return await _change_credentials(admin, request, remove)

    async def add_passkey(request: web.Request, form: Form) -> web.StreamResponse:
        """Add the passkey that the browser has created."""
        purpose = get_challenge_purpose(admin.get_session_token(request))
        try:
            passkey = await asyncio.to_thread(
                passkeys.verify_registration,
                admin.node.context,
                admin.get_user(request).user_id,
                form.get("passkey", ""),
                purpose=purpose,
                origin=request.headers.get("Origin", ""),
                label=form.get("label", "").strip() or describe_user_agent(request.headers.get("User-Agent", "")),
            )

            def add(tx: Transaction, _user: UserRow) -> None:
                if tx.table(UserTable).get_passkey(passkey.credential_id) is not None:
                    raise InvalidInputError("This passkey has already been added.")
                tx.table(UserTable).save_passkey(passkey)

            return await _change_credentials(admin, request, add)
        except NodeError as error:
            return await _render_account(admin, request, FormErrors({"label": error.message}))

    async def remove_passkey(request: web.Request, form: Form) -> web.StreamResponse:
        """Remove one of the user's passkeys."""

        def remove(tx: Transaction, user: UserRow) -> None:
            tx.table(UserTable).delete_passkey(user.user_id, _parse_id(form))
            if not user.password_hash and not tx.table(UserTable).list_passkeys(user.user_id):
                raise NodeError("This is your only way to log in. Add another one first.")

        return await _change_credentials(admin, request, remove)

    async def end_session(request: web.Request, form: Form) -> web.StreamResponse:
        """End one of the user's sessions."""

        def end(tx: Transaction) -> None:
            session = tx.table(SessionTable).get(_parse_id(form))
            if session is None or session.user_id != admin.get_user(request).user_id:
                raise NodeError("This session has already ended.")
            tx.table(SessionTable).delete(session.token_hash)

        await admin.node.write(end)
        return see_other(PATH, done=flash("ended", "That browser has been logged out."))

    yield admin.page_route(PATH, show_account, web_operations.ShowAccount)
    yield admin.form_route(f"{PATH}/password", set_password, web_operations.SetPassword)
    yield admin.form_route(f"{PATH}/password/remove", remove_password, web_operations.RemovePassword)
    yield admin.form_route(f"{PATH}/passkeys", add_passkey, web_operations.AddPasskey)
    yield admin.form_route(f"{PATH}/passkeys/remove", remove_passkey, web_operations.RemovePasskey)
    yield admin.form_route(f"{PATH}/sessions/end", end_session, web_operations.EndSession)
    yield from _create_totp_routes(admin)


def _create_totp_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:

    async def show_totp_setup(request: web.Request) -> web.StreamResponse:
        """Show a new secret for an authenticator app. It is stored once the user has entered a code for it."""
        return await render(request, totp.generate_secret(admin.node.context.env), FormErrors())

    async def render(request: web.Request, secret: str, errors: FormErrors) -> web.StreamResponse:
        uri = totp.get_provisioning_uri(secret, admin.get_user(request).username, admin.node.context.config.name)
        values = {"secret": secret, "uri": uri, "qr_code": Markup(render_qr_svg(uri)), "errors": errors}  # noqa: S704
        return await admin.render_page(request, "admin/totp.html", values, status=400 if errors else 200)

    async def enable_totp(request: web.Request, form: Form) -> web.StreamResponse:
        """Require a code from the authenticator app with the password, and show the recovery codes."""
        secret = form.get("secret", "")[:32]
        code = form.get("totp_code", "")
        try:
            return await _change_credentials(
                admin, request, lambda tx, user: totp.enable_totp(tx, admin.node.context, user, secret, code)
            )
        except NodeError as error:
            return await render(request, secret, FormErrors({"totp_code": error.message}))

    async def disable_totp(request: web.Request, _form: Form) -> web.StreamResponse:
        """Stop requiring codes."""
        return await _change_credentials(
            admin,
            request,
            lambda tx, user: tx.table(UserTable).update(replace(user, totp_secret=b"", recovery_codes="")),
        )

    async def replace_recovery_codes(request: web.Request, _form: Form) -> web.StreamResponse:
        """Replace the recovery codes and show the new ones."""
        return await _change_credentials(
            admin, request, lambda tx, user: totp.replace_recovery_codes(tx, admin.node.context.env, user)
        )

    yield admin.page_route(f"{PATH}/totp", show_totp_setup, web_operations.ShowAccount)
    yield admin.form_route(f"{PATH}/totp", enable_totp, web_operations.EnableTotp)
    yield admin.form_route(f"{PATH}/totp/remove", disable_totp, web_operations.DisableTotp)
    yield admin.form_route(f"{PATH}/recovery-codes", replace_recovery_codes, web_operations.ReplaceRecoveryCodes)


async def _change_credentials(admin: AdminAuth, request: web.Request, change: CredentialChange) -> web.Response:
    """Apply a change and, in the same transaction, end the user's other sessions."""
    env = admin.node.context.env
    token = admin.get_session_token(request)

    def apply(tx: Transaction) -> tuple[list[str] | None, str]:
        before = admin_sessions.require_session(tx, token, env.now_ms())
        codes = change(tx, before.user)
        after = admin_sessions.require_session(tx, token, env.now_ms())
        if after.needs_second_factor and not before.needs_second_factor:
            raise NodeError("This shop requires a second factor. Add another one before you remove this one.")
        return codes, admin_sessions.end_other_sessions(tx, env, token)

    codes, new_token = await admin.node.write(apply)
    request[SESSION_TOKEN_KEY] = new_token
    if codes:
        response = await admin.render_page(request, "admin/recovery_codes.html", {"codes": codes})
    else:
        response = see_other(PATH, done=_CREDENTIALS_CHANGED)
    return admin.set_session_cookie(request, response, new_token)


async def _render_account(admin: AdminAuth, request: web.Request, errors: FormErrors) -> web.Response:
    context = admin.node.context
    token = admin.get_session_token(request)

    def build(tx: Transaction, _catalog: CatalogReader) -> Json:
        now_ms = context.env.now_ms()
        current = admin_sessions.require_session(tx, token, now_ms)
        user = current.user
        sessions = [
            {
                "id": session.token_hash.hex(),
                "device": describe_user_agent(session.device),
                "idle_s": (now_ms - session.last_seen_ms) // 1_000,
                "created_at_ms": session.created_at_ms,
                "is_current": session == current.session,
            }
            for session in tx.table(SessionTable).list_all()
            if session.user_id == user.user_id and not admin_sessions.is_expired(session, now_ms)
        ]
        return {
            "sessions": sessions,
            "needs_second_factor": current.needs_second_factor,
            "passkeys": tx.table(UserTable).list_passkeys(user.user_id),
            "user_handle": passkeys.get_user_handle(context, user.user_id).hex(),
            "recovery_code_count": len(user.recovery_codes.split()),
            "errors": errors,
            **admin.build_credential_context(token),
        }

    return await admin.render_page(request, "admin/account.html", build, status=400 if errors else 200)


def _parse_id(form: Form) -> bytes:
    try:
        return bytes.fromhex(form.get("id", ""))
    except ValueError:
        return b""


def describe_user_agent(agent: str) -> str:
    """Return the browser and operating system named in a User-Agent header."""
    browsers = ("Edg", "OPR", "Firefox", "Chrome", "Safari")
    systems = ("Android", "iPhone", "iPad", "Windows", "Mac OS", "Linux")
    browser = next((marker for marker in browsers if marker in agent), "")
    system = next((marker for marker in systems if marker in agent), "")
    browser_name = {"Edg": "Edge", "OPR": "Opera"}.get(browser, browser)
    return ", ".join(filter(None, (browser_name, system))) or agent[:40] or "?"
