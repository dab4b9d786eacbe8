"""Which parts of a contact bundle a current member takes."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import LeaveCoop, RotateKey
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.p2p.messaging.contact_exchange import encode_bundle, import_bundle
from coopnode.node.state import keystore
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import EPOCHS_PER_ERA
from tests.node.governance.admissions import coop, wait
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

__all__ = ["coop"]

pytestmark = pytest.mark.batch


@pytest.fixture
def transport(coop: InMemoryCoop) -> FakeTransport:
    transport = FakeTransport(coop)
    transport.publish_contacts()
    return transport


def move_anna(net: InMemoryCoop, url: str) -> bytes:
    net.offline = {"bert", "cora"}
    net.run_operation("anna", lambda tx, context: context.publish_contact(tx, [url]))
    return net.run_operation("anna", encode_bundle, net["anna"].member_id)


def tell_bert(net: InMemoryCoop, bundle: bytes) -> str:
    """Return the address that Bert then has for Anna."""
    context = net["bert"].context
    context.write(import_bundle, context, bundle)
    contact = context.database.read(get_contact, net["anna"].member_id)
    assert contact is not None
    return str(contact.fields["endpoints"][0])


def test_current_members_contact_cannot_bypass_gossip(transport: FakeTransport) -> None:
    assert tell_bert(transport.net, move_anna(transport.net, "http://new.test")) == "http://anna.test"


def test_former_members_newest_authentic_contact_wins(transport: FakeTransport) -> None:
    net = transport.net
    net.run_operation("anna", rpc(LeaveCoop))
    wait(net)
    older = move_anna(net, "http://old.test")
    assert tell_bert(net, move_anna(net, "http://new.test")) == "http://new.test"
    assert tell_bert(net, older) == "http://new.test"

    anna = net["anna"].context
    stolen = statements.sign_statement(
        statements.CONTACT,
        member_id=anna.member_id,
        epoch=EPOCHS_PER_ERA - 1,
        revision=1,
        coop_id=anna.require_coop().coop_id,
        seed=anna.keys.signing_seed,
        fields={"name": "anna", "endpoints": ["http://thief.test"], "relays": []},
    )
    stolen_bundle = encode([[], [stolen.signed.to_bytes()]])
    tell_bert(net, stolen_bundle)
    net.run_operation("anna", rpc(RotateKey), recovery_key=keystore.format_recovery_key(net.recovery_seeds["anna"]))
    assert tell_bert(net, move_anna(net, "http://safe.test")) == "http://safe.test"
    assert tell_bert(net, stolen_bundle) == "http://safe.test"
