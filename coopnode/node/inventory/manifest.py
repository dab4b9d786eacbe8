"""What this package offers, and in which files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node.inventory",
    operations={"operations": ["stock"], "bulk_actions": ["stock"], "lookup": ["stock"]},
    admin_api=["rpc_schemas"],
    jobs={"product_states": ["price_change"]},
)
