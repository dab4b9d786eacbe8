"""Sign-in for buyers: single-use email links, and the sessions that links and passkeys start.

There is no separate registration. The first link that is used creates the account, so a request for a link has the
same response whether or not an account exists.
"""

from __future__ import annotations

import hashlib
import hmac

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import NotFoundError
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.shop.buyers import hooks
from coopnode.shop.buyers.guests import email_quotas, emails
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.buyers.guests.retention import SESSION_MAX_AGE_MS
from coopnode.shop.buyers.hooks import BusinessBuyer
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable, SignInLinkRow

LINK_TTL_MINUTES = 15
LINK_TTL_MS = LINK_TTL_MINUTES * 60_000
MAX_VALID_LINKS = 2
"""Limit on a user's unused links. There is no daily limit, with which a stranger could lock the user out."""
FRESH_MS = 15 * 60_000
"""How long after signing in a buyer may change passkeys or delete the account."""
MAX_NEXT_PATH_CHARS = 8_000
_LINK_ID_BYTES = 16
_SESSION_TOKEN_BYTES = 32
_ID_BYTES = 6
"""IDs are random, so that they are not reused and differ from admin users' IDs in passkey user handles."""


class BuyerSession(Struct, frozen=True):
    """A valid session with its user, as read for one request."""

    token: str
    user: BuyerUserRow
    is_fresh: bool
    """Whether the user signed in within `FRESH_MS`."""
    business: BusinessBuyer | None = None
    """The organization that the user buys for, if any."""

    @property
    def buying_account_id(self) -> int:
        """The account to which the user's next checkout belongs."""
        return (self.business or self.user).account_id


def request_link(tx: Transaction, context: NodeContext, email: str, language: str, next_path: str) -> None:
    """Queue an email with a sign-in link, unless the address has had too many. Raises InvalidInputError.

    An address without an account shares the limits and blocks of all other email to strangers.
    """
    address = parse_email(email, is_required=True).lower()
    now_ms = context.env.now_ms()
    link_id = context.env.random_bytes(_LINK_ID_BYTES)
    if tx.table(BuyerUserTable).find(address) is None:
        is_allowed = email_quotas.try_reserve(tx, context, EmailPurpose.SIGN_IN, address)
    else:
        is_allowed = len(tx.table(BuyerUserTable).list_links(address, now_ms - LINK_TTL_MS)) < MAX_VALID_LINKS
    # A refused request is stored too. Otherwise the time of the response could reveal which limit applied.
    if not is_allowed or len(next_path) > MAX_NEXT_PATH_CHARS:
        next_path = ""
    tx.table(BuyerUserTable).add_link(
        SignInLinkRow(link_id, address if is_allowed else "", language, next_path, now_ms)
    )
    tx.jobs.add(JobRow(emails.SIGN_IN_EMAIL_JOB, link_id.hex(), now_ms))


def make_link_token(context: NodeContext, link_id: bytes) -> str:
    """Return the secret in a sign-in link. It cannot be derived from the database alone."""
    return link_id.hex() + derive_secret(context.keys, f"buyer sign-in {link_id.hex()}")[:32]


def require_link(tx: Transaction, context: NodeContext, token: str) -> SignInLinkRow:
    """Return a valid link without using it up. Raises NotFoundError."""
    try:
        link_id = bytes.fromhex(token[: 2 * _LINK_ID_BYTES])
    except ValueError:
        link_id = b""
    link = tx.table(BuyerUserTable).get_link(link_id, context.env.now_ms() - LINK_TTL_MS)
    if link is None or not hmac.compare_digest(make_link_token(context, link_id).encode(), _encode(token)):
        raise NotFoundError("This sign-in link has expired or was already used. Request a new one.")
    return link


def consume_link(tx: Transaction, context: NodeContext, token: str) -> tuple[BuyerUserRow, str]:
    """Use up a link, and return its user, who may be new, and the page to continue on. Raises NotFoundError."""
    link = require_link(tx, context, token)
    now_ms = context.env.now_ms()
    tx.table(BuyerUserTable).revoke_links(link.email)
    user = tx.table(BuyerUserTable).find(link.email)
    if user is None:
        user_id, account_id = (int.from_bytes(context.env.random_bytes(_ID_BYTES)) for _ in range(2))
        user = BuyerUserRow(user_id, account_id, link.email, "", "", now_ms, now_ms)
        tx.table(BuyerUserTable).save(user)
    return user, link.next_path


def start_session(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> str:
    """Start a session for a user who has just authenticated, and return its token."""
    token = context.env.random_bytes(_SESSION_TOKEN_BYTES).hex()
    now_ms = context.env.now_ms()
    tx.table(BuyerUserTable).save(replace(user, last_sign_in_ms=now_ms))
    tx.table(BuyerUserTable).add_session(_hash_token(token), user.user_id, now_ms)
    return token


def find_session(tx: Transaction, context: NodeContext, token: str) -> BuyerSession | None:
    """Return the valid session with this token, or None."""
    row = tx.table(BuyerUserTable).get_session(_hash_token(token)) if token else None
    if row is None:
        return None
    user = tx.table(BuyerUserTable).get(row[0])
    age_ms = context.env.now_ms() - row[1]
    if user is None or age_ms > SESSION_MAX_AGE_MS:
        return None
    business = hooks.find_business.run_until_result(tx, context, token, user)
    return BuyerSession(token, user, age_ms <= FRESH_MS, business)


def find_business(tx: Transaction, context: NodeContext, token: str) -> BusinessBuyer | None:
    """Return the organization for which the holder of a buyer's cookie buys. They need not be signed in."""
    if session := find_session(tx, context, token):
        return session.business
    return hooks.find_business.run_until_result(tx, context, token, None) if token else None


def end_session(tx: Transaction, token: str) -> None:
    """End the session with this token, if there is one."""
    tx.table(BuyerUserTable).delete_session(_hash_token(token))


def _hash_token(token: str) -> bytes:
    return hashlib.sha256(_encode(token)).digest()


def _encode(token: str) -> bytes:
    return token.encode(errors="replace")
