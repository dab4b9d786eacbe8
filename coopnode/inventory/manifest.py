"""The operations and jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.inventory",
    operations={
        "importers.operations": ["import"],
        "operations": ["stock"],
        "exporters.operations": ["stock"],
        "bulk_actions": ["stock"],
    },
    admin_api=["rpc_schemas"],
    jobs={"product_states": ["price_change"]},
    hooks={"importers.journal": ["advance_import"]},
)
