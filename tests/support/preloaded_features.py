"""Imports the features that a node loads on first use, so that forked nodes do not each pay for them."""

from __future__ import annotations

from unittest.mock import Mock

from coopnode.node.p2p import mdns  # noqa: F401
from coopnode.node.server.app import create_app
from coopnode.node.storage import _sqlite_utils  # noqa: F401
from tests.support.operations import load_operations

load_operations()
len(create_app(Mock()).router.routes())
