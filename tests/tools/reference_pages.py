"""MkDocs hook that generates the CLI, HTTP API and settings references from the code.

A page requests one with a marker such as `<!-- generated: cli -->`. Tests call the render functions directly.
"""

from __future__ import annotations

import inspect
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, cast

import click

from coopnode import __version__
from coopnode.cli import main
from coopnode.common.config import SETTINGS
from coopnode.node.runtime import NodeRuntime
from coopnode.web.api.openapi import build_openapi
from coopnode.web.app import create_app

Json = dict[str, Any]
_CONSTRAINTS = ("default", "minimum", "maximum", "maxLength", "maxItems")


def on_page_markdown(markdown: str, **_: object) -> str:
    """Replace each marker with its generated text. Called by MkDocs for every page."""
    renderers = {"cli": render_cli, "http-api": render_http_api, "settings": render_settings}
    return re.sub(r"^<!-- generated: ([a-z-]+) -->$", lambda match: renderers[match[1]](), markdown, flags=re.M)


def render_cli() -> str:
    """Return a section for every command."""
    return "\n\n".join(_iter_command_blocks(click.Context(main, info_name="coopnode", **main.context_settings)))


def _iter_command_blocks(context: click.Context) -> Iterator[str]:
    command = context.command
    path = _get_command_path(context)
    description, _, examples = inspect.cleandoc(command.help or "").partition("Example:\n")
    yield f"{'###' if path.count(' ') > 1 else '##'} `{path}`"
    yield f"```text\n{' '.join([path, *command.collect_usage_pieces(context)])}\n```"
    for paragraph in description.split("\n\n"):
        # Click marks preformatted paragraphs with a backspace character.
        if text := paragraph.replace("\b", "").strip("\n"):
            yield f"```text\n{text}\n```" if "\b" in paragraph else _escape_html(text)
    options = [param for param in command.params if isinstance(param, click.Option)]
    records = filter(None, (option.get_help_record(context) for option in options))
    yield _format_table(
        ("Option", "Description"),
        [(", ".join(f"`{name}`" for name in re.split(r", | / ", names)), text) for names, text in records],
    )
    if examples:
        yield "```console\n" + "".join(f"$ {line.strip()}\n" for line in examples.strip().splitlines()) + "```"
    if isinstance(command, click.Group):
        for name, subcommand in sorted(command.commands.items()):
            yield from _iter_command_blocks(click.Context(subcommand, context, name))


def _get_command_path(context: click.Context) -> str:
    """Like `context.command_path`, but without the arguments of parent commands."""
    return f"{_get_command_path(context.parent)} {context.info_name}" if context.parent else "coopnode"


def render_settings() -> str:
    """Return a table of all settings."""
    rows = [
        (
            f"`{name}`",
            f"`{json.dumps(setting.default)}`",
            f"{setting.label}. {setting.hint or ''}".strip()
            + (f" One of: {', '.join(setting.choices)}." if setting.choices else ""),
            "at once" if setting.is_live else "after a restart",
        )
        for name, setting in SETTINGS.items()
    ]
    return _format_table(("Setting", "Default", "Description", "Applies"), rows)


def render_http_api() -> str:
    """Return the endpoints and schemas of the OpenAPI document, followed by the node's other routes."""
    document = build_openapi(__version__)
    blocks = ["## Endpoints"]
    endpoints = set()
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            endpoints.add((path, method.upper()))
            blocks += [f"### `{method.upper()} {path}`", *_iter_operation_blocks(operation)]
    blocks.append("## Schemas")
    for name, schema in sorted(document["components"]["schemas"].items()):
        blocks += [f"#### {name}", _escape_html(schema.get("description", ""))]
        if "properties" not in schema:
            blocks.append(_format_type(schema))
        required = schema.get("required", ())
        rows = [_describe_field(key, field, key in required) for key, field in schema.get("properties", {}).items()]
        blocks.append(_format_table(("Field", "Type", "Description"), rows))
    blocks += ["## Other routes", "Web pages, health checks and peer endpoints that the OpenAPI document omits."]
    blocks.append("\n".join(f"- `{method} {path}`" for path, method in sorted(_list_routes() - endpoints)))
    return "\n\n".join(filter(None, blocks))


def _list_routes() -> set[tuple[str, str]]:
    # Only the handlers use the node, so the routing table can be built without one.
    return {
        (route.resource.canonical, route.method)
        for route in create_app(cast(NodeRuntime, None)).router.routes()
        if route.resource is not None and route.method not in ("HEAD", "OPTIONS")
    }


def _iter_operation_blocks(operation: Json) -> Iterator[str]:
    yield _escape_html(operation["summary"])
    parameters = [param for param in operation["parameters"] if "$ref" not in param]
    rows = [_describe_field(param["name"], param["schema"], param["required"]) for param in parameters]
    yield _format_table(("Parameter", "Type", "Description"), rows)
    if "requestBody" in operation:
        yield f"Request body: {_format_content(operation['requestBody'])}"
    for status, response in operation["responses"].items():
        if status.startswith("2"):
            yield f"Response {status}: {_format_content(response) or response['description']}"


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


def _format_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a Markdown table, or "" if there are no rows."""
    lines = ["| " + " | ".join(map(_format_cell, row)) + " |" for row in rows]
    return "\n".join(["| " + " | ".join(header) + " |", "|---" * len(header) + "|", *lines]) if lines else ""


def _format_cell(text: str) -> str:
    return re.sub(r"(`[^`]*`)|\|", lambda match: match[1] or r"\|", _escape_html(" ".join(text.split())))


def _escape_html(text: str) -> str:
    """Escape `<` outside code spans."""
    return re.sub(r"(`[^`]*`)|<", lambda match: match[1] or "&lt;", text)
