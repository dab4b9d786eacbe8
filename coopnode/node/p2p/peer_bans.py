"""Temporary bans for peers that send gossip that no honest node would send.

Bans are local and held in memory. The first lasts an hour; each further one doubles, up to a day. The protocol package
defines what counts as proof of forgery. If a key rotation unknown to us could explain a bad signature, the peer is
first asked for the signed key changes (identity statements) that it knows.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from functools import partial

from msgspec import Struct

from coopnode.node.p2p.connection import NoResponseError, PeerConnection
from coopnode.node.p2p.host import IncomingItem, PeerHost
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.pipeline import IngestResult, IngestStatus
from coopnode.node.state.supervision import cancel_tasks
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements, versions
from coopnode.protocol.limits import MAX_ITEMS
from coopnode.protocol.p2p import misbehavior
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import BlocksRequest, BlocksResponse
from coopnode.protocol.p2p.misbehavior import PeerVerdict

log = logging.getLogger(__name__)
INITIAL_BAN_MS = 3_600_000
MAX_BAN_MS = 24 * INITIAL_BAN_MS
MAX_BANNED_PEERS = 1_000


class PeerBan(Struct):
    """A temporary ban of one member's node."""

    until_ms: int
    """Expiry on the monotonic clock."""
    duration_ms: int
    detail: str


class PeerBanList:
    """Tracks the peers that have sent forged gossip."""

    def __init__(self, host: PeerHost) -> None:
        self._host = host
        self._bans: dict[bytes, PeerBan] = {}
        self._investigating: set[PeerConnection] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    def check_results(
        self, connection: PeerConnection, items: Sequence[IncomingItem], results: Sequence[IngestResult]
    ) -> None:
        """Check the validation results of a peer's gossip for evidence of forgery."""
        for (kind, data), result in zip(items, results, strict=True):
            if result.status is not IngestStatus.REJECTED or result.reason is None:
                continue
            proving_reasons = misbehavior.IDENTITY_FAULTS if kind is ItemKind.IDENTITY else misbehavior.ENCODING_FAULTS
            if result.reason in proving_reasons:
                self.ban_peer(
                    connection, f"it sent {_KIND_LABELS[kind]} that no honest node would send: {result.detail}"
                )
                return
            if result.reason is RejectionReason.BAD_SIGNATURE and connection not in self._investigating:
                self._investigating.add(connection)  # one investigation at a time; other items are still rejected
                task = asyncio.create_task(
                    self._investigate_signature(connection, kind, data), name="investigate signature"
                )
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)

    def ban_peer(self, connection: PeerConnection, detail: str) -> None:
        """Close the connection and ban its peer."""
        connection.close(RejectionReason.FORGED, detail)
        if connection.peer is None:
            return
        now_ms = self._host.context.env.monotonic_ms()
        previous = self._bans.pop(connection.peer, None)
        if previous is not None and previous.until_ms > now_ms:
            self._bans[connection.peer] = previous  # already banned through a concurrent connection
            return
        duration_ms = INITIAL_BAN_MS if previous is None else min(2 * previous.duration_ms, MAX_BAN_MS)
        self._bans[connection.peer] = PeerBan(now_ms + duration_ms, duration_ms, detail)
        while len(self._bans) > MAX_BANNED_PEERS:
            del self._bans[next(iter(self._bans))]
        log.warning("Banning %s for %d minutes: %s", connection.peer.hex(), duration_ms // 60_000, detail)

    def get_active_bans(self) -> dict[bytes, PeerBan]:
        """Return the current bans by member ID."""
        now_ms = self._host.context.env.monotonic_ms()
        for member_id, ban in list(self._bans.items()):
            if ban.until_ms + MAX_BAN_MS <= now_ms:
                del self._bans[member_id]  # forget the ban a day after it expired
        return {member_id: ban for member_id, ban in self._bans.items() if ban.until_ms > now_ms}

    def require_not_banned(self, member_id: bytes) -> None:
        """Raise ProtocolError (forged) if the member is banned."""
        if member_id in self.get_active_bans():
            raise ProtocolError(RejectionReason.FORGED, "temporarily banned for sending forged items; try again later")

    async def stop(self) -> None:
        """Cancel the running checks of suspected forgeries."""
        await cancel_tasks(*self._tasks)

    # Signatures that do not match any known key

    async def _investigate_signature(self, connection: PeerConnection, kind: ItemKind, data: bytes) -> None:
        classify = partial(_classify_bad_signature, context=self._host.context, kind=kind, data=data)
        try:
            verdict = await self._host.read(classify, identities_fetched=False)
            if verdict is PeerVerdict.SUSPECT and versions.is_left_behind(self._host.context.require_state()):
                return  # A vote that this node cannot follow may have replaced the key.
            if verdict is PeerVerdict.SUSPECT and await self._fetch_identities(connection):
                [result] = await self._host.ingest_items([(kind, data)], None)
                if result.status is IngestStatus.REJECTED:
                    verdict = await self._host.read(classify, identities_fetched=True)
            if verdict is PeerVerdict.PROVED:
                self.ban_peer(connection, f"it sent {_KIND_LABELS[kind]} with a forged signature")
        except NoResponseError:
            connection.close(RejectionReason.TIMED_OUT, "the peer did not provide the signing key of an item")
        except ProtocolError as error:
            connection.close(error.reason, error.detail)
        finally:
            self._investigating.discard(connection)

    async def _fetch_identities(self, connection: PeerConnection) -> bool:
        """Fetch and import the signed key changes that a peer knows; return whether the list was complete."""
        slot = self._host.context.require_state().slot
        response = await connection.request(BlocksRequest(0, slot), BlocksResponse)
        await self._host.import_blocks(response.certificates, response.identities)
        return len(response.identities) < MAX_ITEMS


_KIND_LABELS = {ItemKind.HEAD: "a head", ItemKind.STATEMENT: "a statement", ItemKind.IDENTITY: "an identity statement"}


def _classify_bad_signature(
    tx: Transaction, context: NodeContext, kind: ItemKind, data: bytes, *, identities_fetched: bool
) -> PeerVerdict:
    coop_id = context.require_coop().coop_id
    signed: SignedObject
    if kind is ItemKind.HEAD:
        head = catalog_head.decode_head(data)
        signed = head.signed
        domain = catalog_head.HEAD_DOMAIN
        author = head.stream.member_id
        epoch = head.version.epoch
    else:
        statement = statements.decode_statement(data)
        if statement.kind == statements.APPLICATION:
            # An application carries its own invitation and identity, so the fault is ambiguous.
            return PeerVerdict.EXCUSED
        signed = statement.signed
        domain = statement.kind
        author = statement.member_id
        epoch = statement.epoch
    items = tx.gossip_items.list_by_kind(ItemKind.IDENTITY, author)
    key_changes = [identity.decode_identity_statement(item.data) for item in items]
    return misbehavior.classify_bad_signature(
        signed, domain, coop_id, epoch, key_changes, has_peer_log=identities_fetched
    )
