"""Valid and invalid offer proofs with expected verdicts, for the Python verifier and the verification page."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any

from msgspec import structs

from coopnode.protocol.catalog import proof, records
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.crypto.identity import IdentityStatement
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import offer_proof
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from tests.protocol.builders import OTHER_COOP, MemberSigner, MemoryCatalog, make_listings, make_member
from tests.protocol.governance.recording_coop import RecordingCoop, make_chain, rotate_signing_key

SKU = "bread-7"
UPDATED_AT_MS = 1_780_000_000_000
KEY = SKU.encode()
PRICE = {"title": "Rye bread", "price_minor": 340, "currency": "EUR"}


def make_shop_catalog(name: str = "Anna's Bakery", *, price_minor: int = 340) -> MemoryCatalog:
    """Return a catalog with a bread listing and 300 filler listings."""
    loaf = records.encode_record(LISTING, KEY, PRICE | {"price_minor": price_minor})
    stock = records.encode_record(STOCK, KEY + b"\0", {"updated_at_ms": UPDATED_AT_MS, "quantity_milli": 12_000})
    profile = records.encode_record(PROFILE, PROFILE_KEY, {"name": name})
    return MemoryCatalog(
        {LISTING: dict(make_listings(300)) | {KEY: loaf}, STOCK: {KEY + b"\0": stock}, PROFILE: {PROFILE_KEY: profile}}
    )


def prove_rows(catalog: MemoryCatalog, head: SignedHead, sku: str = SKU) -> list[ProvedRecord]:
    """Return the listing, stock and profile records with their proofs."""
    proved = []
    for collection, key in ((LISTING, sku.encode()), (STOCK, sku.encode() + b"\0"), (PROFILE, PROFILE_KEY)):
        merkle_proof = proof.build_record_proof(
            catalog.summaries(),
            collection,
            key,
            partial(catalog.entries_under, collection),
            partial(catalog.summary, collection),
        )
        proved.append(
            ProvedRecord(head, collection, key, catalog.collections.get(collection, {}).get(key), merkle_proof)
        )
    return proved


@dataclass(frozen=True)
class OfferCase:
    """An encoded offer proof and its expected verdict."""

    name: str
    data: bytes
    coop_id: bytes
    expect: RejectionReason | None = None


class SellerHarness:
    """A co-op with three founders and a fourth member who sells bread."""

    def __init__(self) -> None:
        self.chain: RecordingCoop = make_chain(3, 1)
        self.chain.commit_block()
        self.seller: MemberSigner = make_member(4)
        self.catalog = make_shop_catalog()

    @property
    def coop_id(self) -> bytes:
        return self.chain.coop_id

    def sign_head(self, signer: MemberSigner | None = None, **changes: Any) -> SignedHead:
        return self.catalog.sign_head(signer or self.seller, rev=UPDATED_AT_MS * 1000, coop_id=self.coop_id, **changes)

    def make_state_proof(
        self, subject: MemberSigner | None = None, log: Sequence[IdentityStatement] | None = None
    ) -> bytes:
        steps = [self.chain.make_tellers_step(number) for number in range(len(self.chain.history) - 1)]
        return self.chain.encode_proof(
            *steps, self.chain.make_step(-1, MEMBER_PREFIX + (subject or self.seller).member_id), log=log
        )

    def make_offer(self, proved: Sequence[ProvedRecord] | None = None, state_proof: bytes | None = None) -> bytes:
        return offer_proof.encode_offer_proof(
            prove_rows(self.catalog, self.sign_head()) if proved is None else proved,
            state_proof or self.make_state_proof(),
        )

    def make_case(
        self, name: str, expect: RejectionReason | None, data: bytes = b"", coop_id: bytes = b""
    ) -> OfferCase:
        return OfferCase(name, data or self.make_offer(), coop_id or self.coop_id, expect)


@cache
def offer_cases() -> list[OfferCase]:
    """Return one case for each way an offer proof can be valid or invalid."""
    shop = SellerHarness()
    encoded = shop.make_offer()
    listing, stock, profile = valid_rows = prove_rows(shop.catalog, shop.sign_head())
    repriced = make_shop_catalog(price_minor=430)
    later_head = repriced.sign_head(shop.seller, rev=UPDATED_AT_MS * 1000 + 1, coop_id=shop.coop_id)
    later_rows = prove_rows(repriced, later_head)
    anna = make_member(1)
    anna_rows = prove_rows(shop.catalog, shop.sign_head(anna))
    private = prove_rows(shop.catalog, shop.sign_head(stream=StreamId(shop.seller.member_id, 1)))
    altered = structs.replace(listing, value=records.encode_record(LISTING, KEY, PRICE | {"price_minor": 100}))
    # Signed with a key that never belonged to the seller.
    forged = prove_rows(shop.catalog, shop.sign_head(replace(shop.seller, seed=make_member(5).seed)))
    founders = [entry for number in (1, 2, 3) for entry in shop.chain.identities[make_member(number).member_id].log]
    proof_without_seller = shop.make_state_proof(log=founders)

    # Signed with a key that no block has recorded yet.
    rotated, statement = rotate_signing_key(shop.seller)
    known_log = [entry for member_identity in shop.chain.identities.values() for entry in member_identity.log]
    by_new_key = prove_rows(shop.catalog, shop.sign_head(rotated, version=StreamVersion(1, UPDATED_AT_MS * 1000)))

    base_cases = [
        shop.make_case("an offer", None),
        shop.make_case("no such article", None, shop.make_offer(prove_rows(shop.catalog, shop.sign_head(), "none"))),
        shop.make_case("without profile", None, shop.make_offer(valid_rows[:2])),
        shop.make_case("a profile of another head", None, shop.make_offer([*valid_rows[:2], later_rows[2]])),
        shop.make_case(
            "a new key", None, shop.make_offer(by_new_key, shop.make_state_proof(log=[*known_log, statement]))
        ),
        shop.make_case("another price", RejectionReason.PROOF_MISMATCH, shop.make_offer([altered, stock, profile])),
        shop.make_case("without stock", RejectionReason.PROOF_MISMATCH, shop.make_offer([listing, profile])),
        shop.make_case("without listing", RejectionReason.PROOF_MISMATCH, shop.make_offer([stock, profile])),
        shop.make_case(
            "stock of another head", RejectionReason.PROOF_MISMATCH, shop.make_offer([listing, later_rows[1], profile])
        ),
        shop.make_case(
            "profile of another member", RejectionReason.PROOF_MISMATCH, shop.make_offer([listing, stock, anna_rows[2]])
        ),
        shop.make_case("for members only", RejectionReason.PROOF_MISMATCH, shop.make_offer(private)),
        shop.make_case(
            "another seller's line",
            RejectionReason.PROOF_MISMATCH,
            shop.make_offer(state_proof=shop.make_state_proof(anna)),
        ),
        shop.make_case("another key", RejectionReason.BAD_SIGNATURE, shop.make_offer(forged)),
        shop.make_case(
            "no identity of the seller",
            RejectionReason.UNKNOWN_AUTHOR,
            shop.make_offer(state_proof=proof_without_seller),
        ),
        shop.make_case("another co-op", RejectionReason.WRONG_COOP, coop_id=OTHER_COOP),
        shop.make_case("cut off", RejectionReason.TRUNCATED, encoded[:-1]),
        shop.make_case("cut off early", RejectionReason.TRUNCATED, encoded[:1000]),
        shop.make_case("a byte behind", RejectionReason.TRAILING, encoded + b"\0"),
        shop.make_case("version 2", RejectionReason.OUT_OF_RANGE, b"\x93\x02" + encoded[2:]),
        shop.make_case("something else", RejectionReason.WRONG_SHAPE, encode(["offer"])),
    ]
    return [*base_cases, *inactive_seller_cases()]


def inactive_seller_cases() -> list[OfferCase]:
    """Return cases whose seller is a non-member, suspended or expelled."""
    result = []
    shop = SellerHarness()
    stranger = make_member(9)
    stranger_rows = prove_rows(shop.catalog, shop.sign_head(stranger))
    result.append(
        shop.make_case(
            "a stranger", RejectionReason.NOT_MEMBER, shop.make_offer(stranger_rows, shop.make_state_proof(stranger))
        )
    )
    for effect, fields in EFFECTS.items():
        shop = SellerHarness()
        shop.chain.enact(effect, member=shop.seller.member_id, **fields)
        shop.chain.commit_block()
        result.append(shop.make_case(effect, RejectionReason.NOT_MEMBER))
    return result


EFFECTS: Mapping[str, Mapping[str, Any]] = {"suspend": {"for_ms": 30 * 86_400_000}, "expel": {}}
