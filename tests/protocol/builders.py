"""Deterministic builders for protocol tests: members, co-ops, catalogs and sessions.

Every key is derived from the SHA-256 of a fixed label. Nothing here uses the clock or randomness.
"""

from __future__ import annotations

import hashlib
import re
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import count
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

from coopnode.protocol.catalog import chunks, head, trie
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import block_validation, reconvene, statements
from coopnode.protocol.governance import blocks as governance_blocks
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.blocks import Block, FinalityCertificate
from coopnode.protocol.governance.invitation import compute_nonce, sign_proof
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.state import CoopState, create_genesis_state
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.visibility import is_about_person
from coopnode.protocol.limits import CHUNK_ENTRIES
from coopnode.protocol.p2p.catalog_sync import SubtreeReplacement, TrieSync
from coopnode.protocol.p2p.messages import TrieRequest, TrieResponse
from coopnode.protocol.p2p.session import LocalPeer, PeerSession, SessionEvent, SessionRole

FAST_SETTINGS = settings(
    max_examples=60, deadline=None, derandomize=True, database=None, suppress_health_check=[HealthCheck.too_slow]
)
"""Hypothesis settings for all property tests: deterministic examples and no time limits."""


@contextmanager
def raises_rejection(reason: RejectionReason) -> Iterator[None]:
    """Expect a ProtocolError with exactly this reason and a readable message."""
    with pytest.raises(ProtocolError) as exc_info:
        yield
    assert exc_info.value.reason is reason, f"expected {reason}, got {exc_info.value.reason}: {exc_info.value.detail}"
    assert str(exc_info.value) == f"{exc_info.value.detail} ({reason.value})"


INVITATION_SECRETS: dict[bytes, bytes] = {}
"""The secrets of the invitations that `CoopHarness` has made, by nonce."""


def derive_bytes(name: int | str) -> bytes:
    """Return 32 deterministic pseudo-random bytes."""
    return hashlib.sha256(f"coopnode test {name}".encode()).digest()


COOP = derive_bytes("co-op")
OTHER_COOP = derive_bytes("another co-op")


@dataclass(frozen=True)
class MemberSigner:
    """A member with its identity log and key seeds."""

    seed: bytes
    rotation_seed: bytes
    identity: MemberIdentity
    epoch: int = 0

    @property
    def member_id(self) -> bytes:
        return self.identity.member_id

    def sign_statement(
        self, kind: str, *, coop: bytes = COOP, revision: int = 1, epoch: int | None = None, **fields: Any
    ) -> SignedStatement:
        """Sign a statement."""
        return statements.sign_statement(
            kind,
            member_id=self.member_id,
            epoch=self.epoch if epoch is None else epoch,
            revision=revision,
            coop_id=coop,
            seed=self.seed,
            fields=fields,
        )

    @property
    def log(self) -> list[bytes]:
        return [statement.signed.to_bytes() for statement in self.identity.log]


def make_member(number: int) -> MemberSigner:
    """Return the deterministic member with this number."""
    seed = derive_bytes(f"key {number}")
    rotation = derive_bytes(f"rotation {number}")
    body = identity.encode_identity_body(
        seq=0,
        prev=None,
        rotation=[keys.derive_public_key(rotation)],
        key=keys.derive_public_key(seed),
        epoch=0,
        next_hash=None,
        signer_key=keys.derive_public_key(rotation),
    )
    signed = signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, rotation)
    return MemberSigner(
        seed, rotation, identity.resolve_identity([identity.decode_identity_statement(signed.to_bytes())])
    )


# Identity logs in chain notation


