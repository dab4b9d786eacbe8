"""The replicated co-op state: members (the roster), polls, elected offices, charter (voting rules) and policy.

The state is immutable and changes only by applying blocks in order. A block's *slot* is the consensus round that
produced it. Each block commits to the Merkle root of the resulting state, so nodes with the same block have the same
state and single entries can be proved. See protocol/spec/core.md §5.2 and consensus.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from heapq import nsmallest
from typing import Any, NamedTuple, TypeVar

from msgspec import Struct, structs

from coopnode.protocol.catalog import incremental_trie, trie
from coopnode.protocol.catalog.incremental_trie import IncrementalTrie
from coopnode.protocol.catalog.moderation import ModerationTarget
from coopnode.protocol.crypto.identity import IdentityStatement
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters, statements
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.governance.charter import VotingRule, resolve_rules
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.governance.polls import InterimResult, PollResult, PollState
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.statements import IdentityLookup, SignedStatement
from coopnode.protocol.limits import MAX_INVITATION_USES, MAX_RECORDED_NAMES, MAX_TELLERS

T = TypeVar("T")

ACTIVE = "active"
NEWCOMER = "newcomer"
"""Can trade and is waiting for voting rights."""
ASSOCIATE = "associate"
"""Can trade but has no vote."""
DORMANT = "dormant"
"""Has not voted, or their node has been silent, for a long time. Is excluded from quorums until reactivated."""
LEFT = "left"
EXPELLED = "expelled"
CURRENT_STATUSES = frozenset({ACTIVE, NEWCOMER, ASSOCIATE, DORMANT})

MAX_MEMBERS_ALL_TELLERS = 6
TELLER_SEATS = (4, 7, 10, 13)

# Each is a single salted entry, because a key per member would show outsiders whom it concerns.
ABSENCES_KEY = b"absences"
PROXIES_KEY = b"proxies"


@dataclass(frozen=True)
class MemberEntry:
    """A member's entry in the co-op state. Former members' entries are kept to verify what they signed earlier."""

    member_id: bytes
    status: str
    identity_id: bytes
    """ID of the member's latest key change recorded by a block. It overrides conflicting key changes."""
    key: bytes
    epoch: int
    sponsor: bytes | None
    """The member who invited or proposed this one; None for founders."""
    since_slot: int
    """Consensus round of the member's last status change or request. Older requests, such as to leave, are void."""
    since_ms: int
    """Time of admission or reinstatement."""
    absent_since_ms: int = 0
    """Closing time of the first poll missed since the member last voted; 0 if they voted in the latest.

    For members only, so it is hashed under ABSENCES_KEY and not in this entry's `row`.
    """
    suspended_until_ms: int = 0
    """Until then the member cannot sell or vote but can still publish signed statements; 0 if not suspended."""
    fault_slot: int = 0
    """Latest consensus round in which this teller is proved to have signed conflicting messages."""
    ready_ms: int | None = None
    """When a block recorded that the member's node runs and has caught up; None if it is not known to run."""

    @property
    def is_current(self) -> bool:
        """Whether this is a current member, with or without a vote."""
        return self.status in CURRENT_STATUSES

    @property
    def is_active(self) -> bool:
        """Whether the member can vote now."""
        return self.status == ACTIVE and not self.suspended_until_ms

    def without_readiness(self, slot: int, status: str | None = None) -> MemberEntry:
        """Return the entry of a member who has to become ready again from `slot` on, optionally with a new status."""
        return replace(self, status=status or self.status, since_slot=slot, ready_ms=None)

    @property
    def row(self) -> tuple[bytes, bytes]:
        """The entry's key and encoded value in the Merkle trie of the co-op state."""
        value = [self.status, self.key, self.epoch, self.identity_id, self.sponsor, self.since_slot, self.since_ms]
        return b"member/" + self.member_id, encode([*value, self.suspended_until_ms, self.fault_slot, self.ready_ms])


