"""Publish this member's catalog without ever signing two different contents under one version.

A catalog has a public and a members-only part, called streams. A head is a stream's signed root hash and version; the
epoch is the major part of that version.

Edits are queued durably. They are published only after enough peers have told us the newest head that they have from
us. If that is newer than our own, this node was restored from backup: it fetches the lost records, applies the queued
edits and starts a new epoch. If two nodes run with the same key, both stop publishing.

Runs in a write transaction. Call `mark_announced` before sending new heads. See protocol/spec/catalog.md.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import UTC, datetime
from enum import Enum

import msgspec
from msgspec import Struct

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.core import catalog_rollback, database_rollback_reports, high_water_mark, restore_detection
from coopnode.core.high_water_mark import HighWaterMark
from coopnode.core.ingest.pipeline import get_head_slot
from coopnode.core.keystore import MemberKeys
from coopnode.core.local_coop_state import CoopMembership
from coopnode.protocol.catalog import chunks, records
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.chunks import DeltaSummary
from coopnode.protocol.catalog.head import ZERO_HASH, SignedHead, StreamId, StreamVersion
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.crypto.keys import derive_public_key
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import deflate, encode
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.limits import (
    EPOCHS_PER_KEY,
    MAX_CLOCK_SKEW_MS,
    MAX_DELTA_BYTES,
    MAX_DELTA_OPS,
    STREAM_MEMBERS,
    STREAM_PUBLIC,
)
from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage import Transaction, instance_ids
from coopnode.storage.post_commit import PublishedHead
from coopnode.storage.tables.catalogs import StreamState
from coopnode.storage.trie.collections import CollectionChanges
from coopnode.storage.trie.staged_edits import commit_staged_edits

REQUIRED_SYNCED_PEERS = 3
OWN_STREAMS = (STREAM_PUBLIC, STREAM_MEMBERS)
RECOVER_SINCE_KEY = "recover_since_ms"
"""Key in `meta`: the time from which peers should resend direct messages after a restore."""
RECOVERY_MARGIN_MS = 3 * DAY_MS
"""Safety margin before the restored database's last known time; clocks can differ by more than a day."""
RECOVERY_REQUEST_TTL_MS = 60 * DAY_MS
RESTORED_AT_KEY = "restored_ms"
"""Key in `meta`: when the restore was detected, by the local clock."""
NUMBER_SERIES_KEY = "number_series"
"""Key in `meta`: a number that is unique to the latest restore, and is part of order and invoice numbers since."""


class HaltReason(Enum):
    """Why publishing has halted."""

    DUPLICATE_NODE = "duplicate_node"
    KEY_MISMATCH = "key_mismatch"
    OUTDATED_COPY = "outdated_copy"

    @property
    def label(self) -> Message:
        """The reason for the halt, as a phrase to include in messages to the operator."""
        if self is HaltReason.DUPLICATE_NODE:
            return Message("another node is running with this member's keys")
        if self is HaltReason.OUTDATED_COPY:
            return Message("the backup has newer data than this node")
        return Message("this node's key was replaced")

    @property
    def description(self) -> Message:
        """What has happened and what to do."""
        if self is HaltReason.DUPLICATE_NODE:
            return Message(
                "Publishing has stopped: {reason}. Stop the other node, then run `coopnode takeover` here.",
                reason=self.label,
            )
        if self is HaltReason.OUTDATED_COPY:
            return Message(
                "Selling has stopped, because this shop's backup has newer data than this node. If this is an old "
                "copy, stop it and run `coopnode restore --from ADDRESS` with any member's address. If someone else "
                "runs a copy, run `coopnode key rotate --recovery`. To give up the newer data, run `coopnode "
                "takeover`."
            )
        return Message(
            "This node's key was replaced, so the co-op no longer accepts it. If you restored the shop on another "
            "machine, switch this one off. Otherwise someone may have stolen your keys: run "
            "`coopnode key rotate --recovery` with your recovery sheet now."
        )


class PublisherPhase(Enum):
    """Whether this node may publish new versions of its catalog."""

    WAITING = "waiting"
    """Too few peers have reported the latest version of our catalog since startup."""
    BEHIND = "behind"
    """A peer has a newer version of our own catalog, which is being recovered."""
    READY = "ready"
    HALTED = "halted"
    """Another live node publishes for this member; run `coopnode takeover` on one of them."""


