"""Creation of a node's data directory, settings and keys."""

from __future__ import annotations

from typing import Any

from msgspec import Struct

from coopnode.common.config import NodeConfig, save_config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.state import keystore
from coopnode.protocol.limits import MAX_NAME_BYTES
from coopnode.protocol.validation import is_control


class CreatedNode(Struct):
    """A newly created node and its recovery key. The key is shown to the user once and never stored."""

    data_dir: str
    member: str
    recovery_key: str


def create_node(data_dir: DataDirectory, passphrase: str | None, **settings: Any) -> CreatedNode:
    """Create a node with the given settings. Raises NodeError if one exists."""
    if data_dir.exists():
        raise NodeError("There is already a node in {path}. Choose another directory with --home.", path=data_dir.path)
    if data_dir.database.exists():
        raise NodeError(
            "{path} contains a node's database but not its keys. Restore {name} from a backup, or choose "
            "another directory with --home.",
            path=data_dir.path,
            name=data_dir.keys.name,
        )
    config = NodeConfig(**settings)
    validate_config(config)
    data_dir.create()
    env = Environment()
    with data_dir.lock():
        keys, recovery = keystore.generate_keys(env.random_bytes)
        save_config(data_dir.config, config)
        # Write the keys last: a directory without them counts as empty, so a failed attempt can be retried.
        keystore.save_keys(data_dir.keys, keys, passphrase, env.random_bytes)
    return CreatedNode(str(data_dir.path), keys.identity.member_id.hex(), keystore.format_recovery_key(recovery))


def validate_config(config: NodeConfig) -> None:
    """Raise InvalidInputError unless the name and the currency of a new node are valid."""
    size = len(config.name.encode(errors="replace"))
    if not config.name.strip() or size > MAX_NAME_BYTES or any(map(is_control, config.name)):
        raise InvalidInputError(
            "The name must be 1 to {limit} bytes long and contain no control characters.", limit=MAX_NAME_BYTES
        )
    if len(config.currency) != 3 or not config.currency.isascii() or not config.currency.isupper():
        raise InvalidInputError(
            "'{currency}' is not a currency code: use three capital letters, such as EUR.", currency=config.currency
        )
