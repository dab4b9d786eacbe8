"""Asking to be hosted: who may ask, the host's decision, and a setup that is repeated or interrupted."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec import structs

from coopnode.common.errors import NodeError
from coopnode.modules.hosting import MODULE, applications
from coopnode.modules.hosting.rpc_schemas import AddTenant
from coopnode.modules.hosting.supervisor import TenantSupervisor
from coopnode.modules.hosting.tenants import TenantRegistry
from coopnode.node.governance.members.rpc_schemas import CreateInvitation, ListInvitations, RevokeInvitation
from coopnode.node.runtime.setup.draft import load_draft
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.invitation import format_invitation, parse_invitation
from tests.support.admin_session import log_in_admin
from tests.support.cli_runner import NodeCli
from tests.support.web_harness import HttpResponse, LocalCoop, RunningNode, running_node

TOKEN = "a" * 32
OTHER = "b" * 32
PATH = f"/join/{TOKEN}"
SHOP = {"name": "Blue Pottery", "email": "potter@example.org", "address": "Lane 6", "country": "DE", "currency": "EUR"}
SETUP = SHOP | {"username": "potter", "password": "kiln walnut harbor violet"}


@pytest.fixture
async def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    monkeypatch.setattr(TenantSupervisor, "_supervise", lambda *_: None)  # the browser story runs the process
    async with running_node(LocalCoop(tmp_path).create("harbour")[0]) as node:
        yield node


async def invite(host: RunningNode, uses: int = 1) -> str:
    """Return an invitation whose address the host must ignore."""
    return (await host.node.execute(CreateInvitation(uses, 1, ["http://127.0.0.1:1"]))).invitation


async def ask(host: RunningNode, invitation: str, token: str = TOKEN, **fields: str) -> HttpResponse:
    return await host.request("POST", f"/join/{token}/apply", data=SHOP | {"invitation": invitation} | fields)


async def decide(host: RunningNode, token: str = TOKEN, **fields: str) -> int:
    admin = await log_in_admin(host)
    key = hashlib.sha256(token.encode()).hexdigest()
    return (await admin.post_form("/admin/hosting/decide", id=key, **fields)).status


async def test_only_a_valid_invitation_of_the_host_allows_asking(host: RunningNode, tmp_path: Path) -> None:
    revoked = await invite(host)
    await host.node.execute(RevokeInvitation((await host.node.execute(ListInvitations([]))).invitations[0].id))
    valid = await invite(host)
    async with running_node(LocalCoop(tmp_path / "other").create("stranger")[0]) as stranger:
        foreign = await invite(stranger)
    seen_in_gossip = format_invitation(structs.replace(parse_invitation(valid), secret=b""))
    for invitation in ("", valid[:-9], revoked, foreign, seen_in_gossip):
        response = await ask(host, invitation)
        assert (response.status, "not valid here" in response.text, "Blue Pottery" in response.text) == (
            400,
            True,
            True,
        )
    assert "could be mistaken" in (await ask(host, valid, name="Harbour")).text
    assert (await ask(host, valid, email="x" * 5_000 + "@example.org")).status == 400
    for path in (PATH, f"{PATH}/apply"):
        assert (await host.request("POST", path, headers={"Origin": "https://evil.example"})).status == 403
    assert (await host.get(PATH)).status == 404
    assert not await host.node.read(lambda tx: tx.modules.is_enabled(MODULE))
    assert (await ask(host, f"{host.url}/join#{valid}")).status == 303


async def test_requests_are_limited_and_count_once(host: RunningNode) -> None:
    single = await invite(host)
    many = await invite(host, 100)
    assert [(await ask(host, single, letter * 32)).status for letter in "aabcd"] == [303] * 4 + [400]
    assert [(await ask(host, many, f"{index:032}")).status for index in range(18)] == [303] * 17 + [400]


async def test_setup_needs_approval_and_names_are_reserved(host: RunningNode) -> None:
    invitation = await invite(host)
    admin = await log_in_admin(host)
    for token in (TOKEN, OTHER):
        await ask(host, invitation, token)
    assert "Requests to be hosted" in (await admin.get("/admin")).text
    await host.request("POST", PATH, data=SETUP)
    assert not (host.node.context.data_dir.path / "hosted").exists()
    assert [await decide(host, name=name) for name in ("..", "", "pottery", "pottery")] == [400, 400, 303, 303]
    assert await decide(host, OTHER, name="pottery") == 400
    with pytest.raises(NodeError, match="already in use"):
        await host.node.execute(AddTenant("pottery"))
    assert (await decide(host, decline="1"), await decide(host, OTHER, name="pottery")) == (303, 303)
    await host.request("POST", PATH, data=SETUP)
    assert "was declined" in (await host.get(PATH)).text
    assert "Requests to be hosted" not in (await admin.get("/admin")).text


async def test_repeated_and_restored_setup_creates_one_shop(host: RunningNode) -> None:
    registry = TenantRegistry(host.node.context.data_dir)
    data_dir = registry.get_data_dir("pottery")
    await ask(host, await invite(host, 5))
    await decide(host, name="pottery")
    backup = await host.node.read(lambda tx: tx.meta.get(applications.META_KEY))
    assert (await host.request("POST", PATH, data=SETUP | {"password": "short"})).status == 400
    assert (await host.request("POST", PATH, data=SETUP)).status == 303
    draft = load_draft(data_dir)
    assert draft is not None
    assert draft.keys is not None
    await host.request("POST", PATH, data=SETUP)
    assert draft.keys.recovery_key in (await host.get(PATH)).text
    for _ in range(2):
        assert (await host.request("POST", PATH, data={"is_saved": "1"})).status == 303
    assert not data_dir.setup_draft.exists()
    assert await decide(host, decline="1") == 400

    await host.node.write(lambda tx: tx.meta.set(applications.META_KEY, backup))
    data_dir.path.with_suffix(".json").unlink()  # as after a crash before the tenant was registered
    await host.request("POST", PATH, data=SETUP)
    assert "Your shop is ready" in (await host.get(f"{PATH}?download")).text
    assert [tenant.member for tenant in registry.list_all()] == [draft.keys.member_keys.identity.member_id.hex()]

    registry.delete("pottery")
    assert (await host.request("POST", PATH, data=SETUP | {"name": "Second Shop"})).status == 404
    assert not data_dir.path.exists()


async def test_old_request_is_deleted_with_its_reservation(host: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    await ask(host, await invite(host))
    await decide(host, name="pottery")
    for status in (200, 404):
        await host.node.write(applications.expire, host.node.context)
        assert (await host.get(PATH)).status == status
        monkeypatch.setattr(applications, "MAX_AGE_MS", -1)
    TenantRegistry(host.node.context.data_dir).check_name_available("pottery")


async def test_abandoned_setup_leaves_no_member(host: RunningNode) -> None:
    await ask(host, await invite(host))
    await decide(host, name="pottery")
    assert "could be mistaken" in (await host.request("POST", PATH, data=SETUP | {"name": "Harbour"})).text
    await host.request("POST", PATH, data=SETUP)
    assert "Save your recovery sheet" in (await host.get(PATH)).text
    assert not await host.node.read(lambda tx: tx.gossip_items.list_statements(statements.APPLICATION.encode()))
    assert len(host.node.context.require_state().current) == 1
    assert await decide(host, decline="1") == 303
    TenantRegistry(host.node.context.data_dir).check_name_available("pottery")


async def test_refused_join_keeps_the_details(host: RunningNode) -> None:
    await ask(host, await invite(host))
    await decide(host, name="pottery")
    await host.request("POST", PATH, data=SETUP)
    await host.node.execute(RevokeInvitation((await host.node.execute(ListInvitations([]))).invitations[0].id))
    response = await host.request("POST", PATH, data={"is_saved": "1"})
    assert (response.status, "Lane 6" in response.text) == (400, True)
    assert not TenantRegistry(host.node.context.data_dir).list_all()


async def test_request_ends_with_its_invitation(host: RunningNode) -> None:
    await ask(host, await invite(host))
    (application,) = (await host.node.read(applications.load_all)).values()
    assert application.expires_at_ms - application.created_at_ms == pytest.approx(86_400_000, abs=60_000)


async def test_requests_are_answered_in_the_terminal(
    host: RunningNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await ask(host, await invite(host))
    cli = NodeCli(tmp_path / "cli")
    code = hashlib.sha256(TOKEN.encode()).hexdigest()[:8]
    cli.home, loop = host.node.context.data_dir.path, asyncio.get_running_loop()
    client = SimpleNamespace(
        execute=lambda request: asyncio.run_coroutine_threadsafe(host.node.execute(request), loop).result()
    )
    monkeypatch.setattr("coopnode.modules.hosting.cli._require_running_node", lambda _: client)

    def answer() -> None:
        assert code in cli.invoke("host", "requests").stdout
        assert "No request" in cli.run_failing("host", "approve", code[:1], "pottery")
        cli.run_json("host", "approve", code, "pottery")
        assert cli.run_json("host", "requests")["requests"][0]["seller"] == "pottery"
        cli.run_json("host", "decline", code)
        assert "already been answered" in cli.run_failing("host", "approve", code, "pottery")
        assert cli.run_json("host", "requests") == {"requests": []}

    await asyncio.to_thread(answer)
