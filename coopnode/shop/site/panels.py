"""Panels: the parts that modules add to other pages.

`{{ panels("order") }}` renders `templates/panels/<module>/order.html` of each module that lists the slot. The template
sees the page's values, any keyword arguments, and what the function `order(page: PanelPage)` in the module's
`panels.py` returns, if there is one. A panel in `entry_panels` alone imports no code; `is_active` tells it which it is.
The feature that owns the page describes the slot in its manifest's `slots`.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any

import jinja2
from aiohttp import web
from markupsafe import Markup

from coopnode.common.features import Manifest, Module, get_modules
from coopnode.common.i18n import _
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.storage.database import Transaction, is_storage_failure

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class PanelPage:
    """The page that is being rendered, inside its read transaction."""

    tx: Transaction
    node: NodeRuntime
    catalog: CatalogReader
    request: web.Request
    values: Mapping[str, Any] = field(default_factory=dict)
    """What the page's template sees."""


@jinja2.pass_context
def render_panels(context: jinja2.runtime.Context, slot: str, **arguments: object) -> Markup:
    """Render a slot. A panel that fails is logged and replaced by a notice. Import macros that call it with context."""
    page: PanelPage | None = context.get("panel_page")  # None without a database; entry panels need none
    parts = []
    for module in _list_modules(slot):
        is_active = page is not None and slot in module.panels and page.tx.modules.is_active(module)
        if not is_active and slot not in module.entry_panels:
            continue
        values = {**context.get_all(), **arguments, "is_active": is_active}
        try:
            if page is not None and is_active and (build := _find_builder(module, slot)):
                values |= build(replace(page, values=values))
            parts.append(context.environment.get_template(f"panels/{module.name}/{slot}.html").render(values))
        except Exception as error:
            if is_storage_failure(error):
                raise
            parts.append(report_failure(module, slot))
    return Markup("".join(parts))  # noqa: S704 - rendered templates


def report_failure(module: Manifest, slot: str) -> Markup:
    """Log the current exception and return the notice that takes the panel's place."""
    log.exception("The %s panel of %s failed", slot, module.name)
    return Markup('<p class="note">{}</p>').format(_("Part of this page could not be shown."))


@cache
def _list_modules(slot: str) -> list[Module]:
    return [module for module in get_modules().values() if slot in (*module.panels, *module.entry_panels)]


@cache
def _find_builder(module: Module, slot: str) -> Callable[[PanelPage], Mapping[str, object]] | None:
    return getattr(module.import_file("panels"), slot, None) if module.has_file("panels") else None
