"""The review of destinations after a recovery: its start in a restore, and its warning.

See `node.state.destinations`.
"""

from __future__ import annotations

from contextlib import closing

from coopnode.common import config as config_module
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.runtime.recovery.rpc_schemas import NodeAccident
from coopnode.node.state import destinations
from coopnode.node.state.destinations import ShopFiles, StoppedShop
from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.engines import open_read_only

REVIEW_ADVICE = Message("Run `coopnode recover`.")


def pause_restored_destinations(staging: DataDirectory, env: Environment) -> None:
    """Start the review in a restored directory, once its database and settings file are in place. Needs no keys.

    Raises NodeError or StorageError.
    """
    if staging.config.exists() and b"database_url" in staging.config.read_bytes():
        # The restored database is SQLite. Another one would hold neither that data nor this review.
        config_module.update_setting(staging.config, "database_url", "")
    shop = StoppedShop(staging, config_module.load_config(staging.config))
    with closing(open_database(staging.database)) as database:
        database.write(destinations.start_review, shop, env)


def may_have_paused_destinations(data_dir: DataDirectory) -> bool:
    """Return whether a review is under way, without opening the node. Raises NodeError or StorageError."""
    with open_read_only(data_dir.database, config_module.load_config(data_dir.config).database_url) as tx:
        return destinations.is_under_review(tx)


def diagnose_destinations(tx: Transaction, shop: ShopFiles) -> NodeAccident | None:
    """Return the warning that destinations await confirmation, or None."""
    if not (count := len(destinations.list_unconfirmed(tx, shop))):
        return None
    return NodeAccident(
        "unconfirmed_destinations",
        Message("Addresses, accounts and logins that are paused until you confirm them: {count}.", count=count),
        Message(
            "A thief could have added any of them, so keep only those that you recognize; shipping, profile and "
            "moderation stay in use meanwhile."
        ),
    )