class IdentityScenario:
    """Identity statements built from a notation such as `A1 -> A2 -> A4, A1 -> A3(r1 e9)`.

    Options in parentheses select the signer (`r0` to `r2`: the predecessor's rotation keys, default `r0`; `paper`: its
    pre-rotated key; `stranger`: an unauthorized key), the epoch (`e<n>`) and the sequence number (`s<n>`). Both numbers
    default to the predecessor's plus one.
    """

    ROTATION = (derive_bytes("r0"), derive_bytes("r1"), derive_bytes("r2"))
    _STEP_PATTERN = re.compile(r"(\w+)(?:\(([^)]*)\))?$")

    def __init__(self, notation: str) -> None:
        self.statements: dict[str, IdentityStatement] = {}
        self._sheets: dict[str | None, str] = {}
        for chain in notation.split(","):
            previous: str | None = None
            for step in chain.split("->"):
                match = self._STEP_PATTERN.match(step.strip())
                assert match is not None, step
                name = match[1]
                options = (match[2] or "").split()
                if name not in self.statements:
                    self.statements[name] = self._sign_statement(name, previous, options)
                previous = name

    def _sign_statement(self, name: str, previous: str | None, options: list[str]) -> IdentityStatement:
        parent = None if previous is None else self.statements[previous]
        signer = "r0"
        seq = 0
        epoch = 0
        if parent is not None:
            seq = parent.seq + 1
            epoch = parent.epoch + 1
        for option in options:
            if option in ("r0", "r1", "r2", "paper", "stranger"):
                signer = option
            elif option[0] == "e":
                epoch = int(option[1:])
            elif option != "new":  # announces a new recovery key
                seq = int(option.removeprefix("s"))
        self._sheets[name] = name if parent is None or signer == "paper" or "new" in options else self._sheets[previous]
        signer_seed = {
            "paper": derive_bytes(f"paper {self._sheets.get(previous)}"),
            "stranger": derive_bytes("stranger"),
        }.get(signer) or derive_bytes(signer)
        body = identity.encode_identity_body(
            seq=seq,
            prev=None if parent is None else parent.statement_id,
            rotation=[keys.derive_public_key(rotation_seed) for rotation_seed in self.ROTATION],
            key=keys.derive_public_key(self.signing_seed(name)),
            epoch=epoch,
            next_hash=hashlib.sha256(keys.derive_public_key(derive_bytes(f"paper {self._sheets[name]}"))).digest(),
            signer_key=keys.derive_public_key(signer_seed),
        )
        return identity.decode_identity_statement(
            signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, signer_seed).to_bytes()
        )

    @staticmethod
    def signing_seed(name: str) -> bytes:
        """Return the seed of the signing key introduced by statement *name*."""
        return derive_bytes(f"signing {name}")

    def member_at(self, name: str = "A1") -> MemberSigner:
        """Return the member as of statement *name*."""
        log = [self.statements[name]]
        while log[0].prev is not None:
            log.insert(
                0, next(statement for statement in self.statements.values() if statement.statement_id == log[0].prev)
            )
        return MemberSigner(
            self.signing_seed(name), b"", MemberIdentity(log[0].member_id, tuple(log), is_frozen=False), log[-1].epoch
        )

    def resolve(self, settled: str | None = None, order: Iterable[str] | None = None) -> MemberIdentity:
        names = list(self.statements) if order is None else list(order)
        settled_statement = self.statements.get(settled) if settled else None
        settled_id = (
            None
            if settled is None
            else (settled_statement.statement_id if settled_statement else derive_bytes("unknown"))
        )
        return identity.resolve_identity([self.statements[name] for name in names], recorded_id=settled_id)

    def format_log(self, resolved: MemberIdentity) -> str:
        """Format a resolved log as statement names, with a trailing `!` if it is frozen."""
        names = {statement.statement_id: name for name, statement in self.statements.items()}
        return " ".join(names[statement.statement_id] for statement in resolved.log) + (
            " !" if resolved.is_frozen else ""
        )


# Co-ops

GENESIS_MS = 1_700_000_000_000
Action = dict[str, Any]
CHOICES = {"y": "yes", "n": "no", "a": "abstain"}


