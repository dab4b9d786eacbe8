"""Check that the example feed connector in the documentation runs."""

from __future__ import annotations

import re
from pathlib import Path

from coopnode.inventory.feeds.models import build_feed_config
from coopnode.inventory.feeds.requests import FeedResponse
from coopnode.inventory.importers.reader import ImportedStockLevel

PAGE = (Path(__file__).parents[4] / "docs" / "connectors.md").read_text("utf-8")


def test_documented_connector_and_its_test_run() -> None:
    *_, module, test = re.findall(r"^```python\n(.*?)^```", PAGE, re.S | re.M)
    names = {"settle": build_feed_config, "Answer": FeedResponse, "StockSaid": ImportedStockLevel}
    exec(compile(module, "docs/connectors.md", "exec"), names)
    exec(compile(test, "docs/connectors.md", "exec"), names)
    names["test_a_till_in_the_cloud"]()  # type: ignore[operator]
