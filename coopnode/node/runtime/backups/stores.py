"""The places that keep a member's backups. They see only names and opaque bytes."""

from __future__ import annotations

import asyncio
import hashlib
import os
import re
import struct
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import Annotated, Protocol

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import mkdir_durably, write_durably
from coopnode.node.p2p.connection import NoResponseError, PeerConnection
from coopnode.node.p2p.messaging.addresses_and_relays import get_member_addresses
from coopnode.node.p2p.peer_client import BACKUPS_PATH, PeerClient, PeerRequestError, TunnelTarget
from coopnode.node.runtime.backups.status import NO_ANSWER
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol import backups
from coopnode.protocol.backups import LENGTH_BYTES, MAX_ENTRY_BYTES, NAME_PATTERN, BackupEntry
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.state import ASSOCIATE, CoopState
from coopnode.protocol.limits import MAX_IDENTITY_STATEMENTS
from coopnode.protocol.p2p.backup_messages import MAX_APPEND_BYTES, AppendOutcome, BackupRequest, BackupResponse

CHAIN_MS = 14 * DAY_MS
"""How long a snapshot is extended."""
RETENTION_MS = 14 * DAY_MS
"""How long a retired log is kept. With CHAIN_MS, it stays below the 30 days promised for erasure."""
CHUNK_BYTES = 240 * 1_024
MAX_LOGS = 2_000
"""Per owner and era."""
MAX_LISTING_BYTES = 1_000_000
MAX_CANDIDATES = 16
"""Among how many of the ranked members an owner chooses."""
MAX_SEARCHED_MEMBERS = 48
REQUEST_TIMEOUT_S = 20.0
HOLDER_VERSION = 2
APPEND_STATUSES = {AppendOutcome.STORED: 200, AppendOutcome.CONFLICT: 409, AppendOutcome.FULL: 507}
"""The HTTP status for each outcome."""
_CLAIM_FILE = "claimed"
_LOG_FILE = re.compile(rf"{NAME_PATTERN}\.log")
_RECEIPT = struct.Struct(">QQ")
"""The time of an append, and the size after it."""

LogName = Annotated[str, msgspec.Meta(pattern=f"^{NAME_PATTERN}$", max_length=33)]


class StoreError(Exception):
    """A store cannot be used now. The message is a short reason."""


class StoreRefusedError(StoreError):
    """A store has no room or has returned wrong data, so that waiting for it is pointless."""


class StoreNotFoundError(StoreError):
    """A holder has answered with status 404."""


class KeyRefusedError(StoreError):
    """A holder does not accept our proof of who we are."""


class StoredLog(Struct, frozen=True, array_like=True):
    """A log as its store describes it."""

    name: LogName
    size: Annotated[int, msgspec.Meta(ge=0, le=2**50)]
    created_ms: int
    is_complete: bool = True
    """Only release 0.3 reads this."""
    retired_ms: int = 0
    """When the retention period began; 0 if it has not."""


class HolderListing(Struct, frozen=True, array_like=True):
    """What a member holds for the requester, and who else may."""

    logs: Annotated[list[StoredLog], msgspec.Meta(max_length=2 * MAX_LOGS)]
    members: Annotated[list[tuple[bytes, list[str]]], msgspec.Meta(max_length=MAX_SEARCHED_MEMBERS)]
    version: int = 1
    takes_backups: bool = True
    """False for a hosted member."""
    identity_log: Annotated[list[bytes], msgspec.Meta(max_length=MAX_IDENTITY_STATEMENTS)] = []
    """The requester's key changes, without which a restore cannot tell who may have signed the logs."""


class BackupStore(Protocol):
    """Append-only storage for one member. Methods raise StoreError."""

    label: str
    takes_backups: bool
    """False once it has said that it keeps none."""
    expires_logs: bool
    """Whether it is known to delete every log after four weeks, as release 0.3 does."""

    async def list_logs(self, before_ms: int = 0) -> list[StoredLog]:
        """Return what is stored, or with *before_ms* what had arrived by then. A thief cannot backdate that."""

    async def read(self, name: str, offset: int, size: int) -> bytes:
        """Return up to *size* bytes, at most CHUNK_BYTES. Fewer mean that the log ends."""

    async def append(self, name: str, offset: int, data: bytes) -> None:
        """Add up to CHUNK_BYTES durably. *offset* must be the current size."""

    async def retire(self, names: Collection[str]) -> None:
        """Have exactly these logs deleted once they have been retired for RETENTION_MS. Call `list_logs` first."""


