"""Passkeys (WebAuthn Level 2): discoverable credentials with user verification.

A challenge carries its time of issue and a MAC, so showing the login page stores nothing and strangers cannot crowd
out a user's challenge. It works once, because each passkey accepts only challenges newer than its last one.
"""

from __future__ import annotations

import hashlib
import hmac
from urllib.parse import urlsplit

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import derive_secret
from coopnode.shop.users.tables.users import PasskeyRow, PasskeyTable

CHALLENGE_TTL_MS = 15 * 60_000
MAX_LABEL_CHARS = 60
_TIME_BYTES = 8
_NONCE_BYTES = 16
MAX_RESPONSE_CHARS = 32_000
"""Bounds the JSON, CBOR and certificates in an authenticator's response."""


def create_challenge(context: NodeContext, purpose: str) -> bytes:
    """Return a challenge that is valid only for *purpose*."""
    body = context.env.now_ms().to_bytes(_TIME_BYTES) + context.env.random_bytes(_NONCE_BYTES)
    return body + _compute_mac(context, purpose, body)


def get_user_handle(context: NodeContext, user_id: int) -> bytes:
    """Return the ID under which authenticators store a user's passkey. It differs between shops on one hostname."""
    return hashlib.sha256(context.member_id + user_id.to_bytes(8)).digest()


def verify_registration(
    context: NodeContext, user_id: int, response: str, *, purpose: str, origin: str, label: str
) -> PasskeyRow:
    """Return the passkey in the JSON *response* of `navigator.credentials.create`. Raises InvalidInputError."""
    import webauthn
    from webauthn.helpers import parse_client_data_json, parse_registration_credential_json

    try:
        credential = parse_registration_credential_json(response[:MAX_RESPONSE_CHARS])
        hostname = urlsplit(origin).hostname or ""
        challenge = parse_client_data_json(credential.response.client_data_json).challenge
        issued_ms = _check_challenge(context, purpose, challenge)
        verified = webauthn.verify_registration_response(
            credential=credential,
            expected_challenge=challenge,
            expected_rp_id=hostname,
            expected_origin=origin,
            require_user_verification=True,
        )
    except Exception as error:  # malformed input also surfaces as errors of the JSON, CBOR and ASN.1 parsers
        raise InvalidInputError("The passkey could not be added. Try again.") from error
    return PasskeyRow(
        verified.credential_id,
        user_id,
        hostname,
        " ".join(label.split())[:MAX_LABEL_CHARS],
        verified.credential_public_key,
        verified.sign_count,
        issued_ms,
    )


def verify_assertion(
    table: PasskeyTable, context: NodeContext, response: str, *, purpose: str, origin: str
) -> PasskeyRow | None:
    """Return the passkey that signed the JSON *response* of `navigator.credentials.get`, or None if it is invalid.

    Only reads. Pass the result to `record_use` before trusting it.
    """
    import webauthn
    from webauthn.helpers import parse_authentication_credential_json, parse_client_data_json

    try:
        credential = parse_authentication_credential_json(response[:MAX_RESPONSE_CHARS])
        challenge = parse_client_data_json(credential.response.client_data_json).challenge
        issued_ms = _check_challenge(context, purpose, challenge)
    except Exception:  # as above
        return None
    passkey = table.get_passkey(credential.raw_id)
    if passkey is None:
        return None
    try:
        verified = webauthn.verify_authentication_response(
            credential=credential,
            expected_challenge=challenge,
            expected_rp_id=passkey.hostname,
            expected_origin=origin,
            credential_public_key=passkey.public_key,
            credential_current_sign_count=passkey.sign_count,
            require_user_verification=True,
        )
    except Exception:  # as above
        return None
    return replace(passkey, sign_count=verified.new_sign_count, challenge_ms=issued_ms)


def record_use(table: PasskeyTable, passkey: PasskeyRow) -> bool:
    """Store the result of `verify_assertion`. Returns False if it is a replay or the passkey is gone."""
    stored = table.get_passkey(passkey.credential_id)
    if stored is None or passkey.challenge_ms <= stored.challenge_ms:
        return False
    table.save_passkey(passkey)
    return True


def _check_challenge(context: NodeContext, purpose: str, challenge: bytes) -> int:
    """Return when this node issued a challenge. Raises ValueError if it did not, or too long ago."""
    body = challenge[: _TIME_BYTES + _NONCE_BYTES]
    mac = challenge[_TIME_BYTES + _NONCE_BYTES :]
    issued_ms = int.from_bytes(body[:_TIME_BYTES])
    is_expired = context.env.now_ms() - issued_ms > CHALLENGE_TTL_MS
    if is_expired or not hmac.compare_digest(mac, _compute_mac(context, purpose, body)):
        raise ValueError("unknown or expired challenge")
    return issued_ms


def _compute_mac(context: NodeContext, purpose: str, body: bytes) -> bytes:
    return hmac.digest(derive_secret(context.keys, f"passkey {purpose}").encode(), body, "sha256")
