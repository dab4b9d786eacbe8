"""VAT invoices for the co-op's fee and for commissions, and their payments."""

from coopnode.common.features import Command, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Fee and commission invoices"),
    description=Message("Issue and receive invoices for the co-op's fee and for commissions."),
    operations={"operations": ["bill"]},
    commands={"bill": Command("cli:bill", "Governance", "Issue and download invoices for fees and commissions.")},
    messages={"handlers": ["bill"]},
    providers={"attachment": {"bill": "service:list_attachments"}},
    admin_routes={"admin": ["/admin/bills"]},
    entry_panels=["statement_links"],
)
