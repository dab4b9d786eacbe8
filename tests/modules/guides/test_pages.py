"""Guide and brand pages as seen by guests, members and editors."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from hashlib import sha256
from pathlib import Path

import pytest

from coopnode.common.image_processing import LARGE_SIZE_PX, THUMBNAIL_SIZE_PX
from coopnode.modules.guides.brands.rpc_schemas import GrantBrandLicense, SetBrand
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.storage.image_store import ImageStore
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import HOSTILE_TEXT, parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, running_node

pytestmark = pytest.mark.quick


PATH = "/admin/guides"
TEXT = "Come in.\n\n## Boxes\n- [Sizes](https://boxes.example/a.pdf)\n![A box](https://boxes.example/b.png)"


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("anna")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as server:
        yield server


@pytest.fixture
async def member(node: RunningNode) -> AdminSession:
    return await log_in_admin(node)


def cache_remote_image(node: RunningNode, url: str, side: int) -> None:
    """Put a remote image into the image store, as if it had been downloaded."""
    ImageStore(node.node.context.data_dir.images).cache_image(
        f"{sha256(url.encode()).hexdigest()}-{side}", url.encode()
    )


@pytest.fixture
def editor(node: RunningNode) -> None:
    """Make Anna an editor without an election."""
    context = node.node.context
    context.require_state().offices["editor"] = ((context.member_id, 2**50),)  # type: ignore[index]


async def test_non_editor_cannot_write_guides(node: RunningNode, member: AdminSession) -> None:
    assert "No guides yet." in parse_page(await node.get("/guides")).text
    assert (await node.get("/guides/none")).status == 404
    assert (await node.get(PATH)).status == 303
    assert "propose an election" in parse_page(await member.get(PATH)).text
    rejected = parse_page(await member.post_form(PATH, title="Mine", text="Some", language="en"), 400)
    assert "Only an editor" in rejected.text


async def test_editor_publishes_edits_and_removes_a_guide(
    node: RunningNode, member: AdminSession, editor: None
) -> None:
    response = await member.post_form(PATH, title="Welcome", text=TEXT, language="en")
    assert (response.status, response.headers["Location"]) == (303, "/guides/welcome?language=en")
    assert "Welcome" in parse_page(await node.get("/guides")).text
    page = parse_page(await node.get("/guides/welcome"))
    assert "https://boxes.example/a.pdf" in page.attribute_values("a", "href")
    (image,) = [src for src in page.attribute_values("img", "src") if src.startswith("/guides/")]
    cache_remote_image(node, "https://boxes.example/b.png", LARGE_SIZE_PX)
    assert (await node.get(image)).text == "https://boxes.example/b.png"
    assert (await node.get(image[:-1] + ("0" if image[-1] != "0" else "1"))).status == 404
    assert "Edit guide" not in page.text

    form = parse_page(await member.get(f"{PATH}?name=welcome&language=en"))
    (seen_ms,) = [
        field["value"] for tag, field in form.tags if tag == "input" and field.get("name") == "base_version_ms"
    ]
    fields = {
        "name": "welcome",
        "title": "Welcome",
        "language": "en",
        "base_language": "en",
        "base_version_ms": seen_ms or "",
    }
    assert (await member.post_form(PATH, text="Newer.", note="shorter", **fields)).status == 303
    late = parse_page(await member.post_form(PATH, text="Late <i>one</i>.", **fields), 400)
    assert "Someone saved a newer version" in late.text
    (now_ms,) = [
        field["value"] for tag, field in late.tags if tag == "input" and field.get("name") == "base_version_ms"
    ]
    assert (await member.post_form(PATH, text="Late.", **{**fields, "base_version_ms": now_ms or ""})).status == 303
    assert "Late." in parse_page(await node.get("/guides/welcome")).text
    assert "You are viewing an older version." in parse_page(await node.get("/guides/welcome?version=1")).text
    assert (await member.post_form(f"{PATH}/remove", name="welcome", language="en")).status == 303
    assert (await node.get("/guides/welcome")).status == 404


async def test_members_only_guide_is_hidden_from_guests(node: RunningNode, member: AdminSession, editor: None) -> None:
    fields = {"title": f"Inside {HOSTILE_TEXT[:60]}", "text": HOSTILE_TEXT, "language": "en", "members_only": "1"}
    response = await member.post_form(PATH, **fields)
    location = response.headers["Location"]
    assert "Inside" in parse_page(await member.get("/guides")).text
    assert "Inside" in parse_page(await member.get(location)).text
    assert "Inside" not in parse_page(await node.get("/guides")).text
    assert (await node.get(location)).status == 404


async def test_brand_logo_appears_only_on_licensed_products(node: RunningNode, member: AdminSession) -> None:
    context = node.node.context
    context.require_state().offices["steward"] = ((context.member_id, 2**50),)  # type: ignore[index]
    await node.perform(rpc(AddListing), sku="loaf", listing={"title": "Loaf", "brand": "Valley Bread"})
    location = f"/listing/{context.member_id.hex()}/loaf"
    await node.perform(
        rpc(SetBrand), name="Valley Bread", description="Baked here.", guide="bread", logo_url="https://v.example/m"
    )
    assert "Co-op brand" not in parse_page(await node.get(location)).text
    assert "This seller has no license" in parse_page(await node.get(location)).text
    await node.perform(rpc(GrantBrandLicense), brand="Valley Bread", member=context.member_id.hex())
    page = parse_page(await node.get(location))
    assert "Valley Bread Co-op brand" in page.text
    (logo,) = [src for src in page.attribute_values("img", "src") if src.startswith("/brands/valley-bread/logo?v=")]
    cache_remote_image(node, "https://v.example/m", THUMBNAIL_SIZE_PX)
    assert (await node.get(logo)).text == "https://v.example/m"
    about = parse_page(await node.get("/guides"))
    assert "Baked here." in about.text
    assert "Members who may use this brand: anna" in about.text
    assert "/guides/bread" in about.attribute_values("a", "href")
    assert (await node.get("/brands/none/logo")).status == 404
