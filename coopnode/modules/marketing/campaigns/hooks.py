"""Put the code of the campaign that a buyer has followed in their cart."""

from __future__ import annotations

from coopnode.modules.marketing.campaigns.service import find_offer
from coopnode.modules.marketing.promotions import PROMOTION
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.promotions import CampaignContent, decode_promotion
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.cart import estimate
from coopnode.shop.cart.models import ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms


@estimate.find_campaign_keys.implement
def find_campaign_keys(
    tx: Transaction, context: NodeContext, campaign_id: str, cart: ShoppingCart
) -> dict[bytes, bytes]:
    """Return the keys of the sellers who have joined, if their offer is valid now for something in the cart."""
    record_key = campaign_id.encode(errors="replace")
    keys: dict[bytes, bytes] = {}
    for seller in {item.seller for item in cart.items}:
        value = tx.catalogs.get(StreamId(seller, STREAM_PUBLIC), PROMOTION, record_key)
        campaign = decode_promotion(seller, record_key, value or b"", CampaignContent)
        if campaign is None or (terms := find_offer(campaign, SellerTerms(tx, context, seller))) is None:
            continue
        has_product = any(item.seller == seller and terms.covers(item.sku) for item in cart.items)
        if has_product and terms.from_ms <= context.env.now_ms():
            keys |= campaign.publishers
    return keys