@dataclass
class CoopHarness:
    """A co-op's state after its latest block, with a manually advanced clock."""

    members: list[MemberSigner]
    """The founders and all applicants."""
    genesis: governance_blocks.CoopGenesis
    state: CoopState
    identities: dict[bytes, MemberIdentity]
    now_ms: int = GENESIS_MS + DAY_MS
    chain: list[bytes] = field(default_factory=list)
    """Every finality certificate, encoded."""
    ballots: dict[bytes, list[SignedStatement]] = field(default_factory=dict)
    """Counted ballots by root hash, as a node that has all ballots would look them up."""
    revisions: Iterator[int] = field(default_factory=lambda: count(1))

    @property
    def coop_id(self) -> bytes:
        return self.state.coop_id

    @property
    def action_context(self) -> BlockContext:
        return BlockContext(self.identities.get, lambda action: self.ballots.get(action["ballots"]))

    def get_member(self, member_id: bytes) -> MemberSigner:
        return next(candidate for candidate in self.members if candidate.member_id == member_id)

    def sign_statement(self, who: MemberSigner, kind: str, **fields: Any) -> SignedStatement:
        """Sign a statement with a fresh revision."""
        return who.sign_statement(kind, coop=self.coop_id, **{"revision": next(self.revisions), **fields})

    def advance_clock(self, days: float = 0, ms: int = 0) -> CoopHarness:
        """Advance the clock without adding a block."""
        self.now_ms += int(days * DAY_MS) + ms
        return self

    @property
    def first_active_member(self) -> MemberSigner:
        """The first member entitled to vote."""
        return next(candidate for candidate in self.members if self.state.is_active(candidate.member_id))

    # Blocks

    @property
    def tellers(self) -> list[MemberSigner]:
        return [self.get_member(teller_id) for teller_id in self.state.tellers]

    def get_leader(self, slot: int | None = None) -> MemberSigner:
        """Return the leader of *slot*, by default the next one."""
        return self.get_member(self.state.get_leader(slot or self.state.slot + 1))

    def make_block(
        self,
        *actions: Action,
        signer: MemberSigner | None = None,
        parent_state: CoopState | None = None,
        **changes: Any,
    ) -> Block:
        """Build and sign a block on *parent_state* (default: the finalized state). *changes* override fields."""
        parent_state = parent_state or self.state
        slot = changes.get("slot", parent_state.slot + 1)
        fields = block_validation.build_block(parent_state, self.state, slot, actions, self.now_ms, self.action_context)
        return governance_blocks.parse_block(
            self.sign_statement(signer or self.get_leader(slot), statements.BLOCK, **fields | changes)
        )

    def validate_block(self, block: Block, parent_state: CoopState | None = None) -> CoopState:
        """Validate a block as a teller does and return the resulting state."""
        return block_validation.validate_block(block, parent_state or self.state, self.state, self.action_context)

    def sign_final(self, block: Block, teller: MemberSigner, /, **changes: Any) -> SignedStatement:
        fields = {"teller_epoch": block.teller_epoch, "slot": block.slot, "block": block.block_id, **changes}
        return self.sign_statement(teller, statements.FINAL, **fields)

    def make_certificate(
        self, *blocks: Block, signers: Iterable[MemberSigner] | None = None, calls: Iterable[SignedStatement] = ()
    ) -> FinalityCertificate:
        """Bundle blocks with final votes for the last one from *signers* (default: all tellers)."""
        finals = [self.sign_final(blocks[-1], teller) for teller in (self.tellers if signers is None else signers)]
        return governance_blocks.decode_certificate(governance_blocks.encode_certificate(blocks, finals, calls))

    def apply_certificate(self, certificate: FinalityCertificate) -> CoopState:
        """Verify a finality certificate and advance the state."""
        self.state = block_validation.verify_certificate(certificate, self.state, self.action_context)
        self.chain.append(
            governance_blocks.encode_certificate(certificate.blocks, certificate.finals, certificate.calls)
        )
        for member_id in dict.fromkeys(author_id for author_id, _ in self.state.new_identity_statements):
            known_log = self.identities[member_id].log if member_id in self.identities else ()
            new_statements = [
                statement for author_id, statement in self.state.new_identity_statements if author_id == member_id
            ]
            settled = self.state.members[member_id].identity_id
            self.identities[member_id] = identity.resolve_identity([*known_log, *new_statements], member_id, settled)
        return self.state

    @property
    def certificates(self) -> list[FinalityCertificate]:
        """All finality certificates, decoded as another node would receive them."""
        return list(map(governance_blocks.decode_certificate, self.chain))

    def commit_block(self, *actions: Action, days: float = 0) -> CoopState:
        """Advance the clock by *days*, finalize a block with these actions and return the new state."""
        return self.advance_clock(days).apply_certificate(self.make_certificate(self.make_block(*actions)))

    # Admission

    def make_invitation(
        self, inviter: MemberSigner | None = None, *, uses: int = 1, days: float = 30, **changes: Any
    ) -> SignedStatement:
        secret = derive_bytes(f"invitation {next(self.revisions)}")[:16]
        nonce = compute_nonce(secret)
        INVITATION_SECRETS[nonce] = secret
        fields = {"nonce": nonce, "until_ms": self.now_ms + int(days * DAY_MS), "uses": uses, **changes}
        return self.sign_statement(inviter or self.first_active_member, statements.INVITATION, **fields)

    def make_application(
        self, newcomer: MemberSigner, invitation: SignedStatement | None = None, **changes: Any
    ) -> SignedStatement:
        invitation_slot = bytes(32) if invitation is None else invitation.slot
        log = list(newcomer.log)
        if invitation is not None and (secret := INVITATION_SECRETS.get(invitation.fields["nonce"])):
            log.append(sign_proof(secret, self.coop_id, newcomer.member_id))
        fields = {"invitation": invitation_slot, "name": "Newcomer", "log": log, **changes}
        return self.sign_statement(newcomer, statements.APPLICATION, **fields)

    def make_admit_action(
        self, newcomer: MemberSigner, invitation: SignedStatement | None = None, **changes: Any
    ) -> Action:
        """Return the action that admits *newcomer* by invitation."""
        if newcomer not in self.members:
            self.members.append(newcomer)
        invitation = invitation or self.make_invitation()
        application = self.make_application(newcomer, invitation, **changes)
        return {"kind": "admit", "invitation": to_wire(invitation), "application": to_wire(application)}

    def admit(self, *newcomers: MemberSigner) -> CoopState:
        """Commit a block that admits *newcomers*."""
        return self.commit_block(*(self.make_admit_action(newcomer) for newcomer in newcomers))

    def seat(self, *newcomers: MemberSigner) -> CoopState:
        """Commit a block that admits *newcomers*, and one that records their readiness."""
        self.admit(*newcomers)
        return self.commit_block(*map(self.make_ready_action, newcomers))

    def make_ready_action(self, who: MemberSigner) -> Action:
        """Return the action that makes *who* a teller candidate."""
        offer = self.sign_statement(who, statements.READY, slot=self.state.slot, until_ms=2**53)
        return {"kind": "ready", "statement": to_wire(offer)}

    def make_confirmations(self, callers: Iterable[MemberSigner], **changes: Any) -> list[SignedStatement]:
        """Sign, for each of *callers*, the confirmation that they reconvene together."""
        signers = list(callers)
        parent = changes.get("parent", self.state.block_id)
        group = reconvene.hash_group(parent, {who.member_id for who in signers})
        fields = {"parent": parent, "updated_at_ms": self.now_ms, "group": group, **changes}
        return [self.sign_statement(who, statements.RECONVENE, **fields) for who in signers]

    # Voting

    def make_proposal(
        self, what: str = "resolve", *, proposer: MemberSigner | None = None, **overrides: Any
    ) -> SignedStatement:
        """Sign a proposal. Keyword arguments that are not proposal fields go into the effect."""
        fields: dict[str, Any] = {
            "title": "A new scale",
            "text": "",
            "method": "yes_no",
            "options": [],
            "seats": 1,
            "window_ms": 0,
            "hidden": False,
            "review_ms": 0,
        }
        if "secret" in overrides or is_about_person(what):
            fields["secret"] = False  # Most tests are about the effect, and cast open ballots.
        effect = {"kind": what} | {name: value for name, value in overrides.items() if name not in fields}
        fields |= {name: value for name, value in overrides.items() if name in fields}
        return self.sign_statement(proposer or self.first_active_member, statements.PROPOSAL, effect=effect, **fields)

    def make_open_action(self, proposal: SignedStatement, *seconders: MemberSigner) -> Action:
        """Return the action that opens a poll on a proposal."""
        seconds = [
            self.sign_statement(seconder, statements.SECOND, proposal=proposal.statement_id) for seconder in seconders
        ]
        return {"kind": "open", "proposal": to_wire(proposal), "seconds": list(map(to_wire, seconds))}

    def open_poll(self, what: str = "resolve", *, proposer: MemberSigner | None = None, **overrides: Any) -> PollState:
        """Commit a block that opens a poll and, for an election, another in which the candidates accept."""
        proposal = self.make_proposal(what, proposer=proposer, **overrides)
        self.commit_block(self.make_open_action(proposal))
        acceptances = [
            self.make_procedure_action(member, statements.CANDIDACY, proposal=proposal.statement_id, accept=True)
            for member in self.members
            if member.member_id in overrides.get("candidates", ()) and member.member_id != proposal.member_id
        ]
        return (self.commit_block(*acceptances) if acceptances else self.state).polls[proposal.statement_id]

    def make_procedure_action(self, author: MemberSigner, kind: str, **fields: Any) -> Action:
        """Return the action that carries a statement such as a nomination or a proxy."""
        return {"kind": kind, "statement": to_wire(self.sign_statement(author, kind, **fields))}

    def make_ballot(self, poll: PollState, voter: MemberSigner, choice: Any = "yes", **fields: Any) -> SignedStatement:
        return self.sign_statement(voter, statements.BALLOT, proposal=poll.poll_id, choice=choice, **fields)

    def make_ballots(self, poll: PollState, votes: str | Iterable[Any]) -> list[SignedStatement]:
        """Sign one ballot per voter, in order. A vote is `y`, `n`, `a` or a choice; `-` and None mean no ballot."""
        choices = [CHOICES.get(vote, vote) if isinstance(vote, str) else vote for vote in votes]
        cast = zip(poll.voters, choices, strict=False)
        return [
            self.make_ballot(poll, self.get_member(voter_id), choice)
            for voter_id, choice in cast
            if choice not in ("-", None)
        ]

    def make_count_action(self, poll: PollState, ballots: Iterable[SignedStatement]) -> Action:
        """Return the action that counts *ballots*, one per voter. Ballot lists are not consulted."""
        ordered = sorted(ballots, key=lambda ballot: ballot.member_id)
        action = poll_lifecycle.build_count_action(poll, [(self.state.tellers[0], derive_bytes("list"))], ordered)
        self.ballots[action["ballots"]] = ordered
        return action

    def count_poll(self, poll: PollState, votes: str | Iterable[Any]) -> CoopState:
        """Advance to the poll's next count and commit it."""
        poll = self.state.polls[poll.poll_id]
        assert poll.due_ms is not None
        self.now_ms = max(self.now_ms, poll.due_ms)
        return self.commit_block(self.make_count_action(poll, self.make_ballots(poll, votes)))

    def decide_poll(self, what: str, votes: str | Iterable[Any] = "y" * 99, **overrides: Any) -> PollState:
        """Open a poll and count until it is decided. Return it as passed, or as it was before it closed."""
        poll = self.open_poll(what, **overrides)
        while poll.poll_id in self.state.polls and self.state.polls[poll.poll_id].enact_at_ms is None:
            poll = self.state.polls[poll.poll_id]
            self.count_poll(poll, votes)
        return self.state.polls.get(poll.poll_id, poll)

    def enact(self, what: str, votes: str | Iterable[Any] = "y" * 99, **overrides: Any) -> CoopState:
        """Decide a poll, wait out the timelock and return the state with the decision applied."""
        poll = self.decide_poll(what, votes, **overrides)
        if poll.poll_id in self.state.polls:
            self.now_ms = max(self.now_ms, poll.enact_at_ms or 0)
            self.commit_block()
        return self.state

    def get_poll_result(self, poll: PollState) -> PollResult:
        """Return the result of a closed poll."""
        return self.state.outcomes[poll.poll_id].result


