"""Make one unit of work fail, and list the failures that a node reports."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from coopnode.node.state.context import NodeContext


@contextmanager
def failing(owner: Any, name: str, is_affected: Callable[..., bool], error: Exception | None = None) -> Iterator[None]:
    """Make a function raise for some arguments after it has done its work, which must then be undone."""
    function = getattr(owner, name)

    def run(*args: Any, **kwargs: Any) -> Any:
        result = function(*args, **kwargs)
        if is_affected(*args):
            raise error or ZeroDivisionError
        return result

    with patch.object(owner, name, run):
        yield


def get_failures(context: NodeContext) -> set[tuple[str, bytes]]:
    return {(job.kind, job.member_id) for job in context.database.read(lambda tx: tx.jobs.list_failing(100))}