class PollOutcome(Struct, frozen=True):
    """Record of a finished poll."""

    poll_id: bytes
    decision: str
    result: PollResult
    slot: int
    """Consensus round (slot) of the block that recorded the outcome."""
    time_ms: int
    voters: int
    eligible_count: int
    chosen: tuple[int, ...]
    """Winning options in order, the median for a numeric poll, or empty for a motion."""
    amendment_id: bytes | None = None
    """The amendment with the final wording, if the proposal was amended."""

    @property
    def row(self) -> tuple[bytes, bytes]:
        """The outcome's key and encoded value in the Merkle trie of the co-op state."""
        value = [self.decision, self.result.value, self.slot, self.time_ms, self.voters, self.eligible_count]
        return b"outcome/" + self.poll_id, encode([*value, list(self.chosen), self.amendment_id])


class PolicyEntry(Struct, frozen=True):
    """A policy parameter's value and when it was set."""

    value: PolicyValue
    slot: int
    since_ms: int


class AttestationEntry(Struct, frozen=True):
    """A member's time-limited confirmation that another member meets a membership criterion."""

    attester_id: bytes
    until_ms: int


class HoldEntry(Struct, frozen=True):
    """A hold on a member's catalog or listing. It is in force before `until_ms`."""

    target: ModerationTarget
    until_ms: int
    is_confirmed: bool
    """Whether a vote has passed it. Otherwise it rests on a steward's decision alone."""


class NameEntry(NamedTuple):
    """A trading name, with the slot and time of the block that recorded it."""

    name: str
    slot: int
    since_ms: int


class ProxyEntry(NamedTuple):
    """A member's latest `proxy` statement. It is kept after a revocation, so that older ones cannot be replayed."""

    holder_id: bytes | None
    since_ms: int
    until_ms: int
    epoch: int
    revision: int


class VersionEntry(NamedTuple):
    """The highest rules version that a member's node supports, and the statement that announced it."""

    rules: int
    epoch: int
    revision: int


class SeatEntry(NamedTuple):
    """What keeps a member from being a teller, and their latest `seat` statement. See `seats`."""

    is_declined: bool = False
    is_standby: bool = False
    epoch: int = 0
    revision: int = 0


class ProbationEntry(NamedTuple):
    """The support for an invited newcomer."""

    supporter_id: bytes | None
    """The first supporter, normally the inviter."""
    supported_ms: int
    """When a second member gave their support; 0 if none has."""


class MemberRoster(dict[bytes, MemberEntry]):
    """Roster entries by member ID, with cached views. Shared between states while it is unchanged."""

    @cached_property
    def current(self) -> tuple[bytes, ...]:
        """Sorted IDs of all current members."""
        return tuple(sorted(entry.member_id for entry in self.values() if entry.is_current))

    @cached_property
    def active(self) -> tuple[bytes, ...]:
        """Sorted IDs of the active members."""
        return tuple(sorted(entry.member_id for entry in self.values() if entry.is_active))

    @cached_property
    def teller_candidates(self) -> frozenset[bytes]:
        """IDs of the active members who are ready. If none is, all active members, so that there is always a teller."""
        ready = frozenset(entry.member_id for entry in self.values() if entry.is_active and entry.ready_ms is not None)
        return ready or frozenset(self.active)

    @cached_property
    def seniors(self) -> tuple[bytes, ...]:
        """IDs of the most senior teller candidates, in order. They serve if too few tellers are elected."""
        return self.list_most_senior(self.teller_candidates)

    def list_most_senior(self, member_ids: Iterable[bytes]) -> tuple[bytes, ...]:
        """Return the most senior of these members in order: enough of them to fill every seat."""
        entries = map(self.__getitem__, member_ids)
        first = nsmallest(
            2 * MAX_TELLERS, entries, key=lambda entry: (entry.fault_slot, entry.since_ms, entry.member_id)
        )
        return tuple(entry.member_id for entry in first)

    @cached_property
    def newcomers(self) -> tuple[MemberEntry, ...]:
        """Entries of members waiting for voting rights, oldest first."""
        waiting = [entry for entry in self.values() if entry.status == NEWCOMER]
        return tuple(sorted(waiting, key=lambda entry: (entry.since_ms, entry.member_id)))

    @cached_property
    def suspended(self) -> tuple[MemberEntry, ...]:
        """Entries of suspended members."""
        return tuple(entry for entry in self.values() if entry.suspended_until_ms)

    @cached_property
    def absences(self) -> bytes:
        """Each absent member's ID followed by their `absent_since_ms` in 8 bytes, in order of ID."""
        absent = sorted((entry.member_id, entry.absent_since_ms) for entry in self.values() if entry.absent_since_ms)
        return b"".join(member_id + since_ms.to_bytes(8, "big") for member_id, since_ms in absent)

    @cached_property
    def second_member_since_ms(self) -> int:
        """When the co-op's second member was admitted, or the first if there has only been one."""
        return nsmallest(2, (entry.since_ms for entry in self.values()))[-1]


