"""The procurement systems that get order documents, which a recovery pauses; see `node.state.destinations`.

The companies can still order meanwhile: like other buyers' logins, their secrets are not the owner's to judge.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.i18n import Message
from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.punchout.tables import PunchOutConnectionRow, PunchOutTable
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction


def is_connection_paused(tx: Transaction, _context: NodeContext, account_id: str) -> bool:
    """Return whether the URL that gets a company's documents awaits confirmation."""
    connection = tx.table(PunchOutTable).get_connection(int(account_id))
    return connection is not None and destinations.is_paused(tx, _get_key(connection))


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield each company's outbound URL."""
    for connection in tx.table(PunchOutTable).list_all_connections():
        company = tx.table(CompanyTable).get(connection.account_id)
        label = Message("PunchOut documents for {name}", name=connection.identity if company is None else company.name)
        remove = partial(_remove, connection.account_id)
        yield Destination(_get_key(connection), label, connection.outbound_url, remove)


def _get_key(connection: PunchOutConnectionRow) -> DestinationKey:
    return DestinationKey(f"punchout {connection.account_id}", connection.outbound_url)


def _remove(account_id: int, tx: Transaction, _context: NodeContext) -> None:
    tx.table(PunchOutTable).delete_connection(account_id)
