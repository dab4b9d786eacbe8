"""Maps row types to tables, and builds statements that name their columns.

A table may have columns that this version does not know, because a later one has added them. So no statement relies on
the number or order of columns, and none uses `REPLACE`, which would reset the unknown ones to their defaults.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from enum import EnumType
from functools import cache, cached_property
from typing import Any, TypeVar, get_args, get_type_hints

RowT = TypeVar("RowT")
Converter = Callable[[Any], Any]


class StoredIn:
    """Decorates a struct, dataclass or named tuple that has one field for each column of a table.

    Booleans and enums are converted according to their annotations, and None is never converted.

    Args:
        table: The table's name.
        key: The columns of the primary key, separated by commas.
        is_key_generated: Whether the database assigns the key, so that inserting a row ignores it.
        renamed: The column of each field that has another name.
        encoders: By field, what converts its value for the database.
        decoders: By field, what converts it back.
    """

    def __init__(
        self,
        table: str,
        *,
        key: str,
        is_key_generated: bool = False,
        renamed: Mapping[str, str] | None = None,
        encoders: Mapping[str, Converter] | None = None,
        decoders: Mapping[str, Converter] | None = None,
    ) -> None:
        self.table = table
        self.key = tuple(column.strip() for column in key.split(","))
        self._is_key_generated = is_key_generated
        self._renamed = renamed or {}
        self._encoders = encoders or {}
        self._decoders = decoders or {}

    def __call__(self, row_type: type[RowT]) -> type[RowT]:
        """Register the row type, and return it unchanged."""
        self._row_type: type[Any] = row_type
        ROW_MAPPINGS[row_type] = self
        return row_type

    @cached_property
    def fields(self) -> dict[str, str]:
        """The field of each column, in the row type's order."""
        return {self._renamed.get(field, field): field for field in get_type_hints(self._row_type)}

    @cached_property
    def _select_list(self) -> str:
        return ", ".join(self.fields)

    @cached_property
    def value_columns(self) -> tuple[str, ...]:
        """The columns outside the primary key."""
        return tuple(column for column in self.fields if column not in self.key)

    @cached_property
    def insert_columns(self) -> tuple[str, ...]:
        """The columns for which a new row supplies the values."""
        return self.value_columns if self._is_key_generated else self.key + self.value_columns

    def build_select(self, clauses: str, table: str, *, is_cached: bool) -> str:
        """Return a query for whole rows, from *table* unless that is empty."""
        select = "SELECT /* cached */" if is_cached else "SELECT"
        return f"{select} {self._select_list} FROM {table or self.table} {clauses}"

    def encode(self, row: object, columns: Sequence[str]) -> list[Any]:
        """Return the values to store in these columns."""
        fields = self.fields
        values = [getattr(row, fields[column]) for column in columns]
        for field, encode in self._encoders.items():
            position = columns.index(self._renamed.get(field, field))
            if values[position] is not None:
                values[position] = encode(values[position])
        return values

    def decode(self, values: Sequence[Any]) -> Any:
        """Return the row for a result of `build_select`."""
        if self._decoders_by_position:
            values = list(values)
            for position, decode in self._decoders_by_position:
                if values[position] is not None:
                    values[position] = decode(values[position])
        return self._row_type(*values)

    @cached_property
    def _decoders_by_position(self) -> list[tuple[int, Converter]]:
        decoders = []
        for position, (field, annotation) in enumerate(get_type_hints(self._row_type).items()):
            if decoder := self._decoders.get(field) or _find_decoder(annotation):
                decoders.append((position, decoder))
        return decoders


ROW_MAPPINGS: dict[type, StoredIn] = {}
"""By row type, for those that have been imported."""


def _find_decoder(annotation: Any) -> Converter | None:
    """Return the type of a boolean or an enum, which may be optional. The database stores them as numbers or text."""
    types = get_args(annotation) or (annotation,)
    return next((kind for kind in types if kind is bool or isinstance(kind, EnumType)), None)


@cache
def build_insert(table: str, columns: tuple[str, ...]) -> str:
    """Return the statement that inserts a row, with one parameter for each column."""
    placeholders = ", ".join("?" * len(columns))
    return f"INSERT INTO {table} ({', '.join(columns)}) VALUES ({placeholders})"


@cache
def build_upsert(table: str, key: tuple[str, ...], columns: tuple[str, ...]) -> str:
    """Return the statement that inserts a row or else updates its *columns*. The key's parameters come first."""
    assignments = ", ".join(f"{column} = excluded.{column}" for column in columns)
    action = f"UPDATE SET {assignments}" if columns else "NOTHING"
    return f"{build_insert(table, key + columns)} ON CONFLICT ({', '.join(key)}) DO {action}"


@cache
def build_update(table: str, key: tuple[str, ...], columns: tuple[str, ...]) -> str:
    """Return the statement that updates a row's *columns*. The key's parameters come last."""
    assignments = ", ".join(f"{column} = ?" for column in columns)
    condition = " AND ".join(f"{column} = ?" for column in key)
    return f"UPDATE {table} SET {assignments} WHERE {condition}"
