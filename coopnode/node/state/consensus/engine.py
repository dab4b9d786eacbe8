"""Consensus engine: proposes blocks as leader, votes as a teller (validator) and finalizes blocks.

Block validity and the Simplex BFT voting rules are defined in the protocol package. The engine runs in a write
transaction, so everything it signs is durable before the caller sends it. A node restored from backup may have
forgotten votes that it already sent, so it announces the restore and abstains until a block includes that announcement.
See protocol/spec/consensus.md.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import Any

import msgspec
from msgspec import Struct, structs

from coopnode.common.environment import Environment
from coopnode.node.state import isolation, local_coop_state
from coopnode.node.state.consensus import (
    attendance,
    block_dates,
    carried_ballots,
    double_votes,
    mempool,
    own_ballots,
    resubmit_after_key_change,
    state_proofs,
    statement_pruning,
)
from coopnode.node.state.consensus.catch_up import TellerCatchUp
from coopnode.node.state.consensus.heartbeats import HeartbeatMonitor
from coopnode.node.state.consensus.pending_blocks import ConsensusRounds
from coopnode.node.state.consensus.tally import NEVER_MS, BallotCounter
from coopnode.node.state.consensus.teller_replacement import (
    ReconveneCalls,
    can_call_unprompted,
    has_stopped,
    load_calls,
    save_confirmed_calls,
)
from coopnode.node.state.consensus.trustees import TrusteeService, list_waiting_polls
from coopnode.node.state.ingest.consensus_message_limits import CONSENSUS_TOPIC
from coopnode.node.state.ingest.pipeline import IngestPipeline, get_object_id
from coopnode.node.state.ingest.statement_rules import CONSENSUS_KINDS, ValidationContext
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.state.publisher import CatalogPublisher, PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.governance import (
    admission,
    block_validation,
    blocks,
    reconvene,
    scheduled_effects,
    statements,
    versions,
)
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.simplex import VoteKind, select_witnesses
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS, MAX_CLOCK_SKEW_MS, MAX_UNFINALIZED_BLOCKS
from coopnode.protocol.p2p.items import GossipItem, ItemKind

log = logging.getLogger(__name__)
RECOVERY_NONCE_KEY = "teller_recovery_nonce"
"""Key in `meta`: the nonce that must appear in a block before this teller votes again after a restore."""
RECOVERY_REVISION_KEY = "teller_recovery_revision"
"""Key in `meta`: the revision (timestamp) after which this database holds every statement that the node signed."""
BLOCK_RETRY_INTERVAL_MS = 10_000
_STEP_JOB_KEY = "step"
MAX_STEPS = 500
"""Far more than one `advance` needs. Sales share its thread, so a bug here must stall decisions and not the shop."""
MAX_UNANIMOUS_TELLERS = 3
"""Up to this many tellers, votes are unanimous and a restored teller recovers its votes from the others."""


class ConsensusOutput(Struct):
    """Result of one call to `ConsensusEngine.advance`."""

    statements: list[GossipItem] = msgspec.field(default_factory=list)
    """Newly signed statements to broadcast."""
    finalized_count: int = 0
    """Number of finality certificates (batches of finalized blocks) applied."""

    certificate_error: ProtocolError | None = None
    """Why a certificate that this node assembled was invalid."""


class ConsensusEngine:
    """Runs consensus on behalf of this node's member."""

    def __init__(
        self,
        ingest: IngestPipeline,
        publisher: CatalogPublisher,
        env: Environment,
        *,
        wants_seat: Callable[[], bool],
        is_clock_ahead: Callable[[], bool],
    ) -> None:
        self._ingest = ingest
        self._publisher = publisher
        self._env = env
        self._rounds: ConsensusRounds | None = None
        self._recovery_rounds: ConsensusRounds | None = None
        """Consensus state of the replacement tellers, after the members have called to replace unresponsive ones."""
        self._rounds_identities: object = None
        """The members' keys with which `_rounds` was validated."""
        self.tip_time_ms = 0
        """The date of the block on which the next one builds. Any thread may read it."""
        self._last_seq = 0
        self._block_retry_ms: int | None = 0
        """Monotonic time at which to retry the final blocks that could not be applied; None if there are none."""
        self._may_have_failed = True
        """Whether a failed step may be on record, from this run or an earlier one."""
        self._mempool_cache: tuple[object, bool] = (None, False)
        self._early_counts_cache: tuple[CoopState | None, int, list[Action]] = (None, 0, [])
        self._deadline_cache: tuple[CoopState | None, tuple[int, ...]] = (None, (NEVER_MS, NEVER_MS))
        self._calls_cache: tuple[object, dict[bytes, ReconveneCalls]] = (None, {})
        self.catch_up = TellerCatchUp(self._member_id, is_clock_ahead)
        self.attendance = attendance.AttendanceRecorder(self._member_id)
        self.ballot_counter = BallotCounter(self.publish_statement)
        self.heartbeats = HeartbeatMonitor(self._member_id, self.publish_statement, wants_seat)
        self.trustee_service = TrusteeService(self.publish_statement, env.random_bytes)

    def reset_cache(self) -> None:
        """Drop in-memory state after a transaction rollback."""
        self._rounds = None
        self._block_retry_ms = 0
        self._may_have_failed = True
        self._mempool_cache = (None, False)
        self._early_counts_cache = (None, 0, [])
        self._calls_cache = (None, {})
        self.ballot_counter.reset_cache()
        self.heartbeats.reset_cache()
        self.trustee_service.reset_cache()

    def advance(self, tx: Transaction) -> ConsensusOutput:
        """Propose, vote and finalize as far as possible. Call after gossip arrives and at `next_deadline_ms`."""
        output = ConsensusOutput()
        coop = self._ingest.coop
        with isolation.isolate(tx) as outcome:
            self._retry_blocks(tx, output)
            try:
                self._step_until_idle(tx, output)
            except ProtocolError as error:  # Other nodes would reject the same statement. Earlier ones stand.
                self._report_stall(tx, error)
                return output
        if outcome.error is not None:
            self._restore(coop)
            self._report_stall(tx, outcome.error)
            return ConsensusOutput()
        if output.certificate_error is not None:
            self._report_stall(tx, output.certificate_error)
        elif self._may_have_failed:
            self._may_have_failed = False
            tx.jobs.delete(kind=isolation.CONSENSUS_JOB, key=_STEP_JOB_KEY)
        return output

    def _step_until_idle(self, tx: Transaction, output: ConsensusOutput) -> None:
        for _ in range(MAX_STEPS):
            if not self._step(tx, output):
                return
        raise InternalError("consensus keeps signing without coming to rest")

    def has_unapplied_block(self, tx: Transaction) -> bool:
        """Return whether a final block waits because of its date or an unexpected exception."""
        return tx.jobs.count(kind=isolation.BLOCK_JOB) > 0 or block_dates.get_postponed(tx) is not None

    def _report_stall(self, tx: Transaction, error: Exception) -> None:
        """Tell the operator that consensus cannot proceed. The shop keeps running, and each call tries again."""
        self._may_have_failed = True
        isolation.set_aside(tx, isolation.CONSENSUS_JOB, _STEP_JOB_KEY, error, self._env.now_ms())

    def _restore(self, coop: LocalCoopView | None) -> None:
        self._ingest.restore((coop, self._ingest.snapshot()[1]))
        self.reset_cache()

    def _retry_blocks(self, tx: Transaction, output: ConsensusOutput) -> None:
        if self._block_retry_ms is None or self._env.monotonic_ms() < self._block_retry_ms:
            return
        self._block_retry_ms = None
        for job in reversed(tx.jobs.list_latest(isolation.MAX_SET_ASIDE_PER_MEMBER, kind=isolation.BLOCK_JOB)):
            with suppress(ProtocolError):  # It has turned out not to be final.
                output.finalized_count += self.import_certificate(tx, job.payload)
            tx.jobs.delete(job_id=job.job_id, revision=job.revision)  # unless it has failed again

    def _apply_or_keep(self, tx: Transaction, data: bytes) -> bool:
        """Apply a certificate, or keep it for retries and return False. Raises ProtocolError if it is invalid."""
        coop = self._get_coop()
        with isolation.isolate(tx) as outcome:
            is_applied = self._finalize(tx, data)
        if outcome.error is None:
            return is_applied
        if self._ingest.coop is not coop:
            self._restore(coop)
        if isinstance(outcome.error, ProtocolError):
            raise outcome.error
        block = blocks.decode_certificate(data).blocks[0]
        key = f"{block.slot} {block.block_id.hex()}"
        leader = block.leader
        leader = leader if leader in coop.state.members else self._member_id
        isolation.set_aside(
            tx, isolation.BLOCK_JOB, key, outcome.error, self._env.now_ms(), member_id=leader, payload=data
        )
        self._block_retry_ms = self._env.monotonic_ms() + BLOCK_RETRY_INTERVAL_MS
        return False

    def next_deadline_ms(self) -> int | None:
        """Return the monotonic time at which to call `advance` again, or None if no timer is running."""
        if self._rounds is None:
            return None
        steady_ms = self._env.monotonic_ms()
        now_ms = self._env.now_ms()
        join_times_ms = (calls.join_ms or NEVER_MS for calls in self._calls_cache[1].values())
        wall_deadlines = (*self._get_deadlines_ms(self._rounds.parent), *join_times_ms)
        times = [
            steady_ms + deadline_ms - now_ms + 1 for deadline_ms in wall_deadlines if now_ms < deadline_ms < NEVER_MS
        ]
        timer_ms = self._rounds.simplex.next_deadline()
        return min([*times, *([] if timer_ms is None else [timer_ms])], default=None)

    def get_tip_block_id(self, tx: Transaction) -> bytes:
        """Return the ID of the latest block that a quorum has accepted, or else of the latest finalized block."""
        return self._sync_rounds(ValidationContext(tx, self._get_coop(), self._env.now_ms())).parent.block_id

    def has_standing_call(self, tx: Transaction) -> bool:
        """Return whether this member has called to reconvene since the latest block, key change and restore."""
        slot = statements.compute_slot(statements.RECONVENE, self._member_id, b"")
        data = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, slot)
        if data is None:
            return False
        call = statements.decode_statement(data)
        is_current = (call.fields["parent"], call.epoch) == (self.get_tip_block_id(tx), self._publisher.get_epoch(tx))
        return is_current and self._has_called_since_restore(tx, [call])

    def import_certificate(self, tx: Transaction, data: bytes) -> bool:
        """Apply a peer's finality certificate (blocks with the tellers' signatures); return whether it was new.

        Certificates that were already applied are ignored. Raises ProtocolError if the certificate is invalid.
        """
        if versions.is_left_behind(self._get_coop().state):
            return False
        certificate = blocks.decode_certificate(data)
        new_part = block_validation.trim_certificate(certificate, self._get_coop().state)
        if new_part is None:
            return False
        return self._apply_or_keep(
            tx,
            data
            if new_part is certificate
            else blocks.encode_certificate(new_part.blocks, new_part.finals, new_part.calls),
        )

    def sign_statement(self, tx: Transaction, kind: str, fields: dict[str, Any], revision: int = 0) -> SignedStatement:
        """Sign a statement without storing it. See `publish_statement`."""
        # may start an epoch
        identity = self._publisher.keys.identity
        revision = revision or self.next_revision(tx)
        if statements.is_salted(kind):
            fields = {**fields, "salt": self._env.random_bytes(statements.SALT_BYTES)}
        return statements.sign_statement(
            kind,
            member_id=identity.member_id,
            epoch=self._publisher.get_epoch(tx),
            revision=revision,
            coop_id=self._get_coop().coop_id,
            seed=self._publisher.keys.signing_seed,
            fields=fields,
        )

    def publish_statement(self, tx: Transaction, kind: str, fields: dict[str, Any], revision: int = 0) -> GossipItem:
        """Sign and store a statement (such as a proposal, ballot or consensus vote) and return it for broadcast.

        Pass a `revision` from `next_revision` if the fields depend on it.
        """
        statement = self.sign_statement(tx, kind, fields, revision)
        result = self._ingest.ingest(tx, ItemKind.STATEMENT, statement.signed.to_bytes())
        if result.item is None:
            raise ProtocolError(result.reason or RejectionReason.SUPERSEDED, result.detail)
        resubmit_after_key_change.track_statement(tx, statement)
        if statement.kind == statements.BALLOT:
            own_ballots.save_ballot(tx, own_ballots.OwnBallot(statement))
            carried_ballots.track_ballot(tx, statement, self._get_coop().state.polls[statement.fields["proposal"]])
        return result.item

    def suspend_voting(self, tx: Transaction) -> None:
        """Stop voting on blocks, because a restored database may lack votes that this teller already sent."""
        if tx.meta.get(RECOVERY_NONCE_KEY) is None:
            tx.meta.set(RECOVERY_NONCE_KEY, self._env.random_bytes(16))
            tx.meta.set_int(RECOVERY_REVISION_KEY, self.next_revision(tx))

    def on_unknown_own_statement(self, tx: Transaction, statement: SignedStatement) -> None:
        """Handle a statement signed with our key but missing locally, which indicates a restore from backup."""
        tx.meta.set_int("last_revision", max(statement.revision, tx.meta.get_int("last_revision")))
        if statement.kind in CONSENSUS_KINDS:
            self.suspend_voting(tx)

    def _step(self, tx: Transaction, output: ConsensusOutput) -> bool:
        """Perform one consensus step and return whether another may be possible."""
        coop = self._ingest.coop
        if coop is None or coop.preview_slot or not coop.state.is_member(self._member_id):
            return False
        if versions.is_left_behind(coop.state):
            self._rounds = None
            return False
        validation = ValidationContext(tx, coop, self._env.now_ms())
        self.heartbeats.load_heartbeats(tx)
        if self.heartbeats.is_node_running and coop.state.polls:
            self.attendance.update(validation)
        old_rounds = self._sync_rounds(validation)
        calls = self._get_calls(validation, old_rounds).get(old_rounds.parent.block_id)
        is_silent = partial(self.heartbeats.is_silent, old_rounds.parent, now_ms=validation.now_ms)
        group = None if calls is None else calls.choose_group(validation.now_ms, is_silent)
        rounds = self._get_active_rounds(validation, old_rounds, () if calls is None else calls.build_proof(group))
        for candidate in (old_rounds, rounds):
            data = None if candidate is None else candidate.build_certificate()
            if data is not None:
                try:
                    is_applied = self._apply_or_keep(tx, data)
                except ProtocolError as error:  # A later certificate or reconvening can still succeed.
                    output.certificate_error = error
                    continue
                output.finalized_count += is_applied
                return is_applied
        is_stopped = self._publisher.phase in (PublisherPhase.MERGING, PublisherPhase.HALTED)
        if not self._publisher.can_sign(tx, coop) or is_stopped:
            return False
        self.catch_up.update(tx, validation.state)
        if calls is not None and self._member_id in calls.calls:
            self.catch_up.has_given_up = True
        is_caught_up = self.catch_up.can_vote_in(tx, validation.state)
        if not is_caught_up and self._awaits_lost_statements(tx):
            output.statements.extend(self.heartbeats.publish_heartbeat(validation, b""))
            return False
        if is_caught_up:
            output.statements.extend(self._resubmit(validation))
        output.statements.extend(self.trustee_service.publish_messages(validation, self._member_id))
        if self._show_presence(validation, calls, group, output):
            return True
        if self._is_call_due(validation, old_rounds.parent, calls):
            fields = {"parent": old_rounds.parent.block_id, "updated_at_ms": validation.now_ms, "group": b""}
            output.statements.append(self.publish_statement(tx, statements.RECONVENE, fields))
            return True
        return rounds is not None and self._act_as_teller(validation, rounds, output)

    def _resubmit(self, validation: ValidationContext) -> Iterator[GossipItem]:
        """Sign again what a change of our key or a nomination voids."""
        yield from resubmit_after_key_change.resubmit_statements(validation.tx, self.publish_statement)
        key_epoch = self._publisher.keys.identity.current.epoch
        if key_epoch and validation.state.members[self._member_id].epoch < key_epoch:
            yield from resubmit_after_key_change.recast_ballots(validation, key_epoch, self.publish_statement)
        yield from carried_ballots.carry_ballots(validation, self._member_id, self.publish_statement)

    def _act_as_teller(self, validation: ValidationContext, rounds: ConsensusRounds, output: ConsensusOutput) -> bool:
        """Sign what is due from a teller, if this node is one. Return whether another step may be possible."""
        if rounds.parent.time_ms > validation.now_ms + MAX_BLOCK_AGE_MS:
            return False  # Our clock is wrong, or the chain must be rewound.
        tx = validation.tx
        tellers = rounds.base_state.tellers
        if self._member_id not in tellers or not self.catch_up.can_vote_in(tx, rounds.base_state):
            return False
        if self._must_abstain(tx, rounds):
            witnesses = self._announce_return(validation, rounds, output)
            return witnesses is not None and self._vote_or_propose(validation, rounds, output, witnesses)
        # Lists count by the final state, so a replacement teller first helps to finalize its own seat.
        if self._member_id in validation.state.tellers and (
            items := self.ballot_counter.publish_ballot_lists(validation, self._member_id)
        ):
            output.statements.extend(items)
            return True
        return self._vote_or_propose(validation, rounds, output)

    def _is_call_due(self, validation: ValidationContext, tip: CoopState, calls: ReconveneCalls | None) -> bool:
        """Return whether this node calls to reconvene after `tip` without being told to. `calls` are those for it."""
        own_id = self._member_id
        if own_id not in tip.members.teller_candidates or (calls is not None and own_id in calls.calls):
            return False
        for outdated in self._calls_cache[1].values():
            # A later block was notarized but has not become final, so the call has to name that one.
            is_late = (
                outdated.must_stop(own_id, validation.now_ms) or (outdated.start_ms or NEVER_MS) <= validation.now_ms
            )
            if own_id in outdated.calls and is_late:
                return True
        if not self.heartbeats.is_node_running or not validation.state.is_active(own_id):
            return False
        is_unanswered = calls is not None and (calls.join_ms or NEVER_MS) <= validation.now_ms
        is_due = is_unanswered or can_call_unprompted(
            tip, partial(self.heartbeats.is_silent, tip, now_ms=validation.now_ms)
        )
        return is_due and self.catch_up.can_vote_in(validation.tx, tip)

    def _show_presence(
        self,
        validation: ValidationContext,
        calls: ReconveneCalls | None,
        group: frozenset[bytes] | None,
        output: ConsensusOutput,
    ) -> bool:
        """Sign a heartbeat, an offer to be a teller or a confirmation if one is due, and return whether one was."""
        is_caught_up = self.catch_up.can_vote_in(validation.tx, validation.state)
        is_called_absent = False
        if calls is None or self._member_id not in calls.calls:
            # A heartbeat never waits for other members: without it, their sites would say that this shop is away.
            items = self.heartbeats.publish_heartbeat(validation, b"")
            is_called_absent = (
                calls is not None and calls.start_ms is not None and self._member_id in validation.state.tellers
            )
        else:  # A caller cannot wait to catch up with tellers that are gone.
            items = self._negotiate_group(validation, calls, group if self._member_id in (group or ()) else None)
        if is_caught_up:
            items += self.heartbeats.publish_version(validation)
            items += self.heartbeats.publish_seat(validation, is_called_absent=is_called_absent)
            items += self.heartbeats.publish_readiness(validation)
        output.statements.extend(items)
        return bool(items)

    def _negotiate_group(
        self, validation: ValidationContext, calls: ReconveneCalls, group: frozenset[bytes] | None
    ) -> list[GossipItem]:
        """Announce the group with which this caller would take over, and confirm it once enough others agree."""
        confirmed_id = calls.get_confirmed_group(self._member_id)
        if confirmed_id is not None or group is None:
            return self.heartbeats.publish_heartbeat(validation, confirmed_id or b"")
        group_id = reconvene.hash_group(calls.state.block_id, group)
        items = self.heartbeats.publish_heartbeat(validation, group_id)
        if self.heartbeats.is_node_running and calls.can_confirm(group, self.heartbeats.get_group, validation.now_ms):
            save_confirmed_calls(validation.tx, (calls.calls[caller] for caller in sorted(group)))
            fields = {**calls.calls[self._member_id].fields, "group": group_id}
            items.append(self.publish_statement(validation.tx, statements.RECONVENE, fields))
        return items

    def _get_calls(self, validation: ValidationContext, rounds: ConsensusRounds) -> dict[bytes, ReconveneCalls]:
        """Return the calls to reconvene by block, for the latest finalized block and the notarized ones after it."""
        key = (
            rounds,
            rounds.parent.block_id,
            validation.tx.gossip_items.get_last_topic_seq(statements.RECONVENE.encode()),
        )
        if self._calls_cache[0] != key:
            block_ids = [rounds.base_state.block_id, *(block.block_id for block in rounds.get_unfinalized_blocks())]
            states = {block_id: rounds.get_state_after(block_id) for block_id in block_ids}
            self._calls_cache = key, load_calls(validation.tx, states)
        return self._calls_cache[1]

    def _get_active_rounds(
        self, validation: ValidationContext, rounds: ConsensusRounds, proof: tuple[SignedStatement, ...]
    ) -> ConsensusRounds | None:
        """Return the consensus state to vote in, or None while unresponsive tellers are being replaced."""
        if proof:
            return self._get_recovery_rounds(validation, rounds, proof)
        self._ingest.reconvened_state = None
        return None if has_stopped(validation, self._calls_cache[1].values(), self._member_id) else rounds

    def _get_recovery_rounds(
        self, validation: ValidationContext, rounds: ConsensusRounds, proof: tuple[SignedStatement, ...]
    ) -> ConsensusRounds | None:
        """Return the consensus state of the tellers who replace unresponsive ones, or None if they cannot start yet."""
        current = self._recovery_rounds
        callers = frozenset(call.member_id for call in proof)
        if current is None or (current.base_state.block_id, current.callers) != (rounds.parent.block_id, callers):
            try:
                base_state = reconvene.apply_calls(
                    rounds.parent,
                    proof,
                    validation.now_ms,
                    self._make_block_context(validation).get_identity,
                    validation.state,
                )
            except ProtocolError as error:
                log.info("Members cannot reconvene yet: %s", error)
                return None
            self._recovery_rounds = ConsensusRounds(
                base_state,
                self._make_block_context(validation),
                self._member_id,
                unfinalized=rounds.get_unfinalized_blocks(),
                calls=proof,
            )
            self._recovery_rounds.add_statements(
                validation,
                validation.tx.gossip_items.list_statements(CONSENSUS_TOPIC),
            )
        assert self._recovery_rounds is not None
        self._ingest.reconvened_state = self._recovery_rounds.base_state
        return self._recovery_rounds

    def _vote_or_propose(
        self,
        validation: ValidationContext,
        rounds: ConsensusRounds,
        output: ConsensusOutput,
        witnesses: Collection[bytes] = (),
    ) -> bool:
        """Sign the next vote or block proposal if one is due. With `witnesses`, only repeat their unanimous votes."""
        steady_ms = self._env.monotonic_ms()
        # A call to reconvene requires a block: either the old tellers prove liveness or their replacements start.
        calls = self._calls_cache[1].get(rounds.parent.block_id)
        is_called = bool(rounds.calls) or (calls is not None and bool(calls.calls))
        is_pending = (
            self._has_pending_actions(validation, rounds)
            or is_called
            or self._get_deadlines_ms(rounds.parent)[0] <= validation.now_ms
        )
        vote = rounds.simplex.next_vote(
            steady_ms,
            is_pending=is_pending,
            can_accept=partial(self._can_accept, validation, rounds),
            witnesses=witnesses,
        )
        if vote is not None:
            fields: dict[str, Any] = {"teller_epoch": rounds.base_state.teller_epoch, "slot": vote.slot}
            if vote.kind is not VoteKind.SKIP:
                fields["block"] = vote.block_id
            output.statements.append(self.publish_statement(validation.tx, vote.kind.value, fields))
            return True
        parent = rounds.parent
        slot = rounds.simplex.slot
        if witnesses or parent.time_ms > validation.now_ms + MAX_CLOCK_SKEW_MS:
            return False
        if slot in rounds.proposed_slots or not rounds.simplex.can_propose(steady_ms, is_pending=is_pending):
            return False
        must_be_empty = (
            rounds.simplex.is_teller_change_pending() or len(rounds.get_unfinalized_blocks()) >= MAX_UNFINALIZED_BLOCKS
        )
        # Select again: an action that was valid a moment ago may have expired.
        actions = [] if must_be_empty else self._select_actions(validation, rounds)
        block_context = validation.coop.build_block_context(self.ballot_counter.make_ballot_lookup(validation))
        fields = block_validation.build_block(
            parent, rounds.base_state, slot, actions, validation.now_ms, block_context
        )
        output.statements.append(self.publish_statement(validation.tx, statements.BLOCK, fields))
        return True

    def _sync_rounds(self, validation: ValidationContext) -> ConsensusRounds:
        """Return the consensus state after the latest finalized block, updated with new proposals and votes."""
        identities = validation.coop.identities  # A block that seemed invalid may rest on a key that has just arrived.
        if (
            self._rounds is None
            or self._rounds.base_state is not validation.state
            or self._rounds_identities is not identities
        ):
            base_state = validation.state
            self._rounds_identities = identities
            self._rounds = ConsensusRounds(base_state, self._make_block_context(validation), self._member_id)
            self._recovery_rounds = None
            self._last_seq = 0
        new_items = validation.tx.gossip_items.list_by_topic(CONSENSUS_TOPIC, after=self._last_seq)
        if new_items:
            self._last_seq = new_items[-1].seq
            new_statements = [statements.decode_statement(item.data) for item in new_items]
            self._rounds.add_statements(validation, new_statements)
            if self._recovery_rounds is not None:
                self._recovery_rounds.add_statements(validation, new_statements)
        self.tip_time_ms = self._rounds.parent.time_ms
        return self._rounds

    def _make_block_context(self, validation: ValidationContext) -> BlockContext:
        """Return the functions that look up member keys and ballots while a proposed block is validated."""
        return BlockContext(
            lambda member_id: self._get_coop().get_identity(member_id),
            self.ballot_counter.make_ballot_lookup(validation),
        ).for_finalized_blocks()

    def _has_pending_actions(self, validation: ValidationContext, rounds: ConsensusRounds) -> bool:
        """Return whether there is anything to put in a block. Cached until gossip arrives or a deadline passes."""
        parent = rounds.parent
        now_ms = max(validation.now_ms, parent.time_ms)
        is_due = [deadline_ms <= now_ms for deadline_ms in self._get_deadlines_ms(parent)]
        silent = self._get_silent_actions(validation, rounds)
        early_counts = self._get_early_counts(validation)
        evidence_count = len(rounds.simplex.evidence)
        block_ids = parent.block_id, validation.state.block_id
        cache_key = (block_ids, self._ingest.change_count, is_due, evidence_count, silent, early_counts)
        if self._mempool_cache[0] != cache_key:
            self._mempool_cache = cache_key, bool(self._select_actions(validation, rounds))
        return self._mempool_cache[1]

    def _get_early_counts(self, validation: ValidationContext) -> list[Action]:
        """Return the counts of the polls whose voters all agree. Cached until a ballot or a final block arrives."""
        state, ballot_count, counts = self._early_counts_cache
        if state is not validation.state or ballot_count != self._ingest.ballot_count:
            counts = list(self.ballot_counter.iter_early_counts(validation))
            self._early_counts_cache = validation.state, self._ingest.ballot_count, counts
        return counts

    def _select_actions(self, validation: ValidationContext, rounds: ConsensusRounds) -> list[Action]:
        """Return the actions (such as admissions and vote counts) to include in the next block."""
        block_context = validation.coop.build_block_context(self.ballot_counter.make_ballot_lookup(validation))
        now_ms = max(validation.now_ms, rounds.parent.time_ms)
        state = scheduled_effects.begin_block(replace(rounds.parent, slot=rounds.simplex.slot, time_ms=now_ms))
        evidence = chain(
            rounds.get_evidence(),
            double_votes.load_pairs(validation.tx),
            *(calls.list_double_confirmations() for calls in self._calls_cache[1].values()),
        )
        online_since_ms = self._publisher.state.first_contact_us // 1_000 or validation.now_ms
        candidates = mempool.iter_candidate_actions(
            validation,
            evidence,
            lambda: chain(
                self.ballot_counter.iter_count_actions(validation), self.trustee_service.iter_step_actions(validation)
            ),
            {self._member_id: online_since_ms},
        )
        candidates = chain(candidates, self._get_early_counts(validation), self._get_silent_actions(validation, rounds))
        return mempool.select_actions(state, candidates, block_context, partial(mempool.set_action_aside, validation))

    def _get_silent_actions(self, validation: ValidationContext, rounds: ConsensusRounds) -> list[Action]:
        """Return the actions that record silent members, unless too many tellers are silent to finalize them."""
        actions = self.heartbeats.get_silent_actions(rounds.parent, validation.now_ms)
        return actions if actions and self.heartbeats.has_quorum(rounds.base_state, validation.now_ms) else []

    def _get_deadlines_ms(self, state: CoopState) -> tuple[int, ...]:
        """Return the times of the next scheduled state change, the next ballot count and the polls' deadlines."""
        if self._deadline_cache[0] is not state:
            steps_ms = (poll.require_secret().deadline_ms for poll in list_waiting_polls(state))
            self._deadline_cache = (
                state,
                (
                    scheduled_effects.next_due_ms(state) or NEVER_MS,
                    self.ballot_counter.next_count_ms(state),
                    *steps_ms,
                    *attendance.list_deadlines_ms(state),
                ),
            )
        return self._deadline_cache[1]

    def _can_accept(self, validation: ValidationContext, rounds: ConsensusRounds, block_id: bytes) -> bool:
        """Return whether a valid block proposal also agrees with this node's clock, ballots, heartbeats and keys."""
        block = rounds.get_block(block_id)
        check = partial(self._agrees_with, validation, rounds, block)
        return bool(isolation.try_consensus_item(validation.tx, block_id, block.leader, validation.now_ms, check))

    def _agrees_with(self, validation: ValidationContext, rounds: ConsensusRounds, block: blocks.Block) -> bool:
        parent = rounds.get_state_after(block.parent)
        try:
            block_validation.check_block_time(block, validation.now_ms)
            if self._has_unrecorded_keys(validation):  # It was validated with every key, including overridden ones.
                block_validation.validate_block(block, parent, rounds.base_state, validation.coop.build_block_context())
        except ProtocolError:
            return False
        for action in block.actions:
            if action["kind"] == "admit" and not self._has_invitation_proof(validation, action):
                return False
            if action["kind"] == "silent" and not self.heartbeats.can_accept(parent, action, validation.now_ms):
                return False
            if action["kind"] == "key" and self._is_key_change_contested(validation, action):
                return False
            if action["kind"] == "count" and not self.ballot_counter.is_valid_count(validation, action):
                return False
            if action["kind"] == "trustees" and not self.trustee_service.can_accept(validation, action):
                return False
        return not block.actions or len(rounds.get_unfinalized_blocks(block.parent)) < MAX_UNFINALIZED_BLOCKS

    def _has_invitation_proof(self, validation: ValidationContext, action: Action) -> bool:
        """Return whether an applicant was given the invitation. Under rules version 1, a valid block may lack this."""
        invitation = statements.decode_statement(action["invitation"])
        application = statements.decode_statement(action["application"])
        try:
            admission.check_proof(invitation, application, validation.state)
        except ProtocolError:
            return False
        return True

    def _has_unrecorded_keys(self, validation: ValidationContext) -> bool:
        members = validation.state.members
        return any(
            statement.epoch >= members[member_id].epoch and statement.statement_id != members[member_id].identity_id
            for member_id, identity in validation.coop.identities.items()
            if member_id in members
            for statement in identity.branches
        )

    def _is_key_change_contested(self, validation: ValidationContext, action: Action) -> bool:
        """Return whether the key change in `action` conflicts with another one, so that a vote must decide."""
        identity = validation.coop.get_identity(action["member"])
        last_id = get_object_id(action["log"][-1])
        return (
            identity is not None
            and identity.is_frozen
            and all(statement.statement_id != last_id for statement in identity.log)
        )

    def _must_abstain(self, tx: Transaction, rounds: ConsensusRounds) -> bool:
        """Return whether this teller must not vote, because a restore may have lost votes that it already sent."""
        if tx.meta.get(RECOVERY_NONCE_KEY) is None:
            return False
        if len(rounds.base_state.tellers) > MAX_UNANIMOUS_TELLERS:
            return not self._has_called_since_restore(tx, rounds.calls)
        if not self.catch_up.await_tellers(tx, rounds.base_state.tellers):
            return True
        # A sole teller's lost blocks are final, and only the other members have them. Its member may give up on those.
        is_alone = len(rounds.base_state.tellers) == 1 and self._awaits_lost_statements(tx)
        if is_alone and not self.catch_up.await_any(rounds.base_state.current):
            return True
        tx.meta.set(RECOVERY_NONCE_KEY, None)  # The other tellers have returned all of our votes.
        return False

    def _awaits_lost_statements(self, tx: Transaction) -> bool:
        """Return whether this node was restored, and its member has not given up on the tellers by calling since."""
        if tx.meta.get(RECOVERY_NONCE_KEY) is None:
            return False
        slot = statements.compute_slot(statements.RECONVENE, self._member_id, b"")
        call = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, slot)
        return call is None or not self._has_called_since_restore(tx, [statements.decode_statement(call)])

    def _has_called_since_restore(self, tx: Transaction, calls: Iterable[SignedStatement]) -> bool:
        """Return whether this node signed one of the `calls` to replace the tellers after its last restore."""
        restored_ms = tx.meta.get_int(RECOVERY_REVISION_KEY) // 1_000
        return any(call.member_id == self._member_id and call.fields["updated_at_ms"] >= restored_ms for call in calls)

    def _announce_return(
        self, validation: ValidationContext, rounds: ConsensusRounds, output: ConsensusOutput
    ) -> frozenset[bytes] | None:
        """Announce once that this teller was restored. Return the tellers whose votes it may repeat, or None.

        Skipped if every block needs all tellers' votes. The teller then fetches its lost votes from the others instead.
        """
        tellers = rounds.base_state.tellers
        nonce = validation.tx.meta.get(RECOVERY_NONCE_KEY)
        if len(tellers) <= MAX_UNANIMOUS_TELLERS:
            return None
        announcements = validation.iter_statements(statements.RETURN.encode(), statements.RETURN)
        nonces = {statement.member_id: statement.fields["nonce"] for statement in announcements}
        if nonces.get(self._member_id) != nonce:
            fields = {"slot": validation.state.slot, "nonce": nonce}
            output.statements.append(self.publish_statement(validation.tx, statements.RETURN, fields))
        witnesses = select_witnesses(tellers, [self._member_id, *nonces])
        return witnesses if witnesses is not None and self.catch_up.await_tellers(validation.tx, tellers) else None

    def _finalize(self, tx: Transaction, data: bytes) -> bool:
        """Verify a certificate and apply it, unless its date is doubtful. Return whether it was applied."""
        before = self._get_coop()
        certificate = blocks.decode_certificate(data)
        validation = ValidationContext(tx, before, self._env.now_ms())
        get_ballots = self.ballot_counter.make_ballot_lookup(validation)
        after = before.apply_certificate(certificate, get_ballots)
        if block_dates.postpone_if_doubtful(validation, certificate, self._member_id):
            return False
        self.trustee_service.check_certificate(validation, certificate)
        tx.blocks.append(after.state.slot, after.state.block_id, data)
        for member_id, statement in after.state.new_identity_statements:
            self._ingest.store_identity(tx, member_id, statement)
        changed_ids = {member_id for member_id, _ in after.state.new_identity_statements}
        for member_id in changed_ids:  # A key that a vote has approved may have successors which are already stored.
            after = after.with_identities(
                {**after.identities, **local_coop_state.load_identities(tx, after, member_id)}
            )
        self._ingest.coop = after
        self._ingest.reconvened_state = None
        for member_id in changed_ids:
            if after.get_identity(member_id) != before.get_identity(member_id):
                self._ingest.reverify_member(tx, member_id)
        try:
            state_proofs.update_epoch_path(tx, before.state, after)
        except InternalError:  # Only state proofs need this, so a failure must not halt the chain.
            log.exception("Cannot build the teller proof for block %d", after.state.slot)
        local_coop_state.save_snapshot_if_due(tx, after)
        if self._confirms_return(tx, certificate):
            tx.meta.set(RECOVERY_NONCE_KEY, None)
        validation = structs.replace(validation, coop=after)
        old_entry = before.state.members.get(self._member_id)
        new_entry = after.state.members.get(self._member_id)
        if old_entry is not None and new_entry is not None and old_entry.epoch < new_entry.epoch:
            resubmit_after_key_change.queue_voided_statements(tx, new_entry.epoch)
        statement_pruning.archive_polls(validation, certificate, get_ballots, self._member_id)
        self.trustee_service.on_finalized(validation, certificate, before.state, self._member_id)
        self.ballot_counter.prune_finished_counts(after.state)
        double_votes.update_pairs(tx, before.state, after.state)
        statement_pruning.prune_statements(validation, certificate, before.state, self._member_id)

        return True

    def _confirms_return(self, tx: Transaction, certificate: FinalityCertificate) -> bool:
        """Return whether these finalized blocks show that this teller, restored from backup, may vote again."""
        actions = (
            action for block in certificate.blocks for action in block.actions if action["kind"] == statements.RETURN
        )
        announcements = (statements.decode_statement(action["statement"]) for action in actions)
        nonce = tx.meta.get(RECOVERY_NONCE_KEY)
        is_back = any(
            statement.member_id == self._member_id and statement.fields["nonce"] == nonce for statement in announcements
        )
        return is_back or self._has_called_since_restore(tx, certificate.calls)

    @property
    def _member_id(self) -> bytes:
        return self._publisher.stream.member_id

    def _get_coop(self) -> LocalCoopView:
        assert self._ingest.coop is not None
        return self._ingest.coop

    def next_revision(self, tx: Transaction) -> int:
        """Return a timestamp-based version number for a signed statement, which supersedes all earlier ones."""
        now_us = self._env.now_us()
        revision = max(now_us, tx.meta.get_int("last_revision") + 1)
        if revision > now_us + MAX_BLOCK_AGE_MS * 1_000:  # The clock was ahead, and revisions are read as dates.
            self._publisher.advance_epoch(tx)
            revision = now_us
        tx.meta.set_int("last_revision", revision)
        return revision
