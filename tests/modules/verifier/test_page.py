"""The listing proof endpoint and the bundled verifier page."""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.modules.verifier import page as verifier
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY
from coopnode.protocol.governance import offer_proof
from tests.support.web_harness import LocalCoop, listing_record, running_node, stock_record

pytestmark = pytest.mark.quick


SOURCE = Path(verifier.__file__).parent / "static"


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    anna, *_ = local_coop.create("anna", "bert")
    name = PROFILE, PROFILE_KEY, records.encode_record(PROFILE, PROFILE_KEY, {"name": "Anna's Bakery"})
    anna.publish_records(
        [
            listing_record("rye", "Rye bread", price_minor=420, currency="EUR"),
            stock_record("rye", updated_at_ms=1, available=True),
        ]
    )
    anna.publish_records([name, *(listing_record(f"x{number}", "Thing") for number in range(300))])
    local_coop.sync()
    yield local_coop
    local_coop.close()


async def test_any_node_serves_a_listing_proof(coop: LocalCoop) -> None:
    anna, bert = coop.shops
    coop_id = anna.context.require_coop().coop_id
    member = anna.context.member_id
    async with running_node(bert) as node:
        path = f"{node.url}/api/v1/proof/listing/{member.hex()}"
        async with node.client.get(f"{path}/rye") as response:
            data = await response.read()
            assert response.headers["Access-Control-Allow-Origin"] == "*"
        async with node.client.get(f"{path}/?sku=..") as response:
            absence_proof = await response.read()
        body = await node.json(f"/api/v1/listings/{member.hex()}/rye?proof=1")
        assert base64.b64decode(body["proof"]) == data
        assert "proof" not in await node.json(f"/api/v1/listings/{member.hex()}/rye")
        unknown_member = await node.get(f"/api/v1/proof/listing/{'0' * 40}/rye")
    proof = offer_proof.verify_offer_proof(data, coop_id)
    assert (proof.sku, proof.seller.member_id, proof.listing is None) == ("rye", member, False)
    assert records.decode_record(PROFILE, PROFILE_KEY, proof.profile or b"") == {"name": "Anna's Bakery"}
    assert offer_proof.verify_offer_proof(absence_proof, coop_id).listing is None
    assert unknown_member.status == 404


async def test_csp_allows_only_the_inline_script_and_style(coop: LocalCoop) -> None:
    async with running_node(coop.shops[0]) as node:
        response = await node.get("/verify")
    policy = response.headers["Content-Security-Policy"]
    meta = re.search(r'http-equiv="Content-Security-Policy" content="([^"]+)"', response.text)
    assert meta is not None
    assert policy == f"{meta[1]}; frame-ancestors 'none'"
    assert "unsafe" not in policy
    for tag, rule in (("script", "script-src"), ("style", "style-src")):
        (content,) = re.findall(rf"<{tag}[^>]*>(.*?)</{tag}>", response.text, re.S)
        digest = base64.b64encode(hashlib.sha256(content.encode()).digest()).decode()
        assert f"{rule} 'sha256-{digest}'" in policy
    assert not re.findall(r'(?:src|href)="(?!data:,|/verify)', response.text)


def test_bundle_contains_each_module_once() -> None:
    script = verifier.bundle_script(verifier.ENTRY_MODULE)
    assert not re.findall(r"^(import|export) ", script, re.M)
    for path in SOURCE.glob("*.mjs"):
        text = path.read_text("utf-8")
        assert script.count(text.splitlines()[0]) == 1, path.name
        assert len(text.splitlines()) <= 300
        assert max(map(len, text.splitlines())) <= 120, path.name


def test_bundled_modules_have_unique_top_level_names() -> None:
    """A duplicate declaration stops the whole script, and the error appears only in the console."""
    script = verifier.bundle_script(verifier.ENTRY_MODULE)
    names = re.findall(r"^(?:async )?(?:function\*?|class|const|let) (\w+)", script, re.M)
    assert len(names) > 100
    assert sorted({name for name in names if names.count(name) > 1}) == []
