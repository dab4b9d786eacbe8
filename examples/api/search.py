"""Search for a product, cheapest first. Usage: python search.py [QUERY] [NODE_URL]."""

import sys

import requests

search_text = sys.argv[1] if len(sys.argv) > 1 else "hammer"
node_url = sys.argv[2] if len(sys.argv) > 2 else "http://127.0.0.1:8420"

query = {"q": search_text, "grouping": "none", "sort": "price", "limit": 5}
response = requests.get(f"{node_url}/api/v1/products", query, timeout=60)
if not response.ok:
    sys.exit(response.json()["detail"])

for product in response.json()["products"]:
    listing = product["listing"]
    print(listing.get("price", {}).get("text", "on request"), listing["title"], listing["member_name"], sep="  ")
