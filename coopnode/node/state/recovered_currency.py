"""The currency of a shop whose settings were lost, and whose catalog comes back from the other members."""

from __future__ import annotations

import logging
from collections import Counter
from dataclasses import replace

from coopnode.common import config as config_module
from coopnode.common import regions
from coopnode.common.config import SETTINGS, NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.node.state.catalog_merge import BranchRecords
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, try_decode_record

log = logging.getLogger(__name__)


def adopt_currency(data_dir: DataDirectory, config: NodeConfig, catalog: BranchRecords) -> NodeConfig:
    """Save the currency of the recovered *catalog* unless the operator has chosen one, and return the new settings."""
    if config.currency != SETTINGS["currency"].default or config_module.is_set_by_environment("currency"):
        return config
    currency = _find_currency(catalog)
    if currency in ("", config.currency):
        return config
    log.warning("The currency is now %s, as in the recovered catalog", currency)
    try:
        config_module.update_setting(data_dir.config, "currency", currency)
    except OSError as error:  # The catalog must come back anyway.
        log.error("Cannot save the currency: %s. Run `coopnode config set currency %s`", error, currency)
    return replace(config, currency=currency)


def _find_currency(catalog: BranchRecords) -> str:
    """Return the currency of most prices, or else that of the profile's country, or ""."""
    listings = (
        try_decode_record(LISTING, key, value) for (collection, key), value in catalog.items() if collection == LISTING
    )
    currencies = Counter[str](listing["currency"] for listing in listings if listing and "currency" in listing)
    if currencies:
        return max(sorted(currencies), key=currencies.__getitem__)
    profile = try_decode_record(PROFILE, PROFILE_KEY, catalog.get((PROFILE, PROFILE_KEY))) or {}
    return regions.suggest_currency(profile["country"]) if "country" in profile else ""
