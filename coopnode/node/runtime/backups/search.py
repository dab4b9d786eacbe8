"""Finds the members who hold a backup: by asking those who can be reached, or by waiting for them to dial us."""

from __future__ import annotations

import asyncio
import logging
import tempfile
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing, closing, contextmanager, suppress
from functools import cache, partial
from pathlib import Path

from msgspec.structs import replace

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.p2p import join
from coopnode.node.p2p.dialer import MAX_BACKOFF_MS
from coopnode.node.p2p.peer_client import (
    BACKUPS_PATH,
    AnyListener,
    ForeignListenerError,
    PeerClient,
    PeerRequestError,
    TunnelTarget,
)
from coopnode.node.runtime.backups.download import LogDownloader, LogSource
from coopnode.node.runtime.backups.rendezvous import ChannelOffer, HolderRendezvous
from coopnode.node.runtime.backups.stores import (
    CHUNK_BYTES,
    MAX_CANDIDATES,
    MAX_SEARCHED_MEMBERS,
    HolderListing,
    KeyRefusedError,
    MemberStore,
    StoredLog,
    StoreError,
    rank_holders,
    rank_members,
)
from coopnode.node.state import keystore, local_coop_state
from coopnode.node.state.context import NodeContext
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.state.local_coop_state import LocalCoopView, get_recorded_identity_id
from coopnode.node.state.supervision import cancel_tasks
from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.crypto.identity import (
    IdentityStatement,
    MemberIdentity,
    decode_identity_statement,
    resolve_identity,
)
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_ENDPOINTS
from coopnode.protocol.p2p import tunnel

log = logging.getLogger(__name__)
WAIT_S = MAX_BACKOFF_MS // 1_000 + 15
"""How long to wait for holders. Every running node dials its fellow members at least once in that time."""
DEADLINE_S = 20.0
"""How long the members have to say what they hold."""
_POLL_INTERVAL_S = 0.25
_REFERRAL_DEPTH = 2
_IS_FINAL_QUESTION = Message(
    "Members who still run coopnode 0.3 hand over a backup only in a way that can end your old keys at once. Is your "
    "old node out of use for good? If not, they are left out"
)


