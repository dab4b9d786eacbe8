"""Publish this member's catalog, at once and without asking any peer.

A catalog has a public and a members-only part, called streams. A head is a stream's signed root hash and version; the
epoch is the major part of that version. Edits are queued durably, and each publication signs one head per stream.

A restore, a rollback that nobody noticed and a second copy of the node all leave heads that this database does not
descend from. They are handled alike when a peer shows one: the node switches its number series, asks for lost messages
and merges that branch (`catalog_history.py`, `catalog_merge.py`). It halts only while another copy is running too.

Runs in a write transaction. Call `mark_committed` after the commit. See protocol/spec/catalog.md, section 3.4.
"""

from __future__ import annotations

from datetime import UTC, datetime
from enum import Enum

import msgspec
from msgspec import Struct

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.state import (
    catalog_history,
    catalog_merge,
    database_rollback_reports,
    fork_report,
    high_water_mark,
    restore_detection,
)
from coopnode.node.state.catalog_history import CatalogChanges
from coopnode.node.state.high_water_mark import HighWaterMark
from coopnode.node.state.ingest.pipeline import get_head_slot
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction, instance_ids
from coopnode.node.storage.post_commit import PublishedHead
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.node.storage.trie.staged_edits import commit_staged_edits
from coopnode.protocol.backups import get_era
from coopnode.protocol.catalog import chunks, records
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.chunks import DeltaSummary
from coopnode.protocol.catalog.head import ZERO_HASH, SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.crypto.keys import derive_public_key
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import deflate, encode
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS, MAX_DELTA_BYTES, MAX_DELTA_OPS, STREAM_MEMBERS, STREAM_PUBLIC
from coopnode.protocol.p2p.items import DeflatedDelta, ItemKind, can_push_delta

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
MAX_MERGE_WAIT_MS = 20_000
"""How long publishing waits for another branch's records, which peers drop once they have our next head."""
_KNOWN_RESTORE_KEY = "known_restore_ms"
"""Key in `meta`: when the operator last restored this node or took over. That explains any earlier branch."""
_NOTICED_PREFIX = "noticed_branch/"
"""Keys in `meta`, followed by a head's hex ID: the heads of other branches that were noticed but are not merged."""


class HaltReason(Enum):
    """Why publishing has halted."""

    DUPLICATE_NODE = "duplicate_node"
    KEY_MISMATCH = "key_mismatch"

    @property
    def label(self) -> Message:
        """The reason for the halt, as a phrase to include in messages to the operator."""
        if self is HaltReason.DUPLICATE_NODE:
            return Message("another node is running with this member's keys")
        return Message("this node's key was replaced")

    @property
    def description(self) -> Message:
        """What has happened and what to do."""
        if self is HaltReason.DUPLICATE_NODE:
            return Message(
                "Publishing has stopped: {reason}. Stop one of the two, then run `coopnode recover` on the other.",
                reason=self.label,
            )
        return Message("The co-op no longer accepts this node's key, so run `coopnode recover`.")


class PublisherPhase(Enum):
    """Whether this node may publish new versions of its catalog."""

    JOINING = "waiting"
    """The co-op has not admitted this member, or this node's key, yet."""
    MERGING = "behind"
    """Another branch of our catalog is being fetched. Edits are queued meanwhile, and sales go on."""
    READY = "ready"
    HALTED = "halted"
    """See `HaltReason`."""


class _StreamDraft(Struct):
    """The changes being applied to the public or the members-only part of our catalog."""

    stream_state: StreamState
    ops: dict[str, dict[bytes, bytes | None]] = msgspec.field(default_factory=dict)
    changed: dict[str, CollectionChanges] = msgspec.field(default_factory=dict)
    history: CatalogChanges = msgspec.field(default_factory=CatalogChanges)


class PublisherState(Struct):
    """The part of the publisher's memory that a failed transaction must roll back. Its values are never mutated."""

    phase: PublisherPhase = PublisherPhase.JOINING
    halt_reason: HaltReason | None = None
    branches: dict[int, SignedHead] = {}
    """The latest head of another branch that is yet to be merged, by stream number."""
    merge_deadline_ms: int = 0
    """Monotonic time after which publishing no longer waits for `branches`."""
    first_contact_us: int = 0
    """When this run first caught up with a peer, or 0."""
    rollback_reporters: frozenset[bytes] = frozenset()
    has_recovered: bool = False
    """Whether this run has started a recovery. One is enough for unproven reports."""
    needs_rebroadcast: bool = False
    """Set after a recovery, since peers may have ignored the statements published before."""
    may_have_voted: bool = False
    """Set if consensus votes that this member signed may be missing here.

    Not set if only peers report a rollback: a false report could silence all tellers. Lost votes come back, signed,
    from the peers that received them.
    """


