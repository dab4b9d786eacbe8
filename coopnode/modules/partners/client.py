"""A light client of one partner. It believes only what is proved under the voted co-op ID."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256
from typing import Annotated, TypeVar
from urllib.parse import quote, urlencode

import msgspec

from coopnode.common.clients import current_client
from coopnode.common.confusables import clean_name
from coopnode.common.environment import Environment
from coopnode.common.image_processing import MAX_IMAGE_BYTES
from coopnode.common.quotas import Quota, RecentUsage
from coopnode.common.schemas import MemberId
from coopnode.modules.partners import parameters
from coopnode.modules.partners.tables import PartnerSellerRow, PartnerStateRow
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.queries import prepare_listing, prepare_stock
from coopnode.node.p2p.address_policy import AddressKind, classify_url
from coopnode.node.p2p.peer_client import fetch_untrusted
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.durations import MINUTE_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance.offer_proof import verify_offer_proof
from coopnode.protocol.governance.state_proofs import verify_state_proof
from coopnode.protocol.limits import MAX_KEY_BYTES

MAX_RESPONSE_BYTES = 512 * 1024
REQUESTS_PER_MINUTE = 600
"""For all buyers together, each of whom gets a share. A search takes up to nine."""
MAX_SIZE_COST = 16
"""The further requests that an answer of the maximum size counts as, because a padded proof is slow to verify."""
T = TypeVar("T")


class PartnerOffer(msgspec.Struct, frozen=True):
    """A proved listing."""

    seller: PartnerSellerRow
    listing: ListingView
    url: str
    """The site that supplied the proof."""
    slot: int


class _ListingKey(msgspec.Struct, frozen=True):
    member: MemberId
    sku: Annotated[str, msgspec.Meta(max_length=MAX_KEY_BYTES)]


class _Product(msgspec.Struct):
    listing: _ListingKey


class _SearchPage(msgspec.Struct):
    products: list[_Product]


class PartnerClient:
    """Methods raise ConnectionError if a site fails or lies, or if the budget is used up. Callers set the deadline."""

    def __init__(self, coop_id: bytes, env: Environment, *, allows_loopback: bool) -> None:
        self._coop_id = coop_id
        self._env = env
        self._allows_loopback = allows_loopback
        self._budget = RecentUsage(MINUTE_MS)
        self._verifying = asyncio.Lock()

    async def fetch_state(self, url: str, own_coop_id: bytes, cost: int = 0) -> PartnerStateRow:
        """Return whether the partner has voted for us. Free by default, so that buyers cannot prevent it."""
        name = parameters.get_name(own_coop_id)
        data = await self._fetch(url, f"/api/v1/proof/policy/{name}", cost=cost)

        def verify() -> PartnerStateRow:
            state = verify_state_proof(data or b"", self._coop_id)
            agreement = parameters.read_agreement(name, state.get_policy_entry(name))
            voted_for = agreement.coop_id if agreement else b""
            return PartnerStateRow(self._coop_id, clean_name(state.name), state.slot, voted_for, self._env.now_ms())

        return await self._verify(verify)

    async def search(self, url: str, text: str, limit: int) -> list[tuple[bytes, str]]:
        """Return the (member ID, SKU) of a site's results. The rest of its answer is unproved, and is dropped."""
        data = await self._fetch(url, "/api/v1/products?" + urlencode({"q": text, "limit": limit, "facets": 0}))
        page = await self._verify(lambda: msgspec.json.decode(data or b"", type=_SearchPage))
        keys = dict.fromkeys(product.listing for product in page.products[:limit])
        return [(bytes.fromhex(key.member), key.sku) for key in keys]

    async def fetch_offer(self, url: str, member_id: bytes, sku: str, min_slot: int) -> PartnerOffer:
        """Return a listing whose seller was a member at *min_slot* or later."""
        data = await self._fetch(url, f"/api/v1/proof/listing/{member_id.hex()}/?sku={quote(sku, safe='')}")
        offer = await self._verify(lambda: verify_offer_proof(data or b"", self._coop_id))
        prepared = prepare_listing(offer.listing) if offer.listing else None
        if prepared is None or (offer.seller.member_id, offer.sku) != (member_id, sku) or offer.state.slot < min_slot:
            raise ConnectionError("the proof is outdated or not for this listing")
        name = ""
        signed_at_ms = offer.head.signed_at_ms
        with suppress(ProtocolError):
            name = records.decode_record(records.PROFILE, records.PROFILE_KEY, offer.profile or b"").get("name", "")
        listing: ListingView = {
            **prepared,
            "member": member_id.hex(),
            "member_name": clean_name(name),
            "sku": sku,
            "stock": prepare_stock(offer.stock, signed_at_ms) if offer.stock else [],
            "age_s": max(0, self._env.now_ms() - signed_at_ms) // 1_000,
        }
        local_id = sha256(b"partner seller" + self._coop_id + member_id).digest()[:MEMBER_ID_BYTES]
        seller = PartnerSellerRow(local_id, self._coop_id, member_id, clean_name(f"{offer.state.name}: {name}"))
        return PartnerOffer(seller, listing, url, offer.state.slot)

    async def fetch_image(self, offer: PartnerOffer) -> bytes | None:
        """Return a listing's first image if it has the signed hash."""
        path = f"/partners/original/{offer.listing['member']}/?sku={quote(offer.listing['sku'], safe='')}"
        data = await self._fetch(offer.url, path, MAX_IMAGE_BYTES)
        return data if data and sha256(data).hexdigest() == offer.listing["images"][0] else None

    async def _fetch(self, url: str, path: str, max_bytes: int = MAX_RESPONSE_BYTES, cost: int = 1) -> bytes | None:
        self._charge(cost)
        is_local = self._allows_loopback and classify_url(url) is AddressKind.LOOPBACK
        data = await fetch_untrusted(url + path, max_bytes, AddressKind.LOOPBACK if is_local else AddressKind.PUBLIC)
        self._charge(cost * MAX_SIZE_COST * len(data or b"") // max_bytes)
        return data

    def _charge(self, cost: int) -> None:
        quota = Quota(REQUESTS_PER_MINUTE, REQUESTS_PER_MINUTE)
        if cost and not self._budget.try_acquire(current_client.get(), quota, self._env.monotonic_ms(), cost):
            raise ConnectionError("too many requests")

    async def _verify(self, function: Callable[[], T]) -> T:
        try:
            async with self._verifying:
                return await asyncio.to_thread(function)
        # A partner's tellers can sign state entries of any shape.
        except (ProtocolError, msgspec.DecodeError, ValueError, TypeError, LookupError, RecursionError) as error:
            raise ConnectionError("invalid response") from error
