"""Describes this version's public interfaces as plain data, and finds what breaks those of an earlier release."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import click
import msgspec

from coopnode import __version__
from coopnode.common.config import SETTINGS
from coopnode.common.rpc import get_result_type
from coopnode.modules.api_docs.openapi import build_openapi
from coopnode.node.cli import main
from coopnode.node.cli.replaced_commands import REPLACED_COMMANDS
from coopnode.node.runtime.archives.archive import ARCHIVED_FILES
from coopnode.node.runtime.backups.old_files import INCLUDED_FILES
from tests.support.operations import load_operations

_ANNOTATIONS = {"description", "summary", "title", "example", "examples", "tags", "discriminator", "deprecated"}
_LOWER_LIMITS = {"minimum", "minLength", "minItems"}
_UPPER_LIMITS = {"maximum", "maxLength", "maxItems"}
REMOVED_OPERATIONS: tuple[str, ...] = ("publish",)
"""Operations whose result was the `--json` output of a replaced command and of no other."""


def build_contracts() -> dict[str, Any]:
    """Return the OpenAPI document, and a similar one for the command line and settings."""
    types = {name: get_result_type(operation.request_type) for name, operation in load_operations().items()}
    results, definitions = msgspec.json.schema_components(types.values(), schema_hook=lambda _: {})
    cli = {
        "commands": _describe_command(main),
        "results": dict(zip(types, results, strict=True)),
        "settings": {
            name: {"type": type(setting.default).__name__, "enum": list(setting.choices or ())}
            | dict(zip(("minimum", "maximum"), setting.bounds or (), strict=False))
            for name, setting in SETTINGS.items()
        },
        "archived_files": " ".join(sorted({*INCLUDED_FILES, *ARCHIVED_FILES})),  # Older versions refuse any others.
        "$defs": definitions,
    }
    return dict(json.loads(msgspec.json.encode({"openapi": build_openapi(__version__), "cli": cli})))


def drop_replaced_commands(cli: dict[str, Any]) -> None:
    """Remove from an earlier release's document the commands and options that now name their replacement."""
    for old in REPLACED_COMMANDS:
        command, _, option = old.partition(" --")
        *group_names, name = command.split()
        siblings = cli["commands"]["properties"]
        for group_name in group_names:
            siblings = siblings[group_name]["properties"]
        if option:
            siblings[name]["options"].remove(f"--{option}")
        else:
            del siblings[name]
    for operation in REMOVED_OPERATIONS:
        del cli["results"][operation]


def drop_new_fields(new: Any, old: Any) -> Any:
    """Return JSON output without the fields that an earlier release's lacks."""
    if isinstance(new, dict) and isinstance(old, dict):
        return {key: drop_new_fields(value, old[key]) for key, value in new.items() if key in old}
    if isinstance(new, list) and isinstance(old, list) and len(new) == len(old):
        return list(map(drop_new_fields, new, old))
    return new


def _describe_command(command: click.Command) -> dict[str, Any]:
    children = command.commands if isinstance(command, click.Group) else {}
    options = [param for param in command.params if isinstance(param, click.Option)]
    return {
        "options": [name for option in options for name in (*option.opts, *option.secondary_opts)],
        "required": [param.opts[0] for param in command.params if param.required],
        "properties": {name: _describe_command(child) for name, child in children.items()},
    }


class ContractComparison:
    """Compares two documents by structure, so that renaming a schema is no change."""

    def __init__(self, old: Any, new: Any) -> None:
        self._old = old
        self._new = new

    def list_breaks(self) -> list[str]:
        """Return where the new document breaks a client of the old one."""
        old = {key: value for key, value in self._old.items() if key not in ("info", "components", "$defs")}
        return list(self._compare(old, self._new, (), frozenset()))

    def _compare(self, old: Any, new: Any, path: tuple[str, ...], parents: frozenset[int]) -> Iterator[str]:
        old = _resolve(self._old, old)
        new = _resolve(self._new, new)
        if isinstance(old, dict) and isinstance(new, dict):
            if id(old) not in parents:
                yield from self._compare_objects(old, new, path, parents | {id(old)})
        elif isinstance(old, list) and isinstance(new, list):
            for item in old:
                if all(any(self._compare(item, candidate, path, parents)) for candidate in new):
                    yield f"{' '.join(path)}: {item} was removed or changed"
        elif old != new:
            yield f"{' '.join(path)}: was removed or changed"

    def _compare_objects(self, old: Any, new: Any, path: tuple[str, ...], parents: frozenset[int]) -> Iterator[str]:
        keys = set(old)
        if old.get("items") is False and new.get("maxItems") == len(old["prefixItems"]):
            keys.remove("items")  # Both say that a tuple has no further items.
        if path[-1:] != ("properties",):  # where the keys are field names
            keys -= {"required", *_ANNOTATIONS, *_LOWER_LIMITS, *_UPPER_LIMITS}
            if {"responses", "results", "webhooks"} & {*path[:1], *path[3:4]}:
                names = _list_required(old) - _list_required(new)
                yield from (f"{' '.join(path)}: {name} may now be missing" for name in names)
            else:
                names = _list_required(new) - _list_required(old)
                names |= {key for key in _LOWER_LIMITS & new.keys() if key not in old or new[key] > old[key]}
                names |= {key for key in _UPPER_LIMITS & new.keys() if key not in old or new[key] < old[key]}
                yield from (f"{' '.join(path)}: {name} is a new requirement" for name in names)
        for key in sorted(keys):
            yield from self._compare(old[key], new.get(key), (*path, key), parents)


def _list_required(node: Any) -> set[str]:
    names = ["value"] if node.get("required") is True else node.get("required") or []
    return {*names, *(parameter["name"] for parameter in node.get("parameters", ()) if parameter.get("required"))}


def _resolve(document: Any, node: Any) -> Any:
    if not isinstance(node, dict) or "$ref" not in node:
        return node
    for key in node["$ref"].split("/")[1:]:
        document = document[key]
    return document
