"""The interface that each import format implements."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from coopnode.inventory.importers.models import RowResult


@dataclass(frozen=True, slots=True)
class ImportFormat:
    """An inventory file format: how to detect it and how to read it."""

    name: str
    """The value accepted by `--format`."""
    description: str
    """A human-readable name, such as "Shopify product export"."""
    required_fields: tuple[str, ...]
    """The required columns or elements, spelled as the exporting program does."""
    source_type: type | tuple[type, ...]
    """The source class or classes that `read` accepts."""
    matches: Callable[[frozenset[str]], bool]
    """Returns whether a file with these names (lowercase columns, elements or keys) has this format."""
    read: Callable[[Any, str], Iterator[RowResult]]
    """Yields the source's listings. The second argument is the default currency."""
