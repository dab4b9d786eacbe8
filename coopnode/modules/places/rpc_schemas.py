"""Requests and results of the RPC operations on imported places."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class PostalArea(Struct, array_like=True):
    """One line of a GeoNames postal code file. Coordinates are degrees times 10^7."""

    country: str
    postcode: str
    name: str
    region: str
    lat_e7: int
    lon_e7: int


class PlaceCoverage(Struct):
    """The countries whose places this node knows."""

    postcode_counts: dict[str, int]
    """The number of postal codes by ISO 3166-1 country code."""


class ImportPlaces(RpcRequest[PlaceCoverage], tag="place.import"):
    """Replace the places of every country that occurs in `areas`."""

    permission = Permission.SETTINGS_WRITE
    is_long_running = True

    areas: list[PostalArea]


class RemovePlaces(RpcRequest[PlaceCoverage], tag="place.remove"):
    """Delete the places of COUNTRY."""

    permission = Permission.SETTINGS_WRITE
    country: str


class ListPlaces(RpcRequest[PlaceCoverage], tag="place.list"):
    """List the countries whose places have been imported."""

    permission = Permission.SETTINGS_READ
