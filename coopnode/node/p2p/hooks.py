"""The hook for periodic work."""

from __future__ import annotations

from coopnode.common.features import Module
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook


@Hook
def run_maintenance(tx: Transaction, mailbox: MessageBox) -> None:
    """Act on deadlines and delete expired data, in small batches. Disabled modules are called too.

    A failure is undone and listed as a failed job.
    """


def run_module_maintenance(mailbox: MessageBox, module: Module) -> None:
    """Run one module's `run_maintenance`, if it has one."""
    for function in run_maintenance.load(lambda manifest: manifest is module):
        function(mailbox.tx, mailbox)
