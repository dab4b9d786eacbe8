"""A quiet attacker who is a member: Mallory sends only valid input, and must gain no vote.

She has what every member has: all gossip and all blocks. Eve is a second identity of hers, and Dora is the business
that Anna really invites.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import CreateInvitation, ListInvitations, RotateKey
from coopnode.node.p2p.join import join_coop
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.pipeline import IngestResult, IngestStatus
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import statements, versions
from coopnode.protocol.governance.invitation import InvitationCode, format_invitation, parse_invitation
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, set_initial_policy, sign_statement
from tests.support.network import LiveCluster, wait_until
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, get_sent_statements, sync_all

MEMBERS = ("anna", "bert", "mallory")


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[LiveCluster]:
    nodes = LiveCluster(tmp_path)
    yield nodes
    for name in list(nodes.nodes):
        await nodes.stop(name)


@pytest.fixture(params=[1, 2], ids=["rules 1", "rules 2"])
def net(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[InMemoryCoop]:
    """Yield a co-op in its founding period, in which an invitation alone gives a vote. Eve and Dora are outside."""
    set_initial_policy(monkeypatch, {"rules_version": request.param})
    coop = InMemoryCoop(tmp_path)
    coop.create_coop(*MEMBERS)
    advance_time(coop)
    for name in ("eve", "dora"):
        coop.create_member(name)
        coop.offline.add(name)
    yield coop
    coop.close()


def list_invitations(context: NodeContext) -> list[SignedStatement]:
    return context.database.read(lambda tx: tx.gossip_items.list_statements(statements.INVITATION.encode()))


def rebuild_code(context: NodeContext, url: str = "http://mallory.test") -> str:
    """Return the code of the newest invitation, as far as a member's database has it."""
    newest = max(list_invitations(context), key=lambda statement: statement.revision)
    return format_invitation(InvitationCode(context.require_coop().coop_id, newest, (url,)))


def join(net: InMemoryCoop, name: str, text: str, via: str = "bert") -> IngestResult:
    net.offline.discard(name)
    return net.join(name, text, via)[-1]


def assert_only_dora_is_admitted(net: InMemoryCoop) -> None:
    advance_time(net, 20)
    sync_all(net)
    members = get_coop_state(net).members
    assert net["eve"].member_id not in members
    assert members[net["dora"].member_id].sponsor == net["anna"].member_id


async def test_code_rebuilt_from_gossip_admits_nobody(cluster: LiveCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"founding_ms": 0})
    anna, mallory = await cluster.create_coop("anna", "mallory")
    created = await anna.run_operation(rpc(CreateInvitation), endpoints=[anna.node.url])
    await wait_until(lambda: len(list_invitations(mallory.context)) == 2, "for the invitation to spread")

    eve = await cluster.start("eve")
    with pytest.raises(NodeError, match="lacks its secret"):
        await join_coop(eve.context, rebuild_code(mallory.context, mallory.node.url))

    dora = await cluster.join("dora", created["invitation"])
    members = dora.context.require_state().members
    assert members.keys() == {member.context.member_id for member in (anna, mallory, dora)}


def test_join_seen_in_the_minutes_does_not_open_the_remaining_uses(net: InMemoryCoop) -> None:
    join(net, "dora", net.create_invitation("anna", uses=3))
    sync_all(net)

    join(net, "eve", rebuild_code(net["mallory"].context), via="mallory")

    assert_only_dora_is_admitted(net)


def test_member_who_receives_an_application_cannot_front_run_it(net: InMemoryCoop) -> None:
    text = net.create_invitation("anna")
    dora = net["dora"].context
    eve = net["eve"].context
    code = parse_invitation(text)
    intercepted = statements.decode_statement(dora.write(dora.create_application, code))
    fields = {**intercepted.fields, "log": [*eve.keys.identity_log, *intercepted.fields["log"]]}
    copy = sign_statement(net["eve"], statements.APPLICATION, coop=code.coop_id, **fields)

    (result,) = net.submit_items("bert", None, ItemKind.STATEMENT, copy)
    join(net, "dora", text)

    assert result.reason is RejectionReason.INVITATION_VOID
    assert_only_dora_is_admitted(net)


def test_leader_cannot_put_an_unproven_admission_into_a_block(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = net.create_invitation("anna")
    mallory = net["mallory"].context
    eve = net["eve"].context
    code = parse_invitation(rebuild_code(mallory))
    admit = {
        "kind": "admit",
        "invitation": code.statement.signed.to_bytes(),
        "application": eve.write(eve.create_application, code),
    }
    with monkeypatch.context() as patch:
        # Her own node skips every check: it proposes the admission whenever it leads, and accepts any block.
        patch.setattr(mallory.consensus, "_select_actions", lambda *_: [admit])
        patch.setattr(mallory.consensus, "_agrees_with", lambda *_: True)
        net.create_invitation("mallory")  # makes her node look for work
        advance_time(net, 30)
    proposed = [block.fields["actions"] for block in get_sent_statements(net, statements.BLOCK)]
    assert [admit] in proposed or get_coop_state(net).rules_version == 2, "under version 2 no such block can be built"
    assert net["eve"].member_id not in get_coop_state(net).members

    join(net, "dora", text)

    assert_only_dora_is_admitted(net)


@pytest.mark.parametrize("net", [2], indirect=True)
def test_secret_is_in_no_message_and_no_data_directory(net: InMemoryCoop) -> None:
    text = net.create_invitation("anna", uses=2)
    join(net, "dora", text)
    assert_only_dora_is_admitted(net)

    secret = parse_invitation(text).secret
    listed = net.run_operation("anna", rpc(ListInvitations), endpoints=["http://anna.test"])["invitations"]
    assert text in [entry["invitation"] for entry in listed], "the inviter can copy the link again"
    files = [path.read_bytes() for path in net.path.rglob("*") if path.is_file()]
    for data in (*files, *(item.data for item in net.sent), repr(parse_invitation(text)).encode()):
        assert secret not in data
        assert text.encode() not in data


def test_key_change_ends_the_invitations_that_an_old_disk_has(net: InMemoryCoop) -> None:
    found_on_disk = net.create_invitation("anna")
    net.run_operation("anna", rpc(RotateKey))
    advance_time(net, 3)

    join(net, "eve", found_on_disk)
    join(net, "dora", net.create_invitation("anna"))

    assert_only_dora_is_admitted(net)


def test_invitation_without_a_secret_works_until_its_author_upgrades(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_initial_policy(monkeypatch, {"rules_version": 1})
    net = InMemoryCoop(tmp_path)
    with monkeypatch.context() as patch:
        patch.setattr(versions, "SUPPORTED_VERSION", 1)
        net.create_coop(*MEMBERS)
        fields = {"nonce": bytes(16), "until_ms": 2**50, "uses": 2}
        net.run_operation("anna", lambda tx, context: context.sign_statement(tx, statements.INVITATION, fields))
        (invitation,) = list_invitations(net["mallory"].context)
        text = format_invitation(InvitationCode(get_coop_state(net).coop_id, invitation, ()))
        net.create_member("dora")
        join(net, "dora", text)
        sync_all(net)
    advance_time(net)

    net.create_member("eve")
    result = join(net, "eve", text)

    assert result.status is IngestStatus.REJECTED
    assert_only_dora_is_admitted(net)
    (listed,) = net.run_operation("anna", rpc(ListInvitations))["invitations"]
    assert listed["invitation"] == ""
    net.close()
