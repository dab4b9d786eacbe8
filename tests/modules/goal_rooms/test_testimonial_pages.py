"""Testimonials on the member page, in the API and in the admin pages."""

from __future__ import annotations

import pytest

from coopnode.modules.goal_rooms.rpc_schemas import WriteTestimonial
from tests.modules.goal_rooms.room_environment import GOAL, create_environment
from tests.modules.goal_rooms.testimonial_builders import make_testimonial_record, sign_testimonial
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import HOSTILE_TEXT, parse_page
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.web_harness import MemberNode, running_node

pytestmark = pytest.mark.quick


async def test_published_testimonials_are_public(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    for name in ("anna", "bert"):
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    anna = net["anna"].member_id.hex()
    metrics = [
        ["Energy", "kWh", "5200.5", "2600", "2500"],
        ["Noise", "dB", None, "30", None],
        ["Ok", "", "1", "2", "2"],
    ]
    async with running_node(MemberNode(net["anna"].context, net["anna"].lock)) as node:
        plain = parse_page(await node.get(f"/members/{anna}"))
        assert "Testimonials" not in plain.text
        await node.publish(
            make_testimonial_record(
                sign_testimonial(net, "bert", "anna", goal="Save", text=HOSTILE_TEXT, metrics=metrics)
            ),
            make_testimonial_record(sign_testimonial(net, "bert", "anna", goal="Bake", result="partly", seat=3)),
            make_testimonial_record(sign_testimonial(net, "bert", "anna", goal="Sleep", result="not_reached")),
            make_testimonial_record(sign_testimonial(net, "bert", "anna", by="anna", goal="Forged")),
        )
        page = parse_page(await node.get(f"/members/{anna}"))
        for text in ("Testimonials", "5,200.5 → 2,500 kWh", "(target: 2,600)", "not measured", "Nobody checks"):
            assert text in page.text
        assert ("Guest via bert" in page.text, "Forged" in page.text, "script" in page.text) == (True, False, True)
        member = await node.json(f"/api/v1/members/{anna}")
        assert len(member["testimonials"]) == 3
        proof = f"/api/v1/proof/testimonial/{anna}/{member['testimonials'][0]['key']}"
        assert any(attributes.get("href") == proof for _, attributes in page.tags)
        assert (await node.get(proof)).status == 200
        assert (await node.get(f"/api/v1/proof/testimonial/{anna}/{'0' * 16}")).status == 404


async def test_member_publishes_and_hides_testimonials(net: InMemoryCoop) -> None:
    scenario = create_environment(net.path / "house", "bakery", "solar")
    room = scenario.open_room("bakery", "solar", goal=GOAL)
    scenario.perform("bakery", room, "close", {"result": "reached", "reason": "it works"})
    key = scenario.post.execute("bakery", rpc(WriteTestimonial), room=room, participant="solar")["testimonial"]["key"]
    solar = scenario.net["solar"]
    async with running_node(MemberNode(solar.context, solar.lock)) as node:
        member = await log_in_admin(node)
        assert "Publish" in parse_page(await member.get("/admin/profile")).text
        response = await member.post_form("/admin/testimonials", key=key)
        assert (response.status, response.headers["Location"]) == (303, "/admin/profile?done=saved")
        assert "Published" in parse_page(await member.get("/admin/profile")).text
        assert (await member.post_form("/admin/testimonials/hide", key=key)).status == 303
        assert "Publish" in parse_page(await member.get("/admin/profile")).text
        assert (await member.post_form("/admin/testimonials", key="00")).status == 404
    scenario.net["bakery"].close()
