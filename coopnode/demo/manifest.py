"""The command of this package."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    "coopnode.demo",
    commands={"demo": Command("cli:demo", "Getting started", "Run a demo co-op of five shops on this machine.")},
)
