"""Parse a node's `/metrics` response."""

from __future__ import annotations

from prometheus_client.parser import text_string_to_metric_families


def parse_unlabeled_metrics(text: str) -> dict[str, float]:
    """Return the value of each sample that has no labels, by name."""
    families = text_string_to_metric_families(text)
    return {sample.name: sample.value for family in families for sample in family.samples if not sample.labels}
