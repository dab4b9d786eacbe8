"""robots.txt, sitemaps and the OpenSearch description.

Only the sellers who are at home on this site are listed; see `home_sites`. Each has their own sitemap, which is split
if needed to stay within the limit of 50,000 URLs.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from xml.sax.saxutils import escape

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import Json
from coopnode.node.catalog.listing_links import get_listing_path
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.server.api.catalog import get_site_url, require_coop
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.products.home_sites import get_home_site
from coopnode.shop.products.search_urls import get_category_path
from coopnode.shop.site.identity import get_identity

MAX_URLS_PER_SHARD = 40_000
"""Leaves a margin below the limit of 50,000, since shards are uneven."""
HEX_DIGITS = "0123456789abcdef"
_XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n'
_SITEMAP_NAMESPACE = 'xmlns="http://www.sitemaps.org/schemas/sitemap/0.9"'
PRIVATE_PATHS = ("/api/", "/coop/", "/cart", "/account", "/order/", "/room/", "/report", "/email/", "/calendar/")
STATIC_PAGES = ("/", "/market", "/members", "/about", "/votes", "/policy", "/minutes")


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the sitemap routes."""
    node = services.node

    def list_local_sellers(tx: Transaction, catalog: CatalogReader) -> list[Json]:
        own_id = node.context.member_id.hex()
        member_ids = catalog.list_member_ids()
        return catalog.get_members(
            [member_id for member_id in member_ids if get_home_site(tx, node, catalog, member_id).operator == own_id]
        )

    async def get_robots_txt(_: web.Request) -> web.Response:
        """Return robots.txt."""
        disallowed = "".join(f"Disallow: {path}\n" for path in PRIVATE_PATHS)
        text = f"User-agent: *\n{disallowed}\nSitemap: {get_site_url(node)}/sitemap.xml\n"
        return web.Response(text=text, content_type="text/plain")

    async def get_sitemap_index(_: web.Request) -> web.Response:
        """Return the sitemap index, which links to the sitemaps of the co-op's pages and of each member's listings."""
        members = await node.read(lambda tx: list_local_sellers(tx, node.open_catalog(tx)))
        site_url = get_site_url(node)
        entries = [f"<sitemap><loc>{site_url}/sitemap/pages.xml</loc></sitemap>"]
        for member in members:
            entries += (_format_sitemap_entry(site_url, member, shard) for shard in _get_shards(member))
        return _xml_response("sitemapindex", entries)

    async def get_pages_sitemap(_: web.Request) -> web.Response:
        """Return the sitemap of the co-op's pages, its categories that have products, and member profiles."""
        require_coop(node)

        def list_paths(tx: Transaction) -> list[str]:
            catalog = node.open_catalog(tx)
            categories = SearchService(node.indexer, node.context).count_by_category(tx, catalog.categories)
            paths = [*STATIC_PAGES, *map(get_category_path, categories)]
            for seller in list_local_sellers(tx, catalog):
                seller_id = bytes.fromhex(seller["member"])
                if seller_id != node.context.member_id:
                    paths.append(f"/members/{seller['member']}")
                paths += (page.path for page in get_identity(tx, catalog, seller_id).pages)
            return paths

        paths = await node.read(list_paths)
        return _xml_response("urlset", [_format_url_entry(get_site_url(node) + path) for path in paths])

    async def get_listings_sitemap(request: web.Request) -> web.Response:
        """Return one of the sitemap files that list a member's listing URLs."""
        member_id = parse_member_id(request.match_info["member"])
        shard = request.match_info["part"]

        def build(tx: Transaction) -> list[str]:
            catalog = node.open_catalog(tx)
            if shard not in _get_shards(catalog.get_member(member_id)):
                raise NotFoundError("This sitemap does not exist.")
            prefix = "" if shard == "all" else shard
            skus = catalog.list_skus_by_hash_prefix(member_id, prefix)
            return [
                _format_url_entry(get_site_url(node) + get_listing_path({"member": member_id.hex(), "sku": sku}))
                for sku in skus
            ]

        return _xml_response("urlset", await node.read(build))

    async def get_opensearch_description(_: web.Request) -> web.Response:
        """Return the OpenSearch 1.1 description."""
        name = require_coop(node).state.name
        site_url = escape(get_site_url(node))
        body = [
            f"<ShortName>{escape(name[:16])}</ShortName>",
            f"<Description>Products from the members of {escape(name)}</Description>",
            "<InputEncoding>UTF-8</InputEncoding>",
            f'<Image type="image/svg+xml">{site_url}/static/icon.svg</Image>',
            f'<Url type="text/html" template="{site_url}/?q={{searchTerms}}"/>',
            f'<Url type="application/json" indexOffset="0" template="{site_url}/api/v1/listings?'
            'q={searchTerms}&amp;offset={startIndex?}"/>',
        ]
        return _xml_response(
            "OpenSearchDescription",
            body,
            namespace='xmlns="http://a9.com/-/spec/opensearch/1.1/"',
            content_type="application/opensearchdescription+xml",
        )

    yield web.get("/robots.txt", get_robots_txt)
    yield web.get("/sitemap.xml", get_sitemap_index)
    yield web.get("/sitemap/pages.xml", get_pages_sitemap)
    yield web.get("/sitemap/{member}/{part}.xml", get_listings_sitemap)
    yield web.get("/opensearch.xml", get_opensearch_description)


def _get_shards(member: Json) -> list[str]:
    """Return the names of the sitemap files for a member's listings: "all", or hash prefixes if there are many."""
    shards = ["all"] if member["listings"] else []
    if member["listings"] > MAX_URLS_PER_SHARD:
        shards = list(HEX_DIGITS)
    while len(shards) * MAX_URLS_PER_SHARD < member["listings"]:
        shards = [shard + digit for shard in shards for digit in HEX_DIGITS]
    return shards


def _format_sitemap_entry(site_url: str, member: Json, shard: str) -> str:
    changed = datetime.fromtimestamp(member["as_of_ms"] / 1000, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return (
        f"<sitemap><loc>{site_url}/sitemap/{member['member']}/{shard}.xml</loc><lastmod>{changed}</lastmod></sitemap>"
    )


def _format_url_entry(url: str) -> str:
    return f"<url><loc>{escape(url)}</loc></url>"


def _xml_response(
    root: str, lines: Iterable[str], *, namespace: str = _SITEMAP_NAMESPACE, content_type: str = "application/xml"
) -> web.Response:
    text = "\n".join([f"{_XML_DECLARATION}<{root} {namespace}>", *lines, f"</{root}>\n"])
    return web.Response(text=text, content_type=content_type)
