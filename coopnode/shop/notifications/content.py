"""What an email says, and the one layout that turns it into plain text and HTML."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import cache
from typing import TYPE_CHECKING

from msgspec import Struct

from coopnode.common.i18n import _
from coopnode.common.safe_text import sanitize_text
from coopnode.shop.site import colors

if TYPE_CHECKING:
    import jinja2


class EmailBrand(Struct, frozen=True):
    """The shop in whose name an email is sent."""

    name: str
    site_url: str = ""
    logo_url: str = ""
    color: int = int(colors.DEFAULT_ACCENT, 16)
    reply_to: str = ""


class EmailLink(Struct, frozen=True):
    """A button, or the link in the footer."""

    label: str
    url: str


class EmailRow(Struct, frozen=True):
    """A row of an order summary."""

    label: str
    value: str = ""
    note: str = ""
    is_total: bool = False


class EmailSection(Struct, frozen=True):
    """A part of an email. Its fields appear in this order, and empty ones are left out."""

    heading: str = ""
    lines: Sequence[str] = ()
    quote: str = ""
    """What the other party wrote."""
    items: Sequence[EmailRow] = ()
    totals: Sequence[EmailRow] = ()
    button: EmailLink | None = None


class EmailContent(Struct, frozen=True):
    """The body of an email, in the recipient's language."""

    title: str
    sections: Sequence[EmailSection]


def format_row(label: str, value: str) -> str:
    """Return a label with its value, if there is one."""
    return _("{label}: {value}", label=label, value=value) if value else label


def parse_text(title: str, text: str, site_url: str) -> EmailContent:
    """Lay out a plain notice. A link to this site that ends a paragraph becomes a button; no other link does."""
    sections = []
    for paragraph in text.removeprefix(title).strip().split("\n\n"):
        if site_url and (link := re.search(rf"(?<!\S){re.escape(site_url)}/\S*$", paragraph)):
            lines = paragraph[: link.start()].strip().splitlines()
            sections.append(EmailSection(lines=lines, button=EmailLink(_("Continue"), link[0])))
        else:
            sections.append(EmailSection(lines=paragraph.splitlines()))
    return EmailContent(title, sections)


def render_text(content: EmailContent) -> str:
    """Return an email as plain text."""
    blocks = [[content.title], *map(_iter_lines, content.sections)]
    paragraphs = ("\n".join(sanitize_text(line) for line in block if line) for block in blocks)
    return "\n\n".join(filter(None, paragraphs))


def _iter_lines(section: EmailSection) -> Iterator[str]:
    yield section.heading
    yield from section.lines
    yield from (f"> {line}" for line in section.quote.splitlines())
    for row in (*section.items, *section.totals):
        yield format_row(row.label, row.value) + (row.note and f" ({row.note})")
    if section.button:
        yield format_row(section.button.label, section.button.url)


def render_html(content: EmailContent, brand: EmailBrand, footer: EmailLink | None, language: str) -> str:
    """Return an email as an HTML document. All text is escaped."""
    accent = colors.darken_for_text(brand.color)
    html = _load_template().render(content=content, brand=brand, footer=footer, language=language, accent=accent)
    return "\n".join(sanitize_text(line.strip()) for line in html.splitlines())


@cache
def _load_template() -> jinja2.Template:
    import jinja2

    loader = jinja2.PackageLoader("coopnode.shop.notifications")
    environment = jinja2.Environment(loader=loader, autoescape=True, trim_blocks=True, undefined=jinja2.StrictUndefined)
    return environment.get_template("email/message.html")
