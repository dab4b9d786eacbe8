"""The places that keep a member's backups. They see only names and opaque bytes."""

from __future__ import annotations

import asyncio
import hashlib
import os
import struct
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Annotated, Protocol

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import mkdir_durably, write_durably
from coopnode.p2p.messaging.addresses_and_relays import get_member_addresses
from coopnode.p2p.peer_client import BACKUPS_PATH, PeerClient, PeerRequestError, TunnelTarget
from coopnode.protocol.backups import (
    LENGTH_BYTES,
    MAX_ENTRY_BYTES,
    NAME_PATTERN,
    BackupEntry,
    decode_backup_entry,
    parse_name,
)
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import EPOCHS_PER_ERA
from coopnode.storage import Transaction
from coopnode.storage.tables.peers import PeerAddressRow

GENERATION_MS = RETENTION_MS = 14 * DAY_MS
"""How long a generation is extended, and then kept. Together they stay below the 30 days promised for erasure."""
CHUNK_BYTES = 240 * 1_024
MAX_GENERATIONS = 100
MAX_SEARCHED_MEMBERS = 48
REQUEST_TIMEOUT_S = 20.0
_CLAIM_FILE = "claimed"
_RECEIPT = struct.Struct(">QQ")
"""The time of an append, and the size after it."""

GenerationName = Annotated[str, msgspec.Meta(pattern=f"^{NAME_PATTERN}$", max_length=33)]


class StoreError(Exception):
    """A store cannot be used now. The message is a short reason."""


class StoreRefusedError(StoreError):
    """A store has no room or has returned wrong data, so that waiting for it is pointless."""


class StoredGeneration(Struct, frozen=True, array_like=True):
    """A generation as its store describes it."""

    name: GenerationName
    size: Annotated[int, msgspec.Meta(ge=0, le=2**50)]
    created_ms: int
    is_complete: bool = False
    """Whether it has once caught up with its owner."""
    retired_ms: int = 0
    """When the retention period began; 0 if it has not."""


class HolderListing(Struct, frozen=True, array_like=True):
    """What a member holds for the requester, and who else may."""

    generations: Annotated[list[StoredGeneration], msgspec.Meta(max_length=2 * MAX_GENERATIONS)]
    members: Annotated[list[tuple[bytes, list[str]]], msgspec.Meta(max_length=MAX_SEARCHED_MEMBERS)]


class BackupStore(Protocol):
    """Append-only storage for one member. Methods raise StoreError."""

    label: str

    async def list_generations(self, before_ms: int = 0) -> list[StoredGeneration]:
        """Return what is stored, or with *before_ms* what had arrived by then. A thief cannot backdate that."""

    async def read(self, name: str, offset: int, size: int) -> bytes:
        """Return up to *size* bytes, at most CHUNK_BYTES. Fewer mean that the generation ends."""

    async def append(self, name: str, offset: int, data: bytes, *, is_complete: bool) -> None:
        """Add up to CHUNK_BYTES durably. *offset* must be the current size."""

    async def prune(self, kept: Collection[str] = ()) -> None:
        """Delete the generations whose retention has ended, but none of those named in *kept*."""


