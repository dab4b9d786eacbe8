"""What this site hides, in the review after a recovery. It stays hidden meanwhile."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.i18n import Message
from coopnode.node.catalog.visibility import parse_hiding_records
from coopnode.node.state import destinations, own_records
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import HIDDEN
from coopnode.shop.moderation import decisions


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the members and listings that this operator hides, with the reasons."""
    if shop.keys is None:
        return
    for record in parse_hiding_records(
        own_records.load_own_collection(tx, shop.keys.identity.member_id, HIDDEN).items()
    ):
        if not record.ended_ms:
            target = record.target
            name = f"{destinations.describe_member(tx, target.member_id)} {target.sku}".rstrip()
            yield Destination(
                DestinationKey("hidden", f"{target.record_key.hex()} {record.reason}"),
                Message("Decision to hide {name}", name=name),
                " ".join(record.reason.split()),
                partial(decisions.end_decision, record=record),
            )
