"""Parse a page and apply the checks that every page must pass."""

from __future__ import annotations

import json
import re
from html.parser import HTMLParser

from coopnode.node.server.headers import DEFAULT_CSP
from tests.support.web_harness import HttpResponse

MAX_HTML_BYTES = 60_000
"""Maximum HTML size. With the stylesheet and icon, a page stays under 100 kB uncompressed."""
VOID_ELEMENTS = {"meta", "link", "input", "img", "br"}
HOSTILE_TEXT = (
    "<script>alert(1)</script><img src=x onerror=y>\"'&amp; \u202egnp.exe\u202c "
    "\u2067rtl\u2069 \u0645\u0637\u0631\u0642\u0629 🔨"
)


class HtmlPage(HTMLParser):
    """Parsed HTML. Fails on mismatched tags."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.texts: list[str] = []
        self.scripts: list[str] = []
        self._open: list[str] = []
        self.feed(text)
        self.close()
        assert self._open == []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))
        if tag not in VOID_ELEMENTS:
            self._open.append(tag)
        if tag == "script":
            self.scripts.append("")

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))

    def handle_endtag(self, tag: str) -> None:
        assert self._open.pop() == tag

    def handle_data(self, data: str) -> None:
        if self._open[-1:] == ["script"]:
            self.scripts[-1] += data
        else:
            self.texts.append(data)

    @property
    def text(self) -> str:
        return " ".join(" ".join(self.texts).split())

    def attribute_values(self, tag: str, attribute: str) -> list[str]:
        return [
            attributes[attribute] or "" for name, attributes in self.tags if name == tag and attribute in attributes
        ]


def parse_page(response: HttpResponse, status: int = 200) -> HtmlPage:
    """Parse a response and assert the security and accessibility rules that apply to every page."""
    assert response.status == status, response.text
    assert response.headers["Content-Type"] == "text/html; charset=utf-8"
    assert response.headers["Content-Security-Policy"].startswith(DEFAULT_CSP)
    assert response.headers["X-Content-Type-Options"] == "nosniff"
    assert response.headers["Referrer-Policy"] == "same-origin"
    assert "Access-Control-Allow-Origin" not in response.headers
    assert "Set-Cookie" not in response.headers
    page = HtmlPage(response.text)
    names = {tag for tag, _ in page.tags}
    assert not names & {"style", "iframe", "object", "base", "embed"}
    # JSON-LD is data, so browsers do not execute it.
    for (_, script_attributes), text in zip(
        [element for element in page.tags if element[0] == "script"], page.scripts, strict=True
    ):
        if "src" in script_attributes:
            assert re.match(
                r"/static/(page|admin|cart|checkout|chooser|grid|list|passkeys)\.js\?v=", script_attributes["src"] or ""
            )
            assert "script-src 'self'" in response.headers["Content-Security-Policy"]
        else:
            assert script_attributes == {"type": "application/ld+json"}
            assert json.loads(text)["@context"] == "https://schema.org"
    for tag, attributes in page.tags:
        assert not [name for name in attributes if name == "style" or name.startswith("on")], (tag, attributes)
    # No third-party resources.
    loads = (
        page.attribute_values("img", "src")
        + [link["href"] or "" for tag, link in page.tags if tag == "link" and link["rel"] != "canonical"]
        + page.attribute_values("form", "action")
    )
    assert all(url.startswith("/") and not url.startswith("//") for url in loads)
    assert sum(tag == "h1" for tag, _ in page.tags) == 1
    assert page.attribute_values("html", "lang") == ["en"]
    assert set(page.attribute_values("input", "id")) <= set(page.attribute_values("label", "for"))
    assert len(response.text.encode()) < MAX_HTML_BYTES
    assert all(alt is not None for alt in page.attribute_values("img", "alt"))
    return page
