"""Finds the members who hold a backup: by asking those who can be reached, or by waiting for them to dial us."""

from __future__ import annotations

import asyncio
import copy
import hashlib
import logging
import tempfile
from collections.abc import AsyncGenerator, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing, closing, contextmanager, suppress
from pathlib import Path

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.core import keystore
from coopnode.core.context import NodeContext
from coopnode.core.keystore import MemberKeys
from coopnode.core.local_coop_state import CoopMembership
from coopnode.core.supervision import cancel_tasks
from coopnode.node.backups.reader import BackupReader, StoredCopy
from coopnode.node.backups.rendezvous import ChannelOffer, HolderRendezvous
from coopnode.node.backups.stores import MemberStore, StoreError
from coopnode.p2p import join
from coopnode.p2p.dialer import MAX_BACKOFF_MS
from coopnode.p2p.peer_client import AnyListener, PeerClient, PeerRequestError, TunnelTarget
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.crypto.keys import derive_public_key
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_ENDPOINTS
from coopnode.storage import open_database
from coopnode.storage.tables.peers import PeerAddressRow

log = logging.getLogger(__name__)
WAIT_S = MAX_BACKOFF_MS // 1_000 + 15
"""How long to wait for holders. Every running node dials its fellow members at least once in that time."""
_POLL_INTERVAL_S = 0.25
_REFERRAL_DEPTH = 2


class HolderSearch:
    """Collects in *reader* the copies that members hold. Only our own keys vouch for what they send."""

    def __init__(self, reader: BackupReader) -> None:
        self.reader = reader
        self.answered: set[bytes] = set()
        self._tried: set[tuple[bytes, str]] = set()
        self._failures: dict[bytes, tuple[str, StoreError]] = {}

    async def ask(
        self,
        client: PeerClient,
        membership: CoopMembership,
        members: Mapping[bytes, Sequence[PeerAddressRow]],
        depth: int = _REFERRAL_DEPTH,
    ) -> None:
        """Ask *members*, and then everyone whom they name. The copies can be read while *client* is open."""
        await asyncio.gather(*(self._ask_one(client, membership, *entry, depth) for entry in members.items()))

    def report_failures(self, awaited: Mapping[bytes, str] | None = None) -> None:
        """Note in the reader who has not answered, including the *awaited* members, which are given with names."""
        silent = {member_id: (name, StoreError("it does not answer")) for member_id, name in (awaited or {}).items()}
        for member_id, (name, error) in (silent | self._failures).items():
            if member_id not in self.answered:
                self.reader.report(name, error)

    async def _ask_one(
        self,
        client: PeerClient,
        membership: CoopMembership,
        member_id: bytes,
        addresses: Sequence[PeerAddressRow],
        depth: int,
    ) -> None:
        addresses = [address for address in addresses if (member_id, address.url) not in self._tried]
        if not addresses:
            return
        self._tried.update((member_id, address.url) for address in addresses)
        # An old backup file may know neither the member nor their latest key.
        targets = [TunnelTarget(address, membership.coop_id, AnyListener.UNVERIFIED) for address in addresses]
        is_known = member_id in membership.roster.names
        store = MemberStore(client, targets, _get_name(membership, member_id) if is_known else addresses[0].url)
        try:
            listing = await store.fetch_listing(self.reader.before_ms)
        except StoreError as error:
            self._failures[member_id] = store.label, error
            return
        self.answered.add(member_id)
        self.reader.copies += (StoredCopy(store, stored) for stored in listing.generations)
        if depth:
            named = {
                other_id: [PeerAddressRow(url, other_id, "contact", 0) for url in urls[:MAX_ENDPOINTS]]
                for other_id, urls in listing.members
            }
            await self.ask(client, membership, named, depth - 1)


class OwnerSearch(HolderSearch):
    """A search with nothing but the recovery key, on behalf of one member who announces that key.

    *seeds* are the current recovery seed, followed by any previous one.
    """

    def __init__(
        self, identity: MemberIdentity, seeds: Sequence[bytes], before_ms: int | None, env: Environment
    ) -> None:
        super().__init__(BackupReader(seeds, identity, before_ms))
        self._seed = seeds[0]
        self._env = env
        self._epoch = identity.current.epoch
        self.keys = self._recover_keys(identity)
        """The new keys, which prove to holders who we are."""
        self.awaited: dict[bytes, str] = {}
        """The names of the members who may hold a copy, by ID."""

    def update_identity(self, identity: MemberIdentity) -> None:
        """Go by *identity* if it is later than the one so far, which came from a node that was behind."""
        if identity.current.epoch > self._epoch:
            self._epoch = identity.current.epoch
            self.reader.identity = identity
            self.keys = self._recover_keys(identity)

    def create_client(self, visitor: NodeContext, own_url: str) -> PeerClient:
        """Return a client that proves our new keys. Other searches may share *visitor*."""
        context = copy.copy(visitor)
        context.keys = self.keys
        return PeerClient(context, own_url)

    def _recover_keys(self, identity: MemberIdentity) -> MemberKeys:
        return keystore.recover_keys(MemberKeys(b"", b"", ()), identity, self._env.random_bytes, self._seed, None)


