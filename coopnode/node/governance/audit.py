"""Read-only audit of the co-op's chain of blocks: signatures, blocks and all tallies with available ballots.

Each block contains the hash of the resulting co-op state, so replaying from the first block (genesis) verifies every
decision. Tallies whose ballots are unavailable are accepted as signed by the tellers and reported.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from msgspec import Struct

from coopnode.node.governance.minutes import replay_certificate
from coopnode.node.governance.rpc_schemas import AuditFault, MinutesVerification, UnverifiedTally
from coopnode.node.state import local_coop_state
from coopnode.node.state.consensus.trustees import TrusteeBoard, verify_counted_ballots
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks, statements
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.blocks import FinalityCertificate


@dataclass(slots=True)
class AuditReport:
    """The result of an audit."""

    block_count: int = 0
    last_slot: int = 0
    """Block number (slot) of the last verified block."""
    recounted: int = 0
    """Number of tallies recomputed from their ballots."""
    unverified: list[tuple[int, bytes, bytes]] = field(default_factory=list)
    """(block number, poll ID, hash of the ballots) of final tallies whose ballots are unavailable."""
    interim_counts: int = 0
    """Interim tallies that could not be recomputed because ballots have changed since."""
    missing_messages: dict[bytes, set[bytes]] = field(default_factory=dict)
    """Poll ID -> IDs of the trustee messages in the steps of a secret poll that could not be checked."""
    faults: list[AuditFault] = field(default_factory=list)

    def to_result(self) -> MinutesVerification:
        """Return the report as an RPC result."""
        return MinutesVerification(
            is_valid=not self.faults,
            text=self.text,
            block_count=self.block_count,
            last_block=self.last_slot,
            recounted=self.recounted,
            unverified=[UnverifiedTally(slot, poll_id.hex(), root.hex()) for slot, poll_id, root in self.unverified],
            unverified_interim_counts=self.interim_counts,
            faults=self.faults,
        )

    @property
    def text(self) -> str:
        """A one-sentence summary of what was and was not verified."""
        parts = [
            f"{self.block_count:,} {'entry' if self.block_count == 1 else 'entries'} verified, including signatures",
            f"{_pluralize(self.recounted, 'count')} recomputed",
        ]
        if self.unverified:
            parts.append(f"{_pluralize(len(self.unverified), 'count')} accepted as signed: ballots unavailable")
        if self.missing_messages:
            polls = _pluralize(len(self.missing_messages), "secret poll")
            parts.append(f"key and totals of {polls} accepted as signed: their messages are unavailable")
        if self.interim_counts:
            counts = _pluralize(self.interim_counts, "count")
            parts.append(f"{counts} before closing accepted as signed: ballots have changed since")
        parts.append(_pluralize(len(self.faults), "fault") if self.faults else "no faults found")
        return "; ".join(parts) + "."


def audit_chain(tx: Transaction, coop: LocalCoopView) -> AuditReport:
    """Verify the chain from genesis to the latest block of *coop*, which must have been committed before *tx* began."""
    report = AuditReport()
    bundle = tx.blocks.get_genesis()
    assert bundle is not None, "a node with a co-op has a genesis"
    try:
        current = local_coop_state.coop_from_genesis(blocks.verify_genesis(bundle, coop.coop_id))
    except ProtocolError as error:
        report.faults.append(AuditFault(0, error.reason.value, error.detail))
        return report
    # Include keys that signed a block but were only recorded in a later one.
    current = current.with_identities({**current.identities, **local_coop_state.load_identities(tx, current)})
    while current.state.slot < coop.state.slot:
        certificates = tx.blocks.list_after(current.state.slot, 1)
        if not certificates:
            break
        after = _verify_certificate(tx, coop, current, certificates[0], report)
        if after is None:
            return report
        current = local_coop_state.add_later_key_changes(tx, current, after)
    if current.state.state_hash != coop.state.state_hash:
        detail = "the chain leads to a different state than the one this node uses: restart the node"
        report.faults.append(AuditFault(current.state.slot, "state_mismatch", detail))
    return report


def _verify_certificate(
    tx: Transaction, coop: LocalCoopView, before: LocalCoopView, data: bytes, report: AuditReport
) -> LocalCoopView | None:
    """Verify a batch of finalized blocks and return the resulting view of the co-op.

    Faults are added to `report`. Returns None if the audit cannot continue.
    """
    try:
        certificate = blocks.decode_certificate(data)
    except ProtocolError as error:
        report.faults.append(AuditFault(before.state.slot + 1, error.reason.value, error.detail))
        return None
    ballot_source = _BallotSource(tx, coop, before)
    last_slot = certificate.blocks[-1].slot
    try:
        after = before.apply_certificate(certificate, ballot_source.get_ballots)
    except ProtocolError as error:
        report.faults.append(AuditFault(last_slot, error.reason.value, error.detail))
        try:  # a wrong tally is a single fault; continue with it as signed
            after = before.apply_certificate(certificate)
        except ProtocolError:
            return None
    _record_tallies(report, certificate, ballot_source, before)
    _verify_trustee_steps(tx, report, certificate, before)
    report.block_count += sum(block.slot <= after.state.slot for block in certificate.blocks)
    report.last_slot = after.state.slot
    return after


def _record_tallies(
    report: AuditReport, certificate: FinalityCertificate, ballot_source: _BallotSource, before: LocalCoopView
) -> None:
    for block in certificate.blocks:
        for action in block.actions:
            if action["kind"] != "count":
                continue
            poll = before.state.polls.get(action["poll"])
            if (action["poll"], action["count_index"]) in ballot_source.available:
                report.recounted += 1
            elif poll is not None and poll.is_interim_count and action["lists"]:
                report.interim_counts += 1
            else:
                report.unverified.append((block.slot, action["poll"], action["ballots"]))


def _verify_trustee_steps(
    tx: Transaction, report: AuditReport, certificate: FinalityCertificate, before: LocalCoopView
) -> None:
    """Check the key generation and decryption of secret polls against the trustees' messages."""
    if all(action["kind"] != "trustees" for block in certificate.blocks for action in block.actions):
        return
    board = TrusteeBoard()
    for block, state, _after in replay_certificate(certificate, before.state, before.build_block_context()):
        for action in block.actions:
            if action["kind"] != "trustees":
                continue
            try:
                is_right = board.check_action(tx, state, action)
            except ProtocolError:
                is_right = False
            if is_right is None:
                message_ids = (message_id for _, message_id in action["messages"])
                report.missing_messages.setdefault(action["poll"], set()).update(message_ids)
            elif not is_right and action["step"] != "keys":  # The tellers may have been replaced in this block.
                detail = "the trustees' messages produce a different result"
                report.faults.append(AuditFault(block.slot, RejectionReason.WRONG_COUNT.value, detail))


