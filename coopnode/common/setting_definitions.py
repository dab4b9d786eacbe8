"""The typed description of a setting: its value, its texts, who may change it and when a change applies."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field, fields
from enum import Enum, StrEnum
from typing import Any, TypeVar

from msgspec import Struct

from coopnode.common.i18n import Message

SettingValue = str | int | bool | tuple[str, ...]
T = TypeVar("T")


class SettingSection(StrEnum):
    """The admin page on which a setting appears."""

    GENERAL = "general"
    EMAIL = "email"
    ADDRESS = "address"
    BACKUPS = "backups"
    NETWORK = "network"
    STORAGE = "storage"
    MAPS = "maps"
    SYSTEM = "system"

    def define(self, default: T, *args: Any, **options: Any) -> T:
        """Return a dataclass field that carries a `SettingDefinition` of this section with these arguments."""
        definition = SettingDefinition(default, self, *args, **options)  # type: ignore[arg-type]
        return field(default=default, repr=not definition.is_secret, metadata={"definition": definition})


class SettingEditor(Enum):
    """The least privileged party that may change a setting."""

    TENANT = "tenant"
    """Anyone who may change settings in the browser, including sellers hosted on another member's machine."""
    OPERATOR = "operator"
    """Only on a node that is not hosted, because the setting uses the machine's network or resources."""
    TERMINAL = "terminal"
    """Never in the browser, because the setting names a path or decides where the node's data or trust goes."""


class AfterRecovery(Enum):
    """What a recovery does to a setting whose value may be a thief's; see `node.state.destinations`."""

    TRUST = "trust"
    """Nothing, because it sends nothing anywhere, lets nobody in, and neither stops the shop nor deletes its data."""
    PAUSE = "pause"
    """The node uses the default until the owner confirms the value."""
    CONFIRM = "confirm"
    """The owner must confirm it, but it keeps its value, because the shop needs it to sell or to queue its email."""


class SettingDefinition(Struct, frozen=True):
    """Everything about a setting except its current value. Its type is that of `default`."""

    default: SettingValue
    section: SettingSection
    label: Message
    hint: Message | None = None
    editor: SettingEditor = SettingEditor.OPERATOR
    is_live: bool = False
    """Whether a change applies without a restart."""
    is_secret: bool = False
    """Whether the value must never be displayed or logged."""
    can_lock_out: bool = False
    """Whether a wrong value can make the admin pages unreachable."""
    after_recovery: AfterRecovery = AfterRecovery.TRUST
    choices: tuple[str, ...] = ()
    bounds: tuple[int, int] | None = None
    """The minimum and maximum of an integer."""


def get_definitions(config_class: type[Any]) -> Mapping[str, SettingDefinition]:
    """Return the definitions of a dataclass's fields by name, in order."""
    return {item.name: item.metadata["definition"] for item in fields(config_class)}
