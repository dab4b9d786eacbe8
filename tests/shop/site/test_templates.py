"""Static checks for template mistakes that Jinja reports only when the affected branch is rendered, or never."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest
from jinja2 import nodes
from jinja2.nodes import Filter

import coopnode
from coopnode.common.features import Manifest, get_modules, list_manifests, list_shop_features
from coopnode.shop.site import rendering
from coopnode.shop.site.rendering import _create_jinja_environment


def test_filter_names_are_unique() -> None:
    """The filter tables are merged, so a duplicate name would replace another module's filter on every page."""
    features = (feature for feature in list_manifests() if feature.has_file("filters"))
    names = Counter(name for feature in features for name in feature.load("filters:FILTERS"))
    assert [name for name, count in names.items() if count > 1] == []


def test_templates_use_only_existing_filters() -> None:
    jinja_env = rendering._TEMPLATES
    assert jinja_env.loader is not None
    for template in jinja_env.list_templates():
        for node in jinja_env.parse(jinja_env.loader.get_source(jinja_env, template)[0]).find_all(nodes.Filter):
            name = node.args[0].as_const() if node.name == "map" and node.args else node.name
            assert name in jinja_env.filters, f"{template}:{node.lineno}"


@pytest.mark.parametrize("feature", [*list_shop_features(), *get_modules().values()], ids=lambda feature: feature.name)
def test_templates_use_only_filters_that_load_with_them(feature: Manifest) -> None:
    root = feature.directory / "templates"
    for path in root.rglob("*.html"):
        environment = _create_jinja_environment()
        assert environment.loader is not None
        source, *_ = environment.loader.get_source(environment, path.relative_to(root).as_posix())
        assert {node.name for node in environment.parse(source).find_all(Filter)} <= environment.filters.keys(), path


def test_template_lines_are_short() -> None:
    """Aim at 120 characters, as in Python. The limit leaves room for what cannot be broken."""
    long_lines = [
        f"{path}:{number}"
        for path in Path(coopnode.__file__).parent.rglob("templates/**/*.html")
        for number, line in enumerate(path.read_text("utf-8").splitlines(), 1)
        if len(line) > 200
    ]
    assert long_lines == []


@pytest.mark.parametrize(
    ("source", "page"),
    [
        ("<ul>\n  <li>a</li>\n\n  <li>b</li>\n</ul>", "<ul><li>a</li><li>b</li></ul>"),
        ("<b>a</b>\n  <bdi>b</bdi>\n  {{ 1 }}\n  <img>\n  c", "<b>a</b> <bdi>b</bdi> 1 <img> c"),
        ('<a id="{{ 1 }}"\n    href="/">\n  {{ 2 }}\n</a>', '<a id="1" href="/">2</a>'),
        ("a\n  {%- if true %}\n    b\n  {% endif %}\n  c", "ab c"),
        ("<pre>{{ text }}</pre>", "<pre>a\n  b</pre>"),
    ],
)
def test_layout_of_the_source_does_not_reach_the_page(source: str, page: str) -> None:
    assert _create_jinja_environment().from_string(source).render(text="a\n  b") == page
