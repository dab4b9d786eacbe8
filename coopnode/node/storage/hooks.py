"""Hooks: the points at which one part of the program calls later ones without knowing them.

Each hook is declared in the lowest package that knows its types. docs/development/extension-points.md lists them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Concatenate, Generic, ParamSpec, TypeVar

from coopnode.common import features
from coopnode.node.storage import Transaction

P = ParamSpec("P")
R = TypeVar("R")


class Hook(Generic[P, R]):
    """Decorates an empty function, which gives the hook its name, signature and documentation.

    Implementations run inside the caller's transaction, so an exception aborts it.
    """

    def __init__(self, declaration: Callable[Concatenate[Transaction, P], R]) -> None:
        self.name = declaration.__name__

    @property
    def is_implemented(self) -> bool:
        """Whether any installed feature implements it."""
        return self.name in features.get_index("hooks")

    def implement(self, function: Callable[Concatenate[Transaction, P], R]) -> Callable[Concatenate[Transaction, P], R]:
        """Decorate an implementation so that mypy checks it. The manifest's `hooks` registers it."""
        return function

    def run(self, tx: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> list[R]:
        """Call the shop and the active modules, and return their results."""
        return [function(tx, *args, **kwargs) for function in self.load(tx.modules.is_active)]

    def run_until_result(self, tx: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> R | None:
        """Call them until one returns a true value, and return it."""
        return next(filter(None, (function(tx, *args, **kwargs) for function in self.load(tx.modules.is_active))), None)

    def run_with_disabled(self, tx: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> list[R]:
        """Like `run`, but also call modules that were switched off."""

        def was_used(feature: features.Manifest) -> bool:
            return tx.modules.is_active(feature) or tx.modules.was_used(feature)

        return [function(tx, *args, **kwargs) for function in self.load(was_used)]

    def run_installed(self, tx: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> list[R]:
        """Like `run`, but call every installed module, whatever its state."""
        return [function(tx, *args, **kwargs) for function in self.load(lambda _feature: True)]

    def load(self, select: Callable[[features.Manifest], bool]) -> Iterator[Callable[Concatenate[Transaction, P], R]]:
        """Import and yield the implementations of the selected features, in their declared order."""
        for manifest, file in features.get_index("hooks").get(self.name, ()):
            if select(manifest):
                yield getattr(manifest.import_file(file), self.name)


@Hook
def end_sessions(tx: Transaction) -> None:
    """Sign everyone out, because the database was restored, moved or stolen."""


@Hook
def schedule_reprocessing(tx: Transaction, member_id: bytes, now_ms: int) -> None:
    """Arrange to derive the feature's state from its signed rows again, after a repair of the database."""
