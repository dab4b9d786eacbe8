"""Who sells it, the cheapest first: python search.py [what] [node]."""

import sys
from itertools import islice

from coopnode.client import ApiClient, ProductSearchRequest

what = sys.argv[1] if len(sys.argv) > 1 else "hammer"
client = ApiClient(sys.argv[2] if len(sys.argv) > 2 else "http://127.0.0.1:8420")
for found in islice(client.products(ProductSearchRequest(q=what, same="nothing", sort="price")), 5):
    one = found.listing
    print(one.price.text if one.price else "on request", one.title, one.member_name, sep="  ")
