"""Ballot lists: deciding which ballots arrived in time without a shared clock.

When a poll closes by its own clock, each teller publishes a list of the ballots it has received. At most f tellers are
faulty, so a ballot on f + 1 lists arrived in time. With three tellers f is 0, so `drop_own_ballots` keeps them from
vouching for themselves.

Voters can change their vote, and a list holds only each voter's latest ballot. Each ballot therefore names those it
replaces, and listing it counts as listing them too. See protocol/spec/voting.md.
"""

from __future__ import annotations

import hashlib
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from msgspec import Struct

from coopnode.protocol.errors import InternalError
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import BALLOT_LIST_PART_IDS, MAX_EARLIER_BALLOTS

ID_BYTES = 32


class BallotRef(Struct, frozen=True):
    """The ballot metadata needed to select which ballots count."""

    ballot_id: bytes
    voter: bytes
    order: tuple[int, int]
    """The ballot's version, as (key epoch, revision). A higher one replaces the voter's earlier ballot."""
    earlier: tuple[bytes, ...] = ()
    """IDs of the voter's previous ballots."""


class BallotList(Struct, frozen=True):
    """The list of a poll's ballots that one teller received before the poll closed."""

    list_hash: bytes
    """SHA-256 of the concatenated IDs."""
    ids: tuple[bytes, ...]
    """Sorted and unique."""
    has_attended: bool = False
    """Whether the teller says that ballots could reach it when the poll closed."""


class BallotSelection(Struct, frozen=True):
    """The ballots selected for a count."""

    counted: tuple[BallotRef, ...]
    """One per voter, sorted by member ID."""
    equivocators: tuple[bytes, ...]
    """Sorted IDs of voters who signed two different ballots with the same version, neither of which counts."""


def make_ballot_ref(statement: SignedStatement) -> BallotRef:
    """Return the ID, voter, version and predecessors of a signed ballot."""
    earlier = _split_ids(statement.fields.get("earlier", b""))
    return BallotRef(statement.statement_id, statement.member_id, statement.order, earlier)


def build_earlier_field(current: SignedStatement | None) -> bytes:
    """Return the `earlier` field for a ballot that replaces `current`: the concatenated IDs of the voter's past
    ballots.

    It lets the previous ballot still count if the new one reaches too few tellers in time.
    """
    if current is None:
        return b""
    previous_ids: bytes = current.fields.get("earlier", b"")
    return (current.statement_id + previous_ids)[: MAX_EARLIER_BALLOTS * ID_BYTES]


def select_latest_ballot_ids(ballots: Iterable[BallotRef]) -> list[bytes]:
    """Return the ID of each voter's latest ballot, or of all that tie for latest."""
    by_voter: dict[bytes, list[BallotRef]] = {}
    for ballot in ballots:
        current = by_voter.get(ballot.voter)
        if current is None or ballot.order > current[0].order:
            by_voter[ballot.voter] = [ballot]
        elif ballot.order == current[0].order:
            current.append(ballot)
    return [ballot.ballot_id for current in by_voter.values() for ballot in current]


def make_ballot_list(ids: Iterable[bytes]) -> BallotList:
    """Build a teller's list of received ballots from their IDs, given in any order."""
    ordered = sorted(set(ids))
    return BallotList(hashlib.sha256(b"".join(ordered)).digest(), tuple(ordered))


# Encoding


