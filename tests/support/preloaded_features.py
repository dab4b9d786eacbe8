"""Loads the code and the data that a node loads on first use, so that forked nodes do not each pay for them."""

from __future__ import annotations

import gc
from importlib import import_module
from unittest.mock import Mock

from coopnode.common import i18n
from coopnode.common.features import list_manifests
from coopnode.common.regions import list_official_languages
from coopnode.node.catalog.categories.classifier import classify_listing
from coopnode.node.server.app import create_app
from tests.support.compiled_templates import share_compiled_templates
from tests.support.operations import load_operations

MODULES = (
    "babel.dates",
    "babel.numbers",
    "coopnode.node.cli.rpc_local",
    "coopnode.node.p2p.mdns",
    "coopnode.node.runtime.backups.upgrade",
    "coopnode.node.server.api.peer_backups",
    "coopnode.node.server.control_operations",
    "coopnode.node.storage._sqlite_utils",
    "cryptography.hazmat.backends.openssl",
    "email_validator",
    "encodings.idna",
    "importlib.metadata",
    "tomlkit",
)


def _load_features() -> None:
    for manifest in list_manifests():
        for file in (*manifest.hooks, *manifest.messages, *manifest.jobs):
            manifest.import_file(file)
        for target in (*manifest.tasks.values(), *(command.target for command in manifest.commands.values())):
            manifest.load(target)


def _load_data() -> None:
    """Build the category keywords and read the locale data, which every node with a listing needs."""
    classify_listing((), "Rye bread")
    list_official_languages("DE")
    i18n.get_cldr_locale(i18n.ENGLISH).currency_formats  # noqa: B018 - read on first access


for module in MODULES:
    import_module(module)
_load_features()
_load_data()
load_operations()
len(create_app(Mock()).router.routes())
share_compiled_templates()
gc.freeze()  # Scanning these objects would make each node copy their memory pages.
