"""Check that every message is called with exactly the values that its placeholders name.

A missing value fails only when the message is displayed, or shows up as a literal `{name}`.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from string import Formatter

import jinja2
from jinja2 import nodes

from tests.tools.translations import KEYWORDS, ROOT

PACKAGE = ROOT / "coopnode"
NODE_ERROR_OPTIONS = {"status", "code", "retry_after_ms"}
"""Keywords of `NodeError` constructors that are not message values."""


def get_placeholders(*texts: str) -> set[str]:
    return {name for text in texts for _, name, _, _ in Formatter().parse(text) if name is not None}


def find_mismatches(function: str, texts: list[str], keywords: set[str]) -> set[str]:
    """Return the placeholders without a value and the values without a placeholder."""
    mismatches = get_placeholders(*texts) ^ keywords
    return mismatches - {"number"} if KEYWORDS.get(function) else mismatches  # plural messages supply `number`


def find_subclasses(base: str, classes: list[ast.ClassDef]) -> set[str]:
    """Return the names of `base` and of all classes that derive from it."""
    names = {base}
    while subclasses := {cls.name for cls in classes if names & set(map(get_name, cls.bases))} - names:
        names |= subclasses
    return names


def get_name(node: ast.expr) -> str:
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""


def iter_literals(node: ast.expr) -> Iterator[str]:
    """Yield a string literal, or those in both branches of a conditional."""
    if isinstance(node, ast.IfExp):
        yield from iter_literals(node.body)
        yield from iter_literals(node.orelse)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value


def test_python_messages_get_a_value_for_each_placeholder() -> None:
    modules = {path: ast.parse(path.read_text("utf-8")) for path in sorted(PACKAGE.rglob("*.py"))}
    classes = [node for module in modules.values() for node in module.body if isinstance(node, ast.ClassDef)]
    errors = find_subclasses("TranslatableError", classes)
    node_errors = find_subclasses("NodeError", classes)
    problems = []
    checked = 0
    for path, module in modules.items():
        for call in ast.walk(module):
            if not isinstance(call, ast.Call) or ((name := get_name(call.func)) not in KEYWORDS and name not in errors):
                continue
            texts = [text for arg in call.args[: 2 if KEYWORDS.get(name) else 1] for text in iter_literals(arg)]
            if not texts or any(keyword.arg is None for keyword in call.keywords):
                continue
            keywords = {str(keyword.arg) for keyword in call.keywords}
            if name in node_errors:
                keywords -= NODE_ERROR_OPTIONS
            if name == "flash":
                keywords.discard("for_buyers")
            if name == "Input":
                keywords.clear()  # a label takes no values
            if name == "_SettingError":
                keywords.add("setting")  # its constructor supplies it
            checked += 1
            if mismatches := find_mismatches(name, texts, keywords):
                problems.append(f"{path.relative_to(ROOT)}:{call.lineno}: {sorted(mismatches)}")
    assert checked
    assert not problems, "\n".join(problems)


def test_template_messages_get_a_value_for_each_placeholder() -> None:
    problems = []
    checked = 0
    for path in sorted(PACKAGE.rglob("templates/**/*.html")):
        for call in jinja2.Environment(autoescape=True).parse(path.read_text("utf-8")).find_all(nodes.Call):
            if not isinstance(call.node, nodes.Name) or (name := call.node.name) not in KEYWORDS:
                continue
            texts = [arg.as_const() for arg in call.args[: 2 if KEYWORDS[name] else 1]]
            checked += 1
            if mismatches := find_mismatches(name, texts, {keyword.key for keyword in call.kwargs}):
                problems.append(f"{path.relative_to(ROOT)}:{call.lineno}: {sorted(mismatches)}")
    assert checked
    assert not problems, "\n".join(problems)
