"""A seller's licenses to collect, and a collector's consent to use one. Both are public `collecting` records."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Annotated

import msgspec

from coopnode.common.i18n import Message
from coopnode.common.money import format_minor
from coopnode.node.state import destinations, own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.shop.cart.pricing_inputs import SellerTerms

COLLECTING = "collecting"
LICENSE_KIND = "collecting_license"
CONSENT_KIND = "collecting_consent"
_SAVED_KEY = "collecting_licenses"
"""In `meta`: the licenses that this shop honors, by the collector's ID in hex. The records only announce them."""


class CollectingLicense(msgspec.Struct, frozen=True):
    """The terms on which a seller lets another member take their buyers' money."""

    currency: str
    limit_minor: Annotated[int, msgspec.Meta(ge=1, le=MAX_PRICE_MINOR)]
    advance_only: bool = False


def find_license(tx: Transaction, context: NodeContext, seller: bytes, collector: bytes) -> CollectingLicense | None:
    """Return the license that a seller has announced, if both are members who may sell."""
    state = context.require_state()
    if not (state.can_sell(seller) and state.can_sell(collector)):
        return None
    record = SellerTerms(tx, context, seller).read_record(COLLECTING, _get_key("license", collector))
    try:
        return msgspec.convert(record, CollectingLicense) if record and record.get("kind") == LICENSE_KIND else None
    except msgspec.ValidationError:
        return None


def list_candidates(tx: Transaction, context: NodeContext) -> set[tuple[bytes, bytes]]:
    """Return the (seller, collector) pairs with this member for which `find_license` may find one."""
    own_keys = own_records.get_own_records(tx, context, COLLECTING)
    collectors = (other for other in context.require_state().current if _get_key("license", other) in own_keys)
    sellers = tx.catalogs.get_collection_roots(COLLECTING)
    return {(context.member_id, other) for other in collectors} | {(other, context.member_id) for other in sellers}


def is_honored(tx: Transaction, collector: bytes, terms: CollectingLicense) -> bool:
    """Return False for a license of this shop that a thief may have published, until its owner confirms it."""
    is_saved = _load_saved(tx).get(collector.hex()) == terms
    return is_saved and not destinations.is_paused(tx, _get_destination_key(collector.hex(), terms))


def set_license(tx: Transaction, context: NodeContext, collector: bytes, terms: CollectingLicense | None) -> None:
    """Grant or change this member's license for a collector, or revoke it with None."""
    saved = {**_load_saved(tx), collector.hex(): terms}
    tx.meta.set(_SAVED_KEY, msgspec.json.encode({member: value for member, value in saved.items() if value}))
    record = None if terms is None else {"kind": LICENSE_KIND, **msgspec.structs.asdict(terms)}
    own_records.publish_records(tx, context, [(COLLECTING, _get_key("license", collector), record)])


def has_consent(tx: Transaction, context: NodeContext, seller: bytes, collector: bytes) -> bool:
    """Return whether a member has agreed to collect for a seller."""
    return SellerTerms(tx, context, collector).read_record(COLLECTING, _get_key("consent", seller)) is not None


def set_consent(tx: Transaction, context: NodeContext, seller: bytes, *, is_given: bool) -> None:
    """Start or stop offering to collect for a seller."""
    record = {"kind": CONSENT_KIND} if is_given else None
    own_records.publish_records(tx, context, [(COLLECTING, _get_key("consent", seller), record)])


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield this member's licenses, each of which sends their buyers' money elsewhere."""
    for collector, terms in _load_saved(tx).items():
        yield Destination(
            _get_destination_key(collector, terms),
            Message("License to collect your payments"),
            f"{collector}, {format_minor(terms.limit_minor, terms.currency)}",
            partial(set_license, collector=bytes.fromhex(collector), terms=None),
        )


def _load_saved(tx: Transaction) -> dict[str, CollectingLicense]:
    return msgspec.json.decode(tx.meta.get(_SAVED_KEY) or b"{}", type=dict[str, CollectingLicense])


def _get_destination_key(collector: str, terms: CollectingLicense) -> DestinationKey:
    return DestinationKey("collector", f"{collector} {terms.limit_minor} {terms.currency}")


def _get_key(name: str, member_id: bytes) -> bytes:
    return f"{name}/{member_id.hex()}".encode()
