"""The operations of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest("coopnode.integrations", operations={"webhooks": ["webhook"]})
