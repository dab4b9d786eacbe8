"""The standing orders in the export of a company account."""

from __future__ import annotations

import msgspec

from coopnode.modules.companies.transfer import ArchiveSection
from coopnode.modules.standing_orders import operations
from coopnode.modules.standing_orders.models import StandingOrder
from coopnode.modules.standing_orders.tables import StandingOrderTable

ARCHIVE_SECTION = ArchiveSection(
    export=lambda tx, account_id: [row.content for row in tx.table(StandingOrderTable).list_by_account(account_id)],
    read_drafts=lambda content: tuple(msgspec.json.decode(content, type=StandingOrder).drafts),
    restore=operations.import_standing_order,
)
