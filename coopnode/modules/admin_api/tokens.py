"""Bearer tokens for the admin API (RFC 6750).

A token has 256 random bits, so an unsalted SHA-256 hash is enough to make the stored copy useless.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator
from functools import partial

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.permissions import ROLE_PERMISSIONS, Permission, Role
from coopnode.modules.admin_api import rpc_schemas as schemas
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.webhooks.names import parse_name
from coopnode.shop.webhooks.rpc_schemas import IssuedSecret
from coopnode.shop.webhooks.tables.api_tokens import ApiTokenRow, ApiTokenTable

TOKEN_PREFIX = "coopnode_"  # noqa: S105
"""Lets secret scanners and the log formatter recognize a token."""
MAX_EXPIRY_DAYS = 3_650


def authorize(tx: Transaction, secret: str, scopes: Iterable[Permission], now_ms: int) -> ApiTokenRow:
    """Return the token with this secret. Raises NodeError: 401 if invalid, 403 if paused or lacking a scope."""
    token = tx.table(ApiTokenTable).get(_hash_secret(secret))
    if token is None:
        raise NodeError(
            "The API token is missing, unknown or revoked. Send a valid one as 'Authorization: Bearer TOKEN'.",
            status=401,
            code="invalid_token",
        )
    if _is_expired(token, now_ms):
        raise NodeError("The API token has expired. Create a new one.", status=401, code="invalid_token")
    destinations.require_confirmed(tx, _get_key(token))
    if missing := [scope for scope in scopes if scope not in token.scopes.split()]:
        raise missing_scopes_error(missing)
    return token


def missing_scopes_error(scopes: Iterable[Permission]) -> NodeError:
    """Return the error for a token that lacks scopes."""
    return NodeError(
        "The API token lacks these scopes: {scopes}. Create one that has them.",
        scopes=", ".join(scopes),
        status=403,
        code="insufficient_scope",
    )


def list_tokens(tx: Transaction, context: NodeContext, _: schemas.ListApiTokens) -> schemas.ApiTokenList:
    """Return all tokens, including expired ones."""
    return schemas.ApiTokenList([_build_view(row, context.env.now_ms()) for row in tx.table(ApiTokenTable).list_all()])


def _build_view(row: ApiTokenRow, now_ms: int) -> schemas.ApiTokenView:
    scopes = row.scopes.split()
    is_expired = _is_expired(row, now_ms)
    return schemas.ApiTokenView(row.name, scopes, row.created_at_ms, row.expires_at_ms, is_expired, row.last_used_ms)


def add_token(tx: Transaction, context: NodeContext, request: schemas.AddApiToken) -> IssuedSecret:
    """Create a token and return its secret."""
    name = parse_name(request.name)
    scopes = _resolve_scopes(request)
    now_ms = context.env.now_ms()
    if request.expires_days is not None and not 1 <= request.expires_days <= MAX_EXPIRY_DAYS:
        raise InvalidInputError("Enter 1 to {limit} days.", limit=MAX_EXPIRY_DAYS).for_field("expires_days")
    expires_at_ms = None if request.expires_days is None else now_ms + request.expires_days * DAY_MS
    secret = TOKEN_PREFIX + context.env.random_bytes(32).hex()
    if not tx.table(ApiTokenTable).add(
        ApiTokenRow(_hash_secret(secret), name, " ".join(scopes), now_ms, expires_at_ms, None)
    ):
        raise InvalidInputError("The name '{name}' is in use. Choose another.", name=name).for_field("name")
    return IssuedSecret(name, secret)


def revoke_token(tx: Transaction, context: NodeContext, request: schemas.RevokeApiToken) -> schemas.ApiTokenList:
    """Delete a token."""
    if not tx.table(ApiTokenTable).delete(request.name):
        raise NotFoundError("There is no API token named '{name}'.", name=truncate_input(request.name))
    return list_tokens(tx, context, schemas.ListApiTokens())


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the tokens, which a recovery pauses; see `node.state.destinations`."""
    for token in tx.table(ApiTokenTable).list_all():
        label = Message("API token '{name}'", name=token.name)
        yield Destination(_get_key(token), label, token.scopes, partial(_delete_token, token.name))


def _get_key(token: ApiTokenRow) -> DestinationKey:
    return DestinationKey("token", token.token_hash.hex())


def _delete_token(name: str, tx: Transaction, _context: NodeContext) -> None:
    tx.table(ApiTokenTable).delete(name)


def _resolve_scopes(request: schemas.AddApiToken) -> list[Permission]:
    for names, choices in ((request.scopes, schemas.API_SCOPES), ([request.role] if request.role else [], tuple(Role))):
        for name in names:
            if name not in choices:
                raise InvalidInputError(
                    "'{name}' is unknown. Choose from: {choices}.",
                    name=truncate_input(name),
                    choices=", ".join(choices),
                ).for_field("scopes")
    granted = {*request.scopes, *(ROLE_PERMISSIONS[Role(request.role)] if request.role else ())}
    if not granted:
        raise InvalidInputError("Choose at least one scope.").for_field("scopes")
    if Permission.PAYMENTS_CONFIRM in granted and Permission.PAYMENTS_WRITE not in granted:
        raise InvalidInputError(
            "A token records payments only with the scope payments:write, which also allows refunds. "
            "Add that scope, or choose the role fulfillment."
        ).for_field("scopes")
    return [scope for scope in schemas.API_SCOPES if scope in granted]


def _is_expired(token: ApiTokenRow, now_ms: int) -> bool:
    return token.expires_at_ms is not None and token.expires_at_ms <= now_ms


def _hash_secret(secret: str) -> bytes:
    return hashlib.sha256(secret.encode(errors="replace")).digest()


OPERATIONS = (
    query(schemas.ListApiTokens, list_tokens),
    mutation(schemas.AddApiToken, add_token),
    mutation(schemas.RevokeApiToken, revoke_token),
)
