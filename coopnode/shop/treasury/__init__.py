"""The co-op's treasury: fees, income and expenses, monthly billing and the distribution of the surplus.

The journal is the treasurer's record of money received and spent. A monthly statement is a member's bill from the
co-op. A patronage refund is a member's share of the yearly surplus. This is bookkeeping only; the node never holds or
moves money.
"""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["treasury"]},
    commands={"treasury": Command("cli:treasury", "Governance", "View the co-op's fees, contributions and spending.")},
    admin_routes={"admin": ["/admin/treasury"]},
    messages={"audits": ["audit"]},
    tasks={"treasury totals": "tasks:update_treasury_totals", "former members": "tasks:preserve_former_accounts"},
    hooks={"payouts": ["get_spending_cover"]},
    slots={
        "treasury": "The treasury, for staff with `treasury:read`.",
        "statement_links": "A monthly statement, for staff with `treasury:read`.",
    },
    menu=[MenuEntry("finance", Message("Treasury"), "/admin/treasury", "treasury:read", position=10)],
)
