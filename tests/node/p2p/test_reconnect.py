"""Reconnecting to members whom a node has never met, and how far the addresses in an invitation are trusted."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

from msgspec.structs import replace

from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import CreateInvitation, JoinCoop, RotateKey
from coopnode.node.p2p import join
from coopnode.node.p2p.address_policy import AddressSource, parse_address_source
from coopnode.node.p2p.reconnect import reconnect
from coopnode.node.state.context import open_context
from coopnode.protocol.governance.invitation import parse_invitation
from tests.support.network import run_cluster, wait_until


async def test_member_who_joined_during_our_absence_can_reconnect_us(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, *_, dora = await cluster.create_coop("anna", "bert", "cora", "dora")
        await cluster.stop("dora")
        emil = await cluster.join(
            "emil", (await anna.node.execute(CreateInvitation(endpoints=[anna.node.url]))).invitation
        )
        await wait_until(lambda: emil.context.require_state().slot, "for emil to have the blocks")
        context, lock = open_context(dora.data_dir, Environment(), None)
        with lock, closing(context.database):
            assert emil.context.member_id not in context.require_state().members
            (address,) = await reconnect(context, f" {emil.node.url}/admin/health?done=1 ")
        assert (address.url, address.member_id) == (emil.node.url, emil.context.member_id)


async def test_stopped_node_learns_a_members_new_key_from_their_link(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await cluster.stop("bert")
        await anna.node.execute(RotateKey())
        context, lock = open_context(bert.data_dir, Environment(), None)
        with lock, closing(context.database):
            await reconnect(context, anna.node.url)
            known = context.require_coop().identities[anna.context.member_id]
        assert known.current.key == anna.context.keys.identity.current.key


async def test_used_up_invitation_reconnects_and_vouches_only_for_its_author(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        text = (await anna.node.execute(CreateInvitation(endpoints=[anna.node.url]))).invitation
        bert = await cluster.join("bert", text)
        result = await bert.node.execute(JoinCoop(f"https://anna.example/join#{text}"))
        assert result.reconnected == [anna.node.url]
    code = replace(parse_invitation(text), endpoints=("https://anna.example", "https://other.example"))
    sources = [parse_address_source(address.source) for address in join.list_invitation_addresses(code)]
    assert sources == [AddressSource.OPERATOR, AddressSource.MEMBER]
