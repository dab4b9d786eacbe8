"""What this package offers, and in which files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node.catalog",
    operations={"categories.operations": ["category"]},
    jobs={"skipped_records": ["record"]},
)
