"""Moving to a successor co-op: what is carried over, what is refused, and what a crash leaves behind."""

from __future__ import annotations

from itertools import product
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.modules.succession import handover, operations
from coopnode.modules.succession.rpc_schemas import CreateSuccessor, GetPredecessorFile, ListPredecessorFiles
from coopnode.node.governance.members.rpc_schemas import ReplaceRecoverySheet, RotateKey
from coopnode.node.governance.rpc_schemas import GetMinutes
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p import join
from coopnode.node.state.consensus import trustee_secrets
from coopnode.node.state.context import NodeContext
from coopnode.node.state.genesis import sign_sole_genesis
from coopnode.node.state.publisher import CatalogPublisher
from coopnode.protocol.catalog.head import decode_head
from coopnode.protocol.encoding import unpack
from coopnode.protocol.governance import blocks, invitation
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.p2p.items import ItemKind
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import GetTreasuryReport
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.treasury_coop import FLOUR, buy_flour, get_member_totals, publish_all_accounts
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, sync_all


def reopen(net: InMemoryCoop, name: str) -> NodeContext:
    """Restart a member's node, as the commands do after scheduling the move."""
    net.stop(name)
    member = net.start(name)
    member.context = handover.complete_handover(member.context)
    net.run_checks(name)
    return member.context


def found_successor(net: InMemoryCoop, name: str = "anna") -> CoopGenesis:
    net.offline.add(name)
    net.run_operation(name, rpc(CreateSuccessor))
    return reopen(net, name).require_coop().genesis


def join_successor(net: InMemoryCoop, name: str, genesis: CoopGenesis, text: str) -> None:
    context = net[name].context
    context.write(operations.join_successor, context, genesis, invitation.parse_invitation(text))


def test_successor_keeps_rules_and_catalog_but_admits_by_invitation(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_initial_policy(monkeypatch, {"fee_bp": 150, "admission": "vote"})
    net.create_coop("anna")
    net.publish_listings("anna", {"flour": "Wheat flour"})
    before = get_coop_state(net)

    assert net.run_operation("anna", rpc(CreateSuccessor), name="Phoenix")["relaxes_admission"]
    genesis = reopen(net, "anna").require_coop().genesis

    after = get_coop_state(net)
    assert (after.name, genesis.predecessors) == ("Phoenix", (before.coop_id,))
    assert after.charter == before.charter
    assert after.policy["fee_bp"] == 150
    assert "admission" not in after.policy
    assert net["anna"].get_titles() == {"flour": "Wheat flour"}


def test_other_members_data_is_dropped_and_the_chain_is_archived(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    net.publish_listings("bert", {"bolt": "Hex bolt"})
    old_state = get_coop_state(net)
    assert net["anna"].get_titles(net["bert"])

    found_successor(net)

    assert not net["anna"].get_titles(net["bert"])
    heads = net["anna"].context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.HEAD))
    assert {decode_head(item.data).stream.member_id for item in heads} == {net["anna"].member_id}
    path = f"{old_state.coop_id.hex()[:12]}/signed/chain.msgpack"
    bundle, *certificates = unpack(net.run_operation("anna", rpc(GetPredecessorFile), path=path)["data"])
    assert blocks.compute_coop_id(bundle) == old_state.coop_id
    assert old_state.block_id in [block.block_id for block in blocks.decode_certificate(certificates[-1]).blocks]
    with pytest.raises(NotFoundError):
        net.run_operation("anna", rpc(GetPredecessorFile), path="../keys.json")


def test_successor_is_asked_again_for_a_replaced_sheet(net: InMemoryCoop) -> None:
    """It cannot verify the predecessor's vote, so the lost sheet would otherwise work again."""
    net.create_coop("anna")
    net.run_operation("anna", rpc(ReplaceRecoverySheet))
    advance_time(net)
    sheet_hash = net["anna"].context.keys.identity.current.next_hash
    assert not net["anna"].context.keys.is_sheet_pending

    found_successor(net)
    advance_time(net)

    context = net["anna"].context
    assert context.is_member
    assert context.require_coop().identities[context.member_id].current.next_hash == sheet_hash


