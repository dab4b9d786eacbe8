"""Admin pages for inventory feeds: sources, status and run history.

Manual runs continue in the background, while dry runs are awaited. Credentials are write-only.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import _
from coopnode.modules.feeds.models import FeedKind, MissingProductPolicy, SalesPolicy
from coopnode.modules.feeds.rpc_schemas import (
    AcceptFeedChanges,
    AddFeed,
    GetFeedLog,
    GetFeedWebhook,
    ListFeeds,
    PauseFeed,
    RemoveFeed,
    RunFeed,
)
from coopnode.modules.feeds.run_log import FeedRunResult, FeedTrigger
from coopnode.modules.feeds.service import get_scheduler
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import flash
from coopnode.shop.site.redirects import see_other

FEEDS_PATH = "/admin/feeds"
RUNS_SHOWN = 30
_NAME_PATTERN = "{name:[a-z0-9-]+}"
_FIELDS = ("name", "source", "kind", "missing_policy", "sales_policy")
_FEED_STARTED = flash("feed_started", "Import started. Reload this page to see the result.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for managing inventory feeds."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the inventory feeds, with a form to add one."""
        result = await admin.execute(request, ListFeeds())
        return {
            "feeds": result.feeds,
            "form": {},  # it can hold a secret
            "form_values": {name: form.get(name, "") for name in _FIELDS},
            "kinds": get_source_labels(),
            "missing_policies": get_missing_policy_labels(),
            "sales_policies": get_sales_policy_labels(),
        }

    async def add_feed(request: web.Request, form: Form) -> web.StreamResponse:
        """Add an inventory feed and start its first run."""
        name, source, kind, missing_policy, sales, secret = (
            form.get(field, "").strip() for field in (*_FIELDS, "secret")
        )
        sales_policy = sales or SalesPolicy.AUTO.value
        # The browser may be remote, so it must not gain access to this machine's files or local network.
        operation = AddFeed(
            name,
            source,
            kind,
            missing_policy=missing_policy,
            sales_policy=sales_policy,
            secret=secret,
            allow_private=False,
        )
        await admin.execute(request, operation, node.transact)
        get_scheduler(node).wake(name, FeedTrigger.MANUAL)
        return see_other(f"{FEEDS_PATH}/{name}", done=_FEED_STARTED)

    async def show_feed(request: web.Request, preview: FeedRunResult | None = None) -> web.StreamResponse:
        """Show an inventory feed and the log of its runs."""
        feed = await admin.execute(request, GetFeedLog(request.match_info["name"], RUNS_SHOWN))
        webhook = await admin.execute(request, GetFeedWebhook(feed.name))
        values = {"feed": feed, "preview": preview, "webhook": webhook}
        return await admin.render_page(request, "admin/feed.html", values)

    async def start_run(operation: RunFeed | AcceptFeedChanges) -> Any:
        get_scheduler(node).wake(operation.name, FeedTrigger.MANUAL, accept=isinstance(operation, AcceptFeedChanges))

    async def handle_feed_action(request: web.Request, form: Form) -> web.StreamResponse:
        """Apply the form's `action` to an inventory feed: preview, run, accept, pause, resume or remove.

        "accept" runs the feed and approves the changes that a safety check held back.
        """
        name = request.match_info["name"]
        action = form.get("action", "")
        if action == "preview":
            preview = await admin.execute(request, RunFeed(name, dry_run=True))
            return await show_feed(request, preview)
        if action in ("run", "accept"):
            await admin.execute(request, AcceptFeedChanges(name) if action == "accept" else RunFeed(name), start_run)
            return see_other(f"{FEEDS_PATH}/{name}", done=_FEED_STARTED)
        if action in ("pause", "resume"):
            await admin.execute(request, PauseFeed(name, paused=action == "pause"))
            get_scheduler(node).wake()
            return see_other(f"{FEEDS_PATH}/{name}")
        if action == "remove":
            await admin.execute(request, RemoveFeed(name))
            return see_other(FEEDS_PATH, done=flash("feed_removed", "Feed removed. Its products were kept."))
        raise InvalidInputError("Unknown form action.")

    page = AdminPage(admin, FEEDS_PATH, "admin/feeds.html", load)
    yield page.route(ListFeeds)
    yield page.form("", add_feed, AddFeed)
    yield admin.page_route(f"{FEEDS_PATH}/{_NAME_PATTERN}", show_feed, GetFeedLog)
    yield admin.form_route(f"{FEEDS_PATH}/{_NAME_PATTERN}", handle_feed_action, RunFeed)


def get_source_labels() -> dict[str, str]:
    """Return the labels for the kinds of source that an inventory feed can read."""
    return {
        "": _("File URL"),
        FeedKind.WOOCOMMERCE: "WooCommerce",
        FeedKind.SHOPIFY: "Shopify",
        FeedKind.ODOO: "Odoo",
    }


def get_sales_policy_labels() -> dict[str, str]:
    """Return the labels of the answers to whether a file's quantities allow for the sales made here."""
    return {
        SalesPolicy.AUTO: _("Perhaps: raise the stock only when the file does"),
        SalesPolicy.SUBTRACT: _("Never: subtract them"),
        SalesPolicy.INCLUDED: _("Always: replace the stock"),
    }


def get_missing_policy_labels() -> dict[str, str]:
    """Return the labels of the options for handling listings that disappear from a feed's source."""
    return {
        MissingProductPolicy.REMOVE: _("Remove the products from the shop"),
        MissingProductPolicy.SOLD_OUT: _("Mark the products as sold out"),
        MissingProductPolicy.KEEP: _("Keep the products unchanged"),
    }
