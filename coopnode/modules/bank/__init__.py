"""Bank files: matching account statements with orders, and writing ISO 20022 payment files.

The node never talks to a bank. People download statements from their bank and upload payment files to it.
"""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Bank"),
    description=Message("Match bank statements with orders, and pay or collect monthly statements by direct debit."),
    requires=["bills"],
    operations={
        "operations": ["bank"],
        "direct_debits.operations": ["treasury"],
        "direct_debits.service": ["treasury"],
    },
    commands={
        "bank": Command("cli:bank", "Selling", "Match bank statements with orders, and create transfer files."),
        "direct-debit": Command(
            "direct_debits.cli:direct_debit", "Governance", "Pay or collect monthly statements by SEPA direct debit."
        ),
    },
    messages={"direct_debits.handlers": ["mandate"]},
    admin_routes={"admin": ["/admin/bank"], "direct_debits.admin": ["/admin/treasury/direct-debit"]},
    menu=[MenuEntry("finance", Message("Bank"), "/admin/bank", "payments:read")],
    hooks={
        "hooks": ["list_obligations", "list_tasks", "list_closing_warnings"],
        "recovery": ["list_restore_faults"],
        "direct_debits.operations": ["list_destinations"],
    },
    entry_panels=["statement_links"],
)
