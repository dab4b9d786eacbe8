"""One-time codes from an authenticator app (RFC 6238), and the recovery codes that replace a lost app."""

from __future__ import annotations

import base64
import hashlib
import hmac
import re

from msgspec.structs import replace

from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.shop.users.tables.users import UserRow, UserTable

STEP_MS = 30_000
MAX_DRIFT_STEPS = 1
"""Allows for a slow typist and a clock that is off (RFC 6238, section 5.2)."""
RECOVERY_CODE_COUNT = 10
_SECRET_BYTES = 20
_RECOVERY_CODE_BYTES = 15
"""120 bits, which is enough to store them with a fast hash."""
_SECRET_LABEL = "totp"  # noqa: S105 - (a label, not a secret)


def generate_secret(env: Environment) -> str:
    """Return a new secret in base32."""
    return base64.b32encode(env.random_bytes(_SECRET_BYTES)).decode()


def get_provisioning_uri(secret: str, username: str, shop_name: str) -> str:
    """Return the `otpauth:` URI that authenticator apps scan."""
    import pyotp

    return pyotp.TOTP(secret).provisioning_uri(username, issuer_name=shop_name.replace(":", " "))


def enable_totp(tx: Transaction, context: NodeContext, user: UserRow, secret: str, code: str) -> list[str]:
    """Require codes from now on, and return new recovery codes. Raises InvalidInputError if *code* is wrong."""
    is_valid_secret = re.fullmatch("[A-Z2-7]{32}", secret)
    step = _find_step(secret, code, context.env.now_ms()) if is_valid_secret else None
    if step is None:
        raise InvalidInputError("This code is not correct. Check your phone's clock and enter the current code.")
    encrypted = encrypt_secret(context.keys, secret.encode(), _SECRET_LABEL, context.env.random_bytes)
    return replace_recovery_codes(tx, context.env, replace(user, totp_secret=encrypted, totp_step=step))


def replace_recovery_codes(tx: Transaction, env: Environment, user: UserRow) -> list[str]:
    """Return new recovery codes, which cannot be shown again. The previous ones stop working."""
    texts = (base64.b32encode(env.random_bytes(_RECOVERY_CODE_BYTES)).decode() for _ in range(RECOVERY_CODE_COUNT))
    codes = ["-".join(re.findall("....", text.lower())) for text in texts]
    tx.table(UserTable).update(replace(user, recovery_codes=" ".join(map(_hash_recovery_code, codes))))
    return codes


def consume_code(tx: Transaction, context: NodeContext, user: UserRow, code: str) -> bool:
    """Return whether *code* is a valid one-time code, and if so, reject it and all earlier ones from now on."""
    try:
        secret = decrypt_secret(context.keys, user.totp_secret, _SECRET_LABEL).decode()
    except SecretDecryptionError:  # the member's keys were replaced; recovery codes still work
        return False
    step = _find_step(secret, code, context.env.now_ms())
    if step is None or step <= user.totp_step:
        return False
    tx.table(UserTable).update(replace(user, totp_step=step))
    return True


def consume_recovery_code(tx: Transaction, user: UserRow, code: str) -> bool:
    """Return whether *code* is an unused recovery code, and if so, delete it."""
    hashes = user.recovery_codes.split()
    candidate = _hash_recovery_code(code)
    if candidate not in hashes:
        return False
    hashes.remove(candidate)
    tx.table(UserTable).update(replace(user, recovery_codes=" ".join(hashes)))
    return True


def _find_step(secret: str, code: str, now_ms: int) -> int | None:
    import pyotp

    generator = pyotp.HOTP(secret)
    current = now_ms // STEP_MS
    steps = range(current + MAX_DRIFT_STEPS, current - MAX_DRIFT_STEPS - 1, -1)
    return next((step for step in steps if hmac.compare_digest(generator.at(step).encode(), _normalize(code))), None)


def _hash_recovery_code(code: str) -> str:
    return hashlib.sha256(_normalize(code)).hexdigest()


def _normalize(code: str) -> bytes:
    return re.sub(r"[\s-]", "", code).lower().encode(errors="replace")
