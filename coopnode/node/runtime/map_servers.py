"""Clients for the geocoding, tile and routing servers that the operator has configured.

Only the node contacts them, never the buyer's browser. Requests reveal where a buyer is, so neither they nor their
responses are logged.
"""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict
from typing import Annotated, Any

import aiohttp
import msgspec
from yarl import URL

from coopnode import __version__
from coopnode.common.environment import Environment
from coopnode.common.quotas import ClientUsage, Quota
from coopnode.node.catalog.geocoding import DEGREE_E7, FoundPlace
from coopnode.node.p2p.peer_client import read_limited_body

TIMEOUT_S = 3.0
MAX_RESPONSE_BYTES = 2_000_000
REQUEST_INTERVAL_MS = 1_000
"""The usage policy of the public Nominatim server allows one request a second."""
MAX_QUEUE_MS = 3_000
_QUEUE_QUOTA = Quota(total=1 + MAX_QUEUE_MS // REQUEST_INTERVAL_MS, per_client=1)
MAX_CACHED_PLACES = 2_000
CACHE_TTL_MS = 86_400_000
SOURCE = "© OpenStreetMap contributors"
_LABEL_PROPERTIES = ("name", "postcode", "city", "state", "country")
log = logging.getLogger(__name__)


class MapServerError(Exception):
    """A geocoding, tile or routing server is unreachable, busy or has answered with an error."""


class MapResourceMissingError(MapServerError):
    """The server works, but has nothing at this URL."""


async def fetch(url: URL) -> bytes:
    """Return the body of a successful GET request. Raises MapServerError."""
    headers = {"User-Agent": f"coopnode/{__version__}", "Accept-Encoding": "identity"}
    try:
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=TIMEOUT_S), headers=headers) as client,
            client.get(url, allow_redirects=False) as response,
        ):
            if response.status in (204, 404):
                raise MapResourceMissingError(f"status {response.status}")
            if response.status != 200:
                raise MapServerError(f"status {response.status}")
            return await read_limited_body(response, MAX_RESPONSE_BYTES)
    except (aiohttp.ClientError, TimeoutError, ValueError) as error:
        raise MapServerError(type(error).__name__) from None


class _Point(msgspec.Struct):
    coordinates: tuple[Annotated[float, msgspec.Meta(ge=-180, le=180)], Annotated[float, msgspec.Meta(ge=-90, le=90)]]


class _Feature(msgspec.Struct):
    geometry: _Point
    properties: dict[str, Any]


class _FeatureCollection(msgspec.Struct):
    features: list[_Feature]


class Geocoder:
    """Searches a Nominatim or Photon server, both of which answer in GeoJSON (RFC 7946).

    Results are cached in memory for a day, without any link to the buyer.
    """

    def __init__(self, env: Environment) -> None:
        self._env = env
        self._cache: OrderedDict[URL, tuple[int, FoundPlace | None]] = OrderedDict()
        self._next_request_ms = 0
        self._waiting = ClientUsage()

    async def search(self, url: URL, client: str | None) -> FoundPlace | None:
        """Return the best result for a URL from `build_search_url`, or None. Raises MapServerError.

        Each `client`, a rate limit key, gets one place in the queue, and its network a share of them.
        """
        now_ms = self._env.monotonic_ms()
        while self._cache and (len(self._cache) > MAX_CACHED_PLACES or next(iter(self._cache.values()))[0] < now_ms):
            self._cache.popitem(last=False)
        if url in self._cache:
            return self._cache[url][1]
        wait_ms = max(0, self._next_request_ms - now_ms)
        if wait_ms > MAX_QUEUE_MS or not self._waiting.has_room(client, _QUEUE_QUOTA):
            raise MapServerError("too many searches are waiting")
        self._next_request_ms = now_ms + wait_ms + REQUEST_INTERVAL_MS
        self._waiting.add(client)
        try:
            await asyncio.sleep(wait_ms / 1_000)
            features = msgspec.json.decode(await fetch(url), type=_FeatureCollection).features
        except (MapServerError, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            reason = str(error) if isinstance(error, MapServerError) else "invalid response"
            log.warning("The geocoding server failed: %s", reason)
            raise MapServerError(reason) from None
        finally:
            self._waiting.add(client, -1)
        place = _to_place(features[0]) if features else None
        self._cache[url] = self._env.monotonic_ms() + CACHE_TTL_MS, place
        return place


def build_search_url(server_url: str, text: str, home: tuple[int, int] | None) -> URL:
    """Return the URL that searches for `text`, preferring results near `home` (degrees times 10^7).

    `server_url` is a Photon endpoint if its path ends in `/api`, and otherwise a Nominatim endpoint.
    """
    url = URL(server_url)
    is_photon = url.path.rstrip("/").endswith("/api")
    query = {"q": " ".join(text.split()), "limit": "1"} | ({} if is_photon else {"format": "geojson"})
    if home is not None:
        lat, lon = (round(value / DEGREE_E7, 1) for value in home)
        corners = (max(lon - 1, -180), max(lat - 1, -90), min(lon + 1, 180), min(lat + 1, 90))
        viewbox = ",".join(f"{value:.1f}" for value in corners)
        query |= {"lat": str(lat), "lon": str(lon), "zoom": "9"} if is_photon else {"viewbox": viewbox}
    return url.update_query(query)


def _to_place(feature: _Feature) -> FoundPlace:
    lon, lat = feature.geometry.coordinates
    properties = feature.properties
    parts = dict.fromkeys(str(properties[name]) for name in _LABEL_PROPERTIES if properties.get(name))
    label = str(properties.get("display_name") or ", ".join(parts))
    return FoundPlace(round(lat * DEGREE_E7), round(lon * DEGREE_E7), label[:200], SOURCE)
