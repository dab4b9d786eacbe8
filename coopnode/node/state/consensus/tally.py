"""Official counting of polls by the tellers.

There is no shared clock, so each teller publishes a ballot list: the IDs of the ballots that it received before the
poll closed by its own clock. It also republishes the ballots that other tellers lack. A ballot counts if enough tellers
list it, and the result is recorded in a block. A poll whose voters all agree needs no lists, since no ballot can be
missing. See protocol/spec/voting.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Any

import msgspec
from msgspec import Struct

from coopnode.node.state.consensus import attendance
from coopnode.node.state.consensus.mempool import for_each_poll
from coopnode.node.state.ingest.statement_rules import ValidationContext, get_ballot_list_time_ms
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import ballot_timeliness, early_closing, statements
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.actions.poll_lifecycle import build_count_action, is_countable
from coopnode.protocol.governance.actions.validation_inputs import BallotLookup
from coopnode.protocol.governance.ballot_timeliness import BallotList, BallotRef
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import BALLOT, BALLOT_LIST, EXHIBIT, SignedStatement
from coopnode.protocol.limits import MAX_STATEMENT_BYTES
from coopnode.protocol.p2p.items import GossipItem, ItemKind

NEVER_MS = 2**62
MAX_EXHIBIT_BYTES = MAX_STATEMENT_BYTES - 512
MAX_CACHED_COUNTS = 16
"""Computed results cached per poll, because the consensus engine requests them on every step."""
MAX_BALLOTS_BEFORE_EARLY_COUNT = 5
"""A voter who has cast more ballots in a poll could be changing them to make every block with the early count fail."""
PublishStatement = Callable[[Transaction, str, dict[str, Any]], GossipItem]


class BallotBox(Struct):
    """The data for counting one poll: all ballots, even superseded ones, and the tellers' lists of on-time ballots."""

    seq: int = 0
    members: object = None
    """Roster that the ballots were validated against. A key change voids ballots cast with the old key."""
    poll: PollState | None = None
    """The poll that the cached counts belong to. Proxies and candidates' answers can change it between counts."""
    timely_ids: set[bytes] = msgspec.field(default_factory=set)
    """IDs of the ballots received before this node published its list of on-time ballots."""
    ballots: dict[bytes, SignedStatement] = msgspec.field(default_factory=dict)
    """Ballots received in time or republished by other tellers, by ID."""
    ballot_refs: dict[bytes, BallotRef | None] = msgspec.field(default_factory=dict)
    """The same ballots as `BallotRef`; None for those that cannot count."""
    list_statements: list[SignedStatement] = msgspec.field(default_factory=list)
    recent_listers: set[bytes] = msgspec.field(default_factory=set)
    """The tellers of whom a list was stored after the latest timely ballot."""
    tellers: Sequence[bytes] = ()
    lists: dict[bytes, BallotList] = msgspec.field(default_factory=dict)
    """The complete ballot lists of `tellers`, by teller."""
    exhibited_ids: set[bytes] = msgspec.field(default_factory=set)
    """IDs of the ballots that a teller has republished for tellers that lack them."""
    count_actions: dict[frozenset[tuple[bytes, bytes]], Action] = msgspec.field(default_factory=dict)
    """Cached results, keyed by the set of (teller, list hash) that they were computed from."""


