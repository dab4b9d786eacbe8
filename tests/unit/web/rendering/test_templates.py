"""Static checks for template mistakes that Jinja reports only when the affected branch is rendered, or never."""

from __future__ import annotations

from collections import Counter

from jinja2 import nodes

from coopnode.modules.goal_rooms import filters as goal_room_filters
from coopnode.web.rendering import filters, governance_filters, order_filters, templates, treasury_filters


def test_filter_names_are_unique() -> None:
    """The filter tables are merged, so a duplicate name would replace another module's filter on every page."""
    modules = filters, goal_room_filters, governance_filters, order_filters, treasury_filters
    names = Counter(name for module in modules for name in module.FILTERS)
    assert [name for name, count in names.items() if count > 1] == []


def test_templates_use_only_existing_filters() -> None:
    jinja_env = templates._TEMPLATES
    assert jinja_env.loader is not None
    for template in jinja_env.list_templates():
        for node in jinja_env.parse(jinja_env.loader.get_source(jinja_env, template)[0]).find_all(nodes.Filter):
            name = node.args[0].as_const() if node.name == "map" and node.args else node.name
            assert name in jinja_env.filters, f"{template}:{node.lineno}"