class CatalogPublisher:
    """Publishes this member's catalog. Writer thread only, though any thread may read the properties."""

    def __init__(self, data_dir: DataDirectory, keys: MemberKeys, env: Environment) -> None:
        self._data_dir = data_dir
        self.keys = keys
        self._env = env
        self.stream = StreamId(keys.identity.member_id, STREAM_PUBLIC)
        """ID of the catalog's public part. Members-only records go to a separate part (stream)."""
        self.instance = bytes(instance_ids.ID_BYTES)
        """Identifies this run in heads and sessions. Set by `start`."""
        self._parent_id: bytes | None = None
        """The head that this run has signed or merged last."""
        self.state = PublisherState()
        self._peer_count = 0
        """How many other members the co-op has."""
        self._marked_versions: dict[int, StreamVersion] = {}
        self.has_unmarked_head = False
        """Whether a head was signed since the last `mark_committed`."""
        self._last_known_ms = 0
        """When the database last received gossip before this run."""
        self._head_cache: dict[int, tuple[bytes, SignedHead]] = {}
        self._key_match_cache: tuple[MemberIdentity | None, bool] = (None, False)
        """Our identity as the co-op records it, and whether our signing key is its current key."""

    @property
    def phase(self) -> PublisherPhase:
        """Whether this node may publish."""
        return self.state.phase

    @property
    def halt_reason(self) -> HaltReason | None:
        """Why the phase is HALTED."""
        return self.state.halt_reason

    @property
    def is_confirmed(self) -> bool:
        """Whether a peer, if there is any, had the chance to reveal a rollback. Cleanups wait for that."""
        return self.phase is PublisherPhase.READY and (self.state.first_contact_us > 0 or not self._peer_count)

    @property
    def awaited_branches(self) -> list[SignedHead]:
        """The heads of other branches that publishing is waiting for."""
        return list(self.state.branches.values()) if self.phase is PublisherPhase.MERGING else []

    # Startup

    def start(self, tx: Transaction) -> None:
        """At startup, detect a known restore by comparing the database with the last announced version."""
        self._start_instance(tx, tx.own_heads.get_last_id())
        if tx.meta.get("store_nonce") is None:
            tx.meta.set("store_nonce", self._env.random_bytes(8))
        latest = self._get_latest_version(tx)
        # If only the keys were recovered, everything is missing, however recent our statements from peers are.
        has_data = latest > StreamVersion(0, 0) or catalog_history.has_history(tx)
        self._last_known_ms = tx.gossip_items.get_last_received_ms(self.stream.member_id) if has_data else 0
        self.state.rollback_reporters = frozenset(database_rollback_reports.get_reporters(tx.meta))
        mark = high_water_mark.load_mark(self._data_dir.high_water)
        if mark is None:
            is_restored = latest > StreamVersion(0, 0)
        else:
            is_restored = mark.store_nonce != tx.meta.get("store_nonce") or latest < mark.version
        if (halted := tx.meta.get("halted")) is not None:
            # Release 0.3 also halted for a newer backup, which another copy has written as well.
            is_key = halted.decode() == HaltReason.KEY_MISMATCH.value
            self.halt(tx, HaltReason.KEY_MISMATCH if is_key else HaltReason.DUPLICATE_NODE)
        if is_restored:
            self._resume_after_restore(tx)
        for head in self.get_own_heads(tx):
            self._adopt_head(tx, head)

    def _adopt_head(self, tx: Transaction, head: SignedHead) -> None:
        """Make the history and the mark cover a stored head, which release 0.3 may have left without either."""
        stream_state = tx.catalogs.get_stream(head.stream)
        held = None if stream_state is None else stream_state.head
        if held != head.signed.to_bytes():  # its records were still being fetched, and now get merged instead
            tx.gossip_items.delete(head.head_id)
            if held is None:
                return
            head = catalog_head.decode_head(held)
            self._store_head(tx, head)
        if not catalog_history.is_known(tx, head):
            catalog_history.accept_until(tx, head.stream.number, head.version)
        self._mark_head(tx, head)

    def snapshot(self) -> PublisherState:
        """Return a copy of the in-memory state, for `restore` if the transaction fails."""
        return msgspec.structs.replace(self.state)

    def restore(self, saved_state: PublisherState) -> None:
        """Roll back the in-memory state after a failed transaction, including any recovery that it started."""
        self.state = saved_state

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

    def is_awaiting_key_vote(self, coop: LocalCoopView) -> bool:
        """Return whether members have yet to approve this node's new key; until then, peers reject its signatures."""
        claim_id = self.keys.claim_id
        identity = coop.get_identity(self.stream.member_id)
        return claim_id is not None and (
            identity is None or all(statement.statement_id != claim_id for statement in identity.log)
        )

    def can_sign(self, tx: Transaction, coop: LocalCoopView) -> bool:
        """Return whether peers accept this node's signatures. Halts publishing if our key has been replaced."""
        identity = coop.get_identity(self.stream.member_id)
        if identity is None or self.is_awaiting_key_vote(coop):
            return False
        if self._key_match_cache[0] is not identity:
            self._key_match_cache = identity, identity.current.key == derive_public_key(self.keys.signing_seed)
        if identity.is_frozen:  # a vote may still decide in favor of our key
            return self._key_match_cache[1] and self.get_epoch(tx) <= identity.current.epoch
        if not self._key_match_cache[1] and self.halt_reason is not HaltReason.KEY_MISMATCH:
            self.halt(tx, HaltReason.KEY_MISMATCH)
        return self._key_match_cache[1]

    def update_phase(self, tx: Transaction, coop: LocalCoopView | None) -> None:
        """Derive the phase from the membership and from the branches that are being merged."""
        if self.phase is PublisherPhase.HALTED or coop is None or coop.preview_slot:
            return
        if self.stream.member_id not in coop.state.members or self.is_awaiting_key_vote(coop):
            return
        # A former member has no peers, and signs their catalog for their own site.
        self._peer_count = len(coop.state.current) - 1 if coop.state.is_member(self.stream.member_id) else 0
        self._act_on_reports(tx)
        self.state.phase = PublisherPhase.MERGING if self._must_wait_for_merge(tx) else PublisherPhase.READY

    def _must_wait_for_merge(self, tx: Transaction) -> bool:
        if self.state.branches and self._env.monotonic_ms() < self.state.merge_deadline_ms:
            return True
        if self.phase is PublisherPhase.READY or catalog_history.has_history(tx):
            return False
        # Only the keys were recovered, and an empty catalog must not replace the real one.
        is_new_member = len(self.keys.identity_log) == 1 and not tx.meta.get_int(_KNOWN_RESTORE_KEY)
        may_have_published = not is_new_member and self._peer_count > 0
        return bool(self.state.branches) or (may_have_published and not self.state.first_contact_us)

    def record_contact(self, tx: Transaction) -> None:
        """Record that this run has caught up with a peer."""
        catalog_history.record_contact(tx, self.instance)
        self.state.first_contact_us = self.state.first_contact_us or self._env.now_us()

    # Other branches

    def notice_branch(self, tx: Transaction, head: SignedHead, *, is_news: bool) -> None:
        """React to a verified head of ours that this database does not descend from. The caller has it fetched.

        *is_news* tells that it reached us as gossip, rather than from a peer that held it when we connected.
        """
        number = head.stream.number
        waiting = self.state.branches.get(number)
        if waiting is None or head.version > waiting.version:
            self.state.branches = {**self.state.branches, number: head}
        if tx.meta.get(key := _NOTICED_PREFIX + head.head_id.hex()) is not None:
            return  # or a member could hold up publishing by replaying it
        tx.meta.set(key, b"1")
        self.state.merge_deadline_ms = self._env.monotonic_ms() + MAX_MERGE_WAIT_MS
        if is_news and self._is_from_running_copy(tx, head):
            self.halt(tx, self.halt_reason or HaltReason.DUPLICATE_NODE, head.instance)
        elif self.phase is PublisherPhase.READY:
            self.state.phase = PublisherPhase.MERGING
        self.notice_other_copy(tx, head.version.rev // 1_000)
        self._supersede(tx, head)  # even if no peer has its records

    def notice_other_copy(self, tx: Transaction, active_ms: int) -> None:
        """React to proof that another copy of this shop, lost or running, changed something at *active_ms*."""
        if active_ms > tx.meta.get_int(_KNOWN_RESTORE_KEY) and catalog_history.has_history(tx):
            with fork_report.edit_report(tx) as report:
                report.other_copy_ms = max(report.other_copy_ms, active_ms)
            self.state.may_have_voted = True
        is_later = all(until_ms < active_ms for _, until_ms in restore_detection.list_missing_periods(tx))
        if is_later and self.halt_reason is not HaltReason.DUPLICATE_NODE:  # a second copy is not a restore
            restore_detection.record_missing_period(tx, min(self._last_known_ms, active_ms), self._env.now_ms())
        database_rollback_reports.confirm_loss(tx.meta, self._env.now_ms())
        if active_ms > tx.meta.get_int(RESTORED_AT_KEY) and self.phase is not PublisherPhase.HALTED:
            self._last_known_ms = min(self._last_known_ms, active_ms)
            self._start_recovery(tx)
            self.state.may_have_voted = True

    def notice_newer_backup(self, tx: Transaction, generation: str, size: int) -> None:
        """React to a generation of the continuous backup that holds changes which this database lacks."""
        with fork_report.edit_report(tx) as report:
            is_first = not report.newer_backups
            longest = max(size, report.newer_backups.get(generation, 0))  # The holders answer in any order.
            report.newer_backups = report.newer_backups | {generation: longest}
        # A recovery has already shut out the copies of earlier eras, and has begun a new number series.
        is_current = get_era(generation) == self.keys.identity.current.era
        if is_first and is_current and not self.state.has_recovered and self.phase is not PublisherPhase.HALTED:
            self._start_recovery(tx)
            self.state.may_have_voted = True

    def _is_from_running_copy(self, tx: Transaction, head: SignedHead) -> bool:
        """Return whether another instance signed a head while this one was online. Each counts only once."""
        keys = instance_ids.RUN_IDS_KEY, instance_ids.DUPLICATE_RUN_IDS_KEY
        is_known = any(head.instance in instance_ids.get_recorded_ids(tx.meta, key) for key in keys)
        return 0 < self.state.first_contact_us < head.version.rev and not is_known

    def merge_branch(self, tx: Transaction, head: SignedHead, branch: catalog_merge.BranchRecords) -> None:
        """Queue the merge of another branch, unless that is done. The next head supersedes the branch's."""
        if not catalog_history.is_known(tx, head):
            key_epoch = self.keys.identity.current.epoch
            catalog_merge.merge_branch(tx, head, branch, self._env.now_ms(), key_epoch=key_epoch)
            self._supersede(tx, head)
            self._start_instance(tx, head.head_id)
        tx.meta.set(_NOTICED_PREFIX + head.head_id.hex(), None)
        self._drop_known_branches(tx)

    def _supersede(self, tx: Transaction, head: SignedHead) -> None:
        """Have the next publication outrank another branch's head, even if nothing has changed."""
        own_head = self.get_own_head(tx, head.stream.number)
        if own_head is None or own_head.version.epoch <= head.version.epoch:
            tx.meta.set_int("own_epoch", max(self.get_epoch(tx), head.version.epoch + 1))

    def ignore_replaced_keys(self, tx: Transaction) -> None:
        """Merge no further heads that an earlier key has signed, because a thief may hold that key."""
        if (key_epoch := self.keys.identity.current.epoch) and catalog_history.has_history(tx):
            catalog_history.ignore_epochs_before(tx, key_epoch)
            self._drop_known_branches(tx)

    def _drop_known_branches(self, tx: Transaction) -> None:
        branches = self.state.branches.items()
        self.state.branches = {number: head for number, head in branches if catalog_history.is_wanted(tx, head)}

    def report_data_loss(self, tx: Transaction, reporter_id: bytes, store_generation: bytes = b"") -> None:
        """Handle a peer's report that this database has lost data, starting recovery if it is credible.

        Pass our own ID as *reporter_id* if the peer showed data that we signed but no longer have. *store_generation*
        is the random ID by which the peer knows this database.
        """
        now_ms = self._env.now_ms()
        if reporter_id == self.stream.member_id:
            database_rollback_reports.confirm_loss(tx.meta, now_ms)
        self.state.rollback_reporters |= {reporter_id}
        if database_rollback_reports.is_report_trusted(tx.meta, reporter_id, now_ms):
            database_rollback_reports.record_report(tx.meta, reporter_id, store_generation)
        if self.phase in (PublisherPhase.READY, PublisherPhase.MERGING):
            self._act_on_reports(tx)

    def _act_on_reports(self, tx: Transaction) -> None:
        """Start a recovery if a trusted peer, or more than a third of all peers, has reported a rollback."""
        if not self.state.rollback_reporters:
            return
        if self.state.has_recovered:
            database_rollback_reports.accept_reports(tx.meta, self._env.now_ms())
            self.state.rollback_reporters = frozenset()
        elif (
            database_rollback_reports.get_reporters(tx.meta)
            or 3 * len(self.state.rollback_reporters) > self._peer_count
        ):
            self._start_recovery(tx)

    # Halting

    def halt(self, tx: Transaction, reason: HaltReason, duplicate_instance: bytes | None = None) -> None:
        """Stop publishing until the operator intervenes; edits stay queued.

        *duplicate_instance* identifies another node that runs with the same key, if that is the cause.
        """
        if duplicate_instance is not None:
            instance_ids.record_id(tx.meta, instance_ids.DUPLICATE_RUN_IDS_KEY, duplicate_instance)
        self.state.phase = PublisherPhase.HALTED
        self.state.halt_reason = reason
        tx.meta.set("halted", reason.value.encode())

    def take_over(self, tx: Transaction) -> None:
        """Go on as this member's only node, as after a restore. Call `update_phase` next."""
        if self.halt_reason is HaltReason.DUPLICATE_NODE:  # it may have taken orders without signing a head
            fork_report.record_other_copy(tx)
        tx.meta.set("halted", None)
        self.state.halt_reason = None
        self.state.phase = PublisherPhase.JOINING
        self.state.first_contact_us = self.state.first_contact_us and self._env.now_us()
        self.state.merge_deadline_ms = self._env.monotonic_ms() + MAX_MERGE_WAIT_MS
        if not catalog_history.has_history(tx):  # stop waiting for a catalog that nobody can supply
            catalog_history.forget_stream(tx, STREAM_PUBLIC)
        self._start_instance(tx, self._parent_id)  # a clone may share the old one
        self._resume_after_restore(tx)
        tx.post_commit.heads.extend(self.state.branches.values())

    def resume_with_new_key(self, tx: Transaction, *, is_recovery: bool) -> bool:
        """Shut out the previous key, and end a halt that this resolves. Return whether one was ended."""
        self._key_match_cache = None, False
        can_resume = self.halt_reason is HaltReason.KEY_MISMATCH or (is_recovery and self.halt_reason is not None)
        # A plain rotation shuts out no thief, so a node that it resumes first merges what the lost key has signed.
        if is_recovery or not (can_resume or self.awaited_branches):
            self.ignore_replaced_keys(tx)
        # The operator could have taken over from a running copy, so recovering the keys instead calls it a thief's.
        is_thief = is_recovery and self.halt_reason is HaltReason.DUPLICATE_NODE
        if can_resume:
            self.take_over(tx)
        elif is_recovery:  # a thief may have answered buyers without being noticed
            self._start_recovery(tx)
        if is_recovery and fork_report.load_report(tx).has_other_copy:
            fork_report.record_other_copy(tx, is_shut_out=True)
            if is_thief:
                with fork_report.edit_report(tx) as report:
                    report.forget_other_copy()
        return can_resume

    # Publishing

    def publish(self, tx: Transaction, coop_id: bytes, name: str, country: str = "") -> list[PublishedHead]:
        """Apply all queued edits and sign a new version (head) of each part of the catalog that changed.

        Call only when `phase` is READY. Afterward, call `mark_committed`, send the heads to peers and update the read
        models. *name* and *country* are for the first profile.
        """
        if self.get_own_head(tx) is None and not self._has_profile(tx):
            # Every member publishes a profile first, so having no head for a member always means that data is missing.
            fields = {"name": name, "country": country} if country else {"name": name}
            profile = records.encode_record(PROFILE, PROFILE_KEY, fields)
            catalog_history.queue_derived_edits(tx, [(PROFILE, PROFILE_KEY, profile)])
        current_epoch = tx.meta.get_int("own_epoch")
        drafts = self._apply_edits(tx) if tx.pending_edits.count() else {}
        for number in OWN_STREAMS if current_epoch else ():
            if number not in drafts and self._needs_new_epoch(tx, number, current_epoch):
                drafts[number] = _StreamDraft(tx.catalogs.get_or_create_stream(self.stream._replace(number=number)))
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

    def redate_future_heads(self, tx: Transaction, now_ms: int) -> None:
        """Have the catalog signed again if a clock that was ahead has dated it, because peers defer such a head."""
        for head in self.get_own_heads(tx):
            is_future = head.version.rev // 1_000 > now_ms + MAX_CLOCK_SKEW_MS
            if is_future and head.version.epoch >= tx.meta.get_int("own_epoch"):
                self.advance_epoch(tx)

    def sign_for_successor(self, tx: Transaction, coop_id: bytes) -> None:
        """Sign the unchanged catalog again, for the successor co-op with the given ID."""
        for head in self.get_own_heads(tx):
            stream_state = tx.catalogs.get_or_create_stream(head.stream)
            tx.catalogs.delete_deltas(stream_state)
            self._sign_head(tx, _StreamDraft(stream_state), head, coop_id)

    def has_version(self, tx: Transaction, version: StreamVersion) -> bool:
        """Return whether this database has signed or merged a version of the public catalog."""
        is_latest = self._marked_versions.get(STREAM_PUBLIC) == version
        return is_latest or catalog_history.has_version(tx, STREAM_PUBLIC, version)

    def mark_committed(self, tx: Transaction) -> None:
        """Record the latest catalog version outside the database, to detect a restore.

        Call it between transactions, before announcing the heads. A mark that ran ahead of the commit would make a
        crash or a rollback look like a restore, which changes the order and invoice numbers.
        """
        for head in self.get_own_heads(tx):
            self._mark_head(tx, head)
        self.has_unmarked_head = False

    def _mark_head(self, tx: Transaction, head: SignedHead) -> None:
        number = head.stream.number
        if self._marked_versions.get(number) == head.version:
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

    def _needs_new_epoch(self, tx: Transaction, number: int, epoch: int) -> bool:
        """Return whether a stream has to be signed although nothing in it has changed."""
        if (head := self.get_own_head(tx, number)) is not None:
            return head.version.epoch < epoch
        # A thief may have published in a stream that we have never used.
        return self.keys.identity.current.era > 0 and catalog_history.has_ignored_epochs(tx)

    def _has_profile(self, tx: Transaction) -> bool:
        is_pending = tx.pending_edits.get(PROFILE, PROFILE_KEY)[0]
        return is_pending or tx.catalogs.get(self.stream, PROFILE, PROFILE_KEY) is not None

    def _apply_edits(self, tx: Transaction) -> dict[int, _StreamDraft]:
        drafts: dict[int, _StreamDraft] = {}
        derived = catalog_history.pop_derived_edits(tx)
        if staged := commit_staged_edits(tx, self.stream):
            drafts[STREAM_PUBLIC] = _StreamDraft(tx.catalogs.get_or_create_stream(self.stream), changed=dict(staged))
            drafts[STREAM_PUBLIC].history.imported.update(staged)
        fits_in_delta = not staged and tx.pending_edits.count() <= MAX_DELTA_OPS
        for collection, changes in tx.pending_edits.iter_batches(staged):
            number = records.get_stream_number(collection)
            if number not in drafts:
                drafts[number] = _StreamDraft(tx.catalogs.get_or_create_stream(self.stream._replace(number=number)))
            draft = drafts[number]
            draft.stream_state, new_changes = tx.catalogs.apply_deltas(draft.stream_state, {collection: changes})
            for name, change in new_changes.items():
                draft.changed.setdefault(name, CollectionChanges()).merge(change)
            draft.history.add(derived.classify(collection, changes))
            if fits_in_delta:
                draft.ops.setdefault(collection, {}).update(changes)
        tx.pending_edits.clear()
        return drafts

    def _sign_head(
        self, tx: Transaction, draft: _StreamDraft, previous: SignedHead | None, coop_id: bytes
    ) -> PublishedHead:
        stream_state = draft.stream_state
        now_us = self._env.now_us()
        is_current_epoch = previous is not None and previous.version.epoch == self.get_epoch(tx)
        if previous is not None and is_current_epoch and previous.version.rev > now_us + MAX_CLOCK_SKEW_MS * 1000:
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
        delta: DeflatedDelta = []
        if has_deltas:
            delta = [[name, deflate(raw)] for name, raw in sorted(bodies.items())]
            tx.catalogs.save_deltas(stream_state, version.epoch, since_rev, version.rev, encode(delta))
        self._store_head(tx, head)
        catalog_history.record_head(tx, head, draft.history)
        self._parent_id = head.head_id
        seq = tx.catalogs.set_head(stream_state, signed.to_bytes())
        self.has_unmarked_head = True
        return PublishedHead(head, draft.changed, seq, delta if can_push_delta(head, delta) else None)

    def _store_head(self, tx: Transaction, head: SignedHead) -> None:
        data = head.signed.to_bytes()
        now_ms = self._env.now_ms()
        tx.gossip_items.save(ItemKind.HEAD, get_head_slot(head), head.head_id, self.stream.member_id, data, now_ms)

    def _get_latest_version(self, tx: Transaction) -> StreamVersion:
        return max((head.version for head in self.get_own_heads(tx)), default=StreamVersion(0, 0))

    def _start_instance(self, tx: Transaction, parent_id: bytes | None) -> None:
        self._parent_id = parent_id
        self.instance = catalog_history.create_instance(self._env, parent_id)
        instance_ids.record_id(tx.meta, instance_ids.RUN_IDS_KEY, self.instance)

    def _resume_after_restore(self, tx: Transaction) -> None:
        tx.meta.set_int(_KNOWN_RESTORE_KEY, self._env.now_ms())
        self._start_recovery(tx)
        self.state.may_have_voted = True

    def _start_store_generation(self, tx: Transaction) -> None:
        """Give the database a new random ID (nonce), which makes this node and its peers resync with each other."""
        instance_ids.record_id(tx.meta, instance_ids.STORE_NONCES_KEY, tx.meta.get("store_nonce") or b"")
        nonce = self._env.random_bytes(8)
        tx.meta.set("store_nonce", nonce)
        tx.peers.clear_cursors()
        mark = HighWaterMark(nonce, self.instance, self._get_latest_version(tx))
        high_water_mark.save_mark(self._data_dir.high_water, mark)

    def _start_recovery(self, tx: Transaction) -> None:
        """Start recovery after a restore from backup.

        Raises the catalog's major version (epoch), starts a new number series, resyncs with peers and asks them to
        resend recent direct messages.
        """
        self.advance_epoch(tx)
        self._start_store_generation(tx)
        now_ms = self._env.now_ms()
        since_ms = self._last_known_ms - RECOVERY_MARGIN_MS
        # Some peers may not have seen the previous request yet.
        if now_ms < tx.meta.get_int(RESTORED_AT_KEY) + RECOVERY_REQUEST_TTL_MS:
            since_ms = min(since_ms, tx.meta.get_int(RECOVER_SINCE_KEY))
        # Randomize the time, or peers would mistake a second request for the first.
        jitter_ms = int.from_bytes(self._env.random_bytes(2), "big")
        tx.meta.set_int(RECOVER_SINCE_KEY, max(since_ms, DAY_MS) - jitter_ms)
        tx.meta.set_int(RESTORED_AT_KEY, now_ms)
        # The time, because two copies that cannot see each other would choose the same epoch.
        tx.meta.set_int(NUMBER_SERIES_KEY, int(f"{datetime.fromtimestamp(now_ms // 1_000, UTC):%j%H%M%S}"))
        database_rollback_reports.accept_reports(tx.meta, now_ms)
        self.state.rollback_reporters = frozenset()
        self.state.has_recovered = True
        self.state.needs_rebroadcast = True

    def advance_epoch(self, tx: Transaction) -> None:
        """Start a new epoch, whose versions supersede all earlier ones whatever their revision."""
        tx.meta.set_int("own_epoch", self.get_epoch(tx) + 1)
