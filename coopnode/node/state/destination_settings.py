"""The settings that are destinations; see `node.state.destinations` and `AfterRecovery`.

A paused setting stays in the file, but `NodeContext.config` has its default, so that no code can use it by mistake.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Any, Protocol

from coopnode.common import config as config_module
from coopnode.common.config import LIST_SEPARATOR, SETTINGS, NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.common.setting_definitions import AfterRecovery, SettingEditor, SettingValue
from coopnode.node.state import destinations
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction

_PAUSABLE = tuple(name for name, setting in SETTINGS.items() if setting.after_recovery is AfterRecovery.PAUSE)
_REMOVED_WITH = {
    "email": ("smtp_server",),
    "public_url": ("https",),
    "smtp_server": ("smtp_password",),
    "smtp_user": ("smtp_password",),
}
"""The settings that are invalid or useless without another."""


class ConfiguredShop(Protocol):
    """The part of `NodeContext` that holds the settings in effect."""

    data_dir: DataDirectory
    config: NodeConfig
    paused_settings: frozenset[str]


def list_unconfirmed_settings(tx: Transaction, data_dir: DataDirectory, config: NodeConfig) -> list[str]:
    """Return the names of the settings whose value in *config* awaits confirmation."""
    if not destinations.is_under_review(tx):
        return []
    return [name for name, key in _iter_keys(data_dir, config) if destinations.is_paused(tx, key)]


def apply_config(tx: Transaction, context: ConfiguredShop, config: NodeConfig) -> None:
    """Put *config* into effect, with the defaults in place of the paused settings."""
    paused = {name for name in list_unconfirmed_settings(tx, context.data_dir, config) if name in _PAUSABLE}
    context.paused_settings |= paused
    context.config = _change(config, _get_defaults(paused)) if paused else config


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the values in effect, and those in the file, which a restart would bring in. Raises NodeError."""
    saved = config_module.load_config(shop.data_dir.config)
    for name, key in dict.fromkeys((*_iter_keys(shop.data_dir, saved), *_iter_keys(shop.data_dir, shop.config))):
        detail = _hide_secret(key.value) if SETTINGS[name].is_secret else key.value
        resume = partial(_resume, name) if name in _PAUSABLE else None
        yield Destination(key, SETTINGS[name].label, detail, partial(_remove, name, key), resume)


def _iter_keys(data_dir: DataDirectory, config: NodeConfig) -> Iterator[tuple[str, DestinationKey]]:
    # No backup supplies the environment or a host's settings. A thief could set `hosted_by`, so that does not count.
    is_tenant = data_dir.find_host_config() is not None
    for name, setting in SETTINGS.items():
        if setting.after_recovery is AfterRecovery.TRUST or getattr(config, name) == setting.default:
            continue
        if config_module.is_set_by_environment(name) or (is_tenant and setting.editor is not SettingEditor.TENANT):
            continue
        yield name, _get_key(name, config)


def _get_key(name: str, config: NodeConfig) -> DestinationKey:
    value = getattr(config, name)
    return DestinationKey(
        f"setting {name}", f"{LIST_SEPARATOR} ".join(value) if isinstance(value, tuple) else str(value)
    )


def _hide_secret(value: str) -> str:
    """Return a URL without its password and query, or nothing for any other secret."""
    match = re.match(r"(\w+://)(?:([^/:@]*):[^/]*@)?([^?]*)", value)
    if match is None:
        return ""
    scheme, user, place = match.groups()
    return f"{scheme}{user}@{place}" if user else scheme + place


def _resume(name: str, tx: Transaction, context: ConfiguredShop) -> None:
    saved = config_module.load_config(context.data_dir.config)
    context.paused_settings -= {name}
    apply_config(tx, context, _change(context.config, {name: getattr(saved, name)}))


def _remove(name: str, key: DestinationKey, _tx: Transaction, context: ConfiguredShop) -> None:
    is_in_effect = _get_key(name, context.config) == key
    if name == "database_url" and is_in_effect:
        raise NodeError("The shop's data is in this database. Move it first, with `coopnode db migrate`.")
    defaults = _get_defaults((name, *_REMOVED_WITH.get(name, ())))
    if _get_key(name, config_module.load_config(context.data_dir.config)) == key:
        config_module.update_settings(context.data_dir.config, defaults)
    if is_in_effect:
        context.config = _change(context.config, defaults)
    context.paused_settings -= {name}


def _get_defaults(names: Iterable[str]) -> dict[str, SettingValue]:
    return {name: SETTINGS[name].default for name in names}


def _change(config: NodeConfig, values: Mapping[str, Any]) -> NodeConfig:
    return replace(config, **values)
