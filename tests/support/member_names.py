"""Publish and change the names of members."""

from __future__ import annotations

from dataclasses import replace

from tests.support.members import InMemoryCoop


def publish_names(net: InMemoryCoop) -> None:
    """Let every member publish their name."""
    for name in net.members:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))


def rename(net: InMemoryCoop, member: str, name: str) -> None:
    net[member].context.config = replace(net[member].context.config, name=name)
    net.run_operation(member, lambda tx, context: context.publish_contact(tx, []))
    net.run_checks()
