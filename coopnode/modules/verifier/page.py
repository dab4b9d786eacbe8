"""The offer verification page: a self-contained HTML file that any node serves and buyers can save.

There is no build tool. The JavaScript modules in `static/` are concatenated in dependency order with imports and
exports stripped, so their top-level names must be unique or the script will not run.
"""

from __future__ import annotations

import base64
import hashlib
import re
from functools import cache
from importlib import resources

from aiohttp import web

import coopnode
from coopnode.node.server.services.container import WebServices

ENTRY_MODULE = "page"
"""The module that imports all others."""
_IMPORT = re.compile(r'^import \{[^}]*\} from "\./([a-z0-9_]+)\.mjs";\n', re.M)
_EXPORT = re.compile(r"^export (?=(?:async )?function|class|const|let)", re.M)


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the route of the page on which buyers verify offers. The page is identical on every node."""
    return [web.get("/verify", _serve_page)]


async def _serve_page(_: web.Request) -> web.Response:
    """Serve the page on which buyers verify offers."""
    text, policy = build_page()
    headers = {"Cache-Control": "no-cache", "Content-Security-Policy": f"{policy}; frame-ancestors 'none'"}
    response = web.Response(text=text, content_type="text/html", headers=headers)
    response.enable_compression()
    return response


@cache
def build_page() -> tuple[str, str]:
    """Return the offer verification page's HTML and the Content-Security-Policy that is also embedded in it.

    The policy allows only the bundled script. The script may connect to any host, to cross-check with other nodes.
    """
    script = f"\n{bundle_script(ENTRY_MODULE)}"
    style = f"\n{_read_static('page.css')}"
    policy = (
        f"default-src 'none'; script-src '{_csp_hash(script)}'; style-src '{_csp_hash(style)}'; img-src data:; "
        "connect-src http: https:; base-uri 'none'; form-action 'none'"
    )
    html = _read_static("page.html")
    for placeholder, text in (
        ("POLICY", policy),
        ("VERSION", coopnode.__version__),
        ("STYLE", style),
        ("SCRIPT", script),
    ):
        assert html.count(f"%{placeholder}%") == 1
        html = html.replace(f"%{placeholder}%", text)
    return html, policy


def bundle_script(entry: str) -> str:
    """Concatenate the JavaScript module `entry` and its dependencies into one script."""
    modules: dict[str, str] = {}

    def add(name: str) -> None:
        if name in modules:
            return
        text = _read_static(f"{name}.mjs")
        for dependency in _IMPORT.findall(text):
            add(dependency)
        modules[name] = _EXPORT.sub("", _IMPORT.sub("", text))

    add(entry)
    return "\n".join(modules.values())


def _read_static(name: str) -> str:
    return (resources.files("coopnode.modules.verifier") / "static" / name).read_text("utf-8")


def _csp_hash(text: str) -> str:
    return "sha256-" + base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