class GenerationDirectory:
    """A directory with three files per generation. Methods block, and raise OSError."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def list_generations(self, before_ms: int = 0) -> list[StoredGeneration]:
        """Return the generations, skipping any whose description is damaged."""
        generations = []
        for file in sorted(self.path.glob("*.json")):
            with suppress(msgspec.DecodeError, FileNotFoundError):
                stored = msgspec.json.decode(file.read_bytes(), type=StoredGeneration)
                size = file.with_suffix(".log").stat().st_size
                if before_ms:
                    data = file.with_suffix(".times").read_bytes()
                    receipts = _RECEIPT.iter_unpack(data[: len(data) - len(data) % _RECEIPT.size])
                    size = max((end for time_ms, end in receipts if time_ms < before_ms), default=0)
                generations.append(replace(stored, size=size))
        return generations

    def read(self, name: str, offset: int, size: int) -> bytes:
        """Return part of a generation."""
        with (self.path / f"{name}.log").open("rb") as file:
            return os.pread(file.fileno(), size, offset)

    def append(self, name: str, offset: int, data: bytes, now_ms: int, *, is_complete: bool) -> None:
        """Extend a generation. Once it is complete, earlier ones retire. Raises StoreError for a wrong offset."""
        others = {stored.name: stored for stored in self.list_generations()}
        created_ms = max([now_ms, *(other.created_ms + 1 for other in others.values())])
        stored = others.pop(name, StoredGeneration(name, 0, created_ms))
        if offset != stored.size:
            raise StoreError(f"it holds {stored.size} bytes of this backup, not {offset}")
        if not offset:
            mkdir_durably(self.path, mode=0o700)
        with (self.path / f"{name}.log").open("ab" if offset else "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        with (self.path / f"{name}.times").open("ab") as file:
            file.write(_RECEIPT.pack(now_ms, offset + len(data)))
        if not offset or (is_complete and not stored.is_complete):
            self._describe(replace(stored, is_complete=is_complete))
            if is_complete:
                self.retire(stored.created_ms, now_ms)

    def retire(self, created_before_ms: int, now_ms: int) -> None:
        """Begin the retention period of the generations that were created before a time."""
        for stored in self.list_generations():
            if stored.created_ms < created_before_ms and not stored.retired_ms:
                self._describe(replace(stored, retired_ms=now_ms))

    def get_claimed_ms(self) -> int:
        """Return roughly when the owner last asked for these generations, or 0."""
        try:
            return int((self.path / _CLAIM_FILE).read_bytes())
        except (OSError, ValueError):
            return 0

    def claim(self, now_ms: int, kept: Collection[str]) -> None:
        """Note that the owner still relies on the generations in *kept*, and on those that no later one replaces."""
        generations = self.list_generations()
        latest_ms = max((stored.created_ms for stored in generations if stored.is_complete), default=0)
        for stored in generations:
            if stored.retired_ms and (stored.created_ms >= latest_ms or stored.name in kept):
                self._describe(replace(stored, retired_ms=0))
        if generations and abs(now_ms - self.get_claimed_ms()) > DAY_MS:
            write_durably(self.path / _CLAIM_FILE, b"%d" % now_ms)

    def prune(self, now_ms: int) -> None:
        """Delete the generations whose retention has ended, and the directory once it is empty."""
        for stored in self.list_generations():
            if 0 < stored.retired_ms <= now_ms - RETENTION_MS:
                for suffix in ("times", "log", "json"):
                    (self.path / f"{stored.name}.{suffix}").unlink(missing_ok=True)
        with suppress(OSError):
            if not self.list_generations():
                (self.path / _CLAIM_FILE).unlink(missing_ok=True)
            self.path.rmdir()

    def _describe(self, stored: StoredGeneration) -> None:
        write_durably(self.path / f"{stored.name}.json", msgspec.json.encode(stored))


class MemberStore:
    """A `BackupStore` on another member's node."""

    def __init__(self, client: PeerClient, targets: Sequence[TunnelTarget], label: str) -> None:
        self._client, self.targets, self.label = client, list(targets), label

    async def fetch_listing(self, before_ms: int = 0) -> HolderListing:
        """Return what the member holds, and the addresses of the others who may. Raises StoreError."""
        try:
            return msgspec.msgpack.decode(await self._request(f"?before={before_ms}"), type=HolderListing)
        except (ValueError, RecursionError) as error:
            raise StoreRefusedError("it sent an invalid list of backups") from error

    async def list_generations(self, before_ms: int = 0) -> list[StoredGeneration]:
        """See `BackupStore`."""
        return (await self.fetch_listing(before_ms)).generations

    async def read(self, name: str, offset: int, size: int) -> bytes:
        """See `BackupStore`."""
        return await self._request(f"/{name}?offset={offset}&size={size}")

    async def append(self, name: str, offset: int, data: bytes, *, is_complete: bool) -> None:
        """See `BackupStore`."""
        await self._request(f"/{name}?offset={offset}&complete={is_complete:d}", data)

    async def prune(self, kept: Collection[str] = ()) -> None:
        """Only the holder deletes, so just tell it what to keep."""
        if kept:
            await self._request(f"?before=0&keep={','.join(sorted(kept))}")

    async def _request(self, suffix: str, body: bytes | None = None) -> bytes:
        for target in list(self.targets):
            send = partial(
                self._client.request,
                target,
                BACKUPS_PATH + suffix,
                body,
                max_bytes=CHUNK_BYTES,
                timeout_s=REQUEST_TIMEOUT_S,
            )
            try:
                async with asyncio.timeout(REQUEST_TIMEOUT_S):
                    while (response := await send()).status == 429:  # noqa: ASYNC110  # a rate limit
                        await asyncio.sleep(2)
            except (PeerRequestError, TimeoutError):
                self.targets.append(self.targets.pop(0))
                continue
            if response.status == 507:
                raise StoreRefusedError("it has no room for this backup")
            if response.status != 200:
                raise StoreError(
                    "it does not accept this key"
                    if response.status == 403
                    else f"it answered with status {response.status}"
                )
            return response.body
        raise StoreError("it does not answer")


