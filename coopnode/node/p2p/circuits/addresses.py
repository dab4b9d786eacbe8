"""The circuit URLs of members, derived from the `circuit_relays` field of their contact statements."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.p2p.circuits import build_circuit_url, is_circuit_url

MAX_URLS_PER_RELAY = 2


def list_endpoints(contact: SignedStatement) -> list[str]:
    """Return a contact statement's direct URLs. Circuit URLs are ignored there, so circuits cannot be nested."""
    return [url for url in contact.fields["endpoints"] if not is_circuit_url(url)]


def list_circuit_addresses(
    contact: SignedStatement, get_direct_addresses: Callable[[bytes], Sequence[PeerAddressRow]]
) -> list[PeerAddressRow]:
    """Return the circuit URLs of a contact statement's author. *get_direct_addresses* lists a relay's, best first.

    A circuit URL connects to the same host as the relay's URL, so it inherits that URL's source and address policy.
    """
    return [
        PeerAddressRow(build_circuit_url(address.url, contact.member_id), contact.member_id, address.source, 0)
        for relay_id in dict.fromkeys(contact.fields.get("circuit_relays", ()))
        for address in get_direct_addresses(relay_id)[:MAX_URLS_PER_RELAY]
    ]
