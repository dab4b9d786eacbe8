"""Display names of members, and lookup by name.

Members choose their own names, so names are not trusted. Confusable names are shown with an ID prefix, and ambiguous
input is rejected.
"""

from __future__ import annotations

import unicodedata
from collections import Counter
from collections.abc import Iterable
from functools import cached_property

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.governance.state import CoopState

SHORT_ID_LENGTH = 12
"""Number of ID characters displayed."""
MIN_ID_PREFIX_LENGTH = 4
"""Minimum number of ID characters accepted as input."""
MAX_LISTED_MATCHES = 5
_CONFUSABLES = str.maketrans(
    "аверѕсіјкмнотухԁһαβεηικμνορτυχ01lı|",
    "abepscijkmhotyxdhabehikmvoptyxoiiii",
)
"""Lowercase letters and digits that resemble Latin letters in either case."""


class MemberNames:
    """Resolves member display names for one request."""

    def __init__(self, catalog: CatalogReader, state: CoopState) -> None:
        self._catalog = catalog
        self._state = state

    def get_name(self, member_id: bytes) -> str:
        """Return a member's name, with an ID prefix if it is confusable with another member's."""
        name = self._catalog.get_member_name(member_id)
        is_ambiguous = self._skeleton_counts[get_name_skeleton(name)] > (member_id in self._state.members)
        return f"{name} ({member_id.hex()[:SHORT_ID_LENGTH]})" if is_ambiguous else name

    @cached_property
    def _skeleton_counts(self) -> Counter[str]:
        return Counter(get_name_skeleton(self._catalog.get_member_name(member_id)) for member_id in self._state.members)


def get_name_skeleton(name: str) -> str:
    """Return a key that is equal for visually confusable names.

    Ignores compatibility forms, case, accents, spaces, invisible characters and homoglyphs of Latin letters.
    """
    normalized = unicodedata.normalize("NFKD", unicodedata.normalize("NFKC", name).casefold())
    return "".join(char for char in normalized if unicodedata.category(char)[0] not in "CMZ").translate(_CONFUSABLES)


def resolve_member(text: str, members: Iterable[tuple[bytes, str]], list_command: str) -> bytes:
    """Return the member ID matching a name, a name prefix or an ID prefix.

    `members` holds (ID, name) pairs. Raises NotFoundError if nothing matches and InvalidInputError if several do.
    """
    query = text.strip().casefold()
    candidates = list(members)
    if len(query) == 2 * MEMBER_ID_BYTES and any(member_id.hex() == query for member_id, _ in candidates):
        return bytes.fromhex(query)
    exact = [member_id for member_id, name in candidates if name.casefold() == query]
    id_prefix = (query,) if len(query) >= MIN_ID_PREFIX_LENGTH else ()
    matches = exact or [
        member_id
        for member_id, name in candidates
        if query and (name.casefold().startswith(query) or member_id.hex().startswith(id_prefix))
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
    choices = ", ".join(
        f"{names[member_id]} ({member_id.hex()[:SHORT_ID_LENGTH]})" for member_id in matches[:MAX_LISTED_MATCHES]
    )
    more = (
        ""
        if len(matches) <= MAX_LISTED_MATCHES
        else Message(" and {count} more", count=len(matches) - MAX_LISTED_MATCHES)
    )
    raise InvalidInputError(
        "'{text}' matches {names}{more}. Enter more of the name, or the ID.", text=text, names=choices, more=more
    )
