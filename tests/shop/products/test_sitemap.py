"""Sitemaps, OpenSearch and JSON-LD content negotiation."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from xml.etree import ElementTree

import pytest

from coopnode.shop.products.pages import sitemap
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node

pytestmark = pytest.mark.quick


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna", coop="Nuts & Bolts")
    shop.publish_records([listing_record(f"s<{number}&", f"Nail {number} mm") for number in range(60)])
    async with running_node(shop) as server:
        yield server
    coop.close()


async def sitemap_paths(node: RunningNode, path: str) -> list[str]:
    """Return the URLs in a sitemap as paths relative to the node."""
    response = await node.get(path)
    assert (response.status, response.headers["Content-Type"].partition(";")[0]) == (200, "application/xml")
    urls = [
        element.text or "" for element in ElementTree.fromstring(response.text).iter() if element.tag.endswith("loc")
    ]
    assert all(url.startswith(node.url) for url in urls)
    return [url.removeprefix(node.url) for url in urls]


@pytest.mark.parametrize("max_urls", [40_000, 10, 1])
async def test_sitemaps_list_every_page(node: RunningNode, monkeypatch: pytest.MonkeyPatch, max_urls: int) -> None:
    monkeypatch.setattr(sitemap, "MAX_URLS_PER_SHARD", max_urls)
    robots = await node.get("/robots.txt")
    (start,) = re.findall(r"^Sitemap: (.*)$", robots.text, re.M)
    maps = await sitemap_paths(node, start.removeprefix(node.url))
    assert len(maps) == 1 + {40_000: 1, 10: 16, 1: 256}[max_urls]
    paths = [path for sitemap in maps for path in await sitemap_paths(node, sitemap)]
    assert len(paths) == len(set(paths)) == 60 + 6 + 1
    for path in (paths[0], paths[-1], "/market"):
        assert (await node.get(path)).status == 200
    member = node.node.context.member_id.hex()
    for invalid in (f"{member}/xyz", f"{member}/abcdef", f"{'00' * 20}/all"):
        assert (await node.get(f"/sitemap/{invalid}.xml")).status == 404


async def test_opensearch_description(node: RunningNode) -> None:
    assert '<link rel="search" href="/opensearch.xml"' in (await node.get("/")).text
    response = await node.get("/opensearch.xml")
    assert response.headers["Content-Type"].startswith("application/opensearchdescription+xml")
    root = ElementTree.fromstring(response.text)
    name = root.find("{*}ShortName")
    assert name is not None
    assert name.text == "Nuts & Bolts"
    for url in root.iterfind("{*}Url"):
        path = url.attrib["template"].removeprefix(node.url).replace("{searchTerms}", "nail")
        assert (await node.get(path.replace("{startIndex?}", "0"))).status == 200


async def test_api_negotiates_json_ld(node: RunningNode) -> None:
    member = node.node.context.member_id.hex()
    headers = {"Accept": "application/ld+json"}
    (hit,) = (await node.json("/api/v1/products?q=%2230%20mm%22"))["products"][:1]
    sku = hit["listing"]["sku"].replace("<", "%3C").replace("&", "%26")
    tags = set()
    for path, kind in (
        (f"/api/v1/listings/{member}/{sku}", "Product"),
        (f"/api/v1/products/{hit['id']}", "Product"),
        (f"/api/v1/members/{member}", "Organization"),
    ):
        json_ld = await node.get(path, headers=headers)
        plain = await node.get(path)
        assert json_ld.headers["Content-Type"].startswith("application/ld+json")
        assert json_ld.json()["@type"] == kind
        assert "@type" not in plain.json()
        assert "Accept" in plain.headers["Vary"]
        tags |= {json_ld.headers["ETag"], plain.headers["ETag"]}
    assert len(tags) > 3
