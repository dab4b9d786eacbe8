"""The companies whose home this node is. Another module keeps their accounts."""

from __future__ import annotations

from typing import Protocol

from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook


class LocalCompany(Protocol):
    """A company on this node, for the duration of a transaction."""

    @property
    def transfer_key(self) -> bytes:
        """Its current public transfer key."""

    def announce_key(self, seller: bytes) -> None:
        """Tell a seller that key. Raises NodeError."""

    def report_import(self, site_name: str) -> None:
        """Tell its administrators that a current export was imported on another site."""

    def report_move(self, subject: Message) -> None:
        """Tell its administrators of a requested or completed move."""

    def report_terms(self, subject: Message) -> None:
        """Tell those who pay its invoices what has become of a trade account."""


def find_local_company(mailbox: MessageBox, customer_id: bytes) -> LocalCompany | None:
    """Return the company with this key, or None if this is not its home node."""
    return next(filter(None, find_company.run_installed(mailbox.tx, mailbox, customer_id)), None)


def is_local_customer(mailbox: MessageBox, customer_id: bytes) -> bool:
    """Return whether a customer is this node's member or one of its companies."""
    return customer_id == mailbox.context.member_id or find_local_company(mailbox, customer_id) is not None


@Hook
def find_company(tx: Transaction, mailbox: MessageBox, customer_id: bytes) -> LocalCompany | None:
    """Return the company with this key, if the module keeps its account."""
