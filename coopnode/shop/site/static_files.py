"""Static files, themes and language selection."""

from __future__ import annotations

import re
from collections.abc import Iterator

from aiohttp import web

from coopnode.common import i18n
from coopnode.common.errors import NotFoundError
from coopnode.node.server.headers import LANGUAGE_COOKIE
from coopnode.shop.site import colors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import read_static_file

STATIC_FILES = {
    "style.css": "text/css",
    "shop.css": "text/css",
    "coop.css": "text/css",
    "admin.css": "text/css",
    "icon.svg": "image/svg+xml",
    "page.js": "text/javascript",
    "admin.js": "text/javascript",
    "api_reference.js": "text/javascript",
    "cart.js": "text/javascript",
    "checkout.js": "text/javascript",
    "chooser.css": "text/css",
    "chooser.js": "text/javascript",
    "grid.css": "text/css",
    "grid.js": "text/javascript",
    "embed.js": "text/javascript",
    "list.css": "text/css",
    "list.js": "text/javascript",
    "marketing.css": "text/css",
    "passkeys.js": "text/javascript",
}
_THEME_COLORS = re.compile("[0-9a-f]{6}(-[0-9a-f]{6})?")
YEAR_S = 365 * 86_400


def create_routes(services: object = None) -> Iterator[web.RouteDef]:
    """Return the routes that every page needs and that need no node."""
    yield web.get("/language/{language}", set_language)
    yield web.get("/theme/{color}.css", _serve_theme_css)
    for name in STATIC_FILES:
        yield web.get(f"/static/{name}", _serve_static_file)


async def set_language(request: web.Request) -> web.Response:
    """Store the visitor's language in a cookie and redirect to `to`."""
    language = request.match_info["language"]
    if language not in i18n.LANGUAGES:
        raise NotFoundError("This language is not available.")
    response = see_other(request.query.get("to", "/"))
    response.set_cookie(LANGUAGE_COOKIE, language, max_age=YEAR_S, httponly=True, samesite="Lax")
    return response


async def _serve_static_file(request: web.Request) -> web.Response:
    """Serve a static file. URLs that include a content hash are cached as immutable."""
    name = request.path.rpartition("/")[2]
    cache_control = f"max-age={YEAR_S}, immutable" if "v" in request.query else "max-age=3600"
    headers = {"Content-Type": f"{STATIC_FILES[name]}; charset=utf-8", "Cache-Control": cache_control}
    return web.Response(body=read_static_file(name), headers=headers)


async def _serve_theme_css(request: web.Request) -> web.Response:
    """Return the stylesheet for an accent color and an optional banner color."""
    text = request.match_info["color"]
    if _THEME_COLORS.fullmatch(text) is None:
        raise NotFoundError("Invalid color.")
    headers = {"Cache-Control": "public, max-age=86400"}
    css = colors.build_theme_css(*(int(color, 16) for color in text.split("-")))
    return web.Response(text=css, content_type="text/css", headers=headers)