class _StreamDraft(Struct):
    """The changes being applied to the public or the members-only part of our catalog."""

    stream_state: StreamState
    ops: dict[str, dict[bytes, bytes | None]] = msgspec.field(default_factory=dict)
    changed: dict[str, CollectionChanges] = msgspec.field(default_factory=dict)


PublisherSnapshot = tuple[
    PublisherPhase, HaltReason | None, dict[int, SignedHead], set[bytes], frozenset[bytes], tuple[bool, ...]
]


class CatalogPublisher:
    """Publishes this member's catalog. Writer thread only, though any thread may read `phase`."""

    def __init__(self, data_dir: DataDirectory, keys: MemberKeys, env: Environment) -> None:
        self._data_dir = data_dir
        self.keys = keys
        self._env = env
        self.stream = StreamId(keys.identity.member_id, STREAM_PUBLIC)
        """ID of the catalog's public part. Members-only records go to a separate part (stream)."""
        self.instance = env.random_bytes(8)
        self.phase = PublisherPhase.WAITING
        self.halt_reason: HaltReason | None = None
        self.recovery_targets: dict[int, SignedHead] = {}
        """While BEHIND, the newer signed versions of our catalog to recover, by catalog part (stream number)."""
        self._synced_peers: set[bytes] = set()
        self._overridden = False
        self._restored = False
        self._rollback_reporters: frozenset[bytes] = frozenset()
        self._recovery_requested = False
        """Whether message recovery was requested. Once per process is enough: an open database cannot be restored."""
        self._marked_versions: dict[int, StreamVersion] = {}
        self._last_known_ms = 0
        """Arrival time of the newest gossip item in the database at startup."""
        self._head_cache: dict[int, tuple[bytes, SignedHead]] = {}
        self._key_match_cache: tuple[MemberIdentity | None, bool] = (None, False)
        """Our identity as the co-op records it, and whether our signing key is its current key."""
        self.awaited_tellers: frozenset[bytes] = frozenset()
        """The tellers that this restored teller must hear from before it can help to end a stall."""
        self.needs_rebroadcast = False
        """Set after a detected restore, since peers may have ignored the statements published since."""
        self.may_have_voted = False
        """Whether consensus votes that this node signed may have been lost in a restore from backup.

        Not set if only peers report the restore: a false report could silence all tellers. Lost votes come back,
        signed, from the peers that received them.
        """

    # Startup and rollback detection

    def start(self, tx: Transaction) -> None:
        """At startup, detect a restore from backup by comparing the database with the last announced version."""
        instance_ids.record_id(tx.meta, instance_ids.RUN_IDS_KEY, self.instance)
        nonce = tx.meta.get("store_nonce")
        if nonce is None:
            nonce = self._env.random_bytes(8)
            tx.meta.set("store_nonce", nonce)
        own_heads = self.get_own_heads(tx)
        latest = max(own_heads, key=lambda head: head.version, default=None)
        self._last_known_ms = tx.gossip_items.get_last_received_ms()
        mark = high_water_mark.load_mark(self._data_dir.high_water)
        if mark is None:
            self._restored = latest is not None
        else:
            self._restored = mark.store_nonce != nonce or latest is None or latest.version < mark.version
        if self._restored:
            self._start_store_generation(tx)
        self._rollback_reporters = frozenset(database_rollback_reports.get_reporters(tx.meta))
        for head in own_heads:
            stream_state = tx.catalogs.get_stream(head.stream)
            if stream_state is None or stream_state.head != head.signed.to_bytes():
                # The head is newer than the stored state: a recovery was interrupted.
                self.phase = PublisherPhase.BEHIND
                self.recovery_targets[head.stream.number] = head
        halted = tx.meta.get("halted")
        if halted is not None:
            self.phase, self.halt_reason = PublisherPhase.HALTED, HaltReason(halted.decode())
        if latest is not None and not self._restored and self.phase is PublisherPhase.WAITING:
            # A crash may have separated the commit from the mark, and peers are served from the database.
            self.mark_announced(tx, latest)

    def snapshot(self) -> PublisherSnapshot:
        """Return a copy of the in-memory state, for `restore` if the transaction fails."""
        flags = self._overridden, self._restored, self._recovery_requested, self.needs_rebroadcast, self.may_have_voted
        return (
            self.phase,
            self.halt_reason,
            dict(self.recovery_targets),
            set(self._synced_peers),
            self._rollback_reporters,
            flags,
        )

    def restore(self, saved_state: PublisherSnapshot) -> None:
        """Roll back the in-memory state after a failed transaction, including any recovery that it started."""
        self.phase, self.halt_reason, self.recovery_targets, self._synced_peers, self._rollback_reporters, flags = (
            saved_state
        )
        self._overridden, self._restored, self._recovery_requested, self.needs_rebroadcast, self.may_have_voted = flags

    def get_own_head(self, tx: Transaction, number: int = STREAM_PUBLIC) -> SignedHead | None:
        """Return the latest signed version of one part of our catalog, whether or not it has been announced."""
        data = tx.gossip_items.get_by_slot(ItemKind.HEAD, self.stream.member_id + bytes([number]))
        if data is None:
            return None
        cached = self._head_cache.get(number)
        if cached is None or cached[0] != data:  # cached, because this runs for every incoming item
            cached = self._head_cache[number] = data, catalog_head.decode_head(data)
        return cached[1]

    def get_own_heads(self, tx: Transaction) -> list[SignedHead]:
        """Return the latest signed version of each published part of our catalog (public and members-only)."""
        candidates = (self.get_own_head(tx, number) for number in OWN_STREAMS)
        return [head for head in candidates if head is not None]

    def record_peer_synced(self, tx: Transaction, member_id: bytes, membership: CoopMembership | None) -> None:
        """Record that a peer has told us the newest version of our catalog that it knows. This may allow publishing."""
        self._synced_peers.add(member_id)
        self.update_phase(tx, membership)

    def force_ready(self, tx: Transaction, membership: CoopMembership | None) -> None:
        """Publish on the operator's request, even if too few peers have synced or recovery is impossible."""
        self._overridden = True
        if self.phase is PublisherPhase.BEHIND:
            self.phase, self.recovery_targets, self._restored = PublisherPhase.WAITING, {}, True
        self.update_phase(tx, membership)

    def count_required_peers(self, tx: Transaction, membership: CoopMembership | None) -> int:
        """Return how many teller candidates must sync with this node after startup before it may publish."""
        return (
            0
            if membership is None
            else min(
                REQUIRED_SYNCED_PEERS, len(self._get_reachable_members(tx, membership.roster.members.teller_candidates))
            )
        )

    def list_awaited_peers(self, membership: CoopMembership) -> frozenset[bytes]:
        """Return the members with whom a sync would bring this node closer to publishing or voting."""
        if self.phase is not PublisherPhase.WAITING:
            return self.awaited_tellers - self._synced_peers
        return membership.roster.members.teller_candidates.difference(self._synced_peers, [self.stream.member_id])

    @property
    def synced_peer_count(self) -> int:
        """Number of peers that have synced since startup."""
        return len(self._synced_peers)

    @property
    def is_up_to_date(self) -> bool:
        """Whether this node's stock data is current enough to sell from: no peer is known to hold a newer version.

        Syncing with one peer is enough, so that a shop can keep selling while most members are offline.
        """
        return self.is_intact and (self.phase is PublisherPhase.READY or bool(self._synced_peers))

    @property
    def is_intact(self) -> bool:
        """Whether this node may publish, or merely waits for peers without any sign of a restore from backup."""
        if self.phase is PublisherPhase.WAITING:
            return not (self._restored or self._rollback_reporters)
        return self.phase is PublisherPhase.READY

    def can_vote_among(self, tx: Transaction, tellers: Collection[bytes]) -> bool:
        """Return whether this node has caught up enough to vote as one of *tellers*.

        Publishing can require more peers than a quorum, and a restart must not stall a co-op that still has one.
        """
        if self.phase is not PublisherPhase.WAITING or not self.is_intact:
            return self.phase is PublisherPhase.READY
        others = self._get_reachable_members(tx, tellers)
        required = min(REQUIRED_SYNCED_PEERS, len(others), quorum_size(len(tellers)) - 1)
        return len(self._synced_peers & others) >= required

    def has_synced_with_tellers(self, tx: Transaction, tellers: Collection[bytes]) -> bool:
        """Return whether every reachable teller has synced with this node since startup.

        Always true unless the operator has forced this node to publish.
        """
        return not self._overridden or self._get_reachable_members(tx, tellers) <= self._synced_peers

    def await_tellers(self, tx: Transaction, tellers: Collection[bytes]) -> bool:
        """Ask for a sync with every reachable teller, and return whether each has had one since startup."""
        self.awaited_tellers = frozenset(self._get_reachable_members(tx, tellers) - self._synced_peers)
        return not self.awaited_tellers

    def _get_reachable_members(self, tx: Transaction, members: Collection[bytes]) -> set[bytes]:
        """Return those of *members* that this node can connect with, excluding itself.

        Two nodes that both lack a public address connect only if they happen to choose a circuit.
        """
        own_id = self.stream.member_id
        others = {member_id for member_id in members if member_id != own_id}
        if len(others) > 1:
            contacts = map(
                statements.decode_statement,
                (item.data for item in tx.gossip_items.list_by_topic(statements.CONTACT.encode())),
            )
            without_address = {contact.member_id for contact in contacts if not contact.fields["endpoints"]}
            others -= without_address if own_id in without_address else set()
        return others

    def is_awaiting_key_vote(self, membership: CoopMembership) -> bool:
        """Return whether members have yet to approve this node's new key; until then, peers reject its signatures."""
        claim_id, identity = self.keys.claim_id, membership.get_identity(self.stream.member_id)
        return claim_id is not None and (
            identity is None or all(statement.statement_id != claim_id for statement in identity.log)
        )

    def can_sign(self, tx: Transaction, membership: CoopMembership) -> bool:
        """Return whether peers accept this node's signatures. Halts publishing if our key has been replaced."""
        identity = membership.get_identity(self.stream.member_id)
        if identity is None or self.is_awaiting_key_vote(membership):
            return False
        if self._key_match_cache[0] is not identity:
            self._key_match_cache = identity, identity.current.key == derive_public_key(self.keys.signing_seed)
        if identity.is_frozen:  # a vote may still decide in favor of our key
            return self._key_match_cache[1] and self.get_epoch(tx) <= identity.current.epoch
        if not self._key_match_cache[1] and self.halt_reason is not HaltReason.KEY_MISMATCH:
            self.halt(tx, HaltReason.KEY_MISMATCH)
        return self._key_match_cache[1]

    def update_phase(self, tx: Transaction, membership: CoopMembership | None) -> None:
        """Allow publishing (phase WAITING to READY) once this member is admitted and enough peers have synced."""
        if self.phase is not PublisherPhase.WAITING or membership is None or membership.preview_slot:
            return
        if not membership.roster.is_member(self.stream.member_id) or self.is_awaiting_key_vote(membership):
            return
        others = self._get_reachable_members(tx, membership.roster.members.teller_candidates)
        if not self._overridden and len(self._synced_peers & others) < min(REQUIRED_SYNCED_PEERS, len(others)):
            return
        if self._restored or self._should_trust_reports(tx):
            self._start_recovery(tx)
            self.may_have_voted = self._restored
            self._restored = False
        catalog_rollback.finish_rollback(tx, self.stream.member_id, self._env.now_ms())
        self._rollback_reporters = frozenset()
        self.phase, self.halt_reason = PublisherPhase.READY, None

    def report_data_loss(self, tx: Transaction, reporter_id: bytes, store_generation: bytes = b"") -> None:
        """Handle a peer's report that this database has lost data, starting recovery if it is credible.

        Pass our own ID as *reporter_id* if the peer showed data that we signed but no longer have. *store_generation*
        is the random ID by which the peer knows this database.
        """
        now_ms = self._env.now_ms()
        if reporter_id == self.stream.member_id:
            database_rollback_reports.confirm_loss(tx.meta, now_ms)
        self._rollback_reporters |= {reporter_id}
        if database_rollback_reports.is_report_trusted(tx.meta, reporter_id, now_ms):
            database_rollback_reports.record_report(tx.meta, reporter_id, store_generation)
        if self.phase is PublisherPhase.READY and self._should_trust_reports(tx):
            if self._recovery_requested:
                database_rollback_reports.accept_reports(tx.meta, now_ms)  # covered by the recovery already requested
            else:
                self._start_recovery(tx)

    def _should_trust_reports(self, tx: Transaction) -> bool:
        """Return whether to believe peers' reports that our database was rolled back.

        True if any one reporting peer is trusted, or if more than a third of all peers report it.
        """
        return bool(database_rollback_reports.get_reporters(tx.meta)) or 3 * len(self._rollback_reporters) > len(
            self._rollback_reporters | self._synced_peers
        )

    def handle_own_head(self, tx: Transaction, head: SignedHead) -> None:
        """Handle a catalog version that we signed but do not have, which indicates a restore or a duplicate node."""
        number = head.stream.number
        own_head, marked = self.get_own_head(tx, number), self._marked_versions.get(number)
        if own_head is not None and head.version < own_head.version:
            return
        if marked is not None and head.version < marked:
            return  # our own older head; the newer one was dropped after conflicting key rotations
        self._record_recovery_target(head)
        if self.phase is PublisherPhase.READY:
            self.halt(tx, HaltReason.DUPLICATE_NODE)
        elif self.phase is PublisherPhase.WAITING:
            self.phase = PublisherPhase.BEHIND

    def halt(self, tx: Transaction, reason: HaltReason, duplicate_instance: bytes | None = None) -> None:
        """Stop publishing until the operator intervenes; edits stay queued.

        *duplicate_instance* identifies another node that runs with the same key, if that is the cause.
        """
        if duplicate_instance is not None:
            instance_ids.record_id(tx.meta, instance_ids.DUPLICATE_RUN_IDS_KEY, duplicate_instance)
        self.phase, self.halt_reason = PublisherPhase.HALTED, reason
        tx.meta.set("halted", reason.value.encode())

    def take_over(self, tx: Transaction, membership: CoopMembership | None, *, waits_for_peers: bool = False) -> None:
        """Resume publishing after a halt, for example one caused by a second node that ran with this member's key.

        Any newer catalog versions are first recovered from peers.
        """
        tx.meta.set("halted", None)
        # Use a new instance ID, to distinguish this node from a duplicate that shared the old one.
        self.instance = self._env.random_bytes(8)
        instance_ids.record_id(tx.meta, instance_ids.RUN_IDS_KEY, self.instance)
        self._restored, self._overridden = True, not waits_for_peers
        self.halt_reason = None
        self.phase = PublisherPhase.BEHIND if self.recovery_targets else PublisherPhase.WAITING
        self.on_own_stream_synced(tx, membership)  # the newer states may have been synced while halted
        self.update_phase(tx, membership)

    def resume_with_new_key(self, tx: Transaction, membership: CoopMembership, *, is_recovery: bool) -> None:
        """End a halt that a key change resolves. After a recovery, this node's catalog supersedes a thief's."""
        self._key_match_cache = None, False
        is_stopped = self.phase in (PublisherPhase.HALTED, PublisherPhase.BEHIND)
        if self.halt_reason is HaltReason.KEY_MISMATCH or (is_recovery and is_stopped):
            if is_recovery:
                self.recovery_targets = {}
            self._synced_peers = set()  # the other holder of our keys may have voted since
            self.take_over(tx, membership, waits_for_peers=not is_recovery)
            tx.post_commit.heads.extend(self.recovery_targets.values())

    def on_own_stream_synced(self, tx: Transaction, membership: CoopMembership | None) -> None:
        """After a restore from backup, allow publishing again once peers have sent our whole catalog back."""
        if self.phase is not PublisherPhase.BEHIND or not self.recovery_targets:
            return
        for target in self.recovery_targets.values():
            stream_state = tx.catalogs.get_stream(target.stream)
            if (
                stream_state is None
                or stream_state.head is None
                or catalog_head.decode_head(stream_state.head).version < target.version
            ):
                return
        self.recovery_targets = {}
        self._restored = True
        database_rollback_reports.confirm_loss(tx.meta, self._env.now_ms())
        # A restore that has not reported itself, such as that of a disk image.
        if all(until_ms < self._last_known_ms for _, until_ms in restore_detection.list_missing_periods(tx)):
            restore_detection.record_missing_period(tx, self._last_known_ms, self._env.now_ms())
        # The mark now reveals the restore, even after a crash before enough peers have synced.
        self._start_store_generation(tx)
        self.phase = PublisherPhase.WAITING
        self.update_phase(tx, membership)

    # Publishing

    def publish(self, tx: Transaction, coop_id: bytes) -> list[PublishedHead]:
        """Apply all queued edits and sign a new version (head) of each part of the catalog that changed.

        Call only when `phase` is READY. Afterward, call `mark_announced`, send the heads to peers and update the read
        models.
        """
        current_epoch = tx.meta.get_int("own_epoch")
        drafts = self._apply_edits(tx) if tx.pending_edits.count() else {}
        for own_head in self.get_own_heads(tx):  # a new epoch starts in every stream
            if own_head.stream.number not in drafts and own_head.version.epoch < current_epoch:
                drafts[own_head.stream.number] = _StreamDraft(tx.catalogs.get_or_create_stream(own_head.stream))
        published = []
        for number, draft in sorted(drafts.items()):
            previous = self.get_own_head(tx, number)
            if (
                previous is None
                or previous.version.epoch < current_epoch
                or draft.stream_state.root != previous.state_root
            ):
                published.append(self._sign_head(tx, draft, previous, coop_id))
        return published

    def sign_for_successor(self, tx: Transaction, coop_id: bytes) -> None:
        """Sign the unchanged catalog again, for the successor co-op with the given ID."""
        for head in self.get_own_heads(tx):
            stream_state = tx.catalogs.get_or_create_stream(head.stream)
            tx.catalogs.delete_deltas(stream_state)
            self._sign_head(tx, _StreamDraft(stream_state), head, coop_id)

    def is_marked(self, head: SignedHead) -> bool:
        """Return whether `mark_announced` has nothing to do. Thread-safe."""
        return self._marked_versions.get(head.stream.number) == head.version

    def mark_announced(self, tx: Transaction, head: SignedHead) -> None:
        """Record a catalog version outside the database, to detect a restore. Call before sending it to peers."""
        number = head.stream.number
        if self.is_marked(head):
            return
        nonce = tx.meta.get("store_nonce")
        assert nonce is not None
        latest = max(head.version, *self._marked_versions.values()) if self._marked_versions else head.version
        high_water_mark.save_mark(self._data_dir.high_water, HighWaterMark(nonce, self.instance, latest))
        self._marked_versions[number] = head.version

    def get_epoch(self, tx: Transaction) -> int:
        """Return the epoch to sign with: the major version number, which grows after a restore or a key change."""
        own_epoch = max((head.version.epoch for head in self.get_own_heads(tx)), default=0)
        return max(own_epoch, tx.meta.get_int("own_epoch"), self.keys.identity.current.epoch)

    # Internals

    def _apply_edits(self, tx: Transaction) -> dict[int, _StreamDraft]:
        drafts: dict[int, _StreamDraft] = {}
        if staged := commit_staged_edits(tx, self.stream):
            drafts[STREAM_PUBLIC] = _StreamDraft(tx.catalogs.get_or_create_stream(self.stream), changed=dict(staged))
        fits_in_delta = not staged and tx.pending_edits.count() <= MAX_DELTA_OPS
        for collection, changes in tx.pending_edits.iter_batches(staged):
            number = records.get_stream_number(collection)
            if number not in drafts:
                drafts[number] = _StreamDraft(tx.catalogs.get_or_create_stream(self.stream._replace(number=number)))
            draft = drafts[number]
            draft.stream_state, new_changes = tx.catalogs.apply_deltas(draft.stream_state, {collection: changes})
            for name, change in new_changes.items():
                draft.changed.setdefault(name, CollectionChanges()).merge(change)
            if fits_in_delta:
                draft.ops.setdefault(collection, {}).update(changes)
        tx.pending_edits.clear()
        return drafts

    def _sign_head(
        self, tx: Transaction, draft: _StreamDraft, previous: SignedHead | None, coop_id: bytes
    ) -> PublishedHead:
        stream_state, now_us = draft.stream_state, self._env.now_us()
        if previous is not None and previous.version.rev > now_us + MAX_CLOCK_SKEW_MS * 1000:
            # Our clock was ahead, so peers would defer any later revision. A new epoch resets the revisions.
            self.advance_epoch(tx)
        version = catalog_head.next_version(None if previous is None else previous.version, self.get_epoch(tx), now_us)
        bodies = chunks.encode_delta(draft.ops)
        summary = chunks.summarize_delta(bodies)
        has_deltas = (
            previous is not None
            and previous.version.epoch == version.epoch
            and 0 < summary.count <= MAX_DELTA_OPS
            and summary.size <= MAX_DELTA_BYTES
        )
        if not has_deltas:
            summary = DeltaSummary(ZERO_HASH, 0, 0)
        since_rev = previous.version.rev if has_deltas and previous is not None else 0
        summaries = stream_state.local_summaries.values()
        body = catalog_head.encode_head_body(
            stream=stream_state.stream,
            version=version,
            instance=self.instance,
            prev=ZERO_HASH if previous is None else previous.head_id,
            state_root=stream_state.root,
            record_count=sum(collection_summary.count for collection_summary in summaries),
            record_bytes=sum(collection_summary.size for collection_summary in summaries),
            since_rev=since_rev,
            delta_root=summary.root,
            delta_op_count=summary.count,
            delta_bytes=summary.size,
        )
        signed = signing.sign_object(catalog_head.HEAD_DOMAIN, coop_id, body, self.keys.signing_seed)
        head = catalog_head.decode_head(signed.to_bytes())
        if has_deltas:
            compressed = encode([[name, deflate(raw)] for name, raw in sorted(bodies.items())])
            tx.catalogs.save_deltas(stream_state, version.epoch, since_rev, version.rev, compressed)
        tx.gossip_items.save(
            ItemKind.HEAD,
            get_head_slot(head),
            head.head_id,
            self.stream.member_id,
            signed.to_bytes(),
            self._env.now_ms(),
        )
        seq = tx.catalogs.set_head(stream_state, signed.to_bytes())
        # Mark before the commit, after which readers can serve the head. A crash in between looks like a restore and
        # only costs an epoch.
        self.mark_announced(tx, head)
        return PublishedHead(head, draft.changed, seq)

    def _start_store_generation(self, tx: Transaction) -> None:
        """Give the database a new random ID (nonce), which makes this node and its peers resync with each other."""
        instance_ids.record_id(tx.meta, instance_ids.STORE_NONCES_KEY, tx.meta.get("store_nonce") or b"")
        tx.meta.set("store_nonce", self._env.random_bytes(8))
        tx.peers.clear_cursors()

    def _start_recovery(self, tx: Transaction) -> None:
        """Start recovery after a restore from backup.

        Raises the catalog's major version (epoch), resyncs with peers and asks them to resend recent direct messages.
        """
        self.advance_epoch(tx)
        self._start_store_generation(tx)
        now_ms, since_ms = self._env.now_ms(), self._last_known_ms - RECOVERY_MARGIN_MS
        if (
            now_ms < tx.meta.get_int(RESTORED_AT_KEY) + RECOVERY_REQUEST_TTL_MS
        ):  # some peers may not have seen the previous request yet
            since_ms = min(since_ms, tx.meta.get_int(RECOVER_SINCE_KEY))
        # Randomize the time, or peers would mistake a second request for the first.
        tx.meta.set_int(RECOVER_SINCE_KEY, max(1, since_ms - int.from_bytes(self._env.random_bytes(2), "big")))
        tx.meta.set_int(RESTORED_AT_KEY, now_ms)
        # Without a peer, restoring one backup twice gives the same epoch. After a key change, it is unwieldy.
        epoch, stamp = self.get_epoch(tx), int(f"{datetime.fromtimestamp(now_ms // 1_000, UTC):%j%H%M%S}")
        tx.meta.set_int(NUMBER_SERIES_KEY, epoch if self._synced_peers and epoch < EPOCHS_PER_KEY else stamp)
        database_rollback_reports.accept_reports(tx.meta, now_ms)
        self._recovery_requested = self.needs_rebroadcast = True

    def advance_epoch(self, tx: Transaction) -> None:
        """Start a new epoch, whose versions supersede all earlier ones whatever their revision."""
        tx.meta.set_int("own_epoch", self.get_epoch(tx) + 1)

    def _record_recovery_target(self, head: SignedHead) -> None:
        target = self.recovery_targets.get(head.stream.number)
        if target is None or head.version > target.version:
            self.recovery_targets[head.stream.number] = head
