"""Recognizes a buyer's repeated API request by its `Idempotency-Key` header, or a checkout by its `access_token`."""

from __future__ import annotations

import hmac
import re
from base64 import urlsafe_b64encode

import msgspec

from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError
from coopnode.shop.cart.checkout import ACCESS_TOKEN_BYTES, generate_access_token
from coopnode.shop.cart.endpoints import RANDOM_UUID_PATTERN
from coopnode.shop.cart.schemas import CheckoutRequest
from coopnode.shop.orders.schemas import OrderEventRequest
from coopnode.shop.webhooks.idempotency import RequestFingerprint, compute_fingerprint


def identify_checkout(
    env: Environment, body: CheckoutRequest, key: str | None
) -> tuple[str, RequestFingerprint | None]:
    """Return a checkout's access token, and its fingerprint if it can be repeated. Raises InvalidInputError."""
    request = msgspec.json.encode(body)
    if body.access_token:
        return body.access_token, compute_fingerprint(body.access_token, "checkout", request)
    if key is None:
        return generate_access_token(env), None
    # Guests are anonymous, so nothing but chance keeps their keys apart.
    if not re.fullmatch(RANDOM_UUID_PATTERN, key):
        reason = "The Idempotency-Key of a checkout must be a random UUID (version 4), as from `uuidgen`."
        raise InvalidInputError("{reason}", reason=reason)  # for programmers, and so not translated
    secret = key.strip('"').lower()
    # The token depends on the whole request, so that a copied or logged key alone opens no order.
    digest = hmac.digest(secret.encode(), b"access token " + request, "sha256")
    return urlsafe_b64encode(digest[:ACCESS_TOKEN_BYTES]).decode(), compute_fingerprint(secret, "checkout", request)


def identify_event(access_token: str, body: OrderEventRequest, key: str | None) -> RequestFingerprint | None:
    """Return an order event's fingerprint if it has a key, which need be unique only within its checkout."""
    if key is None:
        return None
    return compute_fingerprint(f"events {access_token}", key, msgspec.json.encode(body, order="sorted"))