def to_wire(statement: SignedStatement | IdentityStatement) -> bytes:
    """Return a statement's wire encoding."""
    return statement.signed.to_bytes()


def make_genesis(founders: list[MemberSigner], **changes: Any) -> tuple[bytes, bytes]:
    """Return (genesis bundle, co-op ID)."""
    fields: dict[str, Any] = {
        "name": "Test co-op",
        "founders": [founder.member_id for founder in founders],
        "time_ms": GENESIS_MS,
        "nonce": derive_bytes("nonce")[:16],
        "policy": {"fee_bp": 100, "motto": "one member, one vote"},
        **changes,
    }
    body = governance_blocks.encode_genesis_body(**fields)
    ordered = sorted(founders, key=lambda founder: founder.member_id)
    signatures = [governance_blocks.sign_genesis(body, founder.seed) for founder in ordered]
    bundle = governance_blocks.encode_genesis_bundle(
        body, signatures, [line for founder in ordered for line in founder.log]
    )
    return bundle, hashlib.sha256(body).digest()


def make_coop(
    founders: int | Iterable[MemberSigner] = 3, charter: Mapping[str, Any] | None = None, **policy: Any
) -> CoopHarness:
    """Return a new co-op with the given founders, or that many numbered from 1. Its clock is a day after genesis."""
    members = (
        [make_member(number) for number in range(1, founders + 1)] if isinstance(founders, int) else list(founders)
    )
    # Members come and go in one step here. The vectors cover probation and the notice period.
    policy = {"fee_bp": 100, "motto": "one member, one vote", "leave_ms": 0, "founding_ms": 3_660 * DAY_MS, **policy}
    genesis = governance_blocks.verify_genesis(*make_genesis(members, policy=policy, charter=charter))
    return CoopHarness(
        members, genesis, create_genesis_state(genesis), {founder.member_id: founder for founder in genesis.founders}
    )


