"""Tests for guides, which elected editors write and every node shows identically."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.guides import operations as guide_pages
from coopnode.modules.guides.rpc_schemas import GetGuide, ListGuides, RemoveGuide, SetGuide
from coopnode.node.governance import offices
from coopnode.node.governance.countersignatures import countersign_ended_terms
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import office_records
from coopnode.protocol.catalog.countersignatures import COUNTERSIGNED
from coopnode.protocol.catalog.office_records import GUIDE
from coopnode.protocol.durations import DAY_MS
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import run_poll

pytestmark = pytest.mark.batch

ELECT_EDITOR: dict[str, Any] = {"kind": "elect", "office": "editor", "candidates": ["anna"], "term_ms": 30 * DAY_MS}


def appoint_editors(net: InMemoryCoop, *names: str, until_ms: int = 2**50) -> None:
    """Make the named members editors without holding an election."""
    holders = tuple(sorted((net[name].member_id, until_ms) for name in names))
    for shop in net.members.values():
        shop.context.require_state().offices["editor"] = holders  # type: ignore[index]


@pytest.fixture
@set_up_once
def coop(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop("anna", "bert", "cara")
    appoint_editors(net, "anna", "bert")
    return net


def write_guide(net: InMemoryCoop, by: str, text: str, /, **fields: Any) -> Any:
    net.clock.tick()
    return net.run_operation(by, rpc(SetGuide), **{"title": "Opening a shop", "text": text, **fields})


def read_guide_texts(net: InMemoryCoop, name: str = "opening-a-shop", **options: Any) -> list[str]:
    """Return the guide's text on each node."""
    return [net.run_operation(member, rpc(GetGuide), name=name, **options)["text"] for member in net.get_online_names()]


def test_nodes_show_latest_version_and_keep_history(coop: InMemoryCoop) -> None:
    write_guide(coop, "anna", "First.")
    write_guide(coop, "bert", "Second.", note="more boxes")
    assert read_guide_texts(coop) == ["Second."] * 3
    assert read_guide_texts(coop, version=1) == ["First."] * 3
    guide = coop.run_operation("cara", rpc(GetGuide), name="opening-a-shop")
    assert [(version["version"], version["author"], version["note"]) for version in guide["versions"]] == [
        (2, coop["bert"].member_id.hex(), "more boxes"),
        (1, coop["anna"].member_id.hex(), ""),
    ]
    with pytest.raises(NotFoundError, match="This version of the guide does not exist"):
        coop.run_operation("cara", rpc(GetGuide), name="opening-a-shop", version=3)


def test_only_editors_can_write(coop: InMemoryCoop) -> None:
    with pytest.raises(NodeError, match="Only an editor"):
        write_guide(coop, "cara", "Mine.")
    appoint_editors(coop, "cara")
    write_guide(coop, "cara", "Mine.")
    with pytest.raises(NodeError, match="Only an editor"):
        coop.run_operation("anna", rpc(RemoveGuide), name="opening-a-shop")


def test_guide_has_translations(coop: InMemoryCoop) -> None:
    write_guide(coop, "anna", "Hello.")
    write_guide(coop, "bert", "Hallo.", title="Einen Laden öffnen", name="opening-a-shop", language="DE")
    assert read_guide_texts(coop, language="de") == ["Hallo."] * 3
    assert read_guide_texts(coop, language="fr") == ["Hello."] * 3
    assert [guide["title"] for guide in coop.run_operation("cara", rpc(ListGuides), language="de")["guides"]] == [
        "Einen Laden öffnen"
    ]
    coop.run_operation("anna", rpc(RemoveGuide), name="opening-a-shop", language="en")
    assert read_guide_texts(coop) == ["Hallo."] * 3


def test_members_only_version_is_hidden_from_guests(coop: InMemoryCoop) -> None:
    write_guide(coop, "anna", "For all.")
    write_guide(coop, "anna", "Our prices.", members_only=True)
    context = coop["cara"].context
    public = context.database.read(lambda tx: guide_pages.load_guides(tx, context, include_private=False))
    internal = context.database.read(lambda tx: guide_pages.load_guides(tx, context, include_private=True))
    assert public["opening-a-shop"]["en"][0].fields["text"] == "For all."
    assert internal["opening-a-shop"]["en"][0].fields["text"] == "Our prices."


