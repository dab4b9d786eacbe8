"""Close group buys at their deadlines."""

from __future__ import annotations

from coopnode.node.p2p import hooks
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import GROUP_BUY


@hooks.run_maintenance.implement
def run_maintenance(tx: Transaction, mailbox: MessageBox) -> None:
    """Advance this member's group buys. A node that only knows of other members' loads nothing more."""
    if mailbox.can_auto_reply and own_records.get_own_records(tx, mailbox.context, GROUP_BUY):
        from coopnode.modules.group_buys import service

        service.advance_group_buys(mailbox)
