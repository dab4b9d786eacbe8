"""Read all tables of a database, to compare it with another."""

from __future__ import annotations

from coopnode.node.storage import Database, Transaction
from coopnode.node.storage.table_layouts import get_table_layouts


def dump_tables(db: Database) -> dict[str, list[tuple[object, ...]]]:
    def read_all(tx: Transaction) -> dict[str, list[tuple[object, ...]]]:
        return {
            name: [
                tuple(row)
                for row in tx.connection.execute(
                    f"SELECT {', '.join(table.columns)} FROM {name} ORDER BY {', '.join(table.order_key)}"
                )
            ]
            for name, table in get_table_layouts().items()
        }

    return db.read(read_all)
