"""Hooks: the points at which the base calls modules without knowing them.

Each hook is declared in the `hooks.py` of the lowest package that knows its types, or beside its only caller. There are
at most 20; a feature that needs many of its own belongs in the base.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Concatenate, Generic, NamedTuple, ParamSpec, TypeVar

from coopnode.common import features
from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.storage import Transaction

P = ParamSpec("P")
R = TypeVar("R")


class Hook(Generic[P, R]):
    """Decorates an empty function, which gives the hook its name, signature and documentation.

    Implementations run inside the caller's transaction, so an exception aborts it.
    """

    def __init__(self, declaration: Callable[Concatenate[Transaction, P], R]) -> None:
        self.name = declaration.__name__

    def implement(self, function: Callable[Concatenate[Transaction, P], R]) -> Callable[Concatenate[Transaction, P], R]:
        """Decorate an implementation so that mypy checks it. The manifest's `hooks` registers it."""
        return function

    def run(self, tx: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> list[R]:
        """Call the active modules and return their results."""
        return [function(tx, *args, **kwargs) for function in self.load(tx.modules.is_active)]

    def run_until_result(self, tx: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> R | None:
        """Call the active modules until one returns a true value, and return it."""
        return next(filter(None, (function(tx, *args, **kwargs) for function in self.load(tx.modules.is_active))), None)

    def run_with_disabled(self, tx: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> list[R]:
        """Like `run`, but also call modules that were switched off, as erasure and export must."""
        return [function(tx, *args, **kwargs) for function in self.load(tx.modules.was_used)]

    def load(self, select: Callable[[features.Manifest], bool]) -> Iterator[Callable[Concatenate[Transaction, P], R]]:
        """Import and yield the implementations of the selected features, in their declared order."""
        for manifest, file in features.get_index("hooks").get(self.name, ()):
            if select(manifest):
                yield getattr(manifest.import_file(file), self.name)


@Hook
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name what others still expect of the module, such as "Open group buys: 2". It cannot be disabled until then."""


@Hook
def list_warnings(tx: Transaction) -> list[str]:
    """Return what needs the operator's attention, for `coopnode status`."""


class MemberTask(NamedTuple):
    """A link on the dashboard, shown to users with `permission` unless `total` is 0."""

    label: str
    total: int
    path: str
    permission: str


@Hook
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[MemberTask]:
    """Yield what awaits the member, in the current language."""