class HolderSearch:
    """Finds out what the members hold. Only our own keys vouch for what they send.

    Args:
        identity: The owner of the backup. The search adds the key changes that the members know.
        before_ms: Unless it is 0, what arrived later is left out.
    """

    def __init__(self, identity: MemberIdentity, before_ms: int) -> None:
        self.identity = identity
        self.coop_id = b""
        self.owner_name = ""
        self.answered: set[bytes] = set()
        self.awaited: dict[bytes, str] = {}
        """The names of the members who may hold a copy, by ID."""
        self._before_ms = before_ms
        self._listings: list[tuple[MemberStore, list[StoredLog], bytes]] = []
        self._connection: tuple[PeerClient, LocalCoopView] | None = None
        self._tried_urls: set[str] = set()
        self._answered_urls: set[str] = set()
        self._failures: dict[bytes, StoreError] = {}

    async def ask(self, client: PeerClient, coop: LocalCoopView, addresses: Iterable[PeerAddressRow]) -> None:
        """Ask at all *addresses* at once, and then everyone whom they name. *client* must stay open for reading."""
        self._connection = client, coop
        self.coop_id = coop.coop_id
        self.owner_name = _get_name(coop, self.identity.member_id)
        # By the roster, because a member who is asked may leave the others out.
        self.awaited |= name_holders(coop, self.identity.member_id)
        await self._ask_within_deadline(addresses)

    async def _ask_within_deadline(self, addresses: Iterable[PeerAddressRow]) -> None:
        """Ask at the addresses, unless their members have answered."""
        if self._connection is None:
            return
        try:
            async with asyncio.timeout(DEADLINE_S):
                await self._ask_all(*self._connection, addresses, _REFERRAL_DEPTH)
        except TimeoutError:
            self._tried_urls &= self._answered_urls  # A member may have named an address just before the deadline.

    async def ask_holders_in_backup(self, holders: Mapping[bytes, str], addresses: Sequence[PeerAddressRow]) -> None:
        """Go on with the *holders* whom the backup names. The member who was asked may have shown an old roster."""
        known = self._connection[1].state.members if self._connection else {}
        newer = [member_id for member_id in holders if member_id not in known]
        if not self.answered >= self.awaited.keys() | holders.keys():
            await self._ask_within_deadline(addresses)
        reached = {address.member_id for address in addresses if address.url in self._answered_urls}
        self.awaited |= {member_id: holders[member_id] for member_id in newer if member_id not in reached}

    def add_sources(self, downloader: LogDownloader) -> None:
        """Give the downloader the members who have answered since the last call."""
        downloader.sources += (LogSource(store, logs, self.identity, party) for store, logs, party in self._listings)
        self._listings = []

    def report_silent(self, downloader: LogDownloader) -> None:
        """Tell the downloader who has not answered."""
        for member_id, name in self.awaited.items():
            if member_id not in self.answered:
                downloader.report(name, self._failures.get(member_id, "it does not answer"))

    def add_key_changes(self, coop: LocalCoopView, statements: Iterable[IdentityStatement]) -> None:
        """Extend `identity`, since the member who supplied the roster may be behind, or may hide the later keys."""
        member_id = self.identity.member_id
        known = (*self.identity.log, *self.identity.branches, *statements)
        self.identity = resolve_identity(known, member_id, get_recorded_identity_id(coop.state, member_id))

    async def _ask_all(
        self, client: PeerClient, coop: LocalCoopView, addresses: Iterable[PeerAddressRow], depth: int
    ) -> None:
        requests = []
        for address in addresses:
            if address.url not in self._tried_urls and address.member_id not in self.answered - {b""}:
                self._tried_urls.add(address.url)
                requests.append(self._ask_one(client, coop, address, depth))
        await asyncio.gather(*requests)

    async def _ask_one(self, client: PeerClient, coop: LocalCoopView, address: PeerAddressRow, depth: int) -> None:
        try:  # The source of the address may have lied about whose it is.
            holder_id = (await client.identify(address)).member_id
        except ForeignListenerError:  # A member whom our copy of the roster does not know yet may have a backup too.
            holder_id = b""
        except PeerRequestError:
            return
        name = _get_name(coop, holder_id) if holder_id else address.url
        store = MemberStore(client, [TunnelTarget(address, coop.coop_id, holder_id or AnyListener.UNVERIFIED)], name)
        if holder_id and holder_id != self.identity.member_id:
            self.awaited[holder_id] = name
        try:
            listing = await self._fetch_listing(client, store, holder_id)
        except StoreError as error:
            self._failures[holder_id] = error
            return
        if holder_id and holder_id in self.answered:
            return
        self.answered.add(holder_id)
        self._answered_urls.add(address.url)
        if holder_id:
            with suppress(ProtocolError):
                self.add_key_changes(coop, map(decode_identity_statement, listing.identity_log))
        self._listings.append((store, listing.logs, holder_id))
        if depth:
            named = (
                PeerAddressRow(url, member_id, "contact", 0)
                for member_id, urls in listing.members
                for url in urls[:MAX_ENDPOINTS]
            )
            await self._ask_all(client, coop, named, depth - 1)

    async def _fetch_listing(self, client: PeerClient, store: MemberStore, holder_id: bytes) -> HolderListing:
        try:
            return await store.fetch_listing(self._before_ms)
        except KeyRefusedError:
            if not (isinstance(client, SheetClient) and client.allow_old_holder(holder_id)):
                raise
        return await store.fetch_listing(self._before_ms)


class SheetClient(PeerClient):
    """Reads the backup of the member *identity* with nothing but the recovery key *seed*.

    With *is_trial*, the member's node may still be running, and is never put at risk.
    """

    def __init__(
        self, visitor: NodeContext, own_url: str, identity: MemberIdentity, seed: bytes, *, is_trial: bool = False
    ) -> None:
        super().__init__(visitor, own_url)
        self._is_trial = is_trial
        self._identity = identity
        self._seed = seed
        no_keys = MemberKeys(b"", b"", ())
        self._temporary_keys = keystore.recover_keys(no_keys, identity, visitor.env.random_bytes, seed, None)
        self._old_holders: set[bytes] = set()

    def allow_old_holder(self, holder_id: bytes) -> bool:
        """Speak to a member as release 0.3 expects, and return True, unless that is an avoidable risk.

        It accepts only a key change, with which any holder could shut out a shop that is still running. A holder can
        pretend to be old, so the co-op's rules decide. See protocol/spec/backups.md section 5.
        """
        if self._is_trial or not holder_id or self._context.require_state().rules_version > 1:
            return False
        self._old_holders.add(holder_id)
        return True

    def sign_proof(self, target: TunnelTarget, handshake_hash: bytes) -> bytes:
        """See `PeerClient`."""
        if target.listener in self._old_holders:
            keys = self._temporary_keys
            return tunnel.sign_dialer_proof(keys.identity, keys.signing_seed, target.coop_id, handshake_hash)
        return tunnel.sign_recovery_proof(self._identity.member_id, self._seed, target.coop_id, handshake_hash)


