"""The operations and jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.catalog",
    operations={"categories.operations": ["category"]},
    jobs={"skipped_records": ["record"]},
)
