"""Tests for the node context without networking."""

from __future__ import annotations

import errno

import pytest

from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import StorageUnavailableError, Transaction
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


def test_five_members_converge_on_the_same_catalogs(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora", "dora", "emil")
    assert [member.phase for member in net.members.values()] == [PublisherPhase.READY] * 5
    for name in net.members:
        net.publish_listings(name, {f"{name}-1": f"flour of {name}", "common": f"salt of {name}"})
    expected = {name: {"common": f"salt of {name}", f"{name}-1": f"flour of {name}"} for name in net.members}
    for member in net.members.values():
        assert {name: member.get_titles(net[name]) for name in net.members} == {
            name: dict(sorted(titles.items())) for name, titles in expected.items()
        }
    assert len({member.frontier for member in net.members.values()}) == 1
    assert len({member.context.require_state().state_hash for member in net.members.values()}) == 1


def test_failed_key_rotation_keeps_the_old_key(net: InMemoryCoop) -> None:
    """Otherwise the node would assume its key was replaced elsewhere and halt until the operator intervenes."""
    net.create_coop("anna", "bert")
    context = net["anna"].context

    def rotate_and_fail(tx: Transaction) -> None:
        rpc(RotateKey)(tx, context)
        raise OSError(errno.ENOSPC, "no")

    with pytest.raises(StorageUnavailableError):
        context.write(rotate_and_fail)
    net.publish_listings("anna", {"rye": "Rye bread"})
    assert net["anna"].phase is PublisherPhase.READY
    assert net["bert"].get_titles(net["anna"]) == {"rye": "Rye bread"}
    net.stop("anna")
    net.start("anna")  # the key file already has the new key
    net.connect("anna")
    net.publish_listings("anna", {"rye": "Rye bread, sliced"})
    assert net["bert"].get_titles(net["anna"]) == {"rye": "Rye bread, sliced"}