class LogDirectory:
    """A directory with each log, its description and the times of its appends. Methods block, and raise OSError."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def get_path(self, name: str) -> Path:
        """Return a log's file."""
        return self.path / f"{name}.log"

    def get_size(self, name: str) -> int:
        """Return a log's size in bytes, or 0 if there is none."""
        try:
            return self.get_path(name).stat().st_size
        except FileNotFoundError:
            return 0

    def get_sizes(self) -> dict[str, int]:
        """Return the size of every log. This is much faster than `list_logs`."""
        with suppress(FileNotFoundError), os.scandir(self.path) as files:
            logs = (file for file in files if _LOG_FILE.fullmatch(file.name))
            return {file.name.removesuffix(".log"): file.stat().st_size for file in logs}
        return {}

    def list_logs(self, before_ms: int = 0) -> list[StoredLog]:
        """See `BackupStore`. A log whose description is damaged is left out."""
        logs = []
        for file in sorted(self.path.glob("*.json")):
            with suppress(msgspec.DecodeError, FileNotFoundError):
                stored = msgspec.json.decode(file.read_bytes(), type=StoredLog)
                if before_ms:
                    size = _find_size_before(file.with_suffix(".times"), before_ms)
                else:
                    size = file.with_suffix(".log").stat().st_size
                logs.append(replace(stored, size=size))
        return logs

    def read(self, name: str, offset: int, size: int) -> bytes:
        """Return part of a log."""
        with self.get_path(name).open("rb") as file:
            return os.pread(file.fileno(), size, offset)

    def hash_prefix(self, name: str, size: int) -> bytes:
        """Return the SHA-256 of a log's first *size* bytes, or of all if it has fewer."""
        digest = hashlib.sha256()
        with self.get_path(name).open("rb") as file:
            while chunk := file.read(min(CHUNK_BYTES, size - file.tell())):
                digest.update(chunk)
        return digest.digest()

    def iter_entries(self, name: str, size: int) -> Iterator[BackupEntry]:
        """Yield the entries in a log's first *size* bytes. Raises ProtocolError at one that is damaged or cut off."""
        previous = None
        with self.get_path(name).open("rb") as file:
            while file.tell() < size:
                length = min(int.from_bytes(file.read(LENGTH_BYTES)), MAX_ENTRY_BYTES)
                entry = backups.decode_backup_entry(file.read(length))
                backups.check_successor(previous, entry)
                yield (previous := entry)

    def append(self, name: str, offset: int, data: bytes, now_ms: int) -> None:
        """Extend a log. Raises StoreError for a wrong offset."""
        is_described = (self.path / f"{name}.json").exists()
        size = self.get_size(name) if is_described else 0
        if offset != size:
            raise StoreError(f"it holds {size} bytes of this backup, not {offset}")
        if not offset:
            mkdir_durably(self.path, mode=0o700)
        with self.get_path(name).open("ab" if offset else "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        self.record_append(name, offset + len(data), now_ms, is_first=not offset)

    def record_append(self, name: str, size: int, now_ms: int, *, is_first: bool) -> None:
        """Note that a log has reached *size* bytes."""
        with (self.path / f"{name}.times").open("wb" if is_first else "ab") as file:
            file.write(_RECEIPT.pack(now_ms, size))
        if is_first:
            self._describe(StoredLog(name, 0, now_ms))

    def retire(self, is_retired: Callable[[StoredLog], bool], now_ms: int) -> None:
        """Begin the retention period of the chosen logs, unless it has begun, and end that of all others."""
        for stored in self.list_logs():
            retired_ms = (stored.retired_ms or now_ms) if is_retired(stored) else 0
            if retired_ms != stored.retired_ms:
                self._describe(replace(stored, retired_ms=retired_ms))

    def get_claimed_ms(self) -> int:
        """Return roughly when the owner last said which logs they need, or 0."""
        try:
            return int((self.path / _CLAIM_FILE).read_bytes())
        except (OSError, ValueError):
            return 0

    def claim(self, now_ms: int) -> None:
        """Note that the owner still looks after these logs."""
        if self.path.exists() and abs(now_ms - self.get_claimed_ms()) > DAY_MS:
            write_durably(self.path / _CLAIM_FILE, b"%d" % now_ms)

    def prune(self, now_ms: int) -> None:
        """Delete the logs whose retention has ended, and the directory once it is empty."""
        for stored in self.list_logs():
            if 0 < stored.retired_ms <= now_ms - RETENTION_MS:
                for suffix in ("times", "log", "json"):
                    (self.path / f"{stored.name}.{suffix}").unlink(missing_ok=True)
        with suppress(OSError):
            if not self.get_sizes():
                (self.path / _CLAIM_FILE).unlink(missing_ok=True)
            self.path.rmdir()

    def _describe(self, stored: StoredLog) -> None:
        write_durably(self.path / f"{stored.name}.json", msgspec.json.encode(stored))


def _find_size_before(path: Path, before_ms: int) -> int:
    """Return how much of a log had arrived before a time, according to its receipts in *path*."""
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return 0
    receipts = _RECEIPT.iter_unpack(data[: len(data) - len(data) % _RECEIPT.size])
    return max((size for time_ms, size in receipts if time_ms < before_ms), default=0)


class MemberStore:
    """A `BackupStore` on another member's node. *get_connection* returns any open gossip connection to it."""

    def __init__(
        self,
        client: PeerClient,
        targets: Sequence[TunnelTarget],
        label: str,
        get_connection: Callable[[], PeerConnection | None] = lambda: None,
    ) -> None:
        self.targets = list(targets)
        self.label = label
        self.takes_backups = True
        self.expires_logs = False
        self._client = client
        self._get_connection = get_connection
        self._version = 1

    async def fetch_listing(self, before_ms: int = 0) -> HolderListing:
        """Return what the member holds, and the addresses of the others who may. Raises StoreError."""
        try:
            body = await self._request(f"?before={before_ms}", max_bytes=MAX_LISTING_BYTES)
        except StoreNotFoundError as error:  # A seller node does not know this request.
            self.takes_backups = False
            raise StoreRefusedError("it does not keep backups") from error
        try:
            listing = msgspec.msgpack.decode(body, type=HolderListing)
        except (ValueError, RecursionError) as error:
            raise StoreRefusedError("it sent an invalid list of backups") from error
        self._version = listing.version
        self.takes_backups = listing.takes_backups
        self.expires_logs = listing.version < HOLDER_VERSION
        return listing

    async def list_logs(self, before_ms: int = 0) -> list[StoredLog]:
        """See `BackupStore`."""
        return (await self.fetch_listing(before_ms)).logs

    async def read(self, name: str, offset: int, size: int) -> bytes:
        """See `BackupStore`."""
        return await self._request(f"/{name}?offset={offset}&size={size}")

    async def hash_prefix(self, name: str, size: int) -> bytes | None:
        """Return the SHA-256 of a log's first *size* bytes, or None if the member runs 0.3. Raises StoreError."""
        return await self._request(f"/{name}/hash?size={size}") if self._version >= HOLDER_VERSION else None

    async def append(self, name: str, offset: int, data: bytes) -> None:
        """See `BackupStore`. Small appends use the open connection, which saves a tunnel's handshake."""
        connection = self._get_connection()
        if connection is None or self._version < HOLDER_VERSION or len(data) > MAX_APPEND_BYTES:
            await self._request(f"/{name}?offset={offset}", data)
            return
        try:
            response = await connection.request(BackupRequest(0, name, offset, data), BackupResponse)
        except NoResponseError as error:
            raise StoreError(NO_ANSWER) from error
        _check_status(APPEND_STATUSES[AppendOutcome(response.outcome)])

    async def retire(self, names: Collection[str]) -> None:
        """See `BackupStore`."""
        if self._version >= HOLDER_VERSION:
            await self._request("", msgspec.msgpack.encode(sorted(names)))

    async def _request(self, suffix: str, body: bytes | None = None, max_bytes: int = CHUNK_BYTES) -> bytes:
        for target in list(self.targets):
            path = BACKUPS_PATH + suffix
            send = partial(self._client.request, target, path, body, max_bytes=max_bytes, timeout_s=REQUEST_TIMEOUT_S)
            try:
                async with asyncio.timeout(REQUEST_TIMEOUT_S):
                    while (response := await send()).status == 429:  # noqa: ASYNC110  # a rate limit
                        await asyncio.sleep(2)
            except (PeerRequestError, TimeoutError):
                self.targets.sort(key=target.__eq__)  # so that it is tried last
                continue
            _check_status(response.status)
            return response.body
        raise StoreError(NO_ANSWER)


def _check_status(status: int) -> None:
    if status == APPEND_STATUSES[AppendOutcome.FULL]:
        raise StoreRefusedError("it has no room for this backup")
    if status == 403:
        raise KeyRefusedError("it does not accept this key, or has yet to upgrade from 0.3")
    if status == 404:
        raise StoreNotFoundError("it lacks a backup that it has listed")
    if status != 200:
        raise StoreError(f"it answered with status {status}")


def rank_members(state: CoopState, owner_id: bytes) -> list[bytes]:
    """Return the other members in an order that is the same on every node. See protocol/spec/backups.md §4.

    A random order spreads the load, but a newcomer can choose an ID that comes first in it. So every other place goes
    to the members who were there before.
    """
    owner_since_ms = state.members[owner_id].since_ms if owner_id in state.members else 0

    def get_seniority(member_id: bytes) -> tuple[bool, int]:
        member = state.members[member_id]
        return member.status == ASSOCIATE, max(member.since_ms, owner_since_ms)

    shuffled = sorted(
        set(state.current) - {owner_id}, key=lambda member_id: hashlib.sha256(owner_id + member_id).digest()
    )
    pairs = zip(sorted(shuffled, key=get_seniority), shuffled, strict=True)
    return sorted(dict.fromkeys(chain.from_iterable(pairs)), key=state.is_vouched_for, reverse=True)


def rank_holders(tx: Transaction, state: CoopState, owner_id: bytes, limit: int) -> dict[bytes, list[PeerAddressRow]]:
    """Return the first of the ranked members who have an address."""
    ranked = rank_members(state, owner_id)
    addressed = ((member_id, get_member_addresses(tx, member_id)) for member_id in ranked)
    return dict(islice((entry for entry in addressed if entry[1]), limit))


def get_signers(identity: MemberIdentity, name: str) -> set[bytes]:
    """Return the member's keys that may sign the log with this name."""
    epoch = backups.get_epoch(name)
    return {entry.key for entry in identity.branches if entry.epoch == epoch}


async def fetch_entries(
    store: BackupStore, stored: StoredLog, offset: int, identity: MemberIdentity | None, chunk_count: int = 2
) -> list[BackupEntry]:
    """Return the entries that lie within a few chunks from *offset*, up to any that is invalid.

    Two chunks hold at least one entry, so the list is empty only if the log ends first. With *identity*, the entries
    must bear the key that the name gives.

    Raises:
        StoreError: The store has failed, or has less than it has listed.
        ProtocolError: The first entry is damaged or forged.
    """
    data = bytearray()
    end = min(stored.size, offset + chunk_count * CHUNK_BYTES)
    for start in range(offset, end, CHUNK_BYTES):
        size = min(CHUNK_BYTES, end - start)
        data += await store.read(stored.name, start, size)
        if offset + len(data) != start + size:
            raise StoreError("it has less than it has listed")
    signers = None if identity is None else get_signers(identity, stored.name)
    entries: list[BackupEntry] = []
    try:
        while len(data) >= (length := LENGTH_BYTES + min(int.from_bytes(data[:LENGTH_BYTES]), MAX_ENTRY_BYTES)):
            entry = backups.decode_backup_entry(bytes(data[LENGTH_BYTES:length]))
            is_in_place = entry.position.log == stored.name and entry.position.offset == offset
            if not is_in_place or (signers is not None and entry.signer not in signers):
                raise ProtocolError(RejectionReason.BAD_SIGNATURE, "the entry is not from this member's backup")
            entries.append(entry)
            offset += length
            del data[:length]
    except ProtocolError:
        if not entries:
            raise
    return entries


def list_own_locations(config: NodeConfig) -> list[str]:
    """Return the operator's directory and S3 URL. A tenant has none: they would reach into its host's machine."""
    return [] if config.hosted_by else list(filter(None, (config.backup_directory, config.backup_s3_url)))
