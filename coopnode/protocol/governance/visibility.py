"""What the public may see of a co-op's decisions. Everything else is for members only.

See protocol/spec/core.md §5.6 and consensus.md, section 13.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.protocol.catalog import trie
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement

StateRows = tuple[tuple[bytes, bytes], ...]
_PUBLIC_ENTRY_KINDS = frozenset(
    {b"tellers", b"member", b"name", b"policy", b"charter", b"office", b"outcome", b"attested", b"invitation"}
)
_IMPERSONAL_EFFECTS = frozenset({"resolve", "set_parameter", "set_by_median", "set_rule", "spend"})


def is_about_person(effect_kind: str) -> bool:
    """Return whether a proposal with this kind of effect decides about a person.

    These are elections, recalls, admissions, reinstatements, key replacements, holds, suspensions, expulsions and
    appeals. An unknown kind counts as personal, so that a new effect stays private until it is listed as impersonal.
    """
    return effect_kind not in _IMPERSONAL_EFFECTS


def allows_publicity(state: CoopState, proposal: SignedStatement) -> bool:
    """Return whether a poll that opened in `state` would be fully public.

    A proposal that was written before the co-op chose publicity stays private.
    """
    return (
        parameters.get_choice_parameter(state.policy, "publicity") == "public"
        and state.policy_entries["publicity"].since_ms <= proposal.revision // 1_000
    )


def iter_public_openings(before: CoopState, after: CoopState) -> Iterator[bytes]:
    """Yield the IDs of the fully public polls that a block opens. No later change of the charter affects them."""
    for poll_id in after.polls.keys() - before.polls.keys():
        if all(allows_publicity(state, after.polls[poll_id].proposal) for state in (before, after)):
            yield poll_id


def is_public_key(key: bytes) -> bool:
    """Return whether outsiders may see the value of the state entry with this key."""
    return key.partition(b"/")[0] in _PUBLIC_ENTRY_KINDS


def redact_state(state: CoopState) -> StateRows:
    """Return all entries of the state, with each members-only value replaced by its hash and size.

    The keys stay, so that a verifier can tell that no public entry is missing.
    """
    return tuple(
        (key, value if is_public_key(key) else trie.make_entry(key, value)[trie.HASH_BYTES :])
        for key, value in state.rows()
    )