class _BallotSource(Struct):
    """Looks up locally stored ballots for the tallies in one batch of finalized blocks."""

    tx: Transaction
    coop: LocalCoopView
    before: LocalCoopView
    available: set[tuple[bytes, int]] = set()
    """(poll ID, count index) of tallies whose ballots were found."""

    def get_ballots(self, action: dict[str, Any]) -> Sequence[statements.SignedStatement] | None:
        """Return the ballots behind a tally in a block, sorted by voter, or None if they are unavailable.

        Raises ProtocolError if a ballot is not signed by its voter.
        """
        poll = self.before.state.polls.get(action["poll"])
        if poll is None:
            return None
        voted = set(poll_lifecycle.decode_voter_bitmap(action["voted"], poll))
        stored = [
            *self.tx.poll_archive.list_statements(poll.poll_id, statements.BALLOT),
            *(item.data for item in self.tx.gossip_items.list_by_topic(poll.poll_id)),
        ]
        latest: dict[bytes, statements.SignedStatement] = {}
        for data in stored:
            try:
                ballot = statements.decode_statement(data)
            except ProtocolError:
                continue  # treat a corrupt local copy as missing
            # An interim tally includes only those who had voted by then.
            if ballot.kind == statements.BALLOT and ballot.member_id in voted:
                latest.setdefault(ballot.member_id, ballot)
        ballots = [latest[voter] for voter in sorted(latest)]
        if hashlib.sha256(b"".join(ballot.statement_id for ballot in ballots)).digest() != action["ballots"]:
            return None
        verify_counted_ballots(ballots, poll, self.coop)
        self.available.add((action["poll"], action["count_index"]))
        return ballots


def _pluralize(count: int, noun: str) -> str:
    return f"{count:,} {noun}" + ("" if count == 1 else "s")
