"""Imports the features that a node loads on first use, so that forked nodes do not each pay for them."""

from __future__ import annotations

import gc
from importlib import import_module
from unittest.mock import Mock

from coopnode.node.p2p import mdns  # noqa: F401
from coopnode.node.server.app import create_app
from coopnode.node.storage import _sqlite_utils  # noqa: F401
from tests.support.compiled_templates import share_compiled_templates
from tests.support.operations import load_operations

LIBRARIES = (
    "babel.dates",
    "babel.numbers",
    "cryptography.hazmat.backends.openssl",
    "email_validator",
    "encodings.idna",
    "importlib.metadata",
    "tomlkit",
)

for library in LIBRARIES:
    import_module(library)
load_operations()
len(create_app(Mock()).router.routes())
share_compiled_templates()
gc.freeze()  # Scanning these objects would make each node copy their memory pages.
