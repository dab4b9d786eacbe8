"""Publishing the own catalogue, and never saying two different things under one version.

Runs in the writer's transaction; the caller announces what comes out, after `mark_announced`.
The thing to understand: edits first wait durably (`pending`) and are laid onto the own state when that is
safe. It is safe when enough peers have told us what they have last heard of us (or there are none). A
restored backup finds a later own word at a peer, takes that state back, lays the waiting edits on top and
goes on at the next epoch. A twin that is alive makes both halt. Specification, section 8.6.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from enum import Enum

from coopnode import hearsay, highwater
from coopnode.folder import Folder
from coopnode.highwater import HighWater
from coopnode.ingest import head_slot
from coopnode.keystore import Keys
from coopnode.membership import Membership
from coopnode.store import Tables, lives
from coopnode.store.catalogue import Held
from coopnode.store.tries import Changed
from coopnode.world import World
from protocol import chunks, records, signing, statements
from protocol import head as heads
from protocol.chunks import OpsSummary
from protocol.encoding import deflate, encode
from protocol.head import NO_HASH, Head, Stream, Version
from protocol.identity import Identity
from protocol.items import ItemKind
from protocol.keys import public_key
from protocol.limits import MAX_AHEAD_MS, MAX_OPS, MAX_OPS_BYTES, STREAM_MEMBERS, STREAM_PUBLIC

NEEDED_ANSWERS = 3
OWN_STREAMS = (STREAM_PUBLIC, STREAM_MEMBERS)
RECALL = "recall_ms"
"""Name in `meta`: since when others shall give us all letters again, because our store was restored."""
RECALLED_BEFORE_MS = 3 * 24 * 3600 * 1000
"""So much earlier than the last that the restored store knows: clocks may be a day apart, and more."""
RECALLED_FOR_MS = 60 * 24 * 3600 * 1000
RESTORED = "restored_ms"
"""Name in `meta`: when this store was found to be a restored one, by the own clock."""
LIFE = "life"
"""Name in `meta`: the epoch with which a restored store has gone on; no other life of this node has had it."""


class Phase(Enum):
    """Whether own heads may leave."""

    WAITING = "waiting"
    """Not enough peers have said what they know of us since the start."""
    BEHIND = "behind"
    """A peer knows a later own word: its state is being taken back."""
    READY = "ready"
    HALTED = "halted"
    """Another live node speaks for this member: `coopnode takeover` on one of them."""


@dataclass(slots=True)
class _Draft:
    """What is being laid onto one of the own streams."""

    held: Held
    ops: dict[str, dict[bytes, bytes | None]] = field(default_factory=dict)
    changed: dict[str, Changed] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Published:
    """A new own head and what it changed."""

    head: Head
    changed: Mapping[str, Changed]
    change_seq: int


Remembered = tuple[Phase, str, dict[int, Head], set[bytes], frozenset[bytes], tuple[bool, ...]]


class Publisher:
    """The own streams. One a node; used by the writer thread, its phase is read by anybody."""

    def __init__(self, folder: Folder, keys: Keys, world: World) -> None:
        self._folder = folder
        self.keys = keys
        self._world = world
        self.stream = Stream(keys.identity.member_id, STREAM_PUBLIC)
        """The public one. What only members may see goes to one of its own: a record's collection says which."""
        self.instance = world.random_bytes(8)
        self.phase = Phase.WAITING
        self.why = ""
        self.targets: dict[int, Head] = {}
        """The later own words that have to be taken back, while BEHIND: by the number of the stream."""
        self._answered: set[bytes] = set()
        self._overridden = False
        self._restored = False
        self._told: frozenset[bytes] = frozenset()
        self._has_asked = False
        """Whether letters were asked for again. Once in a life of this process: an open store cannot be restored."""
        self._marked: dict[int, Version] = {}
        self._known_ms = 0
        """When the last thing that this store knew at its start had come."""
        self._read: dict[int, tuple[bytes, Head]] = {}
        self._fits: tuple[Identity | None, bool] = (None, False)
        """Our identity as the co-op knows it, and whether our signing key is its current one."""
        self.say_again = False
        """Set when this store has turned out to be a restored one: peers may have passed over what it said since."""
        self.may_have_voted = False
        """Set with it, unless only others say so: a liar could silence all tellers, and nobody would write them back.
        Votes that were lost come back from those who have heard them, and are signed (`Clerk.heard_own`)."""

    # ── starting, and hearing of ourselves ────────────────────────────────────────────────────────

    def start(self, tables: Tables) -> None:
        """Compare the database with the high-water mark, and remember if it was restored."""
        lives.remember(tables.meta, lives.RUNS, self.instance)
        nonce = tables.meta.get("store_nonce")
        if nonce is None:
            nonce = self._world.random_bytes(8)
            tables.meta.set("store_nonce", nonce)
        own = self.own_heads(tables)
        latest = max(own, key=lambda one: one.version, default=None)
        self._known_ms = tables.items.last_received_ms()
        mark = highwater.load(self._folder.high_water)
        if mark is None:
            self._restored = latest is not None
        else:
            self._restored = mark.store_nonce != nonce or latest is None or latest.version < mark.version
        if self._restored:
            self._begin_store_anew(tables)
        self._told = frozenset(hearsay.doubters(tables.meta))
        for one in own:
            held = tables.catalogue.held(one.stream)
            if held is None or held.head != one.signed.to_bytes():
                # A later word than the state that we hold: we had begun to take it back.
                self.phase = Phase.BEHIND
                self.targets[one.stream.number] = one
        halted = tables.meta.get("halted")
        if halted is not None:
            self.phase, self.why = Phase.HALTED, halted.decode()
        if latest is not None and not self._restored and self.phase is Phase.WAITING:
            # A crash may have come between the commit and the mark; peers are served from the store.
            self.mark_announced(tables, latest)

    def remembered(self) -> Remembered:
        """Return a copy of what is held in memory, for `put_back` when a transaction fails."""
        known = self._overridden, self._restored, self._has_asked, self.say_again, self.may_have_voted
        return self.phase, self.why, dict(self.targets), set(self._answered), self._told, known

    def put_back(self, before: Remembered) -> None:
        """Stand where we stood before a transaction that failed: an epoch that was not kept was not begun."""
        self.phase, self.why, self.targets, self._answered, self._told, known = before
        self._overridden, self._restored, self._has_asked, self.say_again, self.may_have_voted = known

    def own_head(self, tables: Tables, number: int = STREAM_PUBLIC) -> Head | None:
        """Return our latest own head of a stream, announced or not."""
        data = tables.items.in_slot(ItemKind.HEAD, self.stream.member_id + bytes([number]))
        if data is None:
            return None
        known = self._read.get(number)
        if known is None or known[0] != data:  # asked for with every word that is heard
            known = self._read[number] = data, heads.read(data)
        return known[1]

    def own_heads(self, tables: Tables) -> list[Head]:
        """Return our latest own head of each stream that we have begun."""
        found = (self.own_head(tables, number) for number in OWN_STREAMS)
        return [one for one in found if one is not None]

    def answered(self, tables: Tables, member_id: bytes, membership: Membership | None) -> None:
        """Note that a peer has told us what it knows of our stream; it may be safe to publish now."""
        self._answered.add(member_id)
        self.settle(tables, membership)

    def override(self, tables: Tables, membership: Membership | None) -> None:
        """The owner says: publish, although too few peers have answered or a later state cannot be had."""
        self._overridden = True
        if self.phase is Phase.BEHIND:
            self.phase, self.targets, self._restored = Phase.WAITING, {}, True
        self.settle(tables, membership)

    def needed(self, tables: Tables, membership: Membership | None) -> int:
        """Return how many of the members with a vote must have answered since the start."""
        return 0 if membership is None else min(NEEDED_ANSWERS, len(self._to_meet(tables, membership.roster.active)))

    @property
    def answers(self) -> int:
        """How many peers have answered since the start."""
        return len(self._answered)

    @property
    def is_latest(self) -> bool:
        """Whether nobody who has answered knows more of this member than is here: then its stock may be sold.

        To publish takes more answers. But a shop whose colleagues are on holiday shall not stop selling.
        """
        if self.phase is Phase.WAITING:
            return bool(self._answered) and not (self._restored or self._told)
        return self.phase is Phase.READY

    def has_heard_all(self, tables: Tables, tellers: Collection[bytes]) -> bool:
        """Whether each of a few tellers has told what it knows of this one. An owner's override does without them."""
        return not self._overridden or self._to_meet(tables, tellers) <= self._answered

    def _to_meet(self, tables: Tables, members: Collection[bytes]) -> set[bytes]:
        """Return the others among *members* whose nodes this one can meet.

        Two nodes of which neither says an address never meet: whoever dials out only waits for those that it can dial.
        """
        me = self.stream.member_id
        others = {one for one in members if one != me}
        if len(others) > 1:
            contacts = map(statements.read, (one.data for one in tables.items.on_topic(statements.CONTACT.encode())))
            unsaid = {one.member_id for one in contacts if not one.fields["endpoints"]}
            others -= unsaid if me in unsaid else set()
        return others

    def awaits_vote(self, membership: Membership) -> bool:
        """Whether the members must still vote for the key of this node: nobody believes before what it signs."""
        claim, identity = self.keys.claim, membership.identity_of(self.stream.member_id)
        return claim is not None and (identity is None or all(one.statement_id != claim for one in identity.log))

    def may_sign(self, tables: Tables, membership: Membership) -> bool:
        """Whether the others believe what this node signs now; halts where the co-op has another key on record.

        Whoever has changed the key, the member itself elsewhere, a vote or a thief: this node cannot speak any more.
        """
        identity = membership.identity_of(self.stream.member_id)
        if identity is None or self.awaits_vote(membership):
            return False
        if self._fits[0] is not identity:
            self._fits = identity, identity.current.key == public_key(self.keys.signing_seed)
        if identity.frozen:  # a vote may still decide for the key that we have
            return self._fits[1] and self.epoch(tables) <= identity.current.epoch
        if not self._fits[1] and self.phase is not Phase.HALTED:
            self.halt(tables, "the co-op has another key of this member on record; put the key file that has it here")
        return self._fits[1]

    def settle(self, tables: Tables, membership: Membership | None) -> None:
        """Move on to READY when nothing speaks against it any more."""
        if self.phase is not Phase.WAITING or membership is None:
            return
        if not membership.roster.is_member(self.stream.member_id) or self.awaits_vote(membership):
            return
        others = self._to_meet(tables, membership.roster.active)
        if not self._overridden and len(self._answered & others) < min(NEEDED_ANSWERS, len(others)):
            return
        if self._restored or self._believes(tables):
            self._ask_again(tables)
            self.may_have_voted = self._restored
            self._restored = False
        self._told = frozenset()
        self.phase, self.why = Phase.READY, ""

    def missed(self, tables: Tables, by: bytes, life: bytes = b"") -> None:
        """Something is not here that this store has had, says a member, or our own signature (*by* is our id then).
        *life* is the nonce by which a peer knows the store.
        """
        now_ms = self._world.now_ms()
        if by == self.stream.member_id:
            hearsay.prove(tables.meta, now_ms)
        self._told |= {by}
        if hearsay.counts(tables.meta, by, now_ms):
            hearsay.note(tables.meta, by, life)
        if self.phase is Phase.READY and self._believes(tables):
            if self._has_asked:
                hearsay.act(tables.meta, now_ms)  # it comes with what was asked for
            else:
                self._ask_again(tables)

    def _believes(self, tables: Tables) -> bool:
        """Whether to act on what others say: the word of one counts, or more than a third of them say so."""
        return bool(hearsay.doubters(tables.meta)) or 3 * len(self._told) > len(self._told | self._answered)

    def heard_own(self, tables: Tables, head: Head) -> None:
        """A verified head of an own stream comes in that we have not made: that of a restored backup, or of a twin."""
        number = head.stream.number
        own, marked = self.own_head(tables, number), self._marked.get(number)
        if own is not None and head.version < own.version:
            return
        if marked is not None and head.version < marked:
            return  # our own word of before: a later one fell when two changes of our key contradicted each other
        self._remember_target(head)
        if self.phase is Phase.READY:
            self.halt(tables, f"another node published for this member (instance {head.instance.hex()})")
        elif self.phase is Phase.WAITING:
            self.phase = Phase.BEHIND

    def halt(self, tables: Tables, why: str, twin: bytes | None = None) -> None:
        """Stop publishing until the owner decides, and remember the instance of a *twin*. Edits go on waiting."""
        if twin is not None:
            lives.remember(tables.meta, lives.TWINS, twin)
        self.phase, self.why = Phase.HALTED, why
        tables.meta.set("halted", why.encode())

    def takeover(self, tables: Tables, membership: Membership | None) -> None:
        """The owner says: this node is the one. Goes on at the next epoch, after taking back later words."""
        tables.meta.set("halted", None)
        # A new life of this node: what the other one said under the old instance is told apart from it.
        self.instance = self._world.random_bytes(8)
        lives.remember(tables.meta, lives.RUNS, self.instance)
        self._restored = self._overridden = True
        self.why = ""
        self.phase = Phase.BEHIND if self.targets else Phase.WAITING
        self.caught_up(tables, membership)  # the later states may have come while it was halted
        self.settle(tables, membership)

    def caught_up(self, tables: Tables, membership: Membership | None) -> None:
        """A state of an own stream has been taken back; go on after it, at the next epoch, if it was the last."""
        if self.phase is not Phase.BEHIND or not self.targets:
            return
        for target in self.targets.values():
            held = tables.catalogue.held(target.stream)
            if held is None or held.head is None or heads.read(held.head).version < target.version:
                return
        self.targets = {}
        self._restored = True
        hearsay.prove(tables.meta, self._world.now_ms())
        self._begin_store_anew(tables)  # the mark shows it from now on: a crash may come before enough have answered
        self.phase = Phase.WAITING
        self.settle(tables, membership)

    # ── publishing ────────────────────────────────────────────────────────────────────────────────

    def publish(self, tables: Tables, coop_id: bytes) -> list[Published]:
        """Lay everything that waits onto the own states and sign those that have changed.

        The caller has seen that the phase is READY, announces the heads after `mark_announced`, and feeds
        the read models.
        """
        fresh_epoch = tables.meta.get_int("own_epoch")
        drafts: dict[int, _Draft] = {}
        few = tables.pending.count() <= MAX_OPS
        for collection, changes in tables.pending.parts():
            number = records.stream_of(collection)
            if number not in drafts:
                drafts[number] = _Draft(tables.catalogue.open_stream(self.stream._replace(number=number)))
            draft = drafts[number]
            draft.held, now_changed = tables.catalogue.apply(draft.held, {collection: changes})
            for name, one in now_changed.items():
                draft.changed.setdefault(name, Changed()).add(one)
            if few:
                draft.ops.setdefault(collection, {}).update(changes)
        tables.pending.clear()
        for own in self.own_heads(tables):  # a new epoch begins in all of them
            if own.stream.number not in drafts and own.version.epoch < fresh_epoch:
                drafts[own.stream.number] = _Draft(tables.catalogue.open_stream(own.stream))
        published = []
        for number, draft in sorted(drafts.items()):
            before = self.own_head(tables, number)
            if before is None or before.version.epoch < fresh_epoch or draft.held.root != before.state_root:
                published.append(self._sign(tables, draft, before, coop_id))
        return published

    def mark_announced(self, tables: Tables, head: Head) -> None:
        """Write the high-water mark if it does not say so yet: from here on the head may leave."""
        number = head.stream.number
        if self._marked.get(number) == head.version:
            return
        nonce = tables.meta.get("store_nonce")
        assert nonce is not None
        latest = max(head.version, *self._marked.values()) if self._marked else head.version
        highwater.save(self._folder.high_water, HighWater(nonce, self.instance, latest))
        self._marked[number] = head.version

    def epoch(self, tables: Tables) -> int:
        """Return the epoch that own statements are signed with."""
        own_epoch = max((one.version.epoch for one in self.own_heads(tables)), default=0)
        return max(own_epoch, tables.meta.get_int("own_epoch"), self.keys.identity.current.epoch)

    # ── inside ────────────────────────────────────────────────────────────────────────────────────

    def _sign(self, tables: Tables, draft: _Draft, before: Head | None, coop_id: bytes) -> Published:
        held, now_us = draft.held, self._world.now_us()
        if before is not None and before.version.rev > now_us + MAX_AHEAD_MS * 1000:
            # Our clock had run ahead: peers would park what comes after. A new epoch starts the revs anew.
            self._next_epoch(tables)
        version = heads.next_version(None if before is None else before.version, self.epoch(tables), now_us)
        bodies = chunks.write_ops(draft.ops)
        summary = chunks.summarise_ops(bodies)
        bridges = (
            before is not None
            and before.version.epoch == version.epoch
            and 0 < summary.count <= MAX_OPS
            and summary.size <= MAX_OPS_BYTES
        )
        if not bridges:
            summary = OpsSummary(NO_HASH, 0, 0)
        since_rev = before.version.rev if bridges and before is not None else 0
        total = held.summaries.values()
        body = heads.body(
            stream=held.stream,
            version=version,
            instance=self.instance,
            prev=NO_HASH if before is None else before.head_id,
            state_root=held.root,
            record_count=sum(one.count for one in total),
            record_bytes=sum(one.size for one in total),
            since_rev=since_rev,
            ops_root=summary.root,
            ops_count=summary.count,
            ops_bytes=summary.size,
        )
        signed = signing.sign(heads.WHAT, coop_id, body, self.keys.signing_seed)
        head = heads.read(signed.to_bytes())
        if bridges:
            packed = encode([[name, deflate(raw)] for name, raw in sorted(bodies.items())])
            tables.catalogue.keep_ops(held, version.epoch, since_rev, version.rev, packed)
        tables.items.put(
            ItemKind.HEAD, head_slot(head), head.head_id, self.stream.member_id, signed.to_bytes(), self._world.now_ms()
        )
        seq = tables.catalogue.set_head(held, signed.to_bytes())
        # Before the commit: from then on readers give the head to whoever asks. A crash in between looks like
        # a restored database and costs an epoch, no more.
        self.mark_announced(tables, head)
        return Published(head, draft.changed, seq)

    def _begin_store_anew(self, tables: Tables) -> None:
        """Take a new nonce: peers' cursors into this store, and ours into theirs, belong to another life of it."""
        lives.remember(tables.meta, lives.STORES, tables.meta.get("store_nonce") or b"")
        tables.meta.set("store_nonce", self._world.random_bytes(8))
        tables.peers.forget_cursors()

    def _ask_again(self, tables: Tables) -> None:
        """Go on at the next epoch, hear all out from the beginning, and let them give us all letters again."""
        self._next_epoch(tables)
        self._begin_store_anew(tables)
        now_ms, since_ms = self._world.now_ms(), self._known_ms - RECALLED_BEFORE_MS
        if now_ms < tables.meta.get_int(RESTORED) + RECALLED_FOR_MS:  # some may not have heard the last call yet
            since_ms = min(since_ms, tables.meta.get_int(RECALL))
        # No two calls are for the same time, or the second would be taken for the first.
        tables.meta.set_int(RECALL, max(1, since_ms - int.from_bytes(self._world.random_bytes(2), "big")))
        tables.meta.set_int(RESTORED, now_ms)
        tables.meta.set_int(LIFE, self.epoch(tables))
        hearsay.act(tables.meta, now_ms)
        self._has_asked = self.say_again = True

    def _next_epoch(self, tables: Tables) -> None:
        tables.meta.set_int("own_epoch", self.epoch(tables) + 1)

    def _remember_target(self, head: Head) -> None:
        target = self.targets.get(head.stream.number)
        if target is None or head.version > target.version:
            self.targets[head.stream.number] = head
