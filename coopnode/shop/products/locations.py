"""Turning what a buyer typed into a location."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from coopnode.common.config import NodeConfig
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.catalog import geocoding
from coopnode.node.catalog.geocoding import FoundPlace
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.shipping_terms import list_shipping_terms
from coopnode.node.runtime.map_servers import MapServerError, build_search_url
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.products.search_urls import is_member_id

MAX_TEXT_LENGTH = 100
_UNAVAILABLE = Message("The place search is unavailable right now. Try again in a minute, or use your location.")


class LocationLookup(Struct, frozen=True):
    """The result of looking up a buyer's location. Both fields are None if nothing was entered."""

    place: FoundPlace | None = None
    error: NodeError | None = None

    def to_location(self, within_m: int | None = None) -> SearchLocation | None:
        """Return the location, or None if there is none."""
        return None if self.place is None else SearchLocation(self.place.lat_e7, self.place.lon_e7, within_m)

    def require_location(self) -> SearchLocation | None:
        """Return the location, or None if nothing was entered. Raises NodeError if the lookup failed."""
        if self.error is not None:
            raise self.error
        return self.to_location()


async def look_up_location(node: NodeRuntime, text: str, client: str | None) -> LocationLookup:
    """Look up coordinates, a member ID, a town, a postal code or an address.

    Names are searched in the imported places, then on the geocoding server, and last in the members' addresses.
    `client` is the caller's rate limit key.
    """
    text = text.strip()[:MAX_TEXT_LENGTH]
    if not text:
        return LocationLookup()
    if point := geocoding.parse_coordinates(text):
        return LocationLookup(FoundPlace(*point))

    def search_locally(tx: Transaction) -> tuple[FoundPlace | None, tuple[int, int] | None]:
        catalog = node.open_catalog(tx)
        if is_member_id(text):
            point = _get_point(catalog, parse_member_id(text))
            return point and FoundPlace(*point), None
        home = _get_home(catalog, node.context.member_id)
        return geocoding.find_imported_place(tx, text, home), home

    place, home = await node.read(search_locally)
    error: NodeError = InvalidInputError(
        "We could not find “{place}”. Check the spelling, or try a postal code or a nearby town.", place=text
    )
    if place is None and (server_url := node.context.config.geocoder_url) and not is_member_id(text):
        try:
            place = await node.geocoder.search(build_search_url(server_url, text, home), client)
        except MapServerError:
            error = NodeError(_UNAVAILABLE, status=503, code="geocoder_unavailable")
    if place is None:
        members = await node.read(lambda tx: node.open_catalog(tx).list_members())
        point = geocoding.locate_town(text, members)
        place = point and FoundPlace(*point)
    return LocationLookup(place, error if place is None else None)


def has_geographic_data(tx: Transaction, config: NodeConfig) -> bool:
    """Return whether this site can locate more than its members' own towns."""
    return bool(config.geocoder_url) or not tx.places.is_empty()


async def locate_delivery(
    node: NodeRuntime, sellers: Iterable[bytes], near: str, address: PostalAddress | None, client: str | None
) -> SearchLocation | None:
    """Return where an order goes, or None if that is unknown or irrelevant.

    The shipping address decides. The cart's location, *near*, counts until there is one, and as coordinates on a site
    that cannot locate addresses. The street is never sent to a geocoding server.
    """
    if address is None or not (address.postcode or address.city):
        return (await look_up_location(node, near, client)).to_location()

    def has_radius(tx: Transaction) -> bool:
        return any(method.within_m for seller in set(sellers) for method in list_shipping_terms(tx, seller))

    if not near and not await node.read(has_radius):
        return None
    if await node.read(has_geographic_data, node.context.config):
        return (await look_up_location(node, f"{address.postcode} {address.city}", client)).to_location()
    members = await node.read(lambda tx: node.open_catalog(tx).list_members())
    point = (
        geocoding.parse_coordinates(near)
        or geocoding.locate_town(f"{address.postcode} {address.city}", members)
        or geocoding.locate_town(address.postcode, members)
        or geocoding.locate_town(address.city, members, address.postcode)
    )
    return point and SearchLocation(*point)


def _get_point(catalog: CatalogReader, member_id: bytes) -> tuple[int, int] | None:
    place = catalog.get_member(member_id)["profile"].get("place")
    return None if place is None else (place["lat_e7"], place["lon_e7"])


def _get_home(catalog: CatalogReader, own_id: bytes) -> tuple[int, int] | None:
    """Return the location of this node's member, or else of another."""
    if point := _get_point(catalog, own_id):
        return point
    points = (_get_point(catalog, bytes.fromhex(member["member"])) for member in catalog.list_members(100))
    return next(filter(None, points), None)


def parse_location(text: str) -> SearchLocation | None:
    """Parse "latitude,longitude", or return None for "". Raises InvalidInputError."""
    if not text:
        return None
    coordinates = geocoding.parse_coordinates(text)
    if coordinates is None:
        raise InvalidInputError("Invalid coordinates: {text}.", text=text)
    return SearchLocation(*coordinates)