class StateHashCache(Struct, frozen=True):
    """The tables of an already hashed co-op state and their Merkle trie, for incremental rehashing."""

    tables: tuple[Mapping[Any, Any], ...]
    tree: IncrementalTrie


@dataclass(frozen=True)
class CoopState:
    """Members, polls, elected offices and policy of the co-op after a block. `slot` is 0 at its founding."""

    coop_id: bytes
    name: str
    slot: int
    block_id: bytes
    time_ms: int
    teller_epoch: int
    members: MemberRoster
    policy_entries: Mapping[str, PolicyEntry]
    charter: Mapping[str, VotingRule]
    elected: tuple[bytes, ...] = ()
    """Elected tellers in order of election."""
    elected_until_ms: int = 0
    """End of the elected tellers' term; 0 if none are elected."""
    offices: Mapping[str, tuple[tuple[bytes, int], ...]] = field(default_factory=dict)
    """Elected office, such as treasurer -> its holders as (member ID, end of term in ms), sorted by member ID."""
    polls: Mapping[bytes, PollState] = field(default_factory=dict)
    outcomes: Mapping[bytes, PollOutcome] = field(default_factory=dict)
    attested: Mapping[tuple[bytes, str], tuple[AttestationEntry, ...]] = field(default_factory=dict)
    """(member ID, criterion) -> attestations, sorted by attester."""
    invitation_uses: Mapping[bytes, int] = field(default_factory=dict)
    proxies: Mapping[bytes, ProxyEntry] = field(default_factory=dict)
    """By giver ID."""
    resignations: Mapping[tuple[bytes, str], tuple[int, ...]] = field(default_factory=dict)
    """(member ID, office) -> the times at which the member resigned from it."""
    holds: Mapping[bytes, HoldEntry] = field(default_factory=dict)
    """By poll ID. An unconfirmed hold is kept after its end, for the cooldown."""
    names: Mapping[bytes, tuple[NameEntry, ...]] = field(default_factory=dict)
    """Member ID -> the member's latest trading names, oldest first. Two members can have the same one."""
    probations: Mapping[bytes, ProbationEntry] = field(default_factory=dict)
    """By member ID."""
    departures: Mapping[bytes, int] = field(default_factory=dict)
    """Member ID -> when their notice to leave takes effect."""
    versions: Mapping[bytes, VersionEntry] = field(default_factory=dict)
    """By member ID."""
    seats: Mapping[bytes, SeatEntry] = field(default_factory=dict)
    """By member ID. Empty under rules version 1."""
    absence_salt: bytes = field(default=b"", compare=False)
    """Keeps outsiders from finding out who missed a poll by hashing their guesses."""
    proxy_salt: bytes = field(default=b"", compare=False)
    """Does the same for who gave a proxy to whom."""
    unapplied_version: int = field(default=0, compare=False)
    """The rules version of a certificate that this node could not execute. Local and unhashed, like the next two."""
    reported_former: frozenset[bytes] = field(default=frozenset(), compare=False)
    """On a node left behind: whose membership has ended since, according to the tellers."""
    reported_suspended: frozenset[bytes] = field(default=frozenset(), compare=False)
    new_identity_statements: tuple[tuple[bytes, IdentityStatement], ...] = field(default=(), compare=False)
    """(member ID, signed key change) pairs introduced by the latest block. Not part of the hashed state."""
    hashed: StateHashCache = field(
        default_factory=lambda: StateHashCache(({},) * len(_TABLE_ENCODERS), incremental_trie.EMPTY_TRIE),
        compare=False,
        repr=False,
    )
    """Hashes of this state or an ancestor, so that unchanged entries are not hashed again."""

    @property
    def current(self) -> tuple[bytes, ...]:
        """Sorted IDs of all current members, whose nodes may connect and publish."""
        return tuple(filter(self.is_member, self.members.current)) if self.reported_former else self.members.current

    @property
    def active(self) -> tuple[bytes, ...]:
        """Sorted IDs of the members who can vote."""
        return self.members.active

    def is_indispensable(self, member_id: bytes) -> bool:
        """Return whether no other member could record decisions, so that this one has to stay active.

        Since rules version 2 only ready members count, so the seats never fall to nodes that cannot fill them.
        """
        if self.rules_version < 2:
            return self.active == (member_id,)
        return self.members.teller_candidates == {member_id}

    def get_seat(self, member_id: bytes) -> SeatEntry:
        """Return whether a member has declined to be a teller or is on standby."""
        return self.seats.get(member_id, SeatEntry())

    @cached_property
    def regular_candidates(self) -> frozenset[bytes]:
        """IDs of the teller candidates who have not declined and are not on standby."""
        excepted = [member_id for member_id, seat in self.seats.items() if seat.is_declined or seat.is_standby]
        return self.members.teller_candidates.difference(excepted) if excepted else self.members.teller_candidates

    @cached_property
    def standby_candidates(self) -> frozenset[bytes]:
        """IDs of the teller candidates who are on standby and have not declined."""
        standby = (member_id for member_id, seat in self.seats.items() if seat.is_standby and not seat.is_declined)
        return self.members.teller_candidates.intersection(standby)

    @cached_property
    def tellers(self) -> tuple[bytes, ...]:
        """IDs of the tellers in leader rotation order. See protocol/spec/consensus.md §2.1 and §2.4."""
        # One member has to serve, even if every candidate is on standby or has declined.
        first_choice = self.regular_candidates or self.standby_candidates or self.members.teller_candidates
        spares = self._rank_candidates(self.standby_candidates - first_choice)
        configured = parameters.get_int_parameter(self.policy, "teller_seats")
        sizes = [count_teller_seats(len(first_choice) + count, configured) for count in range(len(spares) + 1)]
        # Spares are seated only as far as the others are a quorum without them, so they cannot stall by leaving.
        seats = next(size for size in reversed(sizes) if quorum_size(size) <= len(first_choice))
        return tuple(sorted([*self._rank_candidates(first_choice), *spares][:seats]))

    def _rank_candidates(self, candidates: frozenset[bytes]) -> list[bytes]:
        """Return the candidates with the best claim to a seat, in order: the elected, then the most senior."""
        is_everyone = candidates is self.members.teller_candidates  # The usual case, whose order is cached.
        seniors = self.members.seniors if is_everyone else self.members.list_most_senior(candidates)
        elected = (member_id for member_id in self.elected if member_id in candidates)
        return list(dict.fromkeys([*elected, *seniors]))

    @cached_property
    def policy(self) -> dict[str, PolicyValue]:
        """The current values of the policy parameters (settings decided by vote), by name."""
        return {name: entry.value for name, entry in self.policy_entries.items()}

    @cached_property
    def rules_version(self) -> int:
        """The version of the rules by which the next block is executed."""
        return parameters.get_int_parameter(self.policy, parameters.RULES_VERSION)

    @cached_property
    def needed_version(self) -> int:
        """The rules version that software needs to follow the chain any further."""
        return max(self.rules_version, self.unapplied_version)

    def get_supported_version(self, member_id: bytes) -> int:
        """Return the highest rules version that a member's node is recorded to support."""
        return self.versions[member_id].rules if member_id in self.versions else 1

    def is_member(self, member_id: bytes) -> bool:
        """Return whether this is a current member, with or without a vote."""
        entry = self.members.get(member_id)
        return entry is not None and entry.is_current and member_id not in self.reported_former

    def can_sell(self, member_id: bytes) -> bool:
        """Return whether the member's catalog is part of the co-op's catalog."""
        return self.is_member(member_id) and not (
            self.members[member_id].suspended_until_ms or member_id in self.reported_suspended
        )

    def is_active(self, member_id: bytes) -> bool:
        """Return whether the member can vote."""
        entry = self.members.get(member_id)
        return entry is not None and entry.is_active

    def meets_criterion(self, member_id: bytes, criterion: str, now_ms: int) -> bool:
        """Return whether the member has enough unexpired attestations from active members for a criterion."""
        needed = parameters.get_int_parameter(self.policy, "attesters")
        if self.rules_version >= 2:  # Otherwise a co-op with fewer voters than that could never grow.
            needed = min(needed, len(self.active))
        attestations = self.attested.get((member_id, criterion), ())
        valid_count = sum(
            attestation.until_ms > now_ms and self.is_active(attestation.attester_id) for attestation in attestations
        )
        return valid_count >= max(1, needed)

    @cached_property
    def objections(self) -> dict[bytes, bytes]:
        """Member ID -> the poll that decides whether this newcomer gets a vote."""
        return {
            poll.effect["member"]: poll.poll_id for poll in self.polls.values() if poll.effect["kind"] == "grant_vote"
        }

    def can_reactivate(self, entry: MemberEntry) -> bool:
        """Return whether a member is dormant or has given notice to leave."""
        return entry.status == DORMANT or entry.member_id in self.departures

    def is_vouched_for(self, member_id: bytes) -> bool:
        """Return whether a member has a vote, or only waits for it. Anybody can invite any number of the others."""
        probation = self.probations.get(member_id)
        is_supported = probation is None or probation.supported_ms > 0
        return is_supported and self.is_member(member_id) and self.members[member_id].status != ASSOCIATE

    def get_voting_start_ms(self, newcomer: MemberEntry) -> int | None:
        """Return the time at which a new member gains voting rights, or None while that awaits support or a poll.

        The waiting period stops a group from joining just to win a vote. It is capped at the co-op's age when the
        member joined, counted from the second member's admission, so that a sole founder does not decide alone at
        first.
        """
        full_wait_ms = parameters.get_int_parameter(self.policy, "wait_ms")
        wait_ms = min(full_wait_ms, newcomer.since_ms - self.members.second_member_since_ms)
        probation = self.probations.get(newcomer.member_id)
        if probation is None:
            return newcomer.since_ms + wait_ms
        if not probation.supported_ms or newcomer.member_id in self.objections:
            return None
        return probation.supported_ms + (wait_ms if self.rules_version >= 2 else full_wait_ms)

    def require_member(self, member_id: bytes) -> MemberEntry:
        """Return a current member's entry. Raises ProtocolError (not_member)."""
        if not self.is_member(member_id):
            raise ProtocolError(RejectionReason.NOT_MEMBER, "not a current member of the co-op")
        return self.members[member_id]

    def check_key_epoch(self, statement: SignedStatement) -> None:
        """Raise ProtocolError (epoch_not_fenced) if a signed statement predates its author's last recorded key change.

        The old key may have been stolen, so no block may rely on it.
        """
        entry = self.members.get(statement.member_id)
        if entry is not None and statement.epoch < entry.epoch:
            raise ProtocolError(
                RejectionReason.EPOCH_NOT_FENCED, f"the author's key has changed since this {statement.kind} was signed"
            )

    def verify_statement(self, statement: SignedStatement, get_identity: IdentityLookup) -> None:
        """Verify that a signed statement uses its author's key as recorded in this state, or a later key.

        Raises ProtocolError (unknown_author, bad_signature, epoch_not_fenced, identity_frozen).
        """
        self.check_key_epoch(statement)
        entry = self.members.get(statement.member_id)
        identity = get_identity(statement.member_id)
        if entry is not None and identity is not None:
            identity = identity.with_recorded_epoch(entry.epoch)
        statements.verify_author(statement, self.coop_id, lambda _: identity)

    def require_open_poll(self, poll_id: bytes) -> PollState:
        """Return a poll that accepts ballots. Raises ProtocolError (poll_closed, unknown_proposal)."""
        poll = self.polls.get(poll_id)
        if poll_id in self.outcomes or (poll is not None and poll.has_closed):
            raise ProtocolError(RejectionReason.POLL_CLOSED, "the poll has ended")
        if poll is None:
            raise ProtocolError(
                RejectionReason.UNKNOWN_PROPOSAL, "the block that opens this poll is not known to this node yet"
            )
        return poll

    def with_member(self, entry: MemberEntry) -> CoopState:
        """Return the state with a roster entry added or replaced."""
        return self.with_members([entry])

    def with_members(self, entries: Iterable[MemberEntry]) -> CoopState:
        """Return the state with roster entries added or replaced."""
        changed = {entry.member_id: entry for entry in entries}
        return replace(self, members=MemberRoster(self.members | changed)) if changed else self

    def with_assumed_version(self, member_ids: Iterable[bytes]) -> CoopState:
        """Return the state in which these new members support the active rules, as their nodes must to have joined.

        Under version 1 nothing is recorded, since that is what a missing entry means.
        """
        if self.rules_version == 1:
            return self
        entry = VersionEntry(self.rules_version, epoch=0, revision=0)
        return replace(self, versions={**self.versions, **dict.fromkeys(member_ids, entry)})

    def with_probation(self, member_id: bytes, entry: ProbationEntry | None) -> CoopState:
        """Return the state with a member's probation set or ended."""
        return replace(self, probations=_with_entry(self.probations, member_id, entry))

    def with_departure(self, member_id: bytes, time_ms: int | None) -> CoopState:
        """Return the state with a member's notice to leave set or removed."""
        return replace(self, departures=_with_entry(self.departures, member_id, time_ms))

    def with_name(self, member_id: bytes, name: str) -> CoopState:
        """Return the state with a member's new trading name recorded."""
        history = (*self.names.get(member_id, ()), NameEntry(name, self.slot, self.time_ms))
        return replace(self, names={**self.names, member_id: history[-MAX_RECORDED_NAMES:]})

    def with_elected(self, elected: Iterable[bytes], until_ms: int) -> CoopState:
        """Return the state with the elected tellers replaced."""
        chosen = tuple(elected)
        return replace(self, elected=chosen, elected_until_ms=until_ms if chosen else 0)

    def without_elected(self, member_id: bytes) -> CoopState:
        """Return the state with the member removed from the elected tellers. The others keep their term."""
        return self.with_elected((teller for teller in self.elected if teller != member_id), self.elected_until_ms)

    def with_poll(self, poll: PollState) -> CoopState:
        """Return the state with a poll added or replaced."""
        return replace(self, polls={**self.polls, poll.poll_id: poll})

    def with_outcome(self, poll: PollState, result: PollResult) -> CoopState:
        """Return the state with the poll closed and its last count recorded as the outcome.

        Unless the poll has passed, this lifts its interim hold. A newcomer who is refused a vote becomes an associate.
        Since rules version 2, a rejected admission uses up the applicant's invitation.
        """
        count = poll.last_count or InterimResult(False, False, (), 0)
        amendment = poll.revisions.amendment
        summary = (count.voters, len(poll.voters), count.chosen, None if amendment is None else amendment.statement_id)
        outcome = PollOutcome(poll.poll_id, poll.decision, result, self.slot, self.time_ms, *summary)
        polls = {poll_id: other for poll_id, other in self.polls.items() if poll_id != poll.poll_id}
        closed = replace(self, polls=polls, outcomes={**self.outcomes, poll.poll_id: outcome})
        is_refused = result in (PollResult.REJECTED, PollResult.NO_QUORUM)
        effect = poll.effect
        if is_refused and effect["kind"] == "grant_vote" and effect["member"] in self.probations:
            closed = closed.with_member(self.members[effect["member"]].without_readiness(self.slot, ASSOCIATE))
        if result is PollResult.REJECTED and effect["kind"] == "admit" and self.rules_version >= 2:
            # All uses, because the applicant has its secret and could apply again under another identity.
            invitation = statements.decode_statement(effect["application"]).fields["invitation"]
            closed = replace(closed, invitation_uses={**closed.invitation_uses, invitation: MAX_INVITATION_USES})
        return closed if result is PollResult.PASSED else closed.with_holds_lifted([poll.poll_id])

    def with_holds_lifted(self, poll_ids: Iterable[bytes]) -> CoopState:
        """Return the state in which the holds of these polls, if there are any, end no later than now."""
        lifted = {
            poll_id: structs.replace(hold, until_ms=min(hold.until_ms, self.time_ms))
            for poll_id in poll_ids
            if (hold := self.holds.get(poll_id)) is not None
        }
        return replace(self, holds={**self.holds, **lifted}) if lifted else self

    def get_leader(self, slot: int) -> bytes:
        """Return the teller who proposes the block in consensus round `slot`."""
        return self.tellers[slot % len(self.tellers)]

    @cached_property
    def state_hash(self) -> bytes:
        """The 32-byte Merkle root of the state."""
        tables = tuple(getattr(self, name) for name in _TABLE_ENCODERS)
        changes: dict[bytes, bytes | None] = {}
        for encode_row, previous, current in zip(_TABLE_ENCODERS.values(), self.hashed.tables, tables, strict=True):
            if current is previous:
                continue
            for key, value in current.items():
                if previous.get(key) is not value:
                    entry = trie.make_entry(*encode_row(key, value))
                    changes[entry[: trie.HASH_BYTES]] = entry
            for key in previous.keys() - current.keys():
                changes[trie.make_entry(*encode_row(key, previous[key]))[: trie.HASH_BYTES]] = None
        changes.update((hashlib.sha256(key).digest(), None) for key in (ABSENCES_KEY, PROXIES_KEY))
        for row in self._iter_single_rows():
            entry = trie.make_entry(*row)
            changes[entry[: trie.HASH_BYTES]] = entry
        hashed = StateHashCache(tables, self.hashed.tree.with_changes(changes))
        object.__setattr__(self, "hashed", hashed)  # Inherited by derived states.
        return hashed.tree.hash

    def rows(self) -> list[tuple[bytes, bytes]]:
        """Return all (key, value) entries of the state, from which it can be hashed or restored."""
        tables = [(encode_row, getattr(self, name)) for name, encode_row in _TABLE_ENCODERS.items()]
        return [
            *self._iter_single_rows(),
            *(encode_row(key, value) for encode_row, table in tables for key, value in table.items()),
        ]

    def _iter_single_rows(self) -> Iterator[tuple[bytes, bytes]]:
        yield b"tellers", encode([self.teller_epoch, list(self.tellers), list(self.elected), self.elected_until_ms])
        if self.members.absences:
            yield ABSENCES_KEY, encode([self.absence_salt, self.members.absences])
        if self.proxies:
            rows = [[giver_id, *entry] for giver_id, entry in sorted(self.proxies.items())]
            yield PROXIES_KEY, encode([self.proxy_salt, rows])


