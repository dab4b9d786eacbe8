"""The one site that search engines should list for a seller, although every member's site has a copy.

It follows from the seller's signed contact statement, so that all sites name the same one.
"""

from __future__ import annotations

from functools import cache, partial
from urllib.parse import urlsplit

from msgspec import Struct

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.address_policy import AddressKind, classify_url, parse_ip
from coopnode.node.p2p.circuits.addresses import list_endpoints
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact, list_relays
from coopnode.node.runtime.https.addresses import get_origin
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api.catalog import get_site_url
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.statements import SignedStatement


class HomeSite(Struct, frozen=True):
    """Where a seller's pages are at home."""

    operator: str
    """The ID, in hex, of the member who runs the site."""
    url: str
    """Without a trailing slash."""


def get_home_site(tx: Transaction, node: NodeRuntime, catalog: CatalogReader, seller_id: bytes) -> HomeSite:
    """Return a seller's own site, or else that of their host or first relay that has one, or else this site."""
    own_id = node.context.member_id
    here = HomeSite(own_id.hex(), get_site_url(node))
    if seller_id == own_id and not node.context.config.hosting_url:
        return here

    def find() -> HomeSite | None:
        load_contact = cache(partial(get_contact, tx))
        for member_id in (seller_id, *list_relays(load_contact(seller_id))):
            if member_id == own_id and not node.context.config.hosting_url:
                break
            if catalog.visibility.shows_member(member_id) and (url := _find_site(load_contact(member_id), here.url)):
                return HomeSite(member_id.hex(), url)
        return None

    return catalog.get_or_compute(f"home_site {seller_id.hex()}", find) or here


def get_printable_url(tx: Transaction, node: NodeRuntime, catalog: CatalogReader) -> str:
    """Return this site's URL or, if passersby cannot open that, the public site of a member, preferably a relay."""
    own_url = get_site_url(node)
    if classify_url(own_url) is AddressKind.PUBLIC:
        return own_url
    members = (*list_relays(get_contact(tx, node.context.member_id)), *sorted(node.context.require_state().current))
    for member_id in filter(catalog.visibility.shows_member, members):
        url = _find_site(get_contact(tx, member_id), own_url)
        if url and classify_url(url) is AddressKind.PUBLIC:
            return url
    return own_url


def _find_site(contact: SignedStatement | None, own_url: str) -> str | None:
    """Return the first of a member's addresses that a visitor of *own_url* can open."""
    if contact is None:
        return None
    endpoints = [] if contact.fields.get("circuit_relays") else list_endpoints(contact)
    for origin in filter(None, map(get_origin, [contact.fields.get("site", ""), *endpoints])):
        kind = classify_url(origin)
        if kind is AddressKind.PUBLIC:
            # A bare IP address is a port that a router has opened for peers. It may change, and may serve no pages.
            is_site = origin.startswith("https:") or parse_ip(urlsplit(origin).hostname or "") is None
        else:
            is_site = kind is classify_url(own_url)
        if is_site:
            return origin
    return None
