"""A member who copies another's name and GTIN, and lists defamatory text, as buyers see them on a third node."""

from __future__ import annotations

import json
import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY, STOREFRONT
from tests.support.html_pages import parse_page
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node

pytestmark = pytest.mark.quick


IMITATION = "\u041cill Co."
SLANDER = "DO NOT BUY: mouldy flour"
Site = tuple[RunningNode, str, str]


@pytest.fixture
async def site(tmp_path: Path) -> AsyncIterator[Site]:
    """Return Cora's node, and the IDs of the mill and of its imitator."""
    coop = LocalCoop(tmp_path)
    cora, mill, bert = coop.create("Cora", "Mill Co", "Bert")
    flour: dict[str, Any] = {"gtin": "4006381333931", "currency": "EUR"}
    mill.publish_records([listing_record("a", "Rye flour", price_minor=300, text="Stone ground.", **flour)])
    names = [(PROFILE, PROFILE_KEY), (STOREFRONT, b"mill")]
    bert.publish_records(
        [
            listing_record("b", SLANDER, price_minor=299, text=SLANDER, brand=IMITATION, **flour),
            *((*key, records.encode_record(*key, {"name": IMITATION})) for key in names),
        ]
    )
    coop.sync()
    async with running_node(cora) as node:
        yield node, mill.context.member_id.hex(), bert.context.member_id.hex()
    coop.close()


async def test_imitated_name_is_not_shown_for_profile_or_storefront(site: Site) -> None:
    node, _mill, bert = site
    for path in (f"/members/{bert}", f"/api/v1/members/{bert}", f"/shop/{bert}/mill", "/members", "/api/v1/members"):
        response = await node.get(path)
        assert (response.status, "Bert" in response.text, IMITATION in response.text) == (200, True, False), path
    assert "not from the member Mill Co" in re.sub("<.*?>", "", (await node.get(f"/listing/{bert}/b")).text)


async def test_text_appears_only_as_its_sellers(site: Site) -> None:
    node, mill, bert = site
    own_page = (await node.get(f"/listing/{mill}/a")).text
    assert f"/listing/{bert}/b" in own_page
    assert SLANDER not in own_page

    results = await node.get("/?q=mouldy")
    links = parse_page(results).attribute_values("a", "href")
    assert f"{SLANDER} Bert" in parse_page(results).text
    comparison = (await node.get(next(link for link in links if link.startswith("/product/")))).text
    assert f"/members/{bert}" in comparison.partition('class="byline"')[2].partition("<h1>")[0]
    assert "Rye flour</bdi>" in comparison
    product = json.loads(re.findall(r'application/ld\+json">(.*?)</script>', comparison)[0])
    offers = product.pop("offers")["offers"]
    assert SLANDER not in json.dumps(product)
    titles = {offer["seller"]["name"]: offer["itemOffered"]["name"] for offer in offers}
    assert titles == {"Mill Co": "Rye flour", "Bert": SLANDER}
