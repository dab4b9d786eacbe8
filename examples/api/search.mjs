// Search for a product, cheapest first. Usage: node search.mjs [QUERY] [NODE_URL]
const [searchText = "hammer", nodeUrl = "http://127.0.0.1:8420"] = process.argv.slice(2);

const query = new URLSearchParams({ q: searchText, grouping: "none", sort: "price", limit: 5 });
const response = await fetch(`${nodeUrl}/api/v1/products?${query}`);
const body = await response.json();
if (!response.ok) throw new Error(body.detail);

for (const { listing } of body.products) {
  console.log(listing.price?.text ?? "on request", listing.title, listing.member_name);
}
