"""Search for a product, cheapest first. Usage: python search.py [QUERY] [NODE_URL]."""

import json
import sys
from urllib.parse import urlencode
from urllib.request import urlopen

search_text = sys.argv[1] if len(sys.argv) > 1 else "hammer"
node_url = sys.argv[2] if len(sys.argv) > 2 else "http://127.0.0.1:8420"

query = urlencode({"q": search_text, "grouping": "none", "sort": "price", "limit": 5})
with urlopen(f"{node_url}/api/v1/products?{query}", timeout=60) as response:  # noqa: S310 - the user's own URL
    products = json.load(response)["products"]

for product in products:
    listing = product["listing"]
    price = listing["price"]["text"] if "price" in listing else "on request"
    print(price, listing["title"], listing["member_name"], sep="  ")
