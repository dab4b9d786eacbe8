"""Find the cheapest offer, verify its price and order it for pickup, with a generated client.

In this directory:

    openapi-python-client generate --url "$SHOP/api/v1/openapi.json" --config generator.yaml --meta none
    python order.py "$SHOP" COOP_ID flour
"""

import sys

from coopnode_api_client import Client, models
from coopnode_api_client.api.api import checkout, listings, offer

from coopnode.protocol.catalog.records import decode_listing
from coopnode.protocol.governance.offer_proof import verify_offer_proof

shop_url, coop_id, search_text = sys.argv[1:]
client = Client(shop_url)

listing = listings.sync(client=client, q=search_text, in_stock=1, sort=models.ListingsSort.PRICE).listings[0]

response = offer.sync_detailed(listing.member, listing.sku, client=client)
proof = verify_offer_proof(response.content, bytes.fromhex(coop_id))
signed = decode_listing(proof.sku.encode(), proof.listing)
claimed = (listing.member, listing.sku, listing.price.minor, listing.price.currency)
if claimed != (proof.seller.member_id.hex(), proof.sku, signed["price_minor"], signed["currency"]):
    sys.exit("The seller has not signed this price.")
print(f"Verified: {signed['title']} for {listing.price.text}")

order = models.SellerOrderInput(
    member=listing.member,
    items=[models.OrderItemInput(sku=listing.sku, quantity=1)],
    shipping_method="pick-up",
    # If tax or a deposit is added, the order waits for the buyer's consent.
    max_total=models.MoneyInput(minor=listing.price.minor, currency=listing.price.currency),
)
request = models.CheckoutRequest(orders=[order], customer=models.CustomerInput(name="Ada Baker"))
result = checkout.sync(client=client, body=request)
if isinstance(result, models.ProblemDetails):
    sys.exit(result.detail)
print(result.status_url)