# Catalogs


def hash_key_hex(key: bytes) -> str:
    return hashlib.sha256(key).hexdigest()


def make_listing(number: int, edition: int = 0) -> tuple[bytes, bytes]:
    """Return the key and value of a small listing."""
    return b"sku-%d" % number, encode({"title": f"Article {number}", "text": f"edition {edition}"})


def make_listings(number: int, edition: int = 0) -> dict[bytes, bytes]:
    return dict(make_listing(index, edition) for index in range(number))


class MemoryCatalog:
    """All records of a stream in memory, as served by an author or stored by a replica."""

    def __init__(self, collections: Mapping[str, Mapping[bytes, bytes]] | None = None) -> None:
        self.collections: dict[str, dict[bytes, bytes]] = {
            name: dict(records) for name, records in (collections or {}).items() if records
        }
        self._order: dict[str, list[tuple[str, bytes]]] = {}
        self._summaries: dict[tuple[str, str], trie.SubtreeSummary] = {}

    def invalidate(self) -> None:
        """Clear the caches. Call after modifying `collections`."""
        self.collections = {name: records for name, records in self.collections.items() if records}
        self._order.clear()
        self._summaries.clear()

    def keys_under(self, collection: str, prefix: str) -> list[bytes]:
        order = self._order.get(collection)
        if order is None:
            order = sorted((hash_key_hex(key), key) for key in self.collections.get(collection, {}))
            self._order[collection] = order
        start = bisect_left(order, (prefix, b""))
        end = bisect_left(order, (prefix + "g", b""))
        return [key for _, key in order[start:end]]

    def records_under(self, collection: str, prefix: str) -> list[tuple[bytes, bytes]]:
        return [(key, self.collections[collection][key]) for key in self.keys_under(collection, prefix)]

    def entries_under(self, collection: str, prefix: str) -> bytes:
        return trie.make_entries(self.records_under(collection, prefix))

    def summary(self, collection: str, prefix: str) -> trie.SubtreeSummary:
        cache_key = (collection, prefix)
        if cache_key not in self._summaries:
            self._summaries[cache_key] = trie.summarize_entries(self.entries_under(collection, prefix), len(prefix))
        return self._summaries[cache_key]

    def summaries(self) -> dict[str, trie.SubtreeSummary]:
        return {name: self.summary(name, "") for name in self.collections}

    @property
    def state_root(self) -> bytes:
        return trie.compute_state_root(self.summaries())

    def sign_head(
        self, author: MemberSigner, rev: int = 1_000_000, *, coop_id: bytes = COOP, **changes: Any
    ) -> SignedHead:
        """Sign the head of this state."""
        fields: dict[str, Any] = {
            "stream": StreamId(author.member_id, 0),
            "version": StreamVersion(0, rev),
            "instance": b"instance",
            "prev": head.ZERO_HASH,
            "state_root": self.state_root,
            "record_count": sum(summary.count for summary in self.summaries().values()),
            "record_bytes": sum(summary.size for summary in self.summaries().values()),
            **changes,
        }
        return head.decode_head(
            signing.sign_object(head.HEAD_DOMAIN, coop_id, head.encode_head_body(**fields), author.seed).to_bytes()
        )

    def get_trie_node(self, collection: str, prefix: str, *, nodes_above: int = CHUNK_ENTRIES) -> list[Any]:
        """Answer for one prefix: 16 child summaries if it has more than *nodes_above* records, else the chunk."""
        if self.summary(collection, prefix).count > nodes_above:
            children = [self.summary(collection, prefix + nibble) for nibble in trie.HEX]
            return [prefix, 0, [[child.count, child.size, child.hash] for child in children]]
        return [prefix, 1, chunks.encode_chunk(self.records_under(collection, prefix))]

    def serve(self, request: TrieRequest, *, max_items: int = 256, nodes_above: int = CHUNK_ENTRIES) -> TrieResponse:
        """Answer as an honest node would, with at most *max_items* items."""
        state = b"" if request.collection else trie.encode_state_body(self.summaries())
        prefixes = request.prefixes[:max_items]
        items = [self.get_trie_node(request.collection, prefix, nodes_above=nodes_above) for prefix in prefixes]
        return TrieResponse(request.request, None, state, items)

    def apply(self, changes: Iterable[SubtreeReplacement]) -> None:
        """Apply the changes produced by a trie sync."""
        for change in changes:
            records = self.collections.setdefault(change.collection, {})
            # The changes of one response have disjoint prefixes, so the cached key order is valid for all of them.
            for key in self.keys_under(change.collection, change.prefix):
                records.pop(key, None)
            if change.chunk is not None:
                records.update(zip(change.chunk.keys, change.chunk.values, strict=True))
        self.invalidate()

    def start_sync(self, target: SignedHead) -> TrieSync:
        """Start a trie sync from this catalog to *target*."""
        # The sync reads the state as of its start; copy it so that applying changes does not affect it.
        snapshot = MemoryCatalog(self.collections)
        return TrieSync(target, snapshot.summaries(), snapshot.summary)


