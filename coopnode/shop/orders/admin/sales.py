"""Admin page with the sales by week and by product."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from datetime import date, timedelta

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import _
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.shop.orders import sales_reports
from coopnode.shop.orders.web_operations import ShowSales
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth

DEFAULT_WEEKS = 8
MAX_DAYS = 366


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the route of the sales report."""

    async def show_sales(request: web.Request) -> web.StreamResponse:
        """Show the sales `from` one day `to` another. `q` filters the products, and `sku` charts one."""
        zone = await lists.get_time_zone(admin.node)
        presets = _list_presets(lists.get_today(admin.node, zone))
        first_day, last_day = _parse_range(request, *next(iter(presets.values())))
        periods = sales_reports.split_periods(first_day, last_day, zone, by_week=True)
        text = request.query.get("q", "").strip()

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            sold = sales_reports.sum_product_sales(tx, periods)
            products = [item for item in sold or () if text.casefold() in f"{item.title} {item.sku}".casefold()]
            return {
                "form": {"from": first_day.isoformat(), "to": last_day.isoformat(), "q": text},
                "presets": presets,
                "weeks": periods.first_days,
                "sales": sales_reports.sum_sales(tx, periods),
                "is_itemized": sold is not None,
                "products": products,
                "charted": [product for product in products if product.sku == request.query.get("sku")],
                "page": lists.parse_page(request),
                "page_size": lists.PAGE_SIZE,
            }

        return await admin.render_page(request, "admin/sales.html", build)

    yield admin.page_route("/admin/sales", show_sales, ShowSales)


def _list_presets(today: date) -> dict[str, tuple[date, date]]:
    """Return the first and last day of the usual ranges by label, starting with the default."""
    first_monday = today - timedelta(days=today.weekday(), weeks=DEFAULT_WEEKS - 1)
    end_of_last_month = today - timedelta(days=today.day)
    return {
        _("Recent weeks"): (first_monday, today),
        _("This month"): (today.replace(day=1), today),
        _("Last month"): (end_of_last_month.replace(day=1), end_of_last_month),
        _("This year"): (today.replace(month=1, day=1), today),
    }


def _parse_range(request: web.Request, first_day: date, last_day: date) -> tuple[date, date]:
    """Return the requested range. Its ends default to the given days. Raises InvalidInputError."""
    with suppress(ValueError):
        first_day = date.fromisoformat(request.query.get("from") or first_day.isoformat())
        last_day = date.fromisoformat(request.query.get("to") or last_day.isoformat())
        if 0 <= (last_day - first_day).days < MAX_DAYS and last_day < date.max:
            return first_day, last_day
    raise InvalidInputError("Choose a first and a last day that are at most a year apart.")
