"""Give a running shop priced listings and settings."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from tests.support.web_harness import Record, RunningNode, listing_record


def priced(sku: str, title: str, price_minor: int, **fields: Any) -> Record:
    return listing_record(sku, title, price_minor=price_minor, currency="EUR", **fields)


def set_config(shop: RunningNode, **settings: Any) -> None:
    shop.node.context.config = replace(shop.node.context.config, **settings)