def test_key_shares_for_unfinished_secret_polls_are_erased(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    net.run_operation("anna", rpc(CreateSuccessor))
    net["anna"].context.write(trustee_secrets.save_secret, bytes(32), trustee_secrets.TrusteeSecret(0, bytes(32)))

    assert reopen(net, "anna").database.read(trustee_secrets.load_secrets) == {}


def test_second_succession_keeps_both_archives_and_the_origin(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    origin_id = get_coop_state(net).coop_id
    first = found_successor(net)
    second = found_successor(net)

    assert second.predecessors == (origin_id, first.coop_id)
    paths = net.run_operation("anna", rpc(ListPredecessorFiles))["paths"]
    assert sum(path.endswith("minutes.html") for path in paths) == 2
    join_successor(net, "bert", second, net.create_invitation("anna"))  # bert missed the first successor
    assert reopen(net, "bert").require_coop().coop_id == second.coop_id


def test_only_a_members_successor_can_be_joined(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    old_genesis = net["bert"].context.require_coop().genesis
    stranger = net.create_member("eve").context
    genesis = found_successor(net)
    text = net.create_invitation("anna", days=1)
    forged = sign_sole_genesis(
        stranger.keys, stranger.env, "X", founder_name="X", policy={}, rules={}, predecessors=genesis.predecessors
    )

    for refused, message in (
        (old_genesis, "already belong"),
        (replace(genesis, predecessors=()), "not a successor"),
        (replace(genesis, predecessors=(bytes(32), *genesis.predecessors)), "not a successor"),
        (forged, "not founded by a member"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            join_successor(net, "bert", refused, text)
    net.clock.tick(2 * 24 * 60)
    with pytest.raises(InvalidInputError, match="expired"):
        join_successor(net, "bert", genesis, text)
    assert reopen(net, "bert").require_coop().coop_id == old_genesis.coop_id


def test_minutes_of_both_coops_record_the_succession(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    old_id = get_coop_state(net).coop_id.hex()
    new_id = found_successor(net).coop_id.hex()

    charter = net.run_operation("anna", rpc(GetMinutes))["blocks"][0]
    assert f"successor of the co-op with ID {old_id}" in charter["entries"][1]["text"]
    archived = net.run_operation("anna", rpc(GetPredecessorFile), path=f"{old_id[:12]}/minutes.html")["data"]
    assert f"moved to the successor with ID {new_id}" in archived.decode()


def test_successor_signed_with_a_replaced_key_is_refused(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    anna = net["anna"].context
    text = net.create_invitation("anna")
    old_id = get_coop_state(net).coop_id
    stolen_seed = anna.keys.signing_seed
    old_identity = anna.keys.identity
    net.run_operation("anna", rpc(RotateKey))
    advance_time(net, 2)

    for identity, predecessors in product((old_identity, anna.keys.identity), ([old_id], [old_id, bytes(32)])):
        keys: Any = SimpleNamespace(identity=identity, signing_seed=stolen_seed)
        forged = sign_sole_genesis(
            keys, anna.env, "X", founder_name="X", policy={}, rules={}, predecessors=predecessors
        )
        with pytest.raises(InvalidInputError, match="current key"):
            join_successor(net, "bert", forged, text)

    net.offline.add("anna")
    net.run_operation("anna", rpc(RotateKey))  # Bert learns of this key only from the genesis.
    genesis = found_successor(net)
    join_successor(net, "bert", genesis, net.create_invitation("anna"))
    assert reopen(net, "bert").require_coop().coop_id == genesis.coop_id


def test_sale_counts_in_the_treasury_of_the_coop_that_its_seller_belonged_to(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cara")
    transport = FakeTransport(net)
    transport.publish_contacts()
    net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=100_000)
    genesis = found_successor(net, "cara")
    text = net.create_invitation("cara", uses=2)
    net.clock.tick(1)
    early_order = buy_flour(transport, "bert", 2)
    publish_all_accounts(transport)
    assert get_member_totals(net.run_operation("anna", rpc(GetTreasuryReport)), "anna")["sold"] == "20.00 EUR"

    net.offline = {"anna", "bert"}
    for name in ("anna", "bert"):
        join_successor(net, name, genesis, text)
        _, application = reopen(net, name).database.read(join.load_application)
        assert application is not None
        net.offline.remove(name)
        net.fetch_blocks(name, "cara")
        statement = invitation.parse_invitation(text).statement.signed.to_bytes()
        net.submit_items("cara", None, ItemKind.STATEMENT, statement, application)
        net.sync_blocks()
        advance_time(net, 2)
    sync_all(net)
    transport.publish_contacts()
    transport.execute(
        "bert", rpc(SubmitOrderAction), order=early_order, side="buyer", action="comment", data={"text": "Thanks"}
    )
    buy_flour(transport, "bert", 1)
    publish_all_accounts(transport)

    report = net.run_operation("cara", rpc(GetTreasuryReport))
    assert (get_member_totals(report, "anna")["sold"], report["discrepancies"]) == ("10.00 EUR", [])


def test_interrupted_move_changes_nothing_and_is_repeated(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    net.create_coop("anna", "bert")
    old_state = get_coop_state(net)
    net.offline.add("anna")
    successor_id = net.run_operation("anna", rpc(CreateSuccessor))["coop_id"]

    def crash(*_: object) -> None:
        raise OSError("power failure")

    with monkeypatch.context() as patch:
        patch.setattr(CatalogPublisher, "sign_for_successor", crash)
        with pytest.raises(OSError, match="power failure"):
            reopen(net, "anna")

    assert get_coop_state(net) == old_state
    assert net.run_operation("anna", rpc(ListPredecessorFiles))["paths"] == []
    assert reopen(net, "anna").require_coop().coop_id.hex() == successor_id
