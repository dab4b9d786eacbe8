"""The operations and messages of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.treasury",
    operations={"operations": ["treasury"]},
    messages={"audits": ["audit"]},
    tasks={"treasury totals": "tasks:update_treasury_totals", "former members": "tasks:preserve_former_accounts"},
    hooks={"payouts": ["get_spending_cover"]},
)
