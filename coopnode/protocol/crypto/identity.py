"""Member identities, defined by a log of signed key changes (*identity statements*).

Each statement starts an *epoch*, a per-member counter that increases with every key change or restore from backup.
Signed data names its epoch, which selects the key that verifies it. The order in which statements arrive does not
matter.

The log can fork, for example after key theft. The branch signed by the higher-priority key wins: first the offline key
whose hash the previous statement announced, then the rotation keys that it lists, in order. On a tie, the identity is
frozen until a finalized block *records* (picks) one statement. The offline recovery key also overrides recorded
changes, and no rotation key can remove it or use up the epochs. See protocol/spec/core.md §3.
"""

from __future__ import annotations

import hashlib
from bisect import bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto import keys, signing
from coopnode.protocol.crypto.signing import NO_COOP, SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import EPOCHS_PER_ERA, MAX_ROTATION_KEYS, MAX_STATEMENT_BYTES

IDENTITY_DOMAIN = "identity"
MEMBER_ID_BYTES = 20

_KEY = validation.binary(keys.PUBLIC_KEY_BYTES)
_FIELDS: dict[str, validation.FieldValidator] = {
    "v": validation.integer(1, 1),
    "kind": validation.one_of(IDENTITY_DOMAIN),
    "seq": validation.integer(0, 2**32),
    "prev": validation.nullable(validation.binary(32)),
    "rotation": validation.array(_KEY, 1, MAX_ROTATION_KEYS),
    "key": _KEY,
    "epoch": validation.integer(0, 2**48),
    "next": validation.nullable(validation.binary(32)),
    "by": _KEY,
}


class IdentityStatement(Struct, frozen=True):
    """A signed entry in a member's log of key changes. Its signature is verified, but not its signer's authority."""

    signed: SignedObject
    statement_id: bytes
    seq: int
    prev: bytes | None
    rotation: tuple[bytes, ...]
    key: bytes
    epoch: int
    next_hash: bytes | None
    signer_key: bytes

    @property
    def member_id(self) -> bytes:
        """The 20-byte member ID that this statement creates, if it is the first in the member's key history."""
        return self.statement_id[:MEMBER_ID_BYTES]

    @property
    def era(self) -> int:
        """A number that grows with each recovery. Keys that were stolen from a machine stay within their era."""
        return self.epoch // EPOCHS_PER_ERA

    def overrides(self, recorded: IdentityStatement) -> bool:
        """Return whether this is a later change by the recovery key that the statement `recorded` announces."""
        return self.epoch > recorded.epoch and hashlib.sha256(self.signer_key).digest() == recorded.next_hash


@dataclass(frozen=True, slots=True)
class MemberIdentity:
    """A member's history of key changes with forks resolved. It determines which key was valid for which signatures."""

    member_id: bytes
    log: tuple[IdentityStatement, ...]
    is_frozen: bool
    branches: tuple[IdentityStatement, ...] = field(default=(), compare=False)
    """All known authorized key changes, including those on losing forks of the log."""
    accepts_any_branch: bool = False
    """Whether keys from losing forks are accepted too. See `with_any_branch`."""
    recorded_epoch: int = 0
    """Epoch of the latest key recorded by consensus. With `accepts_any_branch`, earlier keys are still rejected."""

    @property
    def current(self) -> IdentityStatement:
        """The member's latest valid key change, which names their current key."""
        return self.log[-1]

    def get_key_for_epoch(self, epoch: int) -> bytes:
        """Return the member's signing key for `epoch`, a counter that increases with each key change or restore.

        Raises ProtocolError (epoch_not_fenced) if `epoch` predates the member's first key.
        """
        index = bisect_right([statement.epoch for statement in self.log], epoch) - 1
        if index < 0:
            raise ProtocolError(RejectionReason.EPOCH_NOT_FENCED, f"the identity begins at epoch {self.log[0].epoch}")
        return self.log[index].key

    def needs_vote_for_epoch(self, epoch: int) -> bool:
        """Return whether a node must know of a members' vote to arrive at the signing key for `epoch`."""
        for previous, statement in pairwise(self.log):
            try:
                get_signer_priority(statement, previous)
            except ProtocolError:
                return epoch >= statement.epoch and self.get_key_for_epoch(epoch) != previous.key
        return False

    def with_any_branch(self) -> MemberIdentity:
        """Return a copy of this identity that also accepts keys from abandoned forks of the member's key history.

        Use it for data that consensus has already finalized, which must stay valid however a fork is resolved.
        """
        return replace(self, accepts_any_branch=True)

    def with_recorded_epoch(self, epoch: int) -> MemberIdentity:
        """Return a copy of this identity that treats the key of `epoch` as the latest one recorded in a finalized
        block.
        """
        return replace(self, recorded_epoch=epoch)

    def verify(self, signed: SignedObject, domain: str, coop_id: bytes, epoch: int) -> None:
        """Verify that the member signed an object with the key that was valid in `epoch` (a key generation number).

        Raises ProtocolError: epoch_not_fenced if `epoch` predates the member's key history, identity_frozen if it
        follows an unresolved fork in that history, or bad_signature, also for a key from another epoch.
        """
        if self.accepts_any_branch:
            self._verify_with_any_branch(signed, domain, coop_id, epoch)
            return
        if self.is_frozen and epoch > self.current.epoch:
            raise ProtocolError(
                RejectionReason.IDENTITY_FROZEN,
                "the identity has two conflicting key changes of equal priority; a vote must resolve the fork",
            )
        signing.verify_object(signed, domain, coop_id, self.get_key_for_epoch(epoch))

    def _verify_with_any_branch(self, signed: SignedObject, domain: str, coop_id: bytes, epoch: int) -> None:
        """Verify that a signature was made by any key that the member had from `self.recorded_epoch` to `epoch`.

        Keys on abandoned forks of the member's key history count too, because other nodes may once have accepted them.
        """
        candidate_keys = {
            statement.key
            for statement in (*self.log, *self.branches)
            if self.recorded_epoch <= statement.epoch <= epoch
        }
        *others, last = sorted(candidate_keys or {self.get_key_for_epoch(epoch)})
        for key in others:
            try:
                signing.verify_object(signed, domain, coop_id, key)
            except ProtocolError:
                continue
            return
        signing.verify_object(signed, domain, coop_id, last)