class BallotCounter:
    """Tracks all ballot counts in progress. All state is a cache of the database."""

    def __init__(self, publish: PublishStatement) -> None:
        self._publish = publish
        self._ballot_boxes: dict[tuple[bytes, int], BallotBox] = {}

    def reset_cache(self) -> None:
        """Drop all cached state."""
        self._ballot_boxes.clear()

    def prune_finished_counts(self, state: CoopState) -> None:
        """Drop the cached ballots of vote counts that a finalized block already records."""
        due = {(poll.poll_id, poll.count_index) for poll in state.polls.values() if poll.due_ms is not None}
        self._ballot_boxes = {key: ballot_box for key, ballot_box in self._ballot_boxes.items() if key in due}

    def next_count_ms(self, state: CoopState) -> int:
        """Return the wall-clock time at which the tellers next start counting a poll's ballots."""
        due = (get_ballot_list_time_ms(poll, state) for poll in state.polls.values() if poll.due_ms is not None)
        return min(due, default=NEVER_MS)

    def publish_ballot_lists(self, validation: ValidationContext, own_id: bytes) -> list[GossipItem]:
        """Publish the list of ballots that this teller received before each poll closed.

        Also republishes the ballots that are missing from other tellers' lists.
        """
        return list(
            for_each_poll(
                validation, list_polls_to_count(validation), partial(self._publish_for_poll, validation, own_id)
            )
        )

    def _publish_for_poll(self, validation: ValidationContext, own_id: bytes, poll: PollState) -> Iterator[GossipItem]:
        ballot_box = self._load_ballot_box(validation, poll)
        own_list = ballot_box.lists.get(own_id)
        # A clock that was ahead has listed too early. An interim list is meant to leave later ballots out.
        is_premature = own_id not in ballot_box.recent_listers and not poll.is_interim_count
        # A restored database may lack ballots from its own list. Other tellers exhibit whatever the new list omits.
        if own_list is None or is_premature or ballot_timeliness.find_missing_ballots(own_list, ballot_box.ballot_refs):
            # If our earlier list is no longer complete, its base list has changed and may change again, so use no
            # base.
            bases = (
                ()
                if any(statement.member_id == own_id for statement in ballot_box.list_statements)
                else ballot_box.lists.values()
            )
            yield from self._publish_list(validation, poll, ballot_box, bases)
            return
        others = [
            set(ballot_list.ids)
            for teller, ballot_list in ballot_box.lists.items()
            if teller != own_id and ballot_list != own_list
        ]
        unlisted_ids = {
            ballot_id for ballot_id in own_list.ids for other in others if ballot_id not in other
        } - ballot_box.exhibited_ids
        yield from self._publish_exhibits(validation, poll, ballot_box, sorted(unlisted_ids))

    def iter_count_actions(self, validation: ValidationContext) -> Iterator[Action]:
        """Yield the result to put in a block for each poll that is due to be counted.

        A poll is skipped until this node has the lists of on-time ballots from a quorum of tellers, and every ballot on
        them. Tellers that changed their list are ignored where possible, so that they cannot stall agreement.
        """
        return for_each_poll(validation, list_polls_to_count(validation), partial(self._count_poll, validation))

    def iter_early_counts(self, validation: ValidationContext) -> Iterator[Action]:
        """Yield the result to put in a block for each poll whose voters all agree."""
        return for_each_poll(validation, validation.state.polls.values(), partial(self._count_early, validation))

    def _count_early(self, validation: ValidationContext, poll: PollState) -> Iterator[Action]:
        if not early_closing.can_close_early(poll, validation.state):
            return
        ballot_box = self._load_ballot_box(validation, poll)
        if len(ballot_box.ballots) < len(poll.voters):
            return
        ballot_counts = Counter(ballot.member_id for ballot in ballot_box.ballots.values())
        if max(ballot_counts.values()) > MAX_BALLOTS_BEFORE_EARLY_COUNT:
            return
        ballots = _select_latest_ballots(ballot_box)
        if early_closing.has_agreement(poll, ballots):
            yield build_count_action(poll, [], ballots)

    def _count_poll(self, validation: ValidationContext, poll: PollState) -> Iterator[Action]:
        needed = quorum_size(len(validation.state.tellers))
        ballot_box = self._load_ballot_box(validation, poll)
        lists = {
            teller: ballot_list
            for teller, ballot_list in ballot_box.lists.items()
            if not ballot_timeliness.find_missing_ballots(ballot_list, ballot_box.ballot_refs)
        }
        versions = {(statement.member_id, statement.fields["list_hash"]) for statement in ballot_box.list_statements}
        version_counts = Counter(teller for teller, _ in versions)
        stable_lists = {teller: ballot_list for teller, ballot_list in lists.items() if version_counts[teller] == 1}
        if len(stable_lists) >= needed:
            lists = stable_lists
        if len(lists) >= needed:
            yield self._build_count_action(validation, poll, ballot_box, lists)

    def is_valid_count(self, validation: ValidationContext, action: Action) -> bool:
        """Return whether a block's poll result follows from the ballot lists of a quorum of tellers, as stored here.

        An early count must instead follow from the latest ballots here, so that no leader can use a replaced one.
        """
        poll = validation.state.polls.get(action["poll"])
        if poll is None or poll.count_index != action["count_index"]:
            return False
        ballot_box = self._load_ballot_box(validation, poll)
        if not action["lists"]:
            return build_count_action(poll, [], _select_latest_ballots(ballot_box)) == action
        lists = self._get_named_lists(ballot_box, action)
        if lists is None or len(lists) < quorum_size(len(validation.state.tellers)):
            return False
        return self._build_count_action(validation, poll, ballot_box, lists) == action

    def make_ballot_lookup(self, validation: ValidationContext) -> BallotLookup:
        """Return a function that finds the ballots behind a block's poll result, or None if some are missing."""

        def find_ballots(action: Action) -> list[SignedStatement] | None:
            poll = validation.state.polls.get(action["poll"])
            if poll is None or poll.due_ms is None:
                return None
            ballot_box = self._load_ballot_box(validation, poll)
            lists = self._get_named_lists(ballot_box, action)
            if lists:
                ballots = _select_counted_ballots(ballot_box, poll, lists, len(validation.state.tellers))
            else:  # An early count has no lists, and a node that missed them often still has the right ballots.
                ballots = _select_latest_ballots(ballot_box)
            return (
                ballots
                if ballot_timeliness.hash_ballots(map(ballot_timeliness.make_ballot_ref, ballots)) == action["ballots"]
                else None
            )

        return find_ballots

    def _load_ballot_box(self, validation: ValidationContext, poll: PollState) -> BallotBox:
        """Return the cached ballots and tellers' ballot lists for a poll, updated with newly stored ones."""
        key = (poll.poll_id, poll.count_index)
        ballot_box = self._ballot_boxes.setdefault(key, BallotBox())
        previous_lists = ballot_box.list_statements, ballot_box.tellers
        ballot_box.tellers = validation.state.tellers
        # A key change deletes its teller's list. Keeping it here would have us name a list that others cannot get.
        ballot_box.list_statements = [
            statement
            for statement in ballot_box.list_statements
            if validation.tx.gossip_items.get_by_slot(ItemKind.STATEMENT, statement.slot) is not None
        ]
        if ballot_box.members is not validation.state.members or ballot_box.poll is not poll:
            ballot_box.members = validation.state.members
            ballot_box.poll = poll
            ballot_box.count_actions.clear()
            for ballot in ballot_box.ballots.values():
                self._add_ballot(validation, poll, ballot_box, ballot)
        for item in validation.tx.gossip_items.list_by_topic(poll.poll_id, after=ballot_box.seq):
            ballot_box.seq = item.seq
            statement = statements.decode_statement(item.data)
            if statement.kind == BALLOT:
                ballot_box.timely_ids.add(statement.statement_id)
                ballot_box.recent_listers.clear()
                self._add_ballot(validation, poll, ballot_box, statement)
            elif statement.kind == BALLOT_LIST and statement.fields["count_index"] == poll.count_index:
                ballot_box.list_statements.append(statement)
                ballot_box.recent_listers.add(statement.member_id)
            elif statement.kind == EXHIBIT and statement.fields["count_index"] == poll.count_index:
                self._add_exhibit(validation, poll, ballot_box, statement)
        if (ballot_box.list_statements, ballot_box.tellers) != previous_lists:
            ballot_box.count_actions.clear()  # A list's hash does not cover its teller's attendance.
            ballot_box.lists = ballot_timeliness.assemble_ballot_lists(
                ballot_box.list_statements, validation.state.tellers
            )
        return ballot_box

    def _add_ballot(
        self, validation: ValidationContext, poll: PollState, ballot_box: BallotBox, ballot: SignedStatement
    ) -> None:
        ballot_box.ballots[ballot.statement_id] = ballot
        ballot_box.ballot_refs[ballot.statement_id] = (
            ballot_timeliness.make_ballot_ref(ballot) if is_countable(ballot, poll, validation.state) else None
        )

    def _add_exhibit(
        self, validation: ValidationContext, poll: PollState, ballot_box: BallotBox, statement: SignedStatement
    ) -> None:
        for data in statement.fields["ballots"]:
            try:
                ballot = statements.decode_statement_as(data, BALLOT)
                statements.verify_author(ballot, validation.state.coop_id, validation.coop.get_identity)
                if ballot.statement_id not in ballot_box.ballots:
                    elections.verify_ballot(ballot, poll, validation.state.coop_id)
            except ProtocolError:
                continue
            if ballot.fields["proposal"] == poll.poll_id:
                self._add_ballot(validation, poll, ballot_box, ballot)
                ballot_box.exhibited_ids.add(ballot.statement_id)

    def _publish_list(
        self, validation: ValidationContext, poll: PollState, ballot_box: BallotBox, bases: Iterable[BallotList]
    ) -> Iterator[GossipItem]:
        """Publish the IDs of the ballots that this teller received before a poll closed.

        Ballots that arrive after that are set aside while the count is in progress.
        """
        ids = ballot_timeliness.select_latest_ballot_ids(
            filter(None, map(ballot_box.ballot_refs.get, sorted(ballot_box.timely_ids)))
        )
        attended = {"attended": True} if attendance.has_attended(validation.tx, poll) else {}
        for fields in ballot_timeliness.encode_list_parts(ids, bases, poll=poll.poll_id, count_index=poll.count_index):
            yield self._publish(validation.tx, BALLOT_LIST, fields | attended)

    def _publish_exhibits(
        self, validation: ValidationContext, poll: PollState, ballot_box: BallotBox, ids: Iterable[bytes]
    ) -> Iterator[GossipItem]:
        parts: list[list[bytes]] = []
        remaining_bytes = 0
        for ballot_id in ids:
            data = ballot_box.ballots[ballot_id].signed.to_bytes()
            if len(data) + 8 > remaining_bytes:
                parts.append([])
                remaining_bytes = MAX_EXHIBIT_BYTES
            parts[-1].append(data)
            remaining_bytes -= len(data) + 8
        for part, ballots in enumerate(parts, len(ballot_box.exhibited_ids)):
            fields = {"poll": poll.poll_id, "count_index": poll.count_index, "part": part % 256, "ballots": ballots}
            yield self._publish(validation.tx, EXHIBIT, fields)

    def _get_named_lists(self, ballot_box: BallotBox, action: Action) -> dict[bytes, BallotList] | None:
        """Return the tellers' ballot lists that a poll result is based on, or None if any list or ballot is missing."""
        lists = {}
        for teller, list_hash in action["lists"]:
            ballot_list = ballot_box.lists.get(teller)
            if (
                ballot_list is None
                or ballot_list.list_hash != list_hash
                or ballot_timeliness.find_missing_ballots(ballot_list, ballot_box.ballot_refs)
            ):
                return None
            lists[teller] = ballot_list
        return lists

    def _build_count_action(
        self, validation: ValidationContext, poll: PollState, ballot_box: BallotBox, lists: dict[bytes, BallotList]
    ) -> Action:
        cache_key = frozenset((teller, ballot_list.list_hash) for teller, ballot_list in lists.items())
        if cache_key not in ballot_box.count_actions:
            if len(ballot_box.count_actions) == MAX_CACHED_COUNTS:
                ballot_box.count_actions.clear()
            ballots = _select_counted_ballots(ballot_box, poll, lists, len(validation.state.tellers))
            ballot_box.count_actions[cache_key] = build_count_action(poll, sorted(cache_key), ballots)
        return ballot_box.count_actions[cache_key]


