"""The browsable API reference, generated from the OpenAPI document.

The documentation site shows the same Markdown. The page needs no other host, and a script only to send requests.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import pairwise

from aiohttp import web
from markupsafe import Markup

from coopnode import __version__
from coopnode.common.schemas import Json
from coopnode.modules.api_docs import examples
from coopnode.modules.api_docs.example_requests import ExampleRequest
from coopnode.modules.api_docs.openapi import PROBLEM_DESCRIPTIONS, SECURITY_SCHEME, build_openapi
from coopnode.node.catalog.models import SearchQuery
from coopnode.node.server.api.catalog import parse_search_text
from coopnode.node.server.api.endpoints import JSON, list_endpoints
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.site import rendering

PATH = "/api-reference"
_CONSTRAINTS = ("default", "minimum", "maximum", "maxLength", "maxItems")


@dataclass(frozen=True)
class ReferenceEntry:
    """An endpoint, a webhook or a schema. The texts are Markdown."""

    section: str
    heading: str
    text: str
    summary: str = ""
    example: ExampleRequest | None = None
    details: str = ""
    """What the entry's own page repeats from others. Searches and the one-page reference leave it out."""

    def to_markdown(self, level: int) -> str:
        """Return the entry under a heading of this level."""
        example = f"```sh\n{self.example.to_curl()}\n```" if self.example else ""
        return _join_blocks([f"{'#' * level} {self.heading}", self.summary, example, self.text])

    def matches(self, search_text: str) -> bool:
        """Return whether the entry contains all words."""
        text = f"{self.heading} {self.summary} {self.text}".casefold()
        return all(word in text for word in search_text.casefold().split())

    def rank(self, search_text: str) -> tuple[int, ...]:
        """Return a sort key that prefers words at the start of a path segment, then in the heading or the summary."""
        words = search_text.casefold().split()
        places = (("/", self.heading), ("", self.heading), ("", self.summary))
        return tuple(sum(prefix + word not in text.casefold() for word in words) for prefix, text in places)


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the routes of the table of contents and of its entries."""
    node = services.node
    read_only_posts = {
        endpoint.path for endpoint in list_endpoints() if endpoint.body_type and not endpoint.is_mutating
    }

    async def show_contents(request: web.Request) -> web.Response:
        """Show the entries of the API reference that match a search, or all."""
        search_text = parse_search_text(request)

        def build(*_: object) -> Json:
            matches = [entry for entry in _get_entries().values() if entry.matches(search_text)]
            sections = _group_by_section(sorted(matches, key=lambda entry: entry.rank(search_text)))
            contents = _join_blocks(f"## {title}\n\n{_format_links(entries)}" for title, entries in sections.items())
            return {"reference": _render_html(contents), "search_text": search_text, "example": None}

        return await rendering.render_page(node, request, "api_reference.html", build)

    async def show_entry(request: web.Request) -> web.Response:
        """Show one endpoint, webhook or schema."""

        def build(tx: Transaction, _: object) -> Json:
            entry = _get_entries().get(request.match_info["entry"])
            if entry is None:
                raise web.HTTPNotFound
            example = entry.example
            is_read_only = example is not None and (example.method == "GET" or example.target in read_only_posts)
            if example and is_read_only:  # One click must not order or delete a real product.
                example = example.substitute(_find_real_values(services, tx))
            reference = _render_html(_join_blocks([entry.to_markdown(2), entry.details]))
            return {"reference": reference, "search_text": "", "example": example, "is_read_only": is_read_only}

        return await rendering.render_page(node, request, "api_reference.html", build)

    return [web.get(PATH, show_contents), web.get(PATH + "/{entry}", show_entry)]


def _find_real_values(services: WebServices, tx: Transaction) -> dict[str, str]:
    """Return this shop's ID and those of one of its products, by the made-up IDs of the examples."""
    member_id = services.node.context.member_id
    values = {examples.MEMBER: member_id.hex()}
    for product in services.search.search(tx, SearchQuery(seller=member_id, limit=1, facets=False)).products:
        values |= {examples.PRODUCT_ID: str(product.product_id), examples.SKU: product.offer.sku}
    return values


@cache
def _get_entries() -> dict[str, ReferenceEntry]:
    return {_make_anchor(entry.heading): entry for entry in _iter_entries(build_openapi(__version__))}


def _render_html(markdown: str) -> Markup:
    from markdown_it import MarkdownIt  # slow to import

    parser = MarkdownIt("commonmark", {"html": False}).enable("table")
    # Unlike MkDocs, this parser ends a table cell at a bar even inside a code span.
    markdown = re.sub(r"`[^`\n]*`", lambda span: span[0].replace("|", r"\|"), markdown)
    tokens = parser.parse(markdown.replace("](#", f"]({PATH}/"))
    for token, following in pairwise(tokens):
        if token.type == "heading_open":
            token.attrSet("id", _make_anchor(following.content))
    return Markup(parser.renderer.render(tokens, parser.options, {}))  # noqa: S704 - all text comes from our source


def _make_anchor(heading: str) -> str:
    """Return the anchor that MkDocs gives a heading."""
    return re.sub(r"[-\s]+", "-", re.sub(r"[^\w\s-]", "", heading).lower())