def encode_identity_body(
    *,
    seq: int,
    prev: bytes | None,
    rotation: Iterable[bytes],
    key: bytes,
    epoch: int,
    next_hash: bytes | None,
    signer_key: bytes,
) -> bytes:
    """Encode the signed part of an identity statement (an entry in a member's log of key changes)."""
    return encode(
        {
            "v": 1,
            "kind": IDENTITY_DOMAIN,
            "seq": seq,
            "prev": prev,
            "rotation": list(rotation),
            "key": key,
            "epoch": epoch,
            "next": next_hash,
            "by": signer_key,
        }
    )


def decode_identity_statement(data: bytes) -> IdentityStatement:
    """Decode a member's signed key change and verify its signature with the key that it names.

    Whether that key was authorized depends on the member's whole key history; see `resolve_identity`.
    """
    signed = signing.parse_signed_object(data, MAX_STATEMENT_BYTES)
    value: dict[str, Any] = decode(signed.body, MAX_STATEMENT_BYTES)
    validation.check_version(value, "an identity statement")
    validation.check_fields(value, _FIELDS)
    for key in (*value["rotation"], value["key"]):
        keys.check_point(key)
    if (value["seq"] == 0) != (value["prev"] is None):
        raise ProtocolError(
            RejectionReason.NOT_SUCCESSOR,
            "the first identity statement must have no predecessor, and all others must have one",
        )
    signing.verify_object(signed, IDENTITY_DOMAIN, NO_COOP, value["by"])
    return IdentityStatement(
        signed=signed,
        statement_id=signed.object_id,
        seq=value["seq"],
        prev=value["prev"],
        rotation=tuple(value["rotation"]),
        key=value["key"],
        epoch=value["epoch"],
        next_hash=value["next"],
        signer_key=value["by"],
    )


def get_signer_priority(statement: IdentityStatement, previous: IdentityStatement) -> int:
    """Return the priority of the key that signed a member's key change; 0 is the highest.

    Raises ProtocolError if the change does not follow `previous` (not_successor, epoch_not_fenced), or if its sequence
    number or signer is invalid, so that only a members' vote can approve it (needs_vote).
    """
    if statement.prev != previous.statement_id:
        raise ProtocolError(RejectionReason.NOT_SUCCESSOR, "the statement names a different predecessor")
    if statement.epoch <= previous.epoch:
        raise ProtocolError(RejectionReason.EPOCH_NOT_FENCED, "a key change must start a later epoch")
    if statement.seq != previous.seq + 1:
        raise ProtocolError(
            RejectionReason.NEEDS_VOTE,
            "the statement has the wrong sequence number and is only valid if approved by vote",
        )
    if statement.overrides(previous):
        return 0
    if previous.next_hash is not None and (statement.next_hash, statement.era) != (previous.next_hash, previous.era):
        raise ProtocolError(RejectionReason.NEEDS_VOTE, "only the recovery key can replace itself or start a new era")
    if statement.signer_key in previous.rotation:
        return 1 + previous.rotation.index(statement.signer_key)
    raise ProtocolError(
        RejectionReason.NEEDS_VOTE, "the signing key is not authorized to change this identity unless approved by vote"
    )


def check_first_statement(statement: IdentityStatement) -> None:
    """Raise ProtocolError (not_successor) if a signed key change cannot be the first in a member's key history."""
    if statement.seq != 0:
        raise ProtocolError(RejectionReason.NOT_SUCCESSOR, "the identity log does not begin with its first statement")
    if statement.signer_key not in statement.rotation:
        raise ProtocolError(
            RejectionReason.NOT_SUCCESSOR, "the first statement must be signed by one of its own rotation keys"
        )


