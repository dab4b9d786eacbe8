"""A short run of the dishonest member, the completeness of its seeds, and its answers to a light node."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any, cast, get_args

import msgspec
import pytest

from coopnode.common.features import get_index
from coopnode.modules.guides.confirmations import GUIDE_CONFIRMATION
from coopnode.modules.joint_payments.licenses import COLLECTING
from coopnode.modules.marketing.promotions import PROMOTION
from coopnode.node.catalog.forwarded_searches import AnySearch
from coopnode.node.catalog.search_service import SearchService
from coopnode.protocol.catalog import office_records, records
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.governance.statements import STATEMENT_SCHEMAS
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.p2p.messages import MESSAGE_TYPES
from tests.faults.hostile import member_seeds as seeds
from tests.faults.hostile.dishonest_member import attack
from tests.faults.hostile.member_attacks import SEARCHES
from tests.faults.hostile.value_mutations import mutate
from tests.support.partial_replicas import get, run_shops

ANSWER_ROUNDS = 40


def test_every_type_has_a_valid_seed() -> None:
    rows = seeds.list_records(bytes(20), bytes(20), 1)
    for collection, key, value in rows:
        records.encode_record(collection, key.format(0).encode(), value)
    assert {row[0] for row in rows} == {
        *records._SCHEMAS,
        *records.MEMBERS_ONLY_COLLECTIONS,
        *office_records._SCHEMAS,
        GUIDE_CONFIRMATION,
        PROMOTION,
        COLLECTING,
    }
    assert seeds.load_statements().keys() == STATEMENT_SCHEMAS.keys()
    assert seeds.load_wire_messages().keys() == MESSAGE_TYPES.keys()
    assert dict(seeds.list_direct_messages(bytes(20), bytes(20), "")).keys() == get_index("messages").keys()
    assert seeds.load_order_events().keys() == set(OrderEventKind)
    assert {change["type"] for change in seeds.load_room_changes().values()} == set(ChangeKind)
    assert set(map(type, SEARCHES)) == set(get_args(AnySearch))


@pytest.mark.self_hosted
@pytest.mark.timeout(600)
async def test_node_outlives_signed_mutations(tmp_path: Path) -> None:
    report = await attack(tmp_path, inputs=800, seed=0)
    assert report.failures == {}
    assert set(+report.accepted) == get_index("messages").keys(), "messages must reach their handlers"


async def test_mutated_search_answers_break_no_page(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    answer = SearchService.answer
    rng = Random(0)
    lies = []

    def lie(*arguments: Any) -> Any:
        truth = msgspec.msgpack.decode(msgspec.msgpack.encode(answer(*arguments)))
        lies.append(mutate([truth], rng, is_structural=True) or [None])
        return lies[-1][0]

    async with run_shops(tmp_path) as (_, anna, light, _):
        monkeypatch.setattr(SearchService, "answer", lie)
        listing = f"/listing/{anna.context.member_id.hex()}/H-1"
        for number in range(ANSWER_ROUNDS):
            for path in (
                "/",
                listing,
                *(f"/api/v1/{name}" for name in ("products", "listings", "suggestions", "categories")),
            ):
                # A new query each time avoids the caches.
                query = {} if path.endswith("/categories") else {"q": f"-x{number} nails"}
                status, _ = await get(light, path, **query)
                assert status == 200, (path, lies[-1])
        monkeypatch.setattr(
            SearchService, "answer", lambda *arguments: replace(cast(Any, answer(*arguments)), currency="")
        )
        assert (await get(light, "/", q="nails"))[0] == 200
    assert len(lies) > 4 * ANSWER_ROUNDS
