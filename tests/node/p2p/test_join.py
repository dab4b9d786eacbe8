"""Tests that joining trusts the inviting node only as far as the chain confirms it."""

from __future__ import annotations

import asyncio
import json
from contextlib import AsyncExitStack
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import CreateInvitation
from coopnode.node.p2p import join
from coopnode.node.p2p.join import fetch_chain
from coopnode.protocol.encoding import decode
from coopnode.protocol.governance.state_proofs import parse_steps
from coopnode.protocol.limits import MAX_NAME_BYTES
from tests.support.network import run_canary, run_cluster
from tests.support.rpc import rpc
from tests.support.tunnels import run_tunnel_canary


@pytest.mark.parametrize("lies", [True, False])
async def test_member_name_requests_are_bounded_by_roster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lies: bool
) -> None:
    monkeypatch.setattr(join, "NAMES_PER_REQUEST", 1)
    request_count = 0

    async def proxy_request(request: web.Request) -> web.Response:
        nonlocal request_count
        if "members" in request.path:
            request_count += 1
            assert request_count <= 10, "too many member list requests"
            if lies:
                name = {"member": f"{request_count:040x}", "name": "nobody"}
                oversized = {"member": anna.context.member_id.hex(), "name": "long " * 100_000}
                return web.Response(text=json.dumps({"members": [name, oversized]}))
        async with aiohttp.ClientSession() as client, client.get(f"{anna.node.url}{request.path_qs}") as response:
            return web.Response(body=await response.read(), status=response.status)

    async with run_cluster(tmp_path) as cluster, AsyncExitStack() as stack:
        anna, bert = await cluster.create_coop("anna", "bert")
        server = await stack.enter_async_context(run_tunnel_canary(bert.context, proxy_request))
        invited = await anna.run_operation(rpc(CreateInvitation), uses=5, endpoints=[f"http://127.0.0.1:{server.port}"])
        newcomer = await cluster.start("cora")
        names = await fetch_chain(newcomer.context, invited["invitation"])
        assert request_count == 2
        if lies:
            assert {member_id: len(name) for member_id, name in names.items()} == {
                anna.context.member_id: MAX_NAME_BYTES
            }
        else:
            assert names == {anna.context.member_id: "anna", bert.context.member_id: "bert"}


async def test_applicant_with_a_members_name_does_not_apply(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        invitation = await anna.run_operation(rpc(CreateInvitation), endpoints=[anna.node.url])
        with pytest.raises(NodeError, match="could be mistaken for the member 'anna'"):
            await cluster.join("ANNA_", invitation["invitation"])
        assert len(anna.context.require_state().members) == 1


async def test_timeout_is_given_as_the_reason(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    has_failed = asyncio.Event()

    async def hang(request: web.Request) -> web.Response:
        await has_failed.wait()
        return web.Response()

    async with run_cluster(tmp_path) as cluster, run_canary(hang) as server:
        (anna,) = await cluster.create_coop("anna")
        url = f"http://127.0.0.1:{server.port}"
        invited = await anna.run_operation(rpc(CreateInvitation), endpoints=[url])
        newcomer = await cluster.start("bert")
        monkeypatch.setattr(join, "TIMEOUT_S", 0.05)
        with pytest.raises(NodeError, match=f"{url}: the request timed out"):
            await join.join_coop(newcomer.context, invited["invitation"])
        has_failed.set()


async def test_endpoint_that_failed_is_not_recommended(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        invited = await anna.run_operation(rpc(CreateInvitation), endpoints=["http://127.0.0.1:1", anna.node.url])
        newcomer = await cluster.start("bert")
        assert await join.join_coop(newcomer.context, invited["invitation"]) == [anna.node.url]


async def test_roster_proof_resumes_at_a_checkpoint(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession(raise_for_status=True) as client:
        anna, *_ = await cluster.create_coop("anna", "bert", "cora")
        async with client.get(f"{anna.node.url}{join.ROSTER_PATH}?after=1&resume=true") as response:
            proof = await response.read()
        steps = parse_steps(decode(decode(proof, len(proof))[0], len(proof))[3])
        assert steps[0].certificate.blocks[0].teller_epoch == 0, "the checkpoint's tellers have signed the first step"
