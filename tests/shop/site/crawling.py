"""Serve a node to a crawler, and search its responses for secrets."""

from __future__ import annotations

import base64
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from itertools import product

from coopnode.common import config
from coopnode.common.config import NodeConfig
from tests.support.members import InMemoryCoop
from tests.support.served_members import serve_member
from tests.support.web_harness import RunningNode


@asynccontextmanager
async def serve_unlimited(net: InMemoryCoop) -> AsyncIterator[RunningNode]:
    """Run Anna's node without a rate limit, which would hide pages from the crawl."""
    net.stop("anna")
    config.save_config(net.get_data_dir("anna").config, NodeConfig(name="anna", discovery=False, requests_per_minute=0))
    net.start("anna")
    async with serve_member(net) as node:
        yield node


def find_secrets(secrets: Iterable[bytes], bodies: dict[str, bytes]) -> dict[bytes, str]:
    """Return where each secret occurs: raw (as in MessagePack), in hex, or in base64 at any alignment."""
    everything = b"\0".join(set(bodies.values()))
    leaks = {}
    for secret in secrets:
        forms = [secret, secret.hex().encode(), secret.hex().upper().encode()]
        for skipped, to_base64 in product(range(3), (base64.b64encode, base64.urlsafe_b64encode)):
            forms.append(to_base64(secret[skipped:])[:-4])
        for form in forms:
            if form in everything:
                leaks[secret] = next(source for source, body in bodies.items() if form in body)
    return leaks