def encode_list_parts(
    ids: Iterable[bytes], bases: Iterable[BallotList] = (), *, poll: bytes, count_index: int
) -> list[dict[str, Any]]:
    """Split a teller's list of received ballots into parts, and return the fields of each part for signing.

    Sign them in the order returned. `bases` are other tellers' lists for the same count. A long list is encoded as a
    diff against the most similar one if the diff fits in one part.
    """
    ballot_list = make_ballot_list(ids)
    header = {
        "poll": poll,
        "count_index": count_index,
        "list_hash": ballot_list.list_hash,
        "count": len(ballot_list.ids),
    }
    if len(ballot_list.ids) > BALLOT_LIST_PART_IDS:
        own_ids = set(ballot_list.ids)
        changes = ((base.list_hash, own_ids.difference(base.ids), set(base.ids) - own_ids) for base in bases)
        fitting = [diff for diff in changes if len(diff[1]) + len(diff[2]) <= BALLOT_LIST_PART_IDS]
        if fitting:
            base, added, removed = min(fitting, key=lambda diff: (len(diff[1]) + len(diff[2]), diff[0]))
            change = {"ids": b"".join(sorted(added)), "base": base, "removed_ids": b"".join(sorted(removed))}
            return [{**header, "part": 0, "parts": 1, **change}]
    starts = range(0, max(len(ballot_list.ids), 1), BALLOT_LIST_PART_IDS)
    return [
        {
            **header,
            "part": part,
            "parts": len(starts),
            "ids": b"".join(ballot_list.ids[start : start + BALLOT_LIST_PART_IDS]),
        }
        for part, start in enumerate(starts)
    ]


def assemble_ballot_lists(statements: Iterable[SignedStatement], tellers: Collection[bytes]) -> dict[bytes, BallotList]:
    """Assemble each teller's latest list of received ballots from its signed parts.

    `statements` are the parts for one ballot count, in any order. Parts from non-tellers are ignored. A list is left
    out if it is incomplete, does not match its hash, or is a diff against a list that we lack. Its teller must then
    republish it in full.
    """
    latest: dict[tuple[bytes, int], SignedStatement] = {}
    for statement in statements:
        key = (statement.member_id, statement.fields["part"])
        if statement.member_id in tellers and (key not in latest or _sort_key(statement) > _sort_key(latest[key])):
            latest[key] = statement
    by_teller: dict[bytes, list[SignedStatement]] = defaultdict(list)
    for (teller, _), statement in sorted(latest.items()):
        by_teller[teller].append(statement)
    pending = {
        teller: parts
        for teller, teller_statements in by_teller.items()
        if (parts := _get_complete_parts(teller_statements))
    }
    lists: dict[bytes, BallotList] = {}
    ids_by_hash: dict[bytes | None, tuple[bytes, ...]] = {None: ()}
    while ready := [teller for teller, parts in pending.items() if parts[0].get("base") in ids_by_hash]:
        for teller in ready:
            parts = pending.pop(teller)
            ids = set(ids_by_hash[parts[0].get("base")]).difference(_split_ids(parts[0].get("removed_ids", b"")))
            ballot_list = make_ballot_list(ids.union(*(_split_ids(part["ids"]) for part in parts)))
            if ballot_list.list_hash == parts[0]["list_hash"] and len(ballot_list.ids) == parts[0]["count"]:
                lists[teller] = BallotList(ballot_list.list_hash, ballot_list.ids, parts[0].get("attended", False))
                ids_by_hash[ballot_list.list_hash] = ballot_list.ids
    return lists


def _sort_key(statement: SignedStatement) -> tuple[tuple[int, int], bytes]:
    """Return a key that sorts the signed parts of ballot lists from oldest to newest, then by ID."""
    return (statement.order, statement.statement_id)


def _get_complete_parts(statements: list[SignedStatement]) -> list[dict[str, Any]]:
    """Return the parts of a teller's latest ballot list in order, or an empty list if a part is missing."""
    last = max(statements, key=_sort_key).fields
    matching = [
        statement.fields
        for statement in statements
        if all(statement.fields[name] == last[name] for name in ("list_hash", "count", "parts"))
    ]
    parts = [part for part in matching if part["part"] < last["parts"]]
    return parts if len(parts) == last["parts"] else []


def _split_ids(joined: bytes) -> tuple[bytes, ...]:
    return tuple(joined[start : start + ID_BYTES] for start in range(0, len(joined), ID_BYTES))


# Selection


