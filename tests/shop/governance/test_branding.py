"""Logos of sellers, and the logo and colors that a co-op sets by vote."""

from __future__ import annotations

import re
from io import BytesIO
from pathlib import Path

import aiohttp
import pytest
from PIL import Image

from coopnode.common.branding import CoopBranding, parse_branding, read_branding
from coopnode.common.errors import InvalidInputError
from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal, SetPolicyEffect
from coopnode.shop.site import colors
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.web_harness import HttpResponse, LocalCoop, RunningNode, running_node

pytestmark = pytest.mark.quick


HOUR_MS = 3_600_000


def draw_logo() -> bytes:
    png = BytesIO()
    Image.new("RGB", (90, 90), "red").save(png, "PNG")
    return png.getvalue()


async def upload(member: AdminSession, path: str, file: bytes, **fields: str) -> HttpResponse:
    form = aiohttp.FormData({"form": member.form, **fields})
    form.add_field("file", file, filename="logo.png")
    headers = {"Origin": member.node.url, "Sec-Fetch-Site": "same-origin", "Cookie": member.cookie}
    return await member.node.request("POST", path, data=form, headers=headers)


async def list_logos(node: RunningNode, path: str) -> set[str]:
    return {url for url in parse_page(await node.get(path)).attribute_values("img", "src") if url.startswith("/logo/")}


async def get_content_type(node: RunningNode, path: str) -> str:
    async with node.client.get(node.url + path) as response:
        return response.content_type


async def test_branding_applies_on_every_site_once_the_vote_passes(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    look = {"title": "A new look", "accent": "#A14A2C", "banner": "#ffe9b0"}
    async with running_node(anna) as node:
        member = await log_in_admin(node)
        rejected = await upload(member, "/admin/branding", b"<svg onload=alert(1)>", **look)
        assert "This image cannot be read." in rejected.text
        assert 'value="#ffe9b0"' in rejected.text
        proposal_path = (await upload(member, "/admin/branding", draw_logo(), **look)).headers["Location"]
        (logo,) = await list_logos(node, proposal_path)
        assert await list_logos(node, "/market") == set()
        # The test charter's voting period of two seconds is too short to rely on, so vote on a copy of the proposal.
        effect = (await node.json(proposal_path.replace("/votes/", "/api/v1/proposals/").partition("?")[0]))["effect"]
        proposal = await node.node.execute(
            CreateProposal(
                title="Again", effect=SetPolicyEffect(name="branding", value=effect["value"]), window_ms=HOUR_MS
            )
        )
        coop.advance_time(3)
        assert await get_content_type(node, logo) == "image/webp"
        await node.node.execute(CastBallot(proposal=proposal.id, choice="yes"))
        coop.advance_time(1)
        coop.clock.ahead_ms += HOUR_MS
        coop.advance_time(15)
    async with running_node(bert) as node:
        assert await list_logos(node, "/market") == {logo}
        assert "/theme/a14a2c-ffe9b0.css" in parse_page(await node.get("/cart")).attribute_values("link", "href")
        assert "--banner: #ffe9b0; --on-banner: #000000" in (await node.get("/theme/a14a2c-ffe9b0.css")).text
    coop.close()


async def test_seller_logo_survives_other_edits_until_it_is_removed(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    async with running_node(anna) as node:
        member = await log_in_admin(node)
        path = f"/members/{anna.context.member_id.hex()}"
        assert (await upload(member, "/admin/profile", draw_logo())).status == 303
        await member.post_form("/admin/profile", text="Bakers since 1990.")
        (logo,) = await list_logos(node, path)
        assert await get_content_type(node, logo) == "image/webp"
        await member.post_form("/admin/profile", remove_logo="1")
        assert await list_logos(node, path) == set()
        assert (await node.get(logo)).status == 404
    coop.close()


@pytest.mark.parametrize("setting", ["accent=red", "accent=#12345", "banner=#000000;}*{display:none", "logo=../x"])
def test_malformed_setting_is_rejected_as_input_and_ignored_in_the_policy(setting: str) -> None:
    with pytest.raises(InvalidInputError):
        parse_branding(setting)
    assert read_branding(f"accent=#a14a2c {setting}") == CoopBranding(accent="a14a2c")


def test_text_on_any_banner_has_the_contrast_that_wcag_requires() -> None:
    for banner in (*range(0, 0x1000000, 0x010101), 0xFF0000, 0x00FF00, 0x0000FF):
        (text,) = re.findall("--on-banner: #([0-9a-f]{6})", colors.build_theme_css(0, banner))
        assert colors.contrast_ratio(bytes.fromhex(text), banner.to_bytes(3)) >= 4.5
