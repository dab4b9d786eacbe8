"""One template cache for all forked nodes of a test run. Each would otherwise compile every page that it shows."""

from __future__ import annotations

import os
from importlib.util import find_spec
from pathlib import Path
from pkgutil import resolve_name

DIRECTORY_VARIABLE = "TESTS_TEMPLATE_CACHE"


def share_compiled_templates() -> None:
    """Make this process use the run's cache instead of the one in its data directory."""
    if DIRECTORY_VARIABLE in os.environ and find_spec("coopnode.shop"):
        # By name, because the node's own tests must not depend on the shop.
        cache = resolve_name("coopnode.shop.site.template_cache:TemplateCache")(Path(os.environ[DIRECTORY_VARIABLE]))
        resolve_name("coopnode.shop.site.rendering:_TEMPLATES").bytecode_cache = cache
