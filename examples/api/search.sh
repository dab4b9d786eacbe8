#!/bin/sh
# Search for a product, cheapest first. Usage: sh search.sh [QUERY] [NODE_URL]
query=${1:-hammer}
node_url=${2:-http://127.0.0.1:8420}

curl --silent --show-error --fail-with-body --compressed --get "$node_url/api/v1/products" \
  --data-urlencode "q=$query" --data grouping=none --data sort=price --data limit=5