class SheetSearch:
    """Looks for the backup of the recovery key *seed*.

    Args:
        scratch: A directory for temporary data.
        resources: Keeps the connections to the holders open.
        confirm: See `HolderRendezvous`.
    """

    def __init__(
        self,
        seed: bytes,
        before_ms: int,
        scratch: Path,
        env: Environment,
        resources: AsyncExitStack,
        confirm: Callable[[Message], bool] = lambda _: True,
    ) -> None:
        self._is_final = cache(partial(confirm, _IS_FINAL_QUESTION))
        self.addresses: list[PeerAddressRow] = []
        """The address from the operator at which a member has answered, if any."""
        self._seed = seed
        self._before_ms = before_ms
        self._scratch = scratch
        self._env = env
        self._resources = resources
        self._searches: dict[tuple[bytes, bytes], HolderSearch] = {}
        """By co-op ID and member ID, since anyone can dial us and claim a co-op of their own making."""
        self._mismatch: NodeError | None = None

    async def find_owners(self, source: str, rendezvous: HolderRendezvous | None) -> list[HolderSearch]:
        """Return a finished search for each member who announces the recovery key. Several mean an impostor.

        *source* is an invitation or an address. If it is empty or no member answers there, it is taken to be our own,
        and the members are awaited at *rendezvous*. Raises NodeError if none comes, or if the recovery key is nobody's.
        """
        own_urls = [address.url for address in join.parse_addresses(source)] if source else []
        context = self._resources.enter_context(_open_visitor(self._scratch, self._env))
        self.addresses = await join.fetch_roster(context, source) if source else []
        if self.addresses:
            identities = _find_identities(context, self._seed)
            url = self.addresses[0].url
            return [await self._ask(context, identity, self.addresses, url) for identity in identities]
        return [] if rendezvous is None else await self._wait_for_holders(own_urls, rendezvous)

    async def ask_known_members(
        self, coop_id: bytes, member_id: bytes, addresses: Sequence[PeerAddressRow], own_url: str
    ) -> HolderSearch | None:
        """Search at the *addresses* from an old database. Return None if nobody there knows this recovery key.

        The shop's *own_url* decides which kinds of address may be dialed.
        """
        prober = self._resources.enter_context(_open_visitor(self._scratch, self._env, own_url))
        async with aclosing(_iter_answering(prober, coop_id, addresses)) as answering:
            async for address in answering:  # The first to answer may have a roster from before this sheet.
                context = self._resources.enter_context(_open_visitor(self._scratch, self._env, own_url))
                try:
                    await asyncio.wait_for(join.import_roster(context, address, coop_id), DEADLINE_S)
                    identities = _find_identities(context, self._seed)
                except (PeerRequestError, ProtocolError, TimeoutError, InvalidInputError):
                    continue
                for identity in identities:
                    if identity.member_id == member_id:
                        return await self._ask(context, identity, addresses, own_url)
        return None

    async def _ask(
        self, visitor: NodeContext, identity: MemberIdentity, addresses: Sequence[PeerAddressRow], own_url: str
    ) -> HolderSearch:
        search = HolderSearch(identity, self._before_ms)
        client = await self._resources.enter_async_context(self._create_client(visitor, identity, own_url))
        await search.ask(client, visitor.require_coop(), addresses)
        return search

    def _create_client(self, visitor: NodeContext, identity: MemberIdentity, own_url: str) -> SheetClient:
        is_trial = visitor.require_state().rules_version == 1 and not self._is_final()
        return SheetClient(visitor, own_url, identity, self._seed, is_trial=is_trial)

    async def _wait_for_holders(self, own_urls: Sequence[str], rendezvous: HolderRendezvous) -> list[HolderSearch]:
        """Wait for the whole period. Otherwise an impostor with a false roster could win by dialing first."""
        own_url = own_urls[0] if own_urls else ""
        ports = await self._resources.enter_async_context(rendezvous.listen(own_urls))
        rendezvous.report_progress(
            Message(
                "Waiting {seconds} seconds on port {ports} for members to connect to your old address.",
                seconds=WAIT_S,
                ports=", ".join(map(str, ports)),
            )
        )
        deadline_ms = self._env.monotonic_ms() + WAIT_S * 1_000
        while self._env.monotonic_ms() < deadline_ms:
            with suppress(TimeoutError):
                offer = await asyncio.wait_for(rendezvous.offers.get(), _POLL_INTERVAL_S)
                task = asyncio.create_task(self._follow_offer(offer, own_url, rendezvous))
                self._resources.push_async_callback(cancel_tasks, task)
        if not self._searches:
            raise self._mismatch or NodeError(
                "No member's node answered there, and none connected to this machine. Nothing was changed. Try another "
                "member's address, or ask a member to export your backup to a file."
            )
        return list(self._searches.values())

    async def _follow_offer(self, offer: ChannelOffer, own_url: str, rendezvous: HolderRendezvous) -> None:
        """Ask a node that has dialed us, and keep its connection for reading until canceled."""
        async with AsyncExitStack() as resources:
            try:
                context = resources.enter_context(_open_visitor(self._scratch, self._env))
                await join.import_roster(context, offer.address, offer.coop_id)
                identities = _find_identities(context, self._seed)
                # Before we prove who we are, so that a stranger learns nothing.
                async with PeerClient(context) as client:
                    holder_id = (await client.identify(offer.address)).member_id
            except InvalidInputError as error:
                self._mismatch = error
                rendezvous.report_progress(Message("A node has connected that does not know this recovery key."))
                return
            except (PeerRequestError, ProtocolError, NodeError) as error:
                log.debug("Ignoring a node that dialed us: %s", error)
                return
            coop = context.require_coop()
            for identity in identities:
                search = self._get_search(coop, identity)
                client = await resources.enter_async_context(self._create_client(context, identity, own_url))
                rendezvous.report_progress(Message("{name} has connected.", name=_get_name(coop, holder_id)))
                await search.ask(client, coop, [offer.address])
            await asyncio.Future()

    def _get_search(self, coop: LocalCoopView, identity: MemberIdentity) -> HolderSearch:
        key = coop.coop_id, identity.member_id
        if key not in self._searches:
            self._searches[key] = HolderSearch(identity, self._before_ms)
        search = self._searches[key]
        search.add_key_changes(coop, identity.branches)
        for member_id in set(coop.state.current) - {identity.member_id}:
            search.awaited[member_id] = _get_name(coop, member_id)
        return search