def find_missing_ballots(ballot_list: BallotList, ballots: Mapping[bytes, BallotRef | None]) -> tuple[bytes, ...]:
    """Return the IDs in a teller's ballot list that are not in `ballots`, in order.

    Fetch these ballots before calling `select_ballots`, or leave the list out if they are unavailable.
    """
    return tuple(ballot_id for ballot_id in ballot_list.ids if ballot_id not in ballots)


def drop_own_ballots(
    lists: Mapping[bytes, BallotList], ballots: Mapping[bytes, BallotRef | None], *, is_interim: bool
) -> list[BallotList]:
    """Return the lists, given by teller, each without its teller's ballots if another teller would have received them.

    If none attended the deadline, a timely ballot looks like a backdated one, and stays. An interim count always drops
    it, so that the poll is extended if it changes the result.
    """
    attendees = {teller for teller, ballot_list in lists.items() if is_interim or ballot_list.has_attended}
    remaining = []
    for teller, ballot_list in lists.items():
        ids = set(ballot_list.ids)
        if attendees - {teller}:
            ids -= {ballot.ballot_id for ballot in ballots.values() if ballot is not None and ballot.voter == teller}
        remaining.append(make_ballot_list(ids))
    return remaining


def select_ballots(
    lists: Iterable[BallotList], ballots: Mapping[bytes, BallotRef | None], teller_count: int
) -> BallotSelection:
    """Return the ballots that count, given the lists of received ballots from a quorum of distinct tellers.

    The lists may be in any order. `ballots` must contain every listed ID. A value of None marks an invalid ballot,
    which is ignored.
    """
    id_sets = [frozenset(entry.ids) for entry in lists]
    list_counts = Counter(ballot_id for ids in id_sets for ballot_id in ids)
    if not list_counts.keys() <= ballots.keys():
        raise InternalError("a listed ballot is unavailable; call `find_missing_ballots` first")
    by_voter: dict[bytes, list[BallotRef]] = defaultdict(list)
    for ballot in filter(None, map(ballots.get, sorted(list_counts))):
        by_voter[ballot.voter].append(ballot)
    needed = support_threshold(teller_count)
    counted = []
    equivocators = []
    for voter, voter_ballots in sorted(by_voter.items()):
        if len(voter_ballots) == 1:  # Fast path: no other ballot of this voter can add support.
            counted += voter_ballots if list_counts[voter_ballots[0].ballot_id] >= needed else []
            continue
        supporting = _get_supporting_ballots(voter_ballots)
        support = {
            entry: sum(not ids.isdisjoint(supporter_ids) for ids in id_sets)
            for entry, supporter_ids in supporting.items()
        }
        order = max((entry.order for entry in voter_ballots if support[entry.ballot_id] >= needed), default=None)
        highest = [entry for entry in voter_ballots if entry.order == order]
        if len(highest) == 1:
            counted += highest
        elif highest:
            equivocators.append(voter)
    return BallotSelection(tuple(counted), tuple(equivocators))


def _get_supporting_ballots(ballots: list[BallotRef]) -> dict[bytes, list[bytes]]:
    """Map each of a voter's ballot IDs to a list of that ID and those of later ballots that name it as replaced.

    Runs in linear time, because a malicious teller may list thousands of ballots from one voter.
    """
    supporters = {ballot.ballot_id: [ballot.ballot_id] for ballot in ballots}
    orders = {ballot.ballot_id: ballot.order for ballot in ballots}
    for ballot in ballots:
        for earlier_id in ballot.earlier:
            if earlier_id in supporters and orders[earlier_id] < ballot.order:
                supporters[earlier_id].append(ballot.ballot_id)
    return supporters


def support_threshold(teller_count: int) -> int:
    """Return how many tellers must confirm that a ballot arrived in time, so that at least one of them is honest."""
    return (teller_count - 1) // 3 + 1


def hash_ballots(ballots: Iterable[BallotRef]) -> bytes:
    """Return the hash that identifies the ballots of a count: SHA-256 of their IDs, concatenated in voter order."""
    ordered = sorted(ballots, key=lambda ballot: ballot.voter)
    return hashlib.sha256(b"".join(ballot.ballot_id for ballot in ordered)).digest()
