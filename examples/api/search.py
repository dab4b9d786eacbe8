"""Search for a product, cheapest first. Usage: python search.py [QUERY] [NODE_URL]."""

import sys
from itertools import islice

from coopnode.client import ApiClient, ProductSearchRequest

query = sys.argv[1] if len(sys.argv) > 1 else "hammer"
client = ApiClient(sys.argv[2] if len(sys.argv) > 2 else "http://127.0.0.1:8420")
for product in islice(client.search_products(ProductSearchRequest(q=query, grouping="none", sort="price")), 5):
    listing = product.listing
    print(listing.price.text if listing.price else "on request", listing.title, listing.member_name, sep="  ")
