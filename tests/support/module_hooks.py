"""Ask a module for its obligations, and run the shop as if no module were installed."""

from __future__ import annotations

from contextlib import AbstractContextManager
from unittest.mock import patch

from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage.hooks import Hook


def list_obligations(context: NodeContext, name: str) -> list[str]:
    """Return what keeps a module from being disabled."""
    (function,) = hooks.list_obligations.load(lambda module: module.name == name)
    return [message.translate() for message in context.database.read(function, context)]


def without_hooks() -> AbstractContextManager[object]:
    """Call no module's hooks."""
    return patch.object(Hook, "load", return_value=())