_TABLE_ENCODERS: dict[str, Callable[[Any, Any], tuple[bytes, bytes]]] = {
    "members": lambda _, entry: entry.row,
    "names": lambda member_id, history: (b"name/" + member_id, encode([list(entry) for entry in history])),
    "polls": lambda _, entry: entry.row,
    "outcomes": lambda _, entry: entry.row,
    "policy_entries": lambda name, entry: (
        b"policy/" + name.encode(),
        encode([entry.value, entry.slot, entry.since_ms]),
    ),
    "charter": lambda decision, rule: (b"charter/" + decision.encode(), encode(rule.to_row())),
    "offices": lambda name, holders: (b"office/" + name.encode(), encode([list(entry) for entry in holders])),
    "attested": lambda about, attestations: (
        b"attested/" + about[0] + about[1].encode(),
        encode([[entry.attester_id, entry.until_ms] for entry in attestations]),
    ),
    "invitation_uses": lambda invitation, uses: (b"invitation/" + invitation, encode(uses)),
    "resignations": lambda seat, times: (b"resigned/" + seat[0] + seat[1].encode(), encode(list(times))),
    "probations": lambda member_id, entry: (b"probation/" + member_id, encode(list(entry))),
    "departures": lambda member_id, time_ms: (b"departure/" + member_id, encode(time_ms)),
    "seats": lambda member_id, entry: (b"seat/" + member_id, encode(list(entry))),
    "versions": lambda member_id, entry: (b"version/" + member_id, encode(list(entry))),
    "holds": lambda poll_id, hold: (
        b"hold/" + poll_id,
        encode([*hold.target[:2], list(hold.target.fingerprints), hold.until_ms, hold.is_confirmed]),
    ),
}
"""State attribute -> function that encodes one of its items as a (key, value) entry."""


