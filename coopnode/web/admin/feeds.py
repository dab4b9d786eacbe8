"""Admin pages for inventory feeds: sources, status and run history.

Manual runs continue in the background, while dry runs are awaited. Credentials are write-only.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import _, translate_message
from coopnode.common.schemas import Json
from coopnode.inventory.feeds.models import FeedKind, MissingProductPolicy
from coopnode.inventory.feeds.run_log import FeedTrigger
from coopnode.web.admin.auth import AdminAuth, Form, see_other

FEEDS_PATH = "/admin/feeds"
RUNS_SHOWN = 30
_NAME_PATTERN = "{name:[a-z0-9-]+}"
_FIELDS = ("name", "address", "kind", "missing")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the feed routes."""
    node = admin.node

    async def list_feeds(request: web.Request) -> web.StreamResponse:
        """List the feeds with a form to add one."""
        return await render_list(request, {}, "")

    async def render_list(
        request: web.Request, form: Form, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        result = await admin.run_operation("feed.list")
        fields = {name: form.get(name, "") for name in _FIELDS}
        values = {
            **result,
            "one": fields,
            "error_message": error_message,
            "kinds": get_source_labels(),
            "missing": get_missing_policy_labels(),
        }
        return await admin.render_page(request, "admin/feeds.html", lambda *_: values, status=status)

    async def add_feed(request: web.Request, form: Form) -> web.StreamResponse:
        """Add a feed and start its first run."""
        fields = {name: form.get(name, "").strip() for name in _FIELDS}
        try:
            # The browser may be remote, so it must not gain access to this machine's files or local network.
            await admin.run_operation("feed.add", secret=form.get("secret", "").strip(), near=False, **fields)
        except NodeError as error:
            return await render_list(request, form, translate_message(error), 400)
        node.feeds.wake(fields["name"], FeedTrigger.MANUAL)
        return see_other(f"{FEEDS_PATH}/{fields['name']}", done="reading")

    async def show_feed(request: web.Request) -> web.StreamResponse:
        """Show a feed and its run log."""
        return await render_feed(request, {"tried": None})

    async def render_feed(request: web.Request, extra: Json) -> web.StreamResponse:
        result = await admin.run_operation("feed.log", name=request.match_info["name"], limit=RUNS_SHOWN)
        values = {"feed": result, "kinds": get_source_labels(), "missing": get_missing_policy_labels(), **extra}
        return await admin.render_page(request, "admin/feed.html", lambda *_: values)

    async def handle_feed_action(request: web.Request, form: Form) -> web.StreamResponse:
        """Dry-run, run, accept, pause, resume or remove a feed, according to the `do` field."""
        name, action = request.match_info["name"], form.get("do", "")
        if action == "try":
            return await render_feed(
                request, {"tried": (await node.feeds.run(name, FeedTrigger.MANUAL, dry_run=True)).to_json()}
            )
        if action in ("run", "accept"):
            node.feeds.wake(name, FeedTrigger.MANUAL, accept=action == "accept")
            return see_other(f"{FEEDS_PATH}/{name}", done="reading")
        if action in ("pause", "go"):
            await admin.run_operation("feed.pause", name=name, paused=action == "pause")
            node.feeds.wake()
            return see_other(f"{FEEDS_PATH}/{name}")
        if action == "remove":
            await admin.run_operation("feed.remove", name=name)
            return see_other(FEEDS_PATH, done="forgotten")
        raise InvalidInputError("Unknown form action.")

    yield admin.page_route(FEEDS_PATH, list_feeds)
    yield admin.form_route(FEEDS_PATH, add_feed)
    yield admin.page_route(f"{FEEDS_PATH}/{_NAME_PATTERN}", show_feed)
    yield admin.form_route(f"{FEEDS_PATH}/{_NAME_PATTERN}", handle_feed_action)


def get_source_labels() -> dict[str, str]:
    """Return the labels for the kinds of feed source."""
    return {
        "": _("File URL"),
        FeedKind.WOOCOMMERCE: "WooCommerce",
        FeedKind.SHOPIFY: "Shopify",
        FeedKind.ODOO: "Odoo",
    }


def get_missing_policy_labels() -> dict[str, str]:
    """Return the labels for what happens to listings that disappear from the source."""
    return {
        MissingProductPolicy.REMOVE: _("Delete them"),
        MissingProductPolicy.SOLD_OUT: _("Mark them as sold out"),
        MissingProductPolicy.KEEP: _("Keep them unchanged"),
    }