class SheetSearch:
    """Looks for the backup that belongs to a recovery sheet. *scratch* is a directory for temporary data."""

    def __init__(
        self,
        seeds: Sequence[bytes],
        before_ms: int | None,
        scratch: Path,
        env: Environment,
        rendezvous: HolderRendezvous,
    ) -> None:
        self.addresses: list[PeerAddressRow] = []
        """The address from the operator at which a member has answered, if any."""
        self._seeds = seeds
        self._before_ms = before_ms
        self._scratch = scratch
        self._env = env
        self._rendezvous = rendezvous
        self._searches: dict[tuple[bytes, bytes], OwnerSearch] = {}
        """By co-op ID and member ID, since anyone can dial us and claim a co-op of their own making."""
        self._mismatch: NodeError | None = None

    async def iter_results(self, source: str) -> AsyncGenerator[OwnerSearch]:
        """Yield finished searches. Their copies can be read until the generator is closed.

        *source* is an invitation or an address. If it is empty or no member answers there, it is taken to be our own.
        Raises NodeError if no member is found, or if the recovery key belongs to none.
        """
        own_urls = [address.url for address in join.parse_addresses(source)] if source else []
        async with AsyncExitStack() as resources:
            context = resources.enter_context(_open_visitor(self._scratch, self._env))
            self.addresses = await join.fetch_roster(context, source) if source else []
            if not self.addresses:
                async with aclosing(self._wait_for_holders(own_urls)) as results:
                    async for search in results:
                        yield search
                return
            for identity in _find_identities(context, self._seeds[0]):
                search = OwnerSearch(identity, self._seeds, self._before_ms, self._env)
                client = await resources.enter_async_context(search.create_client(context, self.addresses[0].url))
                await search.ask(client, context.require_membership(), {b"": self.addresses})
                search.report_failures()
                yield search

    async def _wait_for_holders(self, own_urls: Sequence[str]) -> AsyncGenerator[OwnerSearch]:
        """Yield each search once all members have answered, or else at the deadline."""
        rendezvous = self._rendezvous
        tasks: list[asyncio.Task[None]] = []
        finished: list[OwnerSearch] = []
        async with rendezvous.listen(own_urls) as ports:
            rendezvous.report_progress(
                Message(
                    "Waiting up to {seconds} seconds on port {ports} for members to connect to your old address.",
                    seconds=WAIT_S,
                    ports=", ".join(map(str, ports)),
                )
            )
            deadline_ms = self._env.monotonic_ms() + WAIT_S * 1_000
            is_overdue = False
            try:
                while not is_overdue:
                    with suppress(TimeoutError):
                        offer = await asyncio.wait_for(rendezvous.offers.get(), _POLL_INTERVAL_S)
                        tasks.append(asyncio.create_task(self._follow_offer(offer, own_urls[0] if own_urls else "")))
                    is_overdue = self._env.monotonic_ms() >= deadline_ms
                    for search in list(self._searches.values()):
                        if search not in finished and (is_overdue or search.answered >= search.awaited.keys()):
                            finished.append(search)
                            search.report_failures(search.awaited)
                            yield search
            finally:
                await cancel_tasks(*tasks)
        if not finished:
            raise self._mismatch or NodeError(
                "No member's node answered there, and none connected to this machine. Nothing was changed. Try another "
                "member's address, or ask a member to export your backup to a file."
            )

    async def _follow_offer(self, offer: ChannelOffer, own_url: str) -> None:
        """Ask a node that has dialed us, and keep its connection for reading until canceled."""
        async with AsyncExitStack() as resources:
            try:
                context = resources.enter_context(_open_visitor(self._scratch, self._env))
                await join.import_roster(context, offer.address, offer.coop_id)
                identities = _find_identities(context, self._seeds[0])
                # Before we prove who we are, so that a stranger learns nothing.
                async with PeerClient(context) as client:
                    holder_id = (await client.identify(offer.address)).member_id
            except InvalidInputError as error:
                self._mismatch = error
                self._rendezvous.report_progress(Message("A node has connected that does not know this recovery key."))
                return
            except (PeerRequestError, ProtocolError, NodeError) as error:
                log.debug("Ignoring a node that dialed us: %s", error)
                return
            membership = context.require_membership()
            for identity in identities:
                search = self._get_search(membership, identity)
                client = await resources.enter_async_context(search.create_client(context, own_url))
                self._rendezvous.report_progress(
                    Message("{name} has connected.", name=_get_name(membership, holder_id))
                )
                await search.ask(client, membership, {holder_id: [offer.address]})
            await asyncio.Future()

    def _get_search(self, membership: CoopMembership, identity: MemberIdentity) -> OwnerSearch:
        key = membership.coop_id, identity.member_id
        if key not in self._searches:
            self._searches[key] = OwnerSearch(identity, self._seeds, self._before_ms, self._env)
        search = self._searches[key]
        search.update_identity(identity)
        for member_id in set(membership.roster.current) - {identity.member_id}:
            search.awaited[member_id] = _get_name(membership, member_id)
        return search


def _get_name(membership: CoopMembership, member_id: bytes) -> str:
    names = membership.roster.names.get(member_id)
    return names[-1].name if names else member_id.hex()[:8]


@contextmanager
def _open_visitor(scratch: Path, env: Environment) -> Iterator[NodeContext]:
    """Yield a temporary node, which can look at a co-op's public state."""
    with tempfile.TemporaryDirectory(dir=scratch) as path:
        data_dir = DataDirectory(Path(path))
        with closing(open_database(data_dir.database)) as database:
            yield NodeContext(data_dir, keystore.generate_keys(env.random_bytes)[0], NodeConfig(), env, database)


def _find_identities(context: NodeContext, recovery_seed: bytes) -> list[MemberIdentity]:
    """Return the members who announce this recovery key. There are several only if one has copied its hash."""
    membership = context.require_membership()
    key_hash = hashlib.sha256(derive_public_key(recovery_seed)).digest()
    identities = (membership.identities[member_id] for member_id in membership.roster.current)
    if matches := [identity for identity in identities if identity.current.next_hash == key_hash]:
        return matches
    raise InvalidInputError(
        Message(
            "This recovery key belongs to no member of '{coop}'. Use your most recent recovery sheet. Nothing was "
            "changed.",
            coop=membership.roster.name,
        )
    ).for_field("recovery_key")
