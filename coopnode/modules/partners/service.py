"""Follows the partners' votes, and searches their catalogs when a buyer asks for it."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple
from urllib.parse import quote

from aiohttp import web
from aiohttp.typedefs import Handler

from coopnode.common.clients import current_client
from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import MAX_QUERY_CHARS
from coopnode.modules.partners import MODULE, parameters
from coopnode.modules.partners.client import PartnerClient, PartnerOffer
from coopnode.modules.partners.rpc_schemas import PartnerStatus, PartnerView
from coopnode.modules.partners.tables import PartnerSellerRow, PartnerTable
from coopnode.node.catalog.listing_views import ExternalListing, ListingView
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.p2p.address_policy import AddressKind, classify_url
from coopnode.node.runtime.module_services import ModuleService
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.middleware.rate_limit import ClientRateLimiter
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import cancel_tasks, idle
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import HOUR_MS, MINUTE_MS, SECOND_MS
from coopnode.shop.site.redirects import see_other

DEADLINE_S = 3.0
NEXT_URL_DELAY_S = 0.7
POLL_INTERVAL_S = 5.0
MAX_RESULTS = 8
RESULTS_PER_LINE = 4
MAX_CACHED_ANSWERS = 500
CLIENT_QUERIES_PER_MINUTE = 20
"""For each partner, so that one visitor cannot use up its budget."""


class TextQuery(NamedTuple):
    """Asks a partner for search results."""

    text: str
    limit: int


class ListingQuery(NamedTuple):
    """Asks a partner for one listing."""

    member_id: bytes
    sku: str


PartnerQuery = TextQuery | ListingQuery


def load_partners(tx: Transaction, context: NodeContext) -> list[PartnerView]:
    """Return the co-ops that ours has voted for, oldest first."""
    if context.coop is None:
        return []
    coop_state = context.coop.state
    table = tx.table(PartnerTable)
    partners = []
    blocks = table.list_blocks()
    is_off = tx.modules.was_enabled(MODULE) and not tx.modules.is_enabled(MODULE)
    for agreement in parameters.list_agreements(coop_state):
        coop = agreement.coop_id.hex()
        state = table.get_state(agreement.coop_id)
        urls = tuple(url for url in agreement.urls if url not in blocks)
        status: PartnerStatus = "active" if state.voted_for == coop_state.coop_id else "waiting"
        if is_off or coop in blocks or not urls:
            status = "disabled"
        elif not state.checked_at_ms:
            status = "unreachable"
        disabled_urls = tuple(url for url in agreement.urls if url in blocks)
        partners.append(
            PartnerView(coop, state.name or coop[:12], status, urls, disabled_urls, state.slot, state.checked_at_ms)
        )
    return partners


def list_active_partners(tx: Transaction, context: NodeContext) -> list[PartnerView]:
    """Return the partners that buyers can search."""
    return [partner for partner in load_partners(tx, context) if partner.status == "active"]


class PartnerService(ModuleService[NodeRuntime]):
    """The node's clients of its partners, and their answers of the last minute."""

    position = 50

    def __init__(self, node: NodeRuntime) -> None:
        super().__init__(node)
        self._clients: dict[str, PartnerClient] = {}
        self._answers: dict[object, tuple[int, list[PartnerOffer]]] = {}
        self._checks: dict[object, tuple[int, int]] = {}
        """When a partner's next check is due, and the wait before it."""
        self._turns: dict[str, int] = {}
        self._visitors = ClientRateLimiter(CLIENT_QUERIES_PER_MINUTE)
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        """Start following the partners' votes."""
        self._tasks.append(self.node.context.tasks.start("partners", self._run))

    async def stop(self) -> None:
        """Stop following them."""
        await cancel_tasks(*self._tasks)

    async def _run(self) -> None:
        while True:
            await self.check_partners()
            now_ms = self.node.context.env.monotonic_ms()
            self._answers = {key: answer for key, answer in self._answers.items() if answer[0] > now_ms}
            await idle(POLL_INTERVAL_S)

    async def check_partners(self, *, is_forced: bool = False) -> None:
        """Ask all URLs of the partners that are due: often after a vote or a start, and then hourly."""
        now_ms = self.node.context.env.monotonic_ms()
        checks = []
        for partner in await self.node.read(load_partners, self.node.context):
            due_ms, wait_ms = self._checks.get((partner.id, partner.urls), (now_ms, 5 * SECOND_MS))
            if due_ms <= now_ms:
                self._checks[partner.id, partner.urls] = now_ms + wait_ms, min(2 * wait_ms, HOUR_MS)
            if partner.status != "disabled" and (is_forced or due_ms <= now_ms):
                checks += [self._try_check(partner, url) for url in partner.urls]
        await asyncio.gather(*checks)

    async def _try_check(self, partner: PartnerView, url: str) -> None:
        with suppress(ConnectionError, TimeoutError):
            async with asyncio.timeout(DEADLINE_S):
                await self._check(partner, url)

    async def _check(self, partner: PartnerView, url: str, min_slot: int = 0) -> None:
        client = await self.get_client(partner)
        state = await client.fetch_state(url, self.node.context.require_coop().coop_id, cost=bool(min_slot))
        if state.slot < min_slot:
            raise ConnectionError("the proof is outdated")
        await self._save(partial(PartnerTable.save_state, row=state))

    async def _save(self, write: Callable[[PartnerTable], None]) -> None:
        """Write unless the module is off, because a new row would switch it on again."""
        await self.node.write(lambda tx: write(tx.table(PartnerTable)) if tx.modules.is_enabled(MODULE) else None)

    async def get_client(self, partner: PartnerView) -> PartnerClient:
        """Return a partner's client. It may call this machine only if our whole co-op runs on it, as in a trial."""
        if partner.id not in self._clients:
            context = self.node.context
            peers = await self.node.read(lambda tx: tx.peers.list_addresses())
            urls = [context.config.public_url or self.node.url, *(peer.url for peer in peers)]
            is_local = all(classify_url(url) is AddressKind.LOOPBACK for url in urls)
            client = PartnerClient(bytes.fromhex(partner.id), context.env, allows_loopback=is_local)
            self._clients.setdefault(partner.id, client)
        return self._clients[partner.id]

    async def find_offers(self, partner: PartnerView, query: PartnerQuery) -> list[PartnerOffer] | None:
        """Return the proved offers that this site may show, or None if the partner gave no answer in time."""
        now_ms = self.node.context.env.monotonic_ms()
        visitor = current_client.get()
        expires_at_ms, offers = self._answers.get((partner.id, partner.urls, query), (now_ms, []))
        if expires_at_ms <= now_ms or any(offer.slot < partner.slot for offer in offers):
            is_limited = visitor and self._visitors.acquire(visitor, now_ms, str(partner.id)).wait_ms
            if is_limited or (answer := await self._ask_sites(partner, query)) is None:
                return None
            offers = answer
            for seller in {offer.seller for offer in offers}:
                await self._save(partial(PartnerTable.add_seller, row=seller))
            singles = [(ListingQuery(offer.seller.member_id, offer.listing["sku"]), [offer]) for offer in offers]
            for key, rows in (*singles, (query, offers)):
                self._answers[partner.id, partner.urls, key] = now_ms + MINUTE_MS, rows
            while len(self._answers) > MAX_CACHED_ANSWERS:
                del self._answers[next(iter(self._answers))]
        return await self.node.read(self._filter_offers, partner, offers)

    def _filter_offers(
        self, tx: Transaction, partner: PartnerView, offers: Sequence[PartnerOffer]
    ) -> list[PartnerOffer]:
        if all(active.id != partner.id for active in list_active_partners(tx, self.node.context)):
            return []
        shows = load_visibility(tx, self.node.context).shows_listing
        return [offer for offer in offers if shows(offer.seller.local_id, offer.listing["sku"], offer.listing)]

    async def _ask_sites(self, partner: PartnerView, query: PartnerQuery) -> list[PartnerOffer] | None:
        """Ask the sites in turn until one proves all of its results. A slow one does not hold up the next."""
        turn = self._turns[partner.id] = (self._turns.get(partner.id, -1) + 1) % len(partner.urls)
        urls = [*partner.urls[turn:], *partner.urls[:turn]]
        best = list[PartnerOffer]()
        pending: set[asyncio.Task[tuple[list[PartnerOffer], bool]]] = set()
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(DEADLINE_S):
                    while urls or pending:
                        if urls:
                            pending.add(asyncio.create_task(self._ask_site(partner, urls.pop(0), query)))
                        done, pending = await asyncio.wait(
                            pending, timeout=NEXT_URL_DELAY_S, return_when=asyncio.FIRST_COMPLETED
                        )
                        for offers, is_complete in (task.result() for task in done):
                            if is_complete:
                                return offers
                            best = max(best, offers, key=len)
        finally:
            await cancel_tasks(*pending)
        return best or None

    async def _ask_site(self, partner: PartnerView, url: str, query: PartnerQuery) -> tuple[list[PartnerOffer], bool]:
        """Return the offers that a site proves, and whether they are all that it named."""
        client = await self.get_client(partner)

        async def prove(key: tuple[bytes, str]) -> PartnerOffer | None:
            with suppress(ConnectionError):
                return await client.fetch_offer(url, *key, partner.slot)
            return None

        try:
            keys = [query] if isinstance(query, ListingQuery) else await client.search(url, *query)
            offers = [offer for offer in await asyncio.gather(*map(prove, keys)) if offer]
            if (slot := max((offer.slot for offer in offers), default=0)) > partner.slot:
                await self._check(partner, url, slot)  # a new block may have ended the partnership
        except ConnectionError:
            return [], False
        return offers, len(offers) == len(keys)

    async def _find_seller(self, local_id: bytes) -> PartnerSellerRow | None:
        return await self.node.read(lambda tx: tx.table(PartnerTable).get_seller(local_id))

    async def find_offer(self, local_id: bytes, sku: str) -> tuple[PartnerView, PartnerOffer] | None:
        """Return a listing by the ID that its seller has on this site."""
        if seller := await self._find_seller(local_id):
            query = ListingQuery(seller.member_id, sku)
            for partner in await self.node.read(list_active_partners, self.node.context):
                if partner.id == seller.coop_id.hex() and (offers := await self.find_offers(partner, query)):
                    return partner, offers[0]
        return None

    async def find_external_listing(self, member_id: bytes, sku: str) -> ListingView | None:
        """Return a partner's listing for the report form."""
        result = await self.find_offer(member_id, sku)
        return result and result[1].listing | {"member": member_id.hex(), "member_name": result[1].seller.name}

    async def search_external_listings(self, text: str) -> list[ExternalListing]:
        """Ask all partners about a line of a shopping list."""
        partners = await self.node.read(list_active_partners, self.node.context)
        query = TextQuery(text[:MAX_QUERY_CHARS], RESULTS_PER_LINE)
        answers = await asyncio.gather(*(self.find_offers(partner, query) for partner in partners))
        return [
            ExternalListing(
                partner.name,
                offer.listing,
                f"/partners/listing/{offer.seller.local_id.hex()}/{quote(offer.listing['sku'], safe='')}",
            )
            for partner, offers in zip(partners, answers, strict=True)
            for offer in offers or ()
        ]

    async def handle(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Lead the link in a report to the partner's listing."""
        try:
            return await handler(request)
        except NotFoundError:
            match = re.match("/listing/([0-9a-f]{40})/", request.path)
            if match and await self._find_seller(bytes.fromhex(match[1])):
                return see_other(f"/partners{request.raw_path}")
            raise
