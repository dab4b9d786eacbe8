"""Which modules this node uses.

A module is *enabled* by the operator, or by the transaction that first stores its rows or messages or runs one of its
mutations. The admin then links to it. It is *active*, and runs its hooks, while it is enabled or any member publishes
its records. So recovering messages and records from peers brings it back after a restore.
"""

from __future__ import annotations

import sqlite3
from functools import cache

from coopnode.common.features import Manifest, Module, get_modules
from coopnode.node.storage.table import Table

_DISABLED, _ENABLED, _PUBLISHED = range(3)


class ModuleStateTable(Table):
    """Access to the `module_states` table, which is read at most once per transaction."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self._states: set[tuple[str, int]] | None = None

    def clear_cache(self) -> None:
        """Forget what was read. Call it at the start of a transaction and after a rollback."""
        self._states = None

    def is_enabled(self, module: Manifest) -> bool:
        """Return whether this node itself uses the module."""
        return (module.name, _ENABLED) in self._load()

    def is_active(self, module: Manifest) -> bool:
        """Return whether a feature's hooks run. Only a module can be inactive."""
        if not isinstance(module, Module):
            return True
        return self.is_enabled(module) or (module.name, _PUBLISHED) in self._load()

    def was_used(self, module: Manifest) -> bool:
        """Return whether the module is active or has been disabled, and so may have data."""
        return self.was_enabled(module) or (module.name, _PUBLISHED) in self._load()

    def needs_maintenance(self, feature: Manifest) -> bool:
        """Return whether a feature may have periodic work. If not, its code need not be loaded."""
        queries = (f"SELECT 1 FROM {table} LIMIT 1" for table in feature.maintained_tables)
        return self.was_used(feature) or any(self._db.execute(sql).fetchone() for sql in queries)

    def was_enabled(self, module: Manifest) -> bool:
        """Return whether the module is enabled or has been disabled."""
        return self.is_enabled(module) or (module.name, _DISABLED) in self._load()

    def enable(self, module: Manifest) -> None:
        """Enable the module. Writes nothing if it is enabled."""
        if not self.is_enabled(module):
            self._set_state(module, _ENABLED)

    def disable(self, module: Manifest) -> None:
        """Disable the module until it is next used. Its data stays."""
        self._set_state(module, _DISABLED)

    def _set_state(self, module: Manifest, state: int) -> None:
        self._upsert("module_states", {"name": module.name}, is_enabled=state)
        self.clear_cache()

    def _load(self) -> set[tuple[str, int]]:
        if self._states is None:
            self._states = {(name, state) for name, state in self._db.execute(_build_query())}
        return self._states


@cache
def _build_query() -> str:
    defaults = "".join(
        f" UNION ALL SELECT '{name}', {_ENABLED} WHERE NOT EXISTS (SELECT 1 FROM module_states WHERE name = '{name}')"
        for name, module in get_modules().items()
        if module.is_on_by_default
    )
    return f"SELECT /* cached */ name, is_enabled FROM module_states{defaults}" + "".join(
        f" UNION ALL SELECT '{name}', {_PUBLISHED}"
        f" WHERE EXISTS (SELECT 1 FROM collections WHERE name = '{collection}' AND count > 0)"
        for name, module in get_modules().items()
        for collection in module.collections
    )
