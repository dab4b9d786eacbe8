"""Device cookies, which give a known browser its own allowance of wrong passwords.

A guesser at the same address then cannot lock the user out (OWASP, "Slow Down Online Guessing Attacks with Device
Cookies").
"""

from __future__ import annotations

import hmac

from aiohttp import web

from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import derive_secret
from coopnode.shop.site import csrf
from coopnode.shop.users import admin_sessions
from coopnode.shop.users.tables.users import UserRow

DEVICE_COOKIE_MAX_AGE_S = 365 * 86_400
_DEVICE_ID_BYTES = 16


def set_device_cookie(context: NodeContext, request: web.Request, response: web.StreamResponse, user: UserRow) -> None:
    """Mark the browser as one of the user's, until their password changes."""
    device_id = context.env.random_bytes(_DEVICE_ID_BYTES).hex()
    response.set_cookie(
        admin_sessions.get_device_cookie_name(context.member_id),
        f"{device_id}.{_sign_device(context, user, device_id)}",
        max_age=DEVICE_COOKIE_MAX_AGE_S,
        path="/login",
        httponly=True,
        samesite="Strict",
        secure=csrf.is_https(request, context.config.public_url),
    )


def find_device_id(context: NodeContext, request: web.Request, user: UserRow) -> str | None:
    """Return the browser's ID if it has a valid cookie for this user."""
    cookie = request.cookies.get(admin_sessions.get_device_cookie_name(context.member_id), "")
    device_id, _dot, mac = cookie.partition(".")
    is_valid = cookie.isascii() and hmac.compare_digest(mac, _sign_device(context, user, device_id))
    return device_id if is_valid else None


def _sign_device(context: NodeContext, user: UserRow, device_id: str) -> str:
    # An old disk has the same secret. It must not buy unlimited guesses at a later password.
    return derive_secret(context.keys, f"device {user.user_id} {user.password_hash} {device_id}")
