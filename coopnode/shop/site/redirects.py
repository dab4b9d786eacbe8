"""Redirects within this site. Handlers build no `Location` header themselves, so none can become an open redirect."""

from __future__ import annotations

import re
from urllib.parse import quote, urlencode

from aiohttp import hdrs, web

_SHOPPING_URL = re.compile(r"https?://[^/]+(/(?:\?|(?:category|listing|product|members|shop)/)[!-~]*)")
_LOCAL_TARGET = re.compile(r"/(?![/\\])[^\x00-\x1f\x7f]*")
"""Browsers read "//" and "/\\" as the start of a host name, and first remove tabs and line breaks (WHATWG URL, 4.4)."""
_URL_PUNCTUATION = "%/?#&=+:@!$'()*,;[]"


def see_other(target: str, /, **query: str) -> web.Response:
    """Return a 303 redirect to a path on this site, or to the home page if *target* could lead anywhere else.

    *target* may have a query and a fragment, unless *query* is given.
    """
    location = quote(target, _URL_PUNCTUATION, errors="replace") if _LOCAL_TARGET.fullmatch(target) else "/"
    return web.Response(status=303, headers={hdrs.LOCATION: f"{location}?{urlencode(query)}" if query else location})


def get_shopping_path(request: web.Request) -> str:
    """Return the path of the results or the product that the buyer came from, or else of the home page."""
    match = _SHOPPING_URL.fullmatch(request.headers.get(hdrs.REFERER, ""))
    return match[1] if match else "/"


def add_via(url: str, via: str) -> str:
    """Return a local URL with the query parameter `via`, which names a storefront, unless it has one."""
    address, separator, fragment = url.partition("#")
    if re.search("[?&;]via=", address):
        return url
    return f"{address}{'&' if '?' in address else '?'}{urlencode({'via': via})}{separator}{fragment}"
