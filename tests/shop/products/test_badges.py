"""Tests for the badges that show a seller's attested membership criteria."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.i18n import format_date
from coopnode.node.governance.members.rpc_schemas import AttestMember
from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal
from tests.support.admin_session import log_in_admin
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, listing_record, running_node

pytestmark = pytest.mark.quick


QUESTION = "Is it made within 50 km?"
DAY_MS = 86_400_000


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    """Mill and Tools, who have adopted the criterion "local". Tools sells a pan."""
    coop = LocalCoop(tmp_path)
    mill, tools = coop.create("Mill", "Tools")
    tools.publish_records([listing_record("pan", "Baking pan", price_minor=11_900, currency="EUR")])
    coop.advance_time(7)
    effect = {"kind": "set_parameter", "name": "criterion_local", "value": QUESTION}
    poll = mill.run_operation(rpc(CreateProposal), title="Local", effect=effect, window_ms=10_000)["id"]
    coop.advance_time(7)
    for shop in (mill, tools):
        shop.run_operation(rpc(CastBallot), proposal=poll, choice="yes")
    coop.advance_time(30)
    yield coop
    coop.close()


async def test_attested_criterion_is_shown_until_it_expires(coop: LocalCoop) -> None:
    mill, tools = coop.shops
    seller = tools.context.member_id.hex()
    until_ms = coop.clock.now_ms() + 2 * DAY_MS
    mill.run_operation(rpc(AttestMember), member="Tools", criterion="local", until_ms=until_ms)
    coop.advance_time(7)
    paths = [f"/members/{seller}", f"/listing/{seller}/pan", "/?q=pan"]
    async with running_node(mill) as node:
        attestation = {"member": mill.context.member_id.hex(), "name": "Mill", "until_ms": until_ms}
        assert (await node.json(f"/api/v1/members/{seller}"))["badges"] == [
            {"criterion": "local", "label": "Local", "question": QUESTION, "attestations": [attestation]}
        ]
        for path in paths:
            page = (await node.get(path)).text
            assert (">Local<" in page, "Confirmed by" in page, format_date(until_ms) in page) == (True,) * 3, path
        assert ">Local<" not in (await node.get(f"/members/{mill.context.member_id.hex()}")).text
        page = (await (await log_in_admin(node)).get("/admin/membership")).text
        assert "<bdi>Tools</bdi>: <bdi>Local</bdi>" in page
        coop.clock.ahead_ms += 3 * DAY_MS
        for path in paths:
            assert ">Local<" not in (await node.get(path)).text, path
