"""The node's state without networking: database, keys, rules and member actions.

Synchronous and free of sockets. The CLI uses it directly when no node is running; a running node calls it on the writer
thread and sends the resulting `PostCommit`.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from typing import Any, Concatenate, ParamSpec, TypeVar

from msgspec import structs

from coopnode import __version__
from coopnode.common import config as config_module
from coopnode.common.branding import BRANDING_PARAMETER, read_branding
from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.replica_config import ReplicaScope
from coopnode.node.state import (
    catalog_history,
    catalog_merge,
    charter_presets,
    destination_settings,
    destinations,
    grace_period,
    invitation_secrets,
    keystore,
    last_contacts,
    local_coop_state,
    recovered_currency,
    restore_detection,
    sheet_replacement,
    suspect_threads,
)
from coopnode.node.state.business_clock import BusinessClock
from coopnode.node.state.catalog_merge import BranchRecords
from coopnode.node.state.consensus import block_dates, heartbeats
from coopnode.node.state.consensus.engine import ConsensusEngine
from coopnode.node.state.genesis import sign_sole_genesis
from coopnode.node.state.ingest.pipeline import DEFERRED_KEY, IngestPipeline, IngestResult, IngestStatus, get_head_slot
from coopnode.node.state.ingest.statement_rules import ValidationContext
from coopnode.node.state.isolation import ItemOutcome, isolate
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.state.publisher import OWN_STREAMS, CatalogPublisher, PublisherPhase
from coopnode.node.state.replica_scope import ReplicaScopeResolver
from coopnode.node.state.supervision import TaskSupervisor
from coopnode.node.state.trading_names import TradingNames
from coopnode.node.state.wakeups import NodeChange, TaskWakeups
from coopnode.node.storage import Database, StorageError, Transaction, disk_reserve, open_database
from coopnode.node.storage.import_draft import ImportDraft
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.catalog.head import SignedHead, decode_head
from coopnode.protocol.catalog.quota import (
    AuthorQuota,
    AuthorRateLimiter,
    QuotaCost,
    QuotaTier,
    get_head_cost,
    get_quota,
    get_quota_tier,
)
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.crypto import identity
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import blocks, invitation, parameters, statements, versions
from coopnode.protocol.governance.effect_types import get_parameter_name
from coopnode.protocol.governance.invitation import InvitationCode
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS, MAX_DELTA_OPS
from coopnode.protocol.p2p.items import DeflatedDelta, GossipItem, ItemKind

log = logging.getLogger(__name__)

P = ParamSpec("P")
T = TypeVar("T")
LAST_VERSION_KEY = "last_software_version"
"""Key in `meta`: the software version that last opened this data directory."""
PUBLISHING_PAUSED_KEY = "publishing_paused"
"""Key in `meta`: set while a change is queued in several transactions, so that no part is published alone."""
NO_MESSAGING_FIELDS: Mapping[str, Any] = {"relays": []}
"""Messaging fields in the published contact details of a node that accepts no direct messages."""


class NodeContext:
    """An open data directory and the services that operate on it."""

    def __init__(
        self,
        data_dir: DataDirectory,
        keys: keystore.MemberKeys,
        config: NodeConfig,
        env: Environment,
        database: Database,
    ) -> None:
        self.data_dir = data_dir
        self.import_draft = ImportDraft(data_dir.path / "import.draft")
        self.keys = keys
        self.wakeups = TaskWakeups()
        database.on_change = partial(self.wakeups.notify, NodeChange.DATA)
        self._config = config
        self.paused_settings: frozenset[str] = frozenset()
        """The settings for which `config` has the default until the owner confirms them after a recovery."""
        self.env = env
        self.database = database
        self.member_id = keys.identity.member_id
        self.tasks = TaskSupervisor()
        self.scope_resolver = ReplicaScopeResolver(self.member_id, config)
        self.ingest = IngestPipeline(self.member_id, env.now_ms, has_publisher=True)
        self.publisher = CatalogPublisher(data_dir, keys, env)
        self.consensus = ConsensusEngine(
            self.ingest, self.publisher, env, wants_seat=lambda: self.config.teller, is_clock_ahead=self.is_clock_ahead
        )
        self.publish_due_ms: int | None = None
        """Monotonic time at which edits held back by our quota may be published."""
        self.consensus_due_ms: int | None = None
        """Monotonic time at which the consensus engine must run next."""
        self.started_ms = env.monotonic_ms()
        self.peer_clock_base_ms: int | None = None
        """Added to the monotonic time, gives the time that the other members' clocks show. None if unknown."""
        self.exhausted_bucket = ""
        """Which publishing limit pending edits are waiting for: the name of a `QuotaCost` field."""
        self._trading_names: tuple[CoopState, TradingNames] | None = None
        self._quotas: tuple[CoopState | None, dict[QuotaTier, AuthorQuota]] = (None, {})
        self._account: AuthorRateLimiter | None = None
        self._deferred_publications: int | None = None
        self._was_member = False
        """Whether we were a member at the last `process_pending` call."""
        if keys.signing_seed:
            database.write(self._start)
            self._mark_committed_heads()
        else:  # read-only: another process holds the data directory
            database.read(self.reload)

    @property
    def env(self) -> Environment:
        """Randomness and time. `now_ms` is corrected if the system clock is evidently wrong; see `BusinessClock`."""
        return self._env

    @env.setter
    def env(self, env: Environment) -> None:
        self.clock = BusinessClock(env)
        self._env = replace(env, now_ms=self.clock.now_ms)
        self.system_env = env
        """Like `env`, with the uncorrected clock. For consensus and catalog versions, and for comparing clocks."""

    @property
    def config(self) -> NodeConfig:
        """The settings in effect. Replacing them wakes the background tasks."""
        return self._config

    @config.setter
    def config(self, config: NodeConfig) -> None:
        self._config = config
        self.wakeups.notify(NodeChange.ANY)

    def reload(self, tx: Transaction) -> None:
        """Reload the co-op state that another process has written."""
        self.clock.load(tx)
        self.ingest.coop = local_coop_state.load_coop(tx)
        self._apply_reports(tx)
        self.resolve_scope(tx)
        destination_settings.apply_config(tx, self, self.config)

    def _apply_reports(self, tx: Transaction) -> bool:
        """On a node left behind, stop trusting the members whom the tellers report. Return whether they changed."""
        if (coop := self.ingest.coop) is None or not versions.is_left_behind(coop.state):
            return False
        slots = (statements.compute_slot(statements.CONTACT, teller) for teller in coop.state.tellers)
        contacts = filter(None, (tx.gossip_items.get_by_slot(ItemKind.STATEMENT, slot) for slot in slots))
        state = versions.apply_reports(coop.state, [*map(statements.decode_statement, contacts)], self.member_id)
        if state is not coop.state:
            self.ingest.coop = structs.replace(coop, state=state)
        return state is not coop.state

    def _start(self, tx: Transaction) -> None:
        self.clock.load(tx, tx.messages.get_last_stored_ms())
        self.ingest.coop = local_coop_state.load_coop(tx)
        self._apply_reports(tx)
        destination_settings.apply_config(tx, self, self.config)
        self.publisher.start(tx)
        restore_detection.add_sequence_gap(tx, self.publisher.instance)
        self._ingest_own_identity_log(tx)
        self._follow_identity(tx)
        version = __version__.encode()
        if tx.meta.get(DEFERRED_KEY) is not None or tx.meta.get(LAST_VERSION_KEY) != version:
            # Deferred items were lost with the previous process, and this version may accept items that another version
            # rejected, so catch up with every peer from the start.
            tx.meta.set(DEFERRED_KEY, None)
            tx.meta.set(LAST_VERSION_KEY, version)
            tx.peers.clear_cursors()
        self.import_draft.clear()
        self.resolve_scope(tx)
        self._was_member = self.is_member
        if self.is_member:
            validation = ValidationContext(tx, self.require_coop(), self.system_env.now_ms())
            if heartbeats.was_off(validation, self.member_id, grace_period.MIN_SKIPPED_MS):
                grace_period.start_grace_period(
                    tx, validation.now_ms, heartbeats.load_heard_ms(validation, self.member_id)
                )
        self._update_publisher(tx)

    @property
    def scope(self) -> ReplicaScope:
        """Which parts of other members' catalogs this node replicates."""
        return self.scope_resolver.scope

    def resolve_scope(self, tx: Transaction) -> bool:
        """Recompute which catalogs to replicate from the settings and the roster; return whether that changed."""
        return self.scope_resolver.resolve(self.coop, lambda: self.get_trading_names(tx))

    def _ingest_own_identity_log(self, tx: Transaction) -> None:
        """Store our own key changes that only the key file has, after a crash or a restore.

        Those that build on a voted key are accepted only once we have the block with that vote.
        """
        if self.coop is None:
            return
        for data in self.keys.identity_log:
            if self.ingest.ingest(tx, ItemKind.IDENTITY, data).status is IngestStatus.ACCEPTED:
                tx.meta.set_int("own_epoch", identity.decode_identity_statement(data).epoch)

    def write(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run *function* in one transaction; on failure, roll back the in-memory state too."""
        with self._restore_on_error():
            result = self.database.write(function, *args, **kwargs)
        self._mark_committed_heads()
        return result

    def _mark_committed_heads(self) -> None:
        if not self.publisher.has_unmarked_head:
            return
        try:
            self.database.read(self.publisher.mark_committed)
        except (OSError, StorageError) as error:
            # The change is committed, so it must not be reported as failed. The next write tries again.
            log.warning("Cannot update the high-water mark: %s", error)

    def commit(
        self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs
    ) -> tuple[T, PostCommit]:
        """Like `write`, but also return the follow-up work, for a caller that does it."""
        return self.write(lambda tx: (function(tx, *args, **kwargs), tx.take_post_commit()))

    def write_offline(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Like `write`, for a function that may publish while no node runs. Peers are told at the next start."""
        result, _post_commit = self.commit(function, *args, **kwargs)
        return result

    @contextmanager
    def isolate(self, tx: Transaction) -> Iterator[ItemOutcome]:
        """Like `isolation.isolate`, but also roll back this context's in-memory state."""
        with isolate(tx) as outcome, self._restore_on_error():
            yield outcome

    @contextmanager
    def _restore_on_error(self) -> Iterator[None]:
        ingest_snapshot = self.ingest.snapshot()
        publisher_snapshot = self.publisher.snapshot()
        was_member = self._was_member
        keys = self.keys
        try:
            yield
        except BaseException:
            self.ingest.restore(ingest_snapshot)
            self.publisher.restore(publisher_snapshot)
            self._was_member = was_member
            self.keys = self.publisher.keys = keys
            self.consensus.reset_cache()
            raise

    @property
    def coop(self) -> LocalCoopView | None:
        """The current view of the co-op, or None before creating or joining one."""
        return self.ingest.coop

    def list_branding_logos(self) -> set[str]:
        """Return the co-op's logo and the logos being voted on, each as `CoopBranding.logo`."""
        if self.coop is None:
            return set()
        state = self.coop.state
        effects = [
            poll.effect for poll in state.polls.values() if get_parameter_name(poll.effect) == BRANDING_PARAMETER
        ]
        values = [
            state.policy.get(BRANDING_PARAMETER),
            *(effect["value"] for effect in effects if effect["kind"] == "set_parameter"),
        ]
        return {read_branding(value).logo for value in values} - {""}

    def require_coop(self) -> LocalCoopView:
        """Return the membership. Raises NodeError if this node belongs to no co-op."""
        if self.ingest.coop is None:
            raise NodeError(
                "This node does not belong to a co-op yet. Create one with `coopnode coop create NAME` or join "
                "one with `coopnode coop join INVITATION`."
            )
        return self.ingest.coop

    def require_state(self) -> CoopState:
        """Return the co-op's finalized state. Raises as `require_coop` does."""
        return (self.ingest.coop or self.require_coop()).state

    @property
    def is_tenant(self) -> bool:
        """Whether this node is on another member's machine, whose files and private network it must not use."""
        return bool(self.config.hosting_url) or self.data_dir.find_host_config() is not None

    @property
    def is_member(self) -> bool:
        """Whether this member is on the roster with this node's key."""
        coop = self.ingest.coop
        return (
            coop is not None
            and not coop.preview_slot
            and coop.state.is_member(self.member_id)
            and not self.publisher.is_awaiting_key_vote(coop)
        )

    @property
    def has_left(self) -> bool:
        """Whether this member has left or was expelled. The node then sells only its own goods, on its own site."""
        coop = self.ingest.coop
        return coop is not None and coop.is_former_member(self.member_id)

    @property
    def seller_ids(self) -> tuple[bytes, ...]:
        """The sorted IDs of those whose catalogs belong on this site, before `CatalogVisibility` hides any."""
        if self.ingest.coop is None:
            return ()
        return (self.member_id,) if self.has_left else self.ingest.coop.state.current

    def is_seller(self, member_id: bytes) -> bool:
        """Return whether a member is in `seller_ids`. Raises as `require_coop` does."""
        return member_id == self.member_id if self.has_left else self.require_state().is_member(member_id)

    def is_clock_ahead(self) -> bool:
        """Return whether our clock is over a day ahead of what peers have confirmed."""
        base_ms = self.peer_clock_base_ms
        return base_ms is not None and self.system_env.now_ms() > base_ms + self.env.monotonic_ms() + DAY_MS

    def get_confirmed_time_ms(self) -> int:
        """Return the time by which to delete things: ours, or the peers' while `is_clock_ahead`."""
        if self.is_clock_ahead():
            return (self.peer_clock_base_ms or 0) + self.env.monotonic_ms()
        return self.system_env.now_ms()

    def get_quota(self, member_id: bytes) -> AuthorQuota:
        """Return a member's publishing quota under the current policy."""
        state = self.require_coop().state
        cached_roster, quotas = self._quotas
        if cached_roster is not state:
            quotas = {tier: get_quota(state.policy, tier) for tier in QuotaTier}
            self._quotas = state, quotas
        return quotas[get_quota_tier(is_member=state.is_member(member_id))]

    def get_trading_names(self, tx: Transaction) -> TradingNames:
        """Return the members' names after the latest block. Raises NodeError if this node belongs to no co-op."""
        coop = self.require_coop()
        cached = self._trading_names
        if cached is None or cached[0] is not coop.state:
            names = TradingNames(coop.state, tx.predecessors.get_member_names(), coop.genesis.time_ms)
            cached = self._trading_names = coop.state, names
        return cached[1]

    def check_name(self, tx: Transaction, name: str) -> None:
        """Raise InvalidInputError (name_taken) if buyers could mistake *name* for another member's."""
        if self.coop is not None:
            self.get_trading_names(tx).check_name(name, self.member_id)

    # Incoming items

    def ingest_items(self, tx: Transaction, items: Sequence[tuple[ItemKind, bytes]]) -> list[IngestResult]:
        """Validate and store signed gossip from peers, then process its consequences."""
        results = [self.ingest.ingest_received(tx, kind, data) for kind, data in items]
        for result in results:
            if (
                result.status is IngestStatus.ACCEPTED
                and result.statement is not None
                and result.statement.member_id == self.member_id
            ):
                self.consensus.on_unknown_own_statement(tx, result.statement)
        self._handle_ingest_results(tx, results)
        self.process_pending(tx)
        return results

    def import_blocks(
        self, tx: Transaction, blocks: Iterable[bytes], identity_statements: Iterable[bytes]
    ) -> ProtocolError | None:
        """Import finalized blocks, along with the signed key changes needed to verify them.

        Stops at the first invalid batch of blocks (finality certificate) and returns its error; earlier blocks stay
        imported.
        """
        has_new_blocks = False
        rejection = None
        roster_proof = tx.meta.get(local_coop_state.ROSTER_PROOF_KEY)
        if roster_proof is not None:  # blocks apply to the genesis, not to the preview
            self._set_roster_proof(tx, None)
        results = [self.ingest.ingest_received(tx, ItemKind.IDENTITY, data) for data in identity_statements]
        self._handle_ingest_results(tx, results)
        try:
            for data in blocks:
                has_new_blocks |= self._import_certificate(tx, data)
        except versions.UnsupportedRulesError as error:  # Members reconvened before the activation was final.
            block_id = self.require_coop().state.block_id
            tx.meta.set_int(local_coop_state.UNAPPLIED_VERSION_PREFIX + block_id.hex(), error.version)
            self.reload(tx)
        except ProtocolError as error:
            rejection = None if self.consensus.has_unapplied_block(tx) else error  # the gap is not the peer's fault
        if roster_proof is not None and not has_new_blocks:
            self._set_roster_proof(tx, roster_proof)
        if has_new_blocks:
            self._ingest_own_identity_log(tx)
        tx.post_commit.roster_changed |= has_new_blocks
        self.process_pending(tx)
        return rejection

    def import_roster_proof(self, tx: Transaction, data: bytes) -> None:
        """Preview the co-op's public state, unless this node has blocks or a newer preview. Raises ProtocolError."""
        current = self.require_coop()
        preview = local_coop_state.coop_from_roster_proof(current.genesis, data)
        if current.state.slot or preview.preview_slot <= current.preview_slot:
            return
        for member_id, member_identity in preview.identities.items():
            for statement in member_identity.branches:
                self.ingest.store_identity(tx, member_id, statement)
        self._set_roster_proof(tx, data)

    def _set_roster_proof(self, tx: Transaction, data: bytes | None) -> None:
        tx.meta.set(local_coop_state.ROSTER_PROOF_KEY, data)
        self.reload(tx)

    def _import_certificate(self, tx: Transaction, certificate: bytes) -> bool:
        """Import one batch of finalized blocks; return whether it was new.

        If it is rejected, retry the gossip that was waiting for missing data and import once more. That gossip may hold
        a key change needed to verify the signatures.
        """
        try:
            return self.consensus.import_certificate(tx, certificate)
        except ProtocolError:
            retried = self.ingest.retry_deferred(tx)
            if not any(result.status is IngestStatus.ACCEPTED for result in retried):
                raise
            self._handle_ingest_results(tx, retried)
            return self.consensus.import_certificate(tx, certificate)

    def process_pending(self, tx: Transaction) -> None:
        """Run consensus, retry deferred gossip and publish pending catalog edits."""
        self._update_publisher(tx)
        while True:
            self._follow_identity(tx)
            self._pursue_sheet_request(tx)
            progress = self.consensus.advance(tx)
            tx.post_commit.own_items.extend(progress.statements)
            tx.post_commit.roster_changed |= progress.finalized_count > 0
            self._handle_ingest_results(tx, self.ingest.retry_deferred(tx))
            if not progress.finalized_count:
                break
        tx.post_commit.roster_changed |= self._apply_reports(tx)
        if self.is_member and not self._was_member:  # readmitted: peers have dropped everything we published
            tx.post_commit.own_items.extend(
                [*self._load_own_statements(tx), *map(_head_to_item, self.publisher.get_own_heads(tx))]
            )
        self._was_member = self.is_member
        self.consensus_due_ms = self.consensus.next_deadline_ms()
        self.publisher.update_phase(tx, self.coop)
        self.publish(tx)

    def _follow_identity(self, tx: Transaction) -> None:
        """Adopt a change of our identity that keeps the signing key, such as a new recovery sheet."""
        known = None if self.coop is None else self.coop.get_identity(self.member_id)
        if known is None:
            return
        if self.keys.is_sheet_pending:
            keys = sheet_replacement.follow_request(tx, self.require_state(), self.keys, known)
        else:
            keys = keystore.follow_identity(self.keys, known)
        self.keys = self.publisher.keys = keys

    def _pursue_sheet_request(self, tx: Transaction) -> None:
        has_asked = self.keys.is_sheet_pending or bool(self.keys.previous_backup_key)  # That outlasts the request.
        if not has_asked or not self.is_member or self.publisher.halt_reason is not None:
            return
        coop = self.require_coop()
        if versions.is_left_behind(coop.state) or not self.publisher.can_sign(tx, coop):
            return
        validation = ValidationContext(tx, coop, self.system_env.now_ms())
        with suppress(ProtocolError):  # It is tried again, and must not stop a sale. The status shows what is missing.
            for item in sheet_replacement.pursue_request(validation, self.keys, self.consensus.publish_statement):
                tx.post_commit.own_items.append(item)

    def _update_publisher(self, tx: Transaction) -> None:
        """Update the publisher's phase, and pass on what a recovery means for consensus."""
        self.publisher.update_phase(tx, self.coop)
        state = self.publisher.state
        if state.may_have_voted:
            state.may_have_voted = False
            self.consensus.suspend_voting(tx)
        if state.needs_rebroadcast:
            state.needs_rebroadcast = False
            tx.post_commit.own_items.extend(self._load_own_statements(tx))

    def record_peer_synced(self, tx: Transaction, member_id: bytes, *, has_blocks: bool = True) -> None:
        """Record that a peer has sent all its gossip, which may allow this node to sign as a teller."""
        catch_up = self.consensus.catch_up
        self.publisher.record_contact(tx)
        entry = self.require_state().members.get(member_id)
        # Founders have no blocks at first either, but they are ready.
        if has_blocks or (entry is not None and entry.ready_ms is not None):
            catch_up.record_peer(member_id)
        else:
            catch_up.record_seller_node(member_id)
        catch_up.update(tx, self.require_state())
        if catch_up.is_complete and not self.publisher.awaited_branches:
            # Enough peers had their chance to return what a lost machine signed with an earlier key.
            self.publisher.ignore_replaced_keys(tx)
        self.process_pending(tx)

    # Other branches of our own catalog

    def find_unknown_heads(self, tx: Transaction, heads: Iterable[bytes]) -> list[SignedHead]:
        """Return those of the encoded *heads* that this member has signed and this database does not descend from."""
        unknown = []
        for data in heads:
            with suppress(ProtocolError):  # the ingest pipeline counts and defers these
                head = decode_head(data)
                if self._is_other_branch(tx, head):
                    self.ingest.verify_head(head)
                    unknown.append(head)
        return unknown

    def notice_branches(self, tx: Transaction, heads: Iterable[bytes]) -> list[SignedHead]:
        """Like `find_unknown_heads`, and hold back publishing briefly. Call `merge_branch` for each result."""
        unknown = [head for head in self.find_unknown_heads(tx, heads) if self._notice_branch(tx, head, is_news=False)]
        self._update_publisher(tx)
        return unknown

    def _notice_branch(self, tx: Transaction, head: SignedHead, *, is_news: bool) -> bool:
        """Return whether to fetch a branch now. It may be a thief's if our key is in doubt or a copy is running."""
        can_sign = self.publisher.can_sign(tx, self.require_coop())
        if not can_sign and self.publisher.halt_reason is None:
            return False
        # A halted node still takes note, to merge the branch if its operator goes on without a key recovery.
        self.publisher.notice_branch(tx, head, is_news=is_news)
        return self.publisher.halt_reason is None

    def merge_branch(self, tx: Transaction, head: SignedHead, branch: BranchRecords) -> None:
        """Merge another branch of this member's catalog, and publish the result."""
        # A halt or a key recovery may have overtaken the download.
        if self.publisher.halt_reason is None and catalog_history.is_wanted(tx, head):
            if self.publisher.get_own_head(tx) is None:  # Only the keys were recovered, and no settings.
                self.config = recovered_currency.adopt_currency(self.data_dir, self.config, branch)
            if catalog_merge.may_undo_earlier_merge(tx, head):
                catalog_merge.report_stock(tx, branch)
            self.publisher.merge_branch(tx, head, branch)
        self.process_pending(tx)

    def stop_waiting_for_merge(self, tx: Transaction) -> None:
        """Publish again, because no connected peer has the other branch. It is still merged if one turns up."""
        self.publisher.state.merge_deadline_ms = 0
        self.process_pending(tx)

    def notice_newer_backup(self, tx: Transaction, generation: str, size: int) -> None:
        """Report that another copy of this shop has extended a generation of the backup to *size* bytes."""
        self.publisher.notice_newer_backup(tx, generation, size)
        self.process_pending(tx)

    def _is_other_branch(self, tx: Transaction, head: SignedHead) -> bool:
        is_own = head.stream.member_id == self.member_id and head.stream.number in OWN_STREAMS
        return is_own and catalog_history.is_wanted(tx, head)

    def _load_own_statements(self, tx: Transaction) -> list[GossipItem]:
        own_statements = [
            statements.decode_statement(item.data)
            for item in tx.gossip_items.list_by_kind(ItemKind.STATEMENT, self.member_id)
        ]
        return [
            GossipItem(ItemKind.STATEMENT, statement.slot, statement.signed.to_bytes(), self.member_id)
            for statement in own_statements
        ]

    def _handle_ingest_results(self, tx: Transaction, results: Iterable[IngestResult]) -> None:
        for result in results:
            head = result.head
            if head is not None and self._is_other_branch(tx, head) and self._notice_branch(tx, head, is_news=True):
                tx.post_commit.heads.append(head)
            if result.status is not IngestStatus.ACCEPTED or result.item is None:
                continue
            tx.post_commit.items.append(result.item)
            statement = result.statement
            if (
                statement is not None
                and statement.kind == statements.CONTACT
                and "recover_since_ms" in statement.fields
            ):
                tx.post_commit.recovery_requests.append((statement.member_id, statement.fields["recover_since_ms"]))
            if result.head is not None:
                tx.post_commit.heads.append(result.head)

    # Publishing

    @contextmanager
    def publish_together(self, tx: Transaction) -> Iterator[None]:
        """Make the `publish` calls within one, so that a batch of orders signs one catalog version."""
        outer = self._deferred_publications
        self._deferred_publications = 0
        try:
            yield
        finally:
            count = self._deferred_publications
            self._deferred_publications = outer
        if count:
            self.publish(tx)

    def publish(self, tx: Transaction) -> None:
        """Publish pending catalog edits, unless the phase, a running import or the quota holds them back."""
        if self._deferred_publications is not None:
            self._deferred_publications += 1
            return
        self.publish_due_ms = None
        if self.publisher.phase is not PublisherPhase.READY or self.coop is None:
            return
        if not self.publisher.can_sign(tx, self.coop):
            return
        if tx.meta.get(PUBLISHING_PAUSED_KEY) is not None:
            return
        if self.publisher.is_confirmed:  # a machine without a battery starts in the past
            peers_ms = 0 if self.peer_clock_base_ms is None else self.peer_clock_base_ms + self.env.monotonic_ms()
            self.publisher.redate_future_heads(tx, max(self.system_env.now_ms(), peers_ms))
        if self._is_over_quota(tx):
            return  # the edits stay queued on disk; one later head will cover them all
        for published in self.publisher.publish(tx, self.coop.coop_id, self.config.name, self.config.country):
            self._get_own_account().force_consume(self.env.monotonic_ms(), get_head_cost(published.head))
            tx.post_commit.published.append(published)
            tx.post_commit.own_items.append(_head_to_item(published.head, published.delta))

    def _get_own_account(self) -> AuthorRateLimiter:
        now_ms = self.env.monotonic_ms()
        quota = self.get_quota(self.member_id)
        if self._account is None:
            self._account = AuthorRateLimiter(quota, now_ms)
        self._account.set_quota(quota, now_ms)
        return self._account

    def _is_over_quota(self, tx: Transaction) -> bool:
        """Return whether pending catalog edits must wait because they exceed this member's publishing rate limit.

        Peers enforce the same limit, so publishing sooner would not help.
        """
        count = tx.pending_edits.count()
        if not count:
            return False
        previous_head = self.publisher.get_own_head(tx)
        size = 0 if previous_head is None else previous_head.record_bytes
        cost = QuotaCost(heads=1, changes=count) if count <= MAX_DELTA_OPS else QuotaCost(heads=1, bytes=size)
        now_ms = self.env.monotonic_ms()
        account = self._get_own_account()
        wait_ms = account.get_wait_ms(now_ms, cost)
        if wait_ms:
            self.exhausted_bucket = account.get_limiting_bucket(now_ms, cost)
            self.publish_due_ms = now_ms + wait_ms
        return wait_ms > 0

    # Creating, inviting and joining

    def create_coop(self, tx: Transaction, name: str, preset: charter_presets.CharterPreset) -> None:
        """Create a co-op with this member as its only founder, under the newest rules that this software has."""
        if self.has_left:
            raise NodeError(
                "This node has left '{name}' and needs no co-op to keep selling. Another co-op requires a new node.",
                name=self.require_state().name,
            )
        if self.coop is not None:
            raise NodeError("This node already belongs to the co-op '{name}'.", name=self.coop.state.name)
        policy = {parameters.RULES_VERSION: versions.SUPPORTED_VERSION, **preset.policy}
        try:
            genesis = sign_sole_genesis(
                self.keys, self.env, name, founder_name=self.config.name, policy=policy, rules=preset.rules
            )
        except ProtocolError as error:
            raise InvalidInputError("Cannot create the co-op: {detail}.", detail=error.detail) from error
        self.import_genesis(tx, genesis.bundle, genesis.coop_id)
        self.process_pending(tx)

    def import_genesis(self, tx: Transaction, bundle: bytes, coop_id: bytes) -> None:
        """Verify and store the founding data (genesis) of *coop_id*, an ID from an invitation or from this node."""
        genesis = blocks.verify_genesis(bundle, coop_id)
        tx.meta.set("coop_id", coop_id)
        tx.blocks.append(0, coop_id, bundle)
        self.ingest.coop = local_coop_state.coop_from_genesis(genesis)
        for founder in genesis.founders:
            for statement in founder.log:
                self.ingest.store_identity(tx, founder.member_id, statement)

    def create_invitation(self, tx: Transaction, uses: int, days: int, endpoints: Sequence[str]) -> str:
        """Sign an invitation and return its text form."""
        coop = self.require_coop()
        secret = self.env.random_bytes(invitation.SECRET_BYTES)
        invitation_secrets.save_secret(tx, self.keys, secret, self.env.random_bytes)
        item = self.sign_statement(
            tx,
            statements.INVITATION,
            {
                "nonce": invitation.compute_nonce(secret),
                "until_ms": self.env.now_ms() + days * DAY_MS,
                "uses": uses,
            },
        )
        statement = statements.decode_statement(item.data)
        code = InvitationCode(coop.coop_id, statement, tuple(endpoints), secret)
        return invitation.format_invitation(code)

    def create_application(
        self, tx: Transaction, parsed_invitation: InvitationCode, *, associate: bool = False
    ) -> bytes:
        """Sign a membership application, with the proof that this member was given the invitation's secret."""
        identity_log = list(self.keys.identity_log)
        if secret := parsed_invitation.secret:
            identity_log.append(invitation.sign_proof(secret, parsed_invitation.coop_id, self.member_id))
        statement = statements.sign_statement(
            statements.APPLICATION,
            member_id=self.member_id,
            epoch=self.publisher.get_epoch(tx),
            revision=self.env.now_us(),
            coop_id=parsed_invitation.coop_id,
            seed=self.keys.signing_seed,
            fields={
                "invitation": parsed_invitation.statement.slot,
                "name": self.config.name,
                "log": identity_log,
                **({"associate": True} if associate else {}),
            },
        )
        return statement.signed.to_bytes()

    # Statements

    def publish_contact(
        self, tx: Transaction, endpoints: Sequence[str], messaging_fields: Mapping[str, Any] = NO_MESSAGING_FIELDS
    ) -> None:
        """Publish this node's name, URLs and settings for receiving direct messages, if any of them has changed."""
        if not (self.is_member or self.has_left) or self.publisher.phase is PublisherPhase.HALTED:
            return
        if not self.publisher.can_sign(tx, self.require_coop()):
            return
        fields = {"name": self.config.name, "endpoints": list(endpoints), "software": __version__, **messaging_fields}
        fields |= versions.build_report(self.require_coop().state)
        if self.scope.replica is not ReplicaMode.FULL:
            fields["replica"] = self.scope.replica.value
        site = self.config.public_url.rstrip("/")
        if self.config.hosting_url and site.count("/") == 2:  # A path is part of the host's site.
            fields["site"] = site
        if self.has_left:
            self._update_last_contact(tx, fields)
            return
        self._request_rename(tx)
        for item in tx.gossip_items.list_by_kind(ItemKind.STATEMENT, self.member_id):
            statement = statements.decode_statement(item.data)
            if statement.kind == statements.CONTACT and statement.fields == fields:
                return
        tx.post_commit.own_items.append(self.consensus.publish_statement(tx, statements.CONTACT, fields))

    def _update_last_contact(self, tx: Transaction, fields: dict[str, Any]) -> None:
        """Sign a former member's changed contact, which travels in contact bundles instead of gossip."""
        previous = last_contacts.load_contact(tx, self.member_id)
        if previous is None or statements.decode_statement(previous).fields != fields:
            contact = self.consensus.sign_statement(tx, statements.CONTACT, fields)
            last_contacts.update_contact(tx, self.require_coop(), contact)

    def _request_rename(self, tx: Transaction) -> None:
        """Ask the tellers to record the configured name, unless it is recorded, requested or another member's."""
        name = self.config.name
        state = self.require_coop().state
        slot = statements.compute_slot(statements.RENAME, self.member_id)
        pending = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, slot)
        if (
            any(current.name == name for current in state.names.get(self.member_id, ())[-1:])
            or versions.is_left_behind(state)
            or (pending is not None and statements.decode_statement(pending).fields["name"] == name)
            or self.get_trading_names(tx).find_holder(name, self.member_id) is not None
        ):
            return
        item = self.consensus.publish_statement(tx, statements.RENAME, {"slot": state.slot, "name": name})
        tx.post_commit.own_items.append(item)

    def request_sheet(self, tx: Transaction, new_keys: keystore.MemberKeys) -> None:
        """Ask the co-op for the recovery sheet that *new_keys* await. The key file must already be written."""
        self.keys = self.publisher.keys = new_keys
        if self.coop is not None:
            self.process_pending(tx)

    def cancel_sheet_request(self, tx: Transaction) -> None:
        """End the request for a new recovery sheet, if there is one. The operator is told to ask again."""
        if self.keys.is_sheet_pending and self.coop is not None:
            sheet_replacement.record_refusal(tx, self.keys)
            self.process_pending(tx)

    def rotate_key(self, tx: Transaction, new_keys: keystore.MemberKeys) -> None:
        """Switch to a new signing key for everything signed from now on. The key file must already be written."""
        is_recovery = new_keys.identity.current.era > self.keys.identity.current.era
        self.keys = self.publisher.keys = new_keys
        if is_recovery:
            sheet_replacement.forget_refusal(tx)
            suspect_threads.start_watch(tx, self.env.now_ms())
            destinations.revoke_stolen_links.run_with_disabled(tx, self.env)
            destinations.start_review(tx, self, self.env)
            destination_settings.apply_config(tx, self, self.config)
        if self.coop is None:
            return
        result = self.ingest.ingest(tx, ItemKind.IDENTITY, new_keys.identity_log[-1])
        if result.item is None:
            raise NodeError("The new key was rejected: {detail}.", detail=result.detail)
        tx.meta.set_int("own_epoch", identity.decode_identity_statement(new_keys.identity_log[-1]).epoch)
        tx.post_commit.own_items.append(result.item)
        if self.publisher.resume_with_new_key(tx, is_recovery=is_recovery):
            self.consensus.catch_up.reset(tx)
        self.process_pending(tx)

    # Helpers

    def require_member(self) -> None:
        """Raise NodeError if this member cannot publish right now."""
        if not self.is_member:
            if self.publisher.is_awaiting_key_vote(self.require_coop()):
                raise NodeError(
                    "The members have not approved your new key yet. Run `coopnode key show` for the next steps."
                )
            if self.member_id in self.require_coop().state.members:
                raise NodeError("This member has left the co-op or was expelled. Readmission requires a vote.")
            raise NodeError("This node is not a member: the co-op has not recorded its admission.")
        if self.publisher.halt_reason is not None:
            raise NodeError(self.publisher.halt_reason.description)

    def sign_statement(self, tx: Transaction, kind: str, fields: dict[str, Any], revision: int = 0) -> GossipItem:
        """Sign and broadcast a statement, such as a ballot. Raises InvalidInputError if the protocol rejects it."""
        self.require_member()
        local_coop_state.require_supported_rules(self.require_coop().state)
        if (chain_ms := self.require_coop().state.time_ms) > self.system_env.now_ms() + MAX_BLOCK_AGE_MS:
            raise NodeError(block_dates.describe_future_chain(chain_ms, self.system_env.now_ms()))
        try:
            item = self.consensus.publish_statement(tx, kind, fields, revision)
        except ProtocolError as error:
            message = f"Invalid {kind}: {error.detail}."
            raise InvalidInputError(message, code=error.reason.value) from error
        tx.post_commit.own_items.append(item)
        return item


def _head_to_item(head: SignedHead, delta: DeflatedDelta | None = None) -> GossipItem:
    return GossipItem(ItemKind.HEAD, get_head_slot(head), head.signed.to_bytes(), head.stream.member_id, delta)


def open_context(
    data_dir: DataDirectory, env: Environment, passphrase: str | None
) -> tuple[NodeContext, DirectoryLock]:
    """Open and lock a data directory. Raises NodeError or a database error with a user-facing message."""
    data_dir.check_exists()
    config = config_module.load_config(data_dir.config)
    keys = keystore.load_keys(data_dir.keys, passphrase)
    lock = data_dir.lock()
    with ExitStack() as on_failure:
        on_failure.callback(lock.release)
        disk_reserve.release_reserve(data_dir)
        config_module.record_known_settings(data_dir.config)
        database = on_failure.enter_context(closing(open_database(data_dir.database, config.database_url)))
        context = NodeContext(data_dir, keys, config, env, database)
        on_failure.pop_all()
    return context, lock