def _with_entry(table: Mapping[bytes, T], key: bytes, value: T | None) -> dict[bytes, T]:
    return {other: entry for other, entry in {**table, key: value}.items() if entry is not None}


def count_teller_seats(candidate_count: int, configured_seats: int) -> int:
    """Return the number of tellers. With up to six teller candidates, all of them are tellers.

    Larger co-ops have 4, 7, 10 or 13, depending on their size and `configured_seats`.
    """
    if candidate_count <= MAX_MEMBERS_ALL_TELLERS:
        return candidate_count
    return max(size for size in TELLER_SEATS if size <= max(TELLER_SEATS[0], min(candidate_count, configured_seats)))


def create_genesis_state(genesis: CoopGenesis) -> CoopState:
    """Return the initial state, with the founders, charter and policy from the genesis."""
    time_ms = genesis.time_ms
    entries = (
        MemberEntry(
            founder.member_id,
            ACTIVE,
            founder.log[0].statement_id,
            founder.log[0].key,
            founder.log[0].epoch,
            None,
            0,
            time_ms,
            ready_ms=time_ms,
        )
        for founder in genesis.founders
    )
    members = MemberRoster((entry.member_id, entry) for entry in entries)
    policy = {name: PolicyEntry(value, 0, time_ms) for name, value in genesis.policy.items()}
    state = CoopState(
        coop_id=genesis.coop_id,
        name=genesis.name,
        slot=0,
        block_id=genesis.coop_id,
        time_ms=time_ms,
        teller_epoch=0,
        members=members,
        policy_entries=policy,
        charter=resolve_rules(genesis.charter),
        names={member_id: (NameEntry(name, 0, time_ms),) for member_id, name in genesis.founder_names.items()},
    )
    return state.with_assumed_version(members)