async def _iter_answering(
    context: NodeContext, coop_id: bytes, addresses: Sequence[PeerAddressRow]
) -> AsyncGenerator[PeerAddressRow]:
    """Yield the addresses at which a node of the co-op answers, the quickest first."""

    async def probe(address: PeerAddressRow) -> PeerAddressRow:
        target = TunnelTarget(address, coop_id, AnyListener.UNVERIFIED)
        await client.request(target, BACKUPS_PATH, max_bytes=CHUNK_BYTES, timeout_s=DEADLINE_S)
        return address

    async with join.create_client(context) as client:
        probes = [asyncio.create_task(probe(address)) for address in addresses]
        try:
            for next_probe in asyncio.as_completed(probes):
                with suppress(PeerRequestError, ProtocolError, TimeoutError):
                    yield await next_probe
        finally:
            await cancel_tasks(*probes)


def _get_name(coop: LocalCoopView, member_id: bytes) -> str:
    names = coop.state.names.get(member_id)
    return names[-1].name if names else member_id.hex()[:8]


@contextmanager
def _open_visitor(scratch: Path, env: Environment, own_url: str = "") -> Iterator[NodeContext]:
    """Yield a temporary node, which can look at a co-op's public state."""
    with tempfile.TemporaryDirectory(dir=scratch) as path:
        data_dir = DataDirectory(Path(path))
        with closing(open_database(data_dir.database)) as database:
            keys, _ = keystore.generate_keys(env.random_bytes)
            yield NodeContext(data_dir, keys, NodeConfig(public_url=own_url), env, database)


def _find_identities(context: NodeContext, recovery_seed: bytes) -> list[MemberIdentity]:
    """Return the members who announce this recovery key. There are several only if one has copied its hash."""
    coop = context.require_coop()
    key_hash = keystore.hash_recovery_key(recovery_seed)
    identities = (coop.identities[member_id] for member_id in coop.state.current)
    if matches := [identity for identity in identities if identity.current.next_hash == key_hash]:
        return matches
    if any(identity.current.next_hash == key_hash for identity in coop.identities.values()):
        raise InvalidInputError(
            "You are no longer a member of '{coop}'. Restore your own backup with `coopnode restore`.",
            coop=coop.state.name,
        ).for_field("recovery_key")
    raise InvalidInputError(
        Message(
            "This recovery key belongs to no member of '{coop}'. Use your most recent recovery sheet. One that "
            "replaces a lost sheet works once the members' vote has ended, and only through a member who has "
            "upgraded: try another member's address. Nothing was changed.",
            coop=coop.state.name,
        )
    ).for_field("recovery_key")


def list_holder_addresses(tx: Transaction, member_id: bytes) -> list[PeerAddressRow]:
    """Return the addresses of the members who may hold a member's backup."""
    if (coop := local_coop_state.load_coop(tx)) is None:
        return []
    ranked = rank_holders(tx, coop.state, member_id, MAX_SEARCHED_MEMBERS)
    return [replace(address, member_id=holder_id) for holder_id in ranked for address in ranked[holder_id]]


def name_holders(coop: LocalCoopView, member_id: bytes) -> dict[bytes, str]:
    """Return the names of the members who may hold a member's backup, by ID."""
    ranked = rank_members(coop.state, member_id)[:MAX_CANDIDATES]
    return {holder_id: _get_name(coop, holder_id) for holder_id in ranked}
