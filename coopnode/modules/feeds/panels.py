"""What feeds add to other pages."""

from __future__ import annotations

from coopnode.modules.feeds.hooks import list_warnings
from coopnode.web.rendering.panels import PanelPage


def dashboard_warnings(page: PanelPage) -> dict[str, object]:
    """Return the problems of the feeds."""
    return {"warnings": list_warnings(page.tx)}