def test_removed_guide_disappears_everywhere_and_can_be_restored(coop: InMemoryCoop) -> None:
    write_guide(coop, "anna", "First.")
    write_guide(coop, "anna", "Inside.", members_only=True)
    coop.clock.tick()
    coop.run_operation("bert", rpc(RemoveGuide), name="opening-a-shop")
    for name in coop.get_online_names():
        assert coop.run_operation(name, rpc(ListGuides))["guides"] == []
        with pytest.raises(NotFoundError):
            coop.run_operation(name, rpc(GetGuide), name="opening-a-shop")
    with pytest.raises(NotFoundError):
        coop.run_operation("bert", rpc(RemoveGuide), name="opening-a-shop")
    write_guide(coop, "bert", "Again.", base_version_ms=0)
    assert len(coop.run_operation("cara", rpc(GetGuide), name="opening-a-shop")["versions"]) == 3


def test_edit_of_stale_version_is_rejected(coop: InMemoryCoop) -> None:
    write_guide(coop, "anna", "First.", base_version_ms=0)
    seen_ms = coop.run_operation("bert", rpc(GetGuide), name="opening-a-shop")["updated_at_ms"]
    write_guide(coop, "anna", "Second.", base_version_ms=seen_ms)
    with pytest.raises(InvalidInputError, match="newer version"):
        write_guide(coop, "bert", "Mine.", base_version_ms=seen_ms)
    with pytest.raises(InvalidInputError, match="This guide already exists"):
        write_guide(coop, "bert", "Mine.", base_version_ms=0)
    assert read_guide_texts(coop) == ["Second."] * 3


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"title": "!"}, "letters or digits"),
        ({"text": " \n"}, "The guide is empty"),
        ({"language": "german"}, "two-letter language code"),
        ({"text": "x" * 8_001}, "cannot be published"),
    ],
)
def test_invalid_guide_is_rejected(coop: InMemoryCoop, fields: dict[str, str], message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        write_guide(coop, "anna", fields.pop("text", "Some."), **fields)


def test_recalled_editor_cannot_write_but_guides_remain(net: InMemoryCoop) -> None:
    """Uses real polls for the election and the recall."""
    net.create_coop("anna", "bert", "cara")
    for name in net.members:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    voters = ("anna", "bert", "cara")
    run_poll(net, dict.fromkeys(voters, "anna"), effect=ELECT_EDITOR)
    write_guide(net, "anna", "As elected.")
    assert read_guide_texts(net) == ["As elected."] * 3
    recall = {"kind": "recall", "office": "editor", "member": "anna"}
    run_poll(net, dict.fromkeys(voters, "yes"), effect=recall)
    with pytest.raises(NodeError, match="Only an editor"):
        write_guide(net, "anna", "After it.")
    assert read_guide_texts(net) == ["As elected."] * 3


def test_officer_without_a_known_term_is_skipped(coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    original_terms = offices.get_terms
    cara = coop["cara"].member_id
    monkeypatch.setattr(offices, "get_terms", lambda *args: {**original_terms(*args), cara: []})
    assert coop.run_operation("anna", lambda tx, context: countersign_ended_terms(tx, context)) is None
    assert (
        coop["anna"].context.database.read(
            lambda tx: own_records.get_own_records(tx, coop["anna"].context, COUNTERSIGNED)
        )
        == {}
    )


def test_former_editor_cannot_backdate_a_guide(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cara")
    for name in net.members:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    voters = ("anna", "bert", "cara")
    run_poll(net, dict.fromkeys(voters, "anna"), effect=ELECT_EDITOR)
    write_guide(net, "anna", "As elected.")
    in_term_ms = net.clock.now_us // 1_000
    recall = {"kind": "recall", "office": "editor", "member": "anna"}
    run_poll(net, dict.fromkeys(voters, "yes"), effect=recall)
    run_poll(net, dict.fromkeys(voters, "bert"), effect={**ELECT_EDITOR, "candidates": ["bert"]})

    def countersign(tx: Transaction, context: NodeContext) -> int:
        countersign_ended_terms(tx, context)
        return len(tx.post_commit.published)

    def count_countersigned(name: str) -> int:
        return net.run_operation(name, countersign)

    assert count_countersigned("bert") == 0, "records written during the term may still be in transit"
    net.clock.tick(11)
    assert [count_countersigned(name) for name in ("anna", "cara", "bert", "bert")] == [0, 1, 1, 0]

    def write_backdated(tx: Transaction, context: NodeContext) -> None:
        guide = {"title": "Mine", "text": "Written later."}
        keys = [
            office_records.make_office_record_key(about, in_term_ms + 1) for about in ("opening-a-shop/en", "new/en")
        ]
        own_records.publish_records(tx, context, [(GUIDE, key, guide) for key in keys])

    net.run_operation("anna", write_backdated)
    assert read_guide_texts(net) == ["As elected."] * 3
    assert [len(net.run_operation(name, rpc(ListGuides))["guides"]) for name in voters] == [1] * 3
