"""The admin's menu, from the `menu` of every manifest."""

from __future__ import annotations

from functools import cache

from coopnode.common.features import Manifest, MenuEntry, Module, list_manifests
from coopnode.common.i18n import translate_message
from coopnode.node.storage import Transaction


def list_menu_links(tx: Transaction, section: str) -> list[tuple[str, str, str]]:
    """Return the (label, path, permission) of each link in a section."""
    return [
        (translate_message(entry.label), entry.path, entry.permission)
        for entry, feature in _list_entries(section)
        if _is_shown(tx, entry, feature)
    ]


@cache
def _list_entries(section: str) -> list[tuple[MenuEntry, Manifest]]:
    entries = [(entry, feature) for feature in list_manifests() for entry in feature.menu if entry.section == section]
    return sorted(entries, key=lambda pair: pair[0].position)


def _is_shown(tx: Transaction, entry: MenuEntry, feature: Manifest) -> bool:
    if not isinstance(feature, Module) or not feature.has_switch:
        return True
    if entry.is_entry_point and not tx.modules.was_enabled(feature):
        return True
    return tx.modules.is_active(feature) if entry.is_for_others_records else tx.modules.is_enabled(feature)
