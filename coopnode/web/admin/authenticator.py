"""Checks the credentials in a login or confirmation form: a login link, a passkey, or a password and code."""

from __future__ import annotations

import asyncio
import hmac

from aiohttp import web
from msgspec import Struct

from coopnode.accounts import passkeys, passwords, totp, users
from coopnode.accounts.audit import AuditEvent
from coopnode.accounts.rpc_schemas import AuditChannel, AuditOutcome
from coopnode.common.errors import NodeError
from coopnode.core import keystore
from coopnode.node.runtime import NodeRuntime
from coopnode.storage import Transaction
from coopnode.storage.tables.users import UserRow
from coopnode.web.admin.auth import Form, get_challenge_purpose
from coopnode.web.middleware import admin_sessions
from coopnode.web.middleware.login_throttle import LoginThrottle
from coopnode.web.middleware.rate_limit import get_client_address, get_client_key

MAX_CONCURRENT_HASHES = 2
_DEVICE_ID_BYTES = 16


class Authentication(Struct, frozen=True):
    """A user who has proved their identity."""

    user: UserRow
    method: str
    """`link`, `passkey`, `password` or `recovery_code`."""


class Authenticator:
    """Verifies credentials, slows down guessing and records the attempts in the audit log."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self._password_throttle, self._code_throttle = LoginThrottle(), LoginThrottle()
        self._hash_slots = asyncio.Semaphore(MAX_CONCURRENT_HASHES)

    async def authenticate(self, request: web.Request, form: Form, session_token: str = "") -> Authentication:
        """Return who the form's credentials belong to. Raises NodeError (403 or 429).

        With *session_token*, only the credentials of that session's user are accepted.
        """
        node, expected = self._node, None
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
            raise _reject_other_user()
        await self._record(request, result.user, result.method, AuditOutcome.OK)
        return result

    def create_device_token(self, user: UserRow) -> str:
        """Return the value of a device cookie, which gives a browser its own allowance of wrong passwords.

        A guesser at the same address then cannot lock the user out (OWASP, "Slow Down Online Guessing Attacks with
        Device Cookies").
        """
        device_id = self._node.context.env.random_bytes(_DEVICE_ID_BYTES).hex()
        return f"{device_id}.{self._sign_device(user, device_id)}"

    def _sign_device(self, user: UserRow, device_id: str) -> str:
        return keystore.derive_secret(self._node.context.keys, f"device {user.user_id} {device_id}")

    def _get_client(self, request: web.Request, user: UserRow | None) -> str | None:
        cookie = request.cookies.get(admin_sessions.get_device_cookie_name(self._node.context.member_id), "")
        device_id, _dot, mac = cookie.partition(".")
        if user is not None and cookie.isascii() and hmac.compare_digest(mac, self._sign_device(user, device_id)):
            return device_id
        return get_client_key(request)

    async def _check_link(self, link: str) -> Authentication:
        token = link.strip().rpartition("/")[2]
        user = await self._node.write(admin_sessions.consume_login_token, token, self._node.context.env.now_ms())
        if user is None:
            raise NodeError(
                "This link has expired or was already used. Ask the shop's owner for a new one, or run `coopnode "
                "login`.",
                status=403,
                code="login_failed",
            )
        return Authentication(user, "link")

    async def _check_passkey(self, request: web.Request, response: str, purpose: str) -> Authentication:
        node, origin = self._node, request.headers.get("Origin", "")
        passkey = await node.read(
            lambda tx: passkeys.verify_assertion(tx.users, node.context, response, purpose=purpose, origin=origin)
        )

        def accept(tx: Transaction) -> UserRow | None:
            assert passkey is not None
            return tx.users.get(passkey.user_id) if passkeys.record_use(tx.users, passkey) else None

        user = None if passkey is None else await node.write(accept)
        if user is None or user.is_disabled:
            raise NodeError(
                "This passkey was not accepted. Try again, or log in another way.", status=403, code="login_failed"
            )
        return Authentication(user, "passkey")

    async def _check_password(
        self, request: web.Request, form: Form, user: UserRow | None, client: str | None
    ) -> Authentication:
        now_ms = self._node.context.env.now_ms()
        self._password_throttle.begin_attempt(client, now_ms)
        async with self._hash_slots:
            password_hash = user.password_hash if user and not user.is_disabled else ""
            is_correct = await asyncio.to_thread(passwords.verify_password, password_hash, form.get("password", ""))
        method = await self._check_code(user, form.get("code", "")) if user and is_correct else ""
        if user is None or not method:
            if user is not None:  # an unknown name is not logged: it may be a password in the wrong field
                await self._record(request, user, "password", AuditOutcome.FAILED)
            raise NodeError(
                "The username, password or code is incorrect. Each code works only once.",
                status=403,
                code="login_failed",
            )
        self._password_throttle.record_success(client, now_ms)
        if await self._node.read(users.must_use_passkey, user):
            await self._record(request, user, method, AuditOutcome.DENIED)
            raise NodeError("This shop requires a second factor. Use your passkey.", status=403, code="login_failed")
        return Authentication(user, method)

    async def _check_code(self, user: UserRow, code: str) -> str:
        """Check the second factor of a user whose password was correct. Returns the method, or "" if it fails."""
        context, now_ms = self._node.context, self._node.context.env.now_ms()
        if user.totp_secret and not code:
            return ""

        def consume(tx: Transaction) -> str:
            current = tx.users.get(user.user_id)
            if current is None or current.password_hash != user.password_hash:  # changed while it was being checked
                return ""
            if not current.totp_secret or totp.consume_code(tx, context, current, code):
                return "password"
            return "recovery_code" if totp.consume_recovery_code(tx, current, code) else ""

        # Six digits could be guessed from many addresses. Only someone who knows the password can trigger this limit.
        self._code_throttle.begin_attempt(user.password_hash, now_ms)
        method = await self._node.write(consume)
        if method:
            self._code_throttle.record_success(user.password_hash, now_ms)
        return method

    async def _record(self, request: web.Request, user: UserRow, method: str, outcome: AuditOutcome) -> None:
        is_sensitive, address = method == "recovery_code", get_client_address(request)
        await self._node.record_audit_event(
            AuditEvent(AuditChannel.WEB, user.username, f"login.{method}", request.path, outcome, is_sensitive, address)
        )


def _reject_other_user() -> NodeError:
    return NodeError("This link or passkey belongs to another user.", status=403, code="login_failed")
