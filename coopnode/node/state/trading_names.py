"""Decides which of the trading names recorded in the co-op state may be shown for which member.

Blocks record names without comparing them, so that consensus does not depend on a Unicode version. Every node then
applies the same rule for display: of two confusable names, only the one that an earlier block recorded is shown. See
protocol/spec/consensus.md, section 4.4.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from difflib import SequenceMatcher
from functools import cache, lru_cache
from itertools import zip_longest
from typing import NamedTuple

from coopnode.common.confusables import clean_name, get_skeletons
from coopnode.common.errors import InvalidInputError
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import NAME_RESERVATION_MS

SHORT_ID_LENGTH = 12
"""Number of hex digits of a member ID that are displayed."""
NAME_TAKEN = "name_taken"
"""Error code for a name that is confusable with another member's."""
MIN_SIMILARITY = 0.8
MIN_CONTAINED_LENGTH = 5
_LEGAL_FORMS = (
    "AG eG eGmbH e.K. e.Kfm. e.Kfr. e.U. e.V. GbR Genossenschaft GesmbH gGmbH GmbH haftungsbeschränkt KG KGaA mbH OHG "
    "SE UG &Co and-Co und-Co CIC Company and-Company Co-op Co-operative Corp Corporation Inc Incorporated Limited LLC "
    "LLP LP Ltd PLC Pty Cie et-Cie Coopérative EURL GAEC SA SARL SAS SASU SCIC SCOP SNC AB ApS AS BV Lda Ltda NV Oy "
    "SL SpA Srl"
)
_ARTICLES = "the a an der die das le la les l' el los las il lo de het"
_WORD_START = re.compile(r"(?<![^\W_])[^\W_]|(?<=[a-z])[A-Z]")
_MAX_AFFIX_WORDS = 6
"""Abbreviations such as G.m.b.H. count as one word per letter."""


@lru_cache(maxsize=32_768)
def get_name_keys(name: str) -> frozenset[str]:
    """Return the skeletons of a name with and without its legal form and leading article.

    Two trading names are confusable if they share a key.
    """
    starts = [match.start() for match in _WORD_START.finditer(name)]
    words = [name[start:end] for start, end in zip_longest(starts, starts[1:])]
    while count := _count_affix_words(words, _LEGAL_FORMS, at_end=True):
        del words[-count:]
    without_suffix = "".join(words)
    while count := _count_affix_words(words, f"{_ARTICLES} {_LEGAL_FORMS}", at_end=False):
        del words[:count]
    return get_skeletons(name) | get_skeletons(without_suffix) | get_skeletons("".join(words))


def _count_affix_words(words: list[str], affixes: str, *, at_end: bool) -> int:
    """Return how many of the first or last words spell one of *affixes*, or 0. At least one word always remains."""
    for count in range(min(len(words) - 1, _MAX_AFFIX_WORDS), 0, -1):
        if get_skeletons("".join(words[-count:] if at_end else words[:count])) & _get_affix_skeletons(affixes):
            return count
    return 0


@cache
def _get_affix_skeletons(affixes: str) -> frozenset[str]:
    return frozenset(skeleton for affix in affixes.split() for skeleton in get_skeletons(affix))


class NameConflict(NamedTuple):
    """A current member's recorded name that is not shown, because it is confusable with an earlier one."""

    member_id: bytes
    name: str
    slot: int
    """Slot of the block that recorded the name."""


class TradingNames:
    """The names of a co-op's members after one block. Immutable.

    *inherited* holds the names that members had in the predecessor of the co-op, which was founded at *founded_ms*.
    They take precedence for a year, so that nobody gains a name by moving to the successor first.
    """

    def __init__(self, state: CoopState, inherited: Mapping[bytes, str], founded_ms: int) -> None:
        self._state = state
        self._inherited = inherited
        self._claims: defaultdict[str, list[tuple[int, bytes]]] = defaultdict(list)
        """Skeleton -> (slot, member ID) for each name of a current member that is in use or still reserved."""
        for member_id in state.current:
            history = state.names.get(member_id, ())
            for entry, successor in zip_longest(history, history[1:]):
                if successor is None or state.time_ms < successor.since_ms + NAME_RESERVATION_MS:
                    self._add_claim(entry.name, entry.slot, member_id)
        if state.time_ms < founded_ms + NAME_RESERVATION_MS:
            for member_id, name in inherited.items():
                self._add_claim(name, -1, member_id)

    def _add_claim(self, name: str, slot: int, member_id: bytes) -> None:
        for skeleton in get_name_keys(name):
            self._claims[skeleton].append((slot, member_id))

    def find_holder(self, name: str, member_id: bytes) -> bytes | None:
        """Return the other member who has had a name confusable with *name* for at least as long as *member_id*."""
        claims = sorted(claim for skeleton in get_name_keys(name) for claim in self._claims.get(skeleton, ()))
        own_slot = next((slot for slot, claimant in claims if claimant == member_id), math.inf)
        return next((claimant for slot, claimant in claims if claimant != member_id and slot <= own_slot), None)

    def get_name(self, member_id: bytes) -> str:
        """Return the member's latest name that imitates nobody, or else the start of the member ID."""
        history = [entry.name for entry in self._state.names.get(member_id, ())]
        for name in reversed(history or [self._inherited.get(member_id, "")]):
            if self.find_holder(name, member_id) is None and (cleaned := clean_name(name)):
                return cleaned
        return member_id.hex()[:SHORT_ID_LENGTH]

    def screen_name(self, name: str, member_id: bytes) -> str:
        """Return a further name that a member uses, such as a storefront's, or their own if it imitates another."""
        is_allowed = self.find_holder(name, member_id) is None
        return (is_allowed and clean_name(name)) or self.get_name(member_id)

    def check_name(self, name: str, member_id: bytes) -> None:
        """Raise InvalidInputError (name_taken) if the member may not use *name*."""
        if (holder_id := self.find_holder(name, member_id)) is not None:
            raise InvalidInputError(
                "The name '{name}' could be mistaken for the member '{holder}'. Choose a different name, for example "
                "by adding your town.",
                name=clean_name(name),
                holder=self.get_name(holder_id),
                code=NAME_TAKEN,
            ).for_field("name")

    def list_conflicts(self, member_id: bytes) -> Iterator[NameConflict]:
        """Yield the names of other members that are hidden because they imitate this member."""
        skeletons = {key for entry in self._state.names.get(member_id, ()) for key in get_name_keys(entry.name)}
        claimants = {claimant for skeleton in skeletons for _, claimant in self._claims.get(skeleton, ())}
        for claimant in sorted(claimants & self._state.names.keys()):
            entry = self._state.names[claimant][-1]
            if self.find_holder(entry.name, claimant) == member_id:
                yield NameConflict(claimant, clean_name(entry.name), entry.slot)

    def find_similar(self, name: str, member_id: bytes) -> list[bytes]:
        """Return the other members whose names resemble *name*, even if buyers could tell them apart."""

        def is_similar(first: str, second: str) -> bool:
            shorter, longer = sorted((first, second), key=len)
            matcher = SequenceMatcher(None, first, second)
            return (len(shorter) >= MIN_CONTAINED_LENGTH and shorter in longer) or (
                matcher.quick_ratio() >= MIN_SIMILARITY and matcher.ratio() >= MIN_SIMILARITY
            )

        similar = (key for key in self._claims if any(is_similar(key, own) for own in get_name_keys(name)))
        return sorted({claimant for key in similar for _, claimant in self._claims[key]} - {member_id})
