"""Garbage collector settings for coopnode's processes."""

from __future__ import annotations

import atexit
import gc
from collections.abc import Iterator
from contextlib import contextmanager


def reduce_collections() -> None:
    """Make the cyclic garbage collector run less often. Call it early, before importing most modules.

    Imports create many long-lived objects, and replication millions of acyclic lists and dicts. At the default
    threshold of 700, the collector would keep scanning them for nothing. At 20,000, a pause takes about 30 ms.
    The middle generation's pause grows with the second number: at 10, it reaches 60 ms if 1,000 clients connect.
    """
    gc.set_threshold(5_000, 1, 200)
    atexit.unregister(gc.freeze)
    atexit.register(gc.freeze)  # Scanning everything once more would delay the end of each command.


@contextmanager
def loading_modules() -> Iterator[None]:
    """Collect nothing while a process loads its code, and never scan those objects later."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


def release_free_memory() -> None:
    """Return freed memory to the operating system. The GNU C library otherwise keeps most of it, for each thread."""
    import ctypes

    if (trim := getattr(ctypes.pythonapi, "malloc_trim", None)) is not None:
        trim(0)
