"""What the admin's lists share: page numbers, selections and reporting periods."""

from __future__ import annotations

from datetime import UTC, date, datetime, time, timedelta, tzinfo
from urllib.parse import parse_qsl

from aiohttp import web
from yarl import URL

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import find_zone
from coopnode.node.catalog import opening_hours
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import catalog
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.redirects import see_other

PAGE_SIZE = 50
PERIOD_DAYS = ("1", "7", "30")
"""The reporting periods, in calendar days up to and including today."""


def parse_page(request: web.Request) -> int:
    """Return the `page` parameter, counted from 1. Raises InvalidInputError."""
    return catalog.parse_int_param(request, "page", 1, 1, 1_000_000)


def parse_selection(text: str) -> list[str]:
    """Return the IDs or SKUs of the checked rows, given one per line. Raises InvalidInputError."""
    selection = list(dict.fromkeys(filter(None, text.split("\n"))))
    if not 1 <= len(selection) <= PAGE_SIZE:
        raise InvalidInputError("Select between 1 and {limit} rows first.", limit=PAGE_SIZE)
    return selection


def get_list_url(path: str, form: Form, **parameters: str) -> str:
    """Return the URL of the list that a form came from, whose query string is in the field `list`."""
    return str(
        URL(path)
        .with_query(parse_qsl(form.get("list", ""), keep_blank_values=True))
        .without_query_params("done", "changes")
        .update_query(parameters)
    )


def return_to_list(path: str, form: Form, done: str, **parameters: str) -> web.Response:
    """Redirect to the list that a form came from, with its filters and a flash message."""
    return see_other(get_list_url(path, form, done=done, **parameters))


async def get_time_zone(node: NodeRuntime) -> tzinfo:
    """Return the shop's time zone, or else that at its coordinates, or else UTC."""

    def look_up(reader: CatalogReader) -> tzinfo:
        place = reader.get_member(node.context.member_id, include_hidden=True)["profile"].get("place")
        return (place and opening_hours.get_time_zone(SearchLocation(place["lat_e7"], place["lon_e7"]))) or UTC

    if zone := find_zone(node.context.config.time_zone):
        return zone
    return await node.read(lambda tx: look_up(node.open_catalog(tx)))


def get_today(node: NodeRuntime, zone: tzinfo) -> date:
    """Return the current date in a time zone."""
    return datetime.fromtimestamp(node.context.env.now_ms() // 1_000, zone).date()


async def get_period_starts(node: NodeRuntime) -> dict[str, int]:
    """Return when each period starts: at midnight in the shop's time zone."""
    zone = await get_time_zone(node)
    midnight = datetime.combine(get_today(node, zone), time(), zone)
    return {days: int((midnight - timedelta(days=int(days) - 1)).timestamp()) * 1_000 for days in PERIOD_DAYS}
