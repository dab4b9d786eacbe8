"""Imports the features that a node loads on first use, so that forked nodes do not each pay for them."""

from __future__ import annotations

from unittest.mock import Mock

import coopnode.cli.rpc_local
import coopnode.node.notifications.scheduler
import coopnode.web.control_operations  # noqa: F401
from coopnode.p2p import mdns  # noqa: F401
from coopnode.storage import _sqlite_utils  # noqa: F401
from coopnode.web.app import create_app
from tests.support.operations import load_operations

load_operations()
len(create_app(Mock()).router.routes())