PeerHandler = Callable[[TrieRequest], TrieResponse]


def run_sync(sync: TrieSync, replica: MemoryCatalog, peer: PeerHandler) -> int:
    """Run *sync* to completion, applying its changes to *replica*. Return the number of requests."""
    request_count = 0
    while not sync.is_done:
        requests = sync.next_requests()
        assert requests, "the sync is incomplete but issues no requests"
        for request in requests:
            request_count += 1
            replica.apply(sync.receive(request, peer(request)))
    return request_count


# Sessions


def make_local_peer(signer: MemberSigner, instance: bytes | None = None, coop_id: bytes = COOP) -> LocalPeer:
    return LocalPeer(coop_id, signer.identity, signer.seed, instance or signer.member_id[:8])


def make_sessions(
    dialer: LocalPeer | None = None, listener: LocalPeer | None = None, now_ms: int = 0
) -> tuple[PeerSession, PeerSession]:
    """Return a dialer and a listener before the handshake."""
    handshake_hash = derive_bytes("handshake hash")
    return (
        PeerSession(dialer or make_local_peer(make_member(1)), SessionRole.DIALER, handshake_hash, now_ms),
        PeerSession(listener or make_local_peer(make_member(2)), SessionRole.LISTENER, handshake_hash, now_ms),
    )


def pump(first: PeerSession, second: PeerSession, now_ms: int = 0) -> tuple[list[SessionEvent], list[SessionEvent]]:
    """Exchange messages until both sides are idle. Return each side's events."""
    events: tuple[list[SessionEvent], list[SessionEvent]] = ([], [])
    while True:
        to_second = first.data_to_send()
        to_first = second.data_to_send()
        if not to_second and not to_first:
            return events
        for data in to_second:
            events[1].extend(second.receive(data, now_ms))
        for data in to_first:
            events[0].extend(first.receive(data, now_ms))


def open_sessions(now_ms: int = 0) -> tuple[PeerSession, PeerSession]:
    """Return a dialer and a listener after a completed handshake."""
    dialer, listener = make_sessions(now_ms=now_ms)
    pump(dialer, listener, now_ms)
    return dialer, listener
