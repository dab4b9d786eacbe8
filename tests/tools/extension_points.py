"""MkDocs hook that generates the reference of hooks, providers and slots from the code and the templates."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import pairwise
from pathlib import Path

from jinja2 import Environment, nodes

import coopnode
from coopnode.common.features import get_index, get_modules, list_manifests
from coopnode.modules.api_docs.reference import format_table

PACKAGE = Path(coopnode.__file__).parent
CALLED_MODULES = {
    "run": "active modules",
    "run_until_result": "active modules, until one has a result",
    "run_with_disabled": "active and disabled modules",
    "run_installed": "all installed modules",
    "load": "one feature at a time",
}
"""By the method of `Hook` that the caller uses."""


def on_page_markdown(markdown: str, **_: object) -> str:
    """Replace each marker with its generated text. Called by MkDocs for every page."""
    renderers = {"hooks": render_hooks, "providers": render_providers, "slots": render_slots}
    return re.sub(r"^<!-- extension points: (\w+) -->$", lambda match: renderers[match[1]](), markdown, flags=re.M)


def render_hooks() -> str:
    """Return a section for every hook."""
    calls = re.findall(rf"\b(\w+)\.({'|'.join(CALLED_MODULES)})\b", "".join(_read_sources().values()))
    sections = {}
    for file, tree in _parse_files("@Hook\n"):
        for hook in tree.body:
            if not isinstance(hook, ast.FunctionDef) or "Hook" not in map(ast.unparse, hook.decorator_list):
                continue
            assert hook.returns is not None
            called = sorted({CALLED_MODULES[method] for name, method in calls if name == hook.name})
            features = _format_names(manifest.name for manifest, _file in get_index("hooks")[hook.name])
            sections[hook.name] = (
                f"### `{hook.name}`\n\n`({ast.unparse(hook.args)}) -> {ast.unparse(hook.returns)}`\n\n"
                f"{ast.get_docstring(hook)}\n\n"
                f"Declared in `{file}`. Reaches {' or '.join(called)}. Implemented by {features}."
            )
    return "\n\n".join(sections[name] for name in sorted(sections))


def render_providers() -> str:
    """Return a table of the kinds of provider that have a docstring."""
    rows = []
    for file, tree in _parse_files("Providers["):
        for statements in pairwise(tree.body):
            match statements:
                case ast.Assign(value=ast.Call(func, [ast.Constant(str(kind))])), ast.Expr(ast.Constant(str(doc))):
                    if ast.unparse(func).startswith("Providers["):
                        names = (name for manifest in list_manifests() for name in manifest.providers.get(kind, ()))
                        rows.append((f"`{kind}`", doc, f"`{file}`", _format_names(names)))
    return format_table(("Kind", "Purpose", "Declared in", "Names"), sorted(rows))


def render_slots() -> str:
    """Return the values that all pages have, and a section for every slot that a manifest describes."""
    uses = list(_iter_slot_uses())
    descriptions = {slot: text for manifest in list_manifests() for slot, text in manifest.slots.items()}
    blocks = [f"Every page of a node in a co-op has these values: {_format_names(_list_common_values())}."]
    for slot, description in sorted(descriptions.items()):
        modules = (name for name, module in get_modules().items() if slot in (*module.panels, *module.entry_panels))
        rows = sorted({row for name, row in uses if name == slot})
        blocks.append(f"### `{slot}`\n\n{description} Filled by {_format_names(modules)}.")
        blocks.append(format_table(("Template", "Arguments", "The page's values"), rows))
    return "\n\n".join(blocks)


def _iter_slot_uses() -> Iterator[tuple[str, tuple[str, str, str]]]:
    """Yield the slot and a table row for each call of `panels`."""
    for path in PACKAGE.rglob("*.html"):
        source = path.read_text("utf-8")
        if "panels(" not in source:
            continue
        template = Environment(autoescape=True).parse(source)
        values = _format_names(_list_page_values(template))
        for call in template.find_all(nodes.Call):
            if isinstance(call.node, nodes.Name) and call.node.name == "panels":
                arguments = _format_names(keyword.key for keyword in call.kwargs)
                yield call.args[0].as_const(), (f"`{path.relative_to(PACKAGE)}`", arguments, values)


def _list_page_values(template: nodes.Template) -> set[str]:
    """Return the names that a template reads but does not define, apart from functions and common values."""
    names = list(template.find_all(nodes.Name))
    defined = {name.name for name in names if name.ctx != "load"}
    defined |= {macro.name for macro in template.find_all(nodes.Macro)}
    defined |= {statement.target for statement in template.find_all(nodes.Import)}
    defined |= {call.node.name for call in template.find_all(nodes.Call) if isinstance(call.node, nodes.Name)}
    return {name.name for name in names} - defined - _list_common_values() - {"loop", "self"}


@cache
def _list_common_values() -> set[str]:
    literals = re.findall(r"common(?:: [^=\n]*)? = \{\n(.*?)\n *\}", _read_sources()["shop/site/rendering.py"], re.S)
    return set(re.findall(r'^ *"(\w+)":', "\n".join(literals), re.M))


@cache
def _read_sources() -> dict[str, str]:
    return {path.relative_to(PACKAGE).as_posix(): path.read_text("utf-8") for path in PACKAGE.rglob("*.py")}


def _parse_files(containing: str) -> Iterator[tuple[str, ast.Module]]:
    return ((file, ast.parse(source)) for file, source in _read_sources().items() if containing in source)


def _format_names(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in sorted(set(names)))