def list_polls_to_count(validation: ValidationContext) -> list[PollState]:
    """Return the polls whose ballots the tellers should have listed by now."""
    polls = (poll for poll in validation.state.polls.values() if poll.due_ms is not None)
    return [poll for poll in polls if get_ballot_list_time_ms(poll, validation.state) <= validation.now_ms]


def _select_latest_ballots(ballot_box: BallotBox) -> list[SignedStatement]:
    """Return each voter's latest ballot among those that this node received in time, ordered by voter."""
    return _select_listed_ballots(ballot_box, [ballot_timeliness.make_ballot_list(ballot_box.timely_ids)], 1)


def _select_counted_ballots(
    ballot_box: BallotBox, poll: PollState, lists: dict[bytes, BallotList], teller_count: int
) -> list[SignedStatement]:
    """Return the ballots that count by the tellers' lists, ordered by voter."""
    evidence = list(lists.values())
    if poll.needs_witness(teller_count):
        evidence = ballot_timeliness.drop_own_ballots(lists, ballot_box.ballot_refs, is_interim=poll.is_interim_count)
    return _select_listed_ballots(ballot_box, evidence, teller_count)


def _select_listed_ballots(
    ballot_box: BallotBox, lists: Iterable[BallotList], teller_count: int
) -> list[SignedStatement]:
    """Return the ballots that enough tellers listed as received in time, ordered by voter."""
    selected = ballot_timeliness.select_ballots(lists, ballot_box.ballot_refs, teller_count).counted
    return elections.drop_shared_credentials([ballot_box.ballots[ballot.ballot_id] for ballot in selected])
