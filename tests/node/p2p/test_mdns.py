"""What a neighbor on the local network can do to the address table with mDNS announcements."""

from __future__ import annotations

from coopnode.node.p2p.address_policy import AddressSource, get_address_policy
from coopnode.node.p2p.mdns import MAX_HINTS_PER_MEMBER, save_hint
from coopnode.node.storage import Transaction
from tests.support.members import InMemoryCoop

POLICY = get_address_policy(AddressSource.MDNS, "http://192.168.1.2:8420")
CONFIRMED_URL, INVITATION_URL, HONEST_URL = (f"http://192.168.1.{host}:8420" for host in (3, 4, 5))


def test_announcements_cannot_displace_known_addresses_or_fill_the_table(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    context = net["anna"].context
    bert = net["bert"].member_id
    cora = net["cora"].member_id

    def announce(tx: Transaction) -> None:
        tx.peers.record_handshake(CONFIRMED_URL, bert, 1)
        tx.peers.add_address(INVITATION_URL, None, "invitation")
        save_hint(tx, context, POLICY, HONEST_URL, bert)
        for number in range(50):
            save_hint(tx, context, POLICY, f"http://10.0.0.{number}:8420", cora)
            save_hint(tx, context, POLICY, f"http://10.0.1.{number}:8420", bytes([number]) * 20)
        for url in (CONFIRMED_URL, INVITATION_URL, "http://8.8.8.8:8420"):
            save_hint(tx, context, POLICY, url, cora)

    context.write(announce)
    addresses = context.database.read(lambda tx: tx.peers.list_addresses())
    flood = [address for address in addresses if address.url.startswith("http://10.")]
    assert len(flood) == 2 * MAX_HINTS_PER_MEMBER
    assert {(address.url, address.member_id, address.source) for address in addresses if address not in flood} == {
        (CONFIRMED_URL, bert, "handshake"),
        (INVITATION_URL, None, "invitation"),
        (HONEST_URL, bert, "zeroconf"),
    }