def resolve_identity(
    statements: Iterable[IdentityStatement], member_id: bytes | None = None, recorded_id: bytes | None = None
) -> MemberIdentity:
    """Build a member's identity from their signed key changes (identity statements), given in any order.

    If the history forks, the branch with the statement `recorded_id`, confirmed by a finalized block, wins unless the
    recovery key overrides it. Statements with a missing predecessor are ignored. Raises ProtocolError (not_successor)
    unless exactly one statement starts the history (of `member_id`, if given).
    """
    by_id = {statement.statement_id: statement for statement in statements}
    roots = [
        candidate for candidate in by_id.values() if candidate.seq == 0 and member_id in (None, candidate.member_id)
    ]
    if len(roots) != 1:
        raise ProtocolError(RejectionReason.NOT_SUCCESSOR, "the identity must have exactly one first statement")
    (first,) = roots
    check_first_statement(first)
    recorded_path = _get_ancestry(by_id, recorded_id)
    branches = _collect_branches(by_id.values(), first, recorded_path)
    log = [first]
    while True:
        successors = _rank_successors(by_id.values(), log[-1])
        recorded = _get_recorded_successors(recorded_path, log[-1])
        is_tie = len(successors) > 1 and successors[0][0] == successors[1][0]
        best = successors[0][1] if successors and not is_tie else None
        if recorded and not (best and best.overrides(recorded_path[0])):
            best = recorded[0]
        if best is None:
            return MemberIdentity(first.member_id, tuple(log), is_tie, branches)
        log.append(best)


def group_by_member(log: Iterable[IdentityStatement]) -> dict[bytes, list[IdentityStatement]]:
    """Group signed key changes by member, following each back to the first entry of its key log."""
    by_id = {statement.statement_id: statement for statement in log}
    logs: dict[bytes, list[IdentityStatement]] = {}
    for statement in by_id.values():
        first = statement
        while first.prev in by_id:
            first = by_id[first.prev]
        logs.setdefault(first.member_id, []).append(statement)
    return logs


def check_recordable(log: Sequence[IdentityStatement], known: Iterable[IdentityStatement], recorded_id: bytes) -> None:
    """Check that a block may record the key changes in `log`, given the member's `known` statements.

    Raises ProtocolError (unknown_author) if `recorded_id` is not among them, or as `get_signer_priority` does.
    """
    path = _get_ancestry({statement.statement_id: statement for statement in known}, recorded_id)
    if not path:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the recorded identity statement is unknown to this node")
    forks = (ancestor for ancestor in path if ancestor.statement_id == log[0].prev and log[0].overrides(path[0]))
    for previous, statement in pairwise([next(forks, path[0]), *log]):
        get_signer_priority(statement, previous)


def _rank_successors(
    statements: Iterable[IdentityStatement], previous: IdentityStatement
) -> list[tuple[int, IdentityStatement]]:
    ranked = []
    for statement in statements:
        if statement.prev == previous.statement_id:
            try:
                # Of two recoveries the later wins, so that an interrupted one can be repeated.
                ranked.append((get_signer_priority(statement, previous) or -statement.epoch, statement))
            except ProtocolError:
                continue  # Ignore unauthorized successors.
    return sorted(ranked, key=lambda entry: (entry[0], entry[1].statement_id))


def _get_recorded_successors(path: Iterable[IdentityStatement], previous: IdentityStatement) -> list[IdentityStatement]:
    """Return the key changes in `path` that directly follow `previous`.

    Their signer and sequence number are not checked, because the co-op's consensus has already approved `path`.
    """
    return [
        statement for statement in path if statement.prev == previous.statement_id and statement.epoch > previous.epoch
    ]


def _collect_branches(
    statements: Iterable[IdentityStatement], first: IdentityStatement, path: Iterable[IdentityStatement]
) -> tuple[IdentityStatement, ...]:
    """Return the key changes on every fork after `first` that are properly signed or were confirmed by consensus."""
    reachable = {first.statement_id: first}
    for previous in (queue := [first]):
        for statement in (
            *(statement for _, statement in _rank_successors(statements, previous)),
            *_get_recorded_successors(path, previous),
        ):
            if statement.statement_id not in reachable:
                reachable[statement.statement_id] = statement
                queue.append(statement)
    return tuple(reachable.values())


def _get_ancestry(by_id: dict[bytes, IdentityStatement], recorded_id: bytes | None) -> list[IdentityStatement]:
    """Return the known key changes of a member, from `recorded_id` back to the first one."""
    path: list[IdentityStatement] = []
    while recorded_id is not None and recorded_id in by_id and len(path) < len(by_id):
        path.append(by_id[recorded_id])
        recorded_id = path[-1].prev
    return path
