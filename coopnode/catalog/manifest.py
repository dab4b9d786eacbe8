"""The operations and jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.catalog",
    operations={"categories.operations": ["category"], "places.gazetteer": ["place"]},
    jobs={"skipped_records": ["record"]},
)