def render_markdown(document: Json) -> str:
    """Return the endpoints, webhooks and schemas of an OpenAPI document."""
    blocks = []
    for title, entries in _group_by_section(_iter_entries(document)).items():
        blocks += [f"## {title}", _format_links(entries)]
        blocks += (entry.to_markdown(3) for entry in entries)
    return _join_blocks(blocks)


def _iter_entries(document: Json) -> Iterator[ReferenceEntry]:
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            yield ReferenceEntry(
                section="Admin API" if "security" in operation else "Public API",
                heading=f"`{method.upper()} {path}`",
                text=_join_blocks(_iter_operation_blocks(operation)),
                summary=escape_html(operation["summary"]),
                example=ExampleRequest.from_operation(method, path, operation),
                details=_join_blocks(_iter_detail_blocks(operation, document["components"])),
            )
    for name, methods in document["webhooks"].items():
        text = _join_blocks(_iter_operation_blocks(methods["post"]))
        yield ReferenceEntry("Webhooks", f"`{name}.*` events", text, methods["post"]["summary"])
    for name, schema in sorted(document["components"]["schemas"].items()):
        yield ReferenceEntry("Schemas", name, _join_blocks(_iter_schema_blocks(schema)))


def _group_by_section(entries: Iterable[ReferenceEntry]) -> dict[str, list[ReferenceEntry]]:
    sections: dict[str, list[ReferenceEntry]] = {}
    for entry in entries:
        sections.setdefault(entry.section, []).append(entry)
    return sections


def _format_links(entries: Iterable[ReferenceEntry]) -> str:
    return "\n".join(f"- [{entry.heading}](#{_make_anchor(entry.heading)}) {entry.summary}" for entry in entries)


def _join_blocks(blocks: Iterable[str]) -> str:
    return "\n\n".join(filter(None, blocks))


def _iter_schema_blocks(schema: Json) -> Iterator[str]:
    yield escape_html(schema.get("description", ""))
    if "properties" not in schema:
        yield _format_type(schema)
    required = schema.get("required", ())
    rows = [_describe_field(key, field, key in required) for key, field in schema.get("properties", {}).items()]
    yield format_table(("Field", "Type", "Description"), rows)


def _iter_operation_blocks(operation: Json) -> Iterator[str]:
    yield operation.get("description", "")
    for requirement in operation.get("security", ()):
        yield "Scopes: " + ", ".join(f"`{scope}`" for scope in requirement[SECURITY_SCHEME])
    parameters = [param for param in operation["parameters"] if "$ref" not in param]
    rows = [_describe_field(param["name"], param | param["schema"], param["required"]) for param in parameters]
    yield format_table(("Parameter", "Type", "Description"), rows)
    if "requestBody" in operation:
        yield f"Request body: {_format_content(operation['requestBody'])}"
    for status, response in operation["responses"].items():
        if status.startswith("2"):
            yield f"Response {status}: {_format_content(response) or response['description']}"


def _iter_detail_blocks(operation: Json, components: Json) -> Iterator[str]:
    responses = operation["responses"]
    for title, message in (("Request", operation.get("requestBody", {})), ("Response", responses["200"])):
        if schema := message.get("content", {}).get(JSON, {}).get("schema"):
            yield f"### {title} fields"
            yield from _iter_schema_blocks(components["schemas"][schema["$ref"].rpartition("/")[2]])
    if excerpt := examples.RESPONSE_EXCERPTS.get(operation["operationId"]):
        yield f"### Example response, shortened\n\n```json\n{json.dumps(excerpt, indent=2)}\n```"
    yield "### Errors"
    yield "\n".join(
        f"- **{status}** {text}" for status, text in PROBLEM_DESCRIPTIONS.items() if str(status) in responses
    )


def _format_content(message: Json) -> str:
    return ", or ".join(
        f"{_format_type(body['schema'])} as `{media_type}`" if "schema" in body else f"`{media_type}`"
        for media_type, body in message.get("content", {}).items()
    )


def _describe_field(name: str, schema: Json, is_required: bool) -> tuple[str, str, str]:
    notes = ["required"] * is_required
    notes += [f"{key} `{json.dumps(schema[key])}`" for key in _CONSTRAINTS if key in schema]
    description = next(
        (part["description"] for part in (schema, *schema.get("anyOf", ())) if "description" in part), ""
    )
    return f"`{name}`", ", ".join([_format_type(schema), *notes]), description


def _format_type(schema: Json) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#{name.lower()})"
    if "anyOf" in schema:
        return " or ".join(map(_format_type, schema["anyOf"]))
    if "enum" in schema:
        return " or ".join(f"`{json.dumps(value)}`" for value in schema["enum"])
    if isinstance(schema.get("items"), dict):
        return f"array of {_format_type(schema['items'])}"
    if isinstance(schema.get("additionalProperties"), dict):
        return f"map of {_format_type(schema['additionalProperties'])}"
    return str(schema.get("type", "any"))


def format_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a Markdown table, or "" if there are no rows."""
    lines = ["| " + " | ".join(map(_format_cell, row)) + " |" for row in rows]
    return "\n".join(["| " + " | ".join(header) + " |", "|---" * len(header) + "|", *lines]) if lines else ""


def _format_cell(text: str) -> str:
    return re.sub(r"(`[^`]*`)|\|", lambda match: match[1] or r"\|", escape_html(" ".join(text.split())))


def escape_html(text: str) -> str:
    """Escape `<` outside code spans."""
    return re.sub(r"(`[^`]*`)|<", lambda match: match[1] or "&lt;", text)
