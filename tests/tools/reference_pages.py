"""MkDocs hook that generates the CLI, HTTP API and settings references from the code.

A page requests one with a marker such as `<!-- generated: cli -->`. Tests call the render functions directly.
"""

from __future__ import annotations

import inspect
import json
import re
from collections.abc import Iterator
from unittest.mock import Mock

import click

from coopnode import __version__
from coopnode.common.config import SETTINGS
from coopnode.modules.api_docs.openapi import build_openapi
from coopnode.modules.api_docs.reference import escape_html, format_table, render_markdown
from coopnode.node.cli import main
from coopnode.node.server.app import create_app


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
            yield f"```text\n{text}\n```" if "\b" in paragraph else escape_html(text)
    options = [param for param in command.params if isinstance(param, click.Option)]
    records = filter(None, (option.get_help_record(context) for option in options))
    yield format_table(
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
    return format_table(("Setting", "Default", "Description", "Applies"), rows)


def render_http_api() -> str:
    """Return the endpoints and schemas of the OpenAPI document, followed by the node's other routes."""
    document = build_openapi(__version__)
    endpoints = {(path, method.upper()) for path, operations in document["paths"].items() for method in operations}
    blocks = [render_markdown(document)]
    blocks += ["## Other routes", "Web pages, health checks and peer endpoints that the OpenAPI document omits."]
    blocks.append("\n".join(f"- `{method} {path}`" for path, method in sorted(_list_routes() - endpoints)))
    return "\n\n".join(filter(None, blocks))


def _list_routes() -> set[tuple[str, str]]:
    # Only the handlers use the node, so the routing table can be built without one.
    return {
        (route.resource.canonical, route.method)
        for route in create_app(Mock()).router.routes()
        if route.resource is not None and route.method not in ("HEAD", "OPTIONS")
    }
