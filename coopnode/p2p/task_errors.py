"""Keeps a background task alive when input from the network triggers an error that nobody has anticipated."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager

from coopnode.storage import StorageError

log = logging.getLogger(__name__)


@contextmanager
def contain_errors(activity: str) -> Iterator[None]:
    """Log and suppress any error in one round of *activity*, except a StorageError, which the node handles itself."""
    try:
        yield
    except StorageError:
        raise
    except Exception:
        log.exception("Unexpected error while %s", activity)
