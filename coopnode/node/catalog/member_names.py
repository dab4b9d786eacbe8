"""Lookup of members by name or ID. Ambiguous input is rejected."""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.state.trading_names import SHORT_ID_LENGTH
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES

MIN_ID_PREFIX_LENGTH = 4
"""Minimum number of ID characters accepted as input."""
MAX_LISTED_MATCHES = 5


def resolve_current_member(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Resolve a name or ID prefix to the ID of a current member. Raises NotFoundError or InvalidInputError."""
    catalog = CatalogReader(tx, context)
    state = context.require_state()
    members = [(member_id, catalog.get_member_name(member_id)) for member_id in state.current]
    return resolve_member(text, members, "coopnode coop roster")


def resolve_member(text: str, members: Iterable[tuple[bytes, str]], list_command: str) -> bytes:
    """Return the member ID matching a name, a name prefix or an ID prefix.

    `members` holds (ID, name) pairs. Raises NotFoundError if nothing matches and InvalidInputError if several do.
    """
    query = text.strip().casefold()
    candidates = list(members)
    if len(query) == 2 * MEMBER_ID_BYTES and any(member_id.hex() == query for member_id, _ in candidates):
        return bytes.fromhex(query)
    is_exact = any(name.casefold() == query for _, name in candidates)
    id_prefix = (query,) if len(query) >= MIN_ID_PREFIX_LENGTH else ()
    matches = [
        member_id
        for member_id, name in candidates
        if (name.casefold() == query if is_exact else query and name.casefold().startswith(query))
        or member_id.hex().startswith(id_prefix)  # or a member could take another's short ID as their name
    ]
    if len(matches) == 1:
        return matches[0]
    if not matches:
        raise NotFoundError(
            "No member is named '{text}'. Run `{list_command}` to list names and IDs.",
            text=truncate_input(text),
            list_command=list_command,
        )
    names = dict(candidates)
    listed = matches[:MAX_LISTED_MATCHES]
    choices = ", ".join(f"{names[member_id]} ({member_id.hex()[:SHORT_ID_LENGTH]})" for member_id in listed)
    more = "" if listed == matches else Message(" and {count} more", count=len(matches) - len(listed))
    raise InvalidInputError(
        "'{text}' matches {names}{more}. Enter more of the name, or the ID.", text=text, names=choices, more=more
    )
