"""The operations and messages of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest("coopnode.treasury", operations={"operations": ["treasury"]}, messages={"audits": ["audit"]})