def get_era(name: str) -> int:
    """Return the era of the key that signed a generation."""
    return parse_name(name)[0] // EPOCHS_PER_ERA


def rank_holders(tx: Transaction, state: CoopState, owner_id: bytes, limit: int) -> dict[bytes, list[PeerAddressRow]]:
    """Return the first members with an address, in an order that is random but the same on every node."""
    ranked = sorted(
        set(state.current) - {owner_id}, key=lambda member_id: hashlib.sha256(owner_id + member_id).digest()
    )
    addressed = ((member_id, get_member_addresses(tx, member_id)) for member_id in ranked)
    return dict(islice((entry for entry in addressed if entry[1]), limit))


async def read_range(store: BackupStore, name: str, offset: int, end: int) -> AsyncIterator[bytes]:
    """Yield the bytes from *offset* to *end*, or as many as the store has. Raises StoreError."""
    for start in range(offset, end, CHUNK_BYTES):
        yield (data := await store.read(name, start, min(CHUNK_BYTES, end - start)))
        if len(data) < CHUNK_BYTES:
            return


async def iter_entries(
    store: BackupStore, stored: StoredGeneration, offset: int, identity: MemberIdentity | None
) -> AsyncGenerator[BackupEntry]:
    """Yield a generation's entries from *offset*. With *identity*, they must bear the key that the name gives.

    Raises StoreError, or ProtocolError at an entry that is damaged or forged.
    """
    epoch, buffer = parse_name(stored.name)[0], bytearray()
    signers = None if identity is None else {entry.key for entry in identity.branches if entry.epoch == epoch}
    async for data in read_range(store, stored.name, offset, stored.size):
        buffer += data
        while len(buffer) >= (end := LENGTH_BYTES + min(int.from_bytes(buffer[:LENGTH_BYTES]), MAX_ENTRY_BYTES)):
            entry = decode_backup_entry(bytes(buffer[LENGTH_BYTES:end]))
            if entry.generation != stored.name or (signers is not None and entry.signer not in signers):
                raise ProtocolError(RejectionReason.BAD_SIGNATURE, "the entry is not from this member's backup")
            del buffer[:end]
            yield entry


def list_own_locations(config: NodeConfig) -> list[str]:
    """Return the operator's directory and S3 URL. A tenant has none: they would reach into its host's machine."""
    return [] if config.hosted_by else list(filter(None, (config.backup_directory, config.backup_s3_url)))
