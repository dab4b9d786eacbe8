"""Names that this node had before: nonces of its store, instances of its runs.

Never decides what follows from one that is not here. All are made by chance, so such a name belongs to another copy of
this node, or to a time that this store has forgotten, or to nobody at all.
"""

from __future__ import annotations

from coopnode.store.meta import Meta

STORES = "store_nonces"
RUNS = "instances"
TWINS = "twin_instances"
"""Runs of other copies for which this node has halted already."""
NAME_BYTES = 8
MOST = 512
"""Of each kind: those of before are forgotten."""


def remember(meta: Meta, kind: str, name: bytes) -> None:
    """Keep a name of *kind*, which is STORES, RUNS or TWINS."""
    meta.set(kind, ((meta.get(kind) or b"") + name)[-MOST * NAME_BYTES :])


def known(meta: Meta, kind: str) -> set[bytes]:
    """Return the names of *kind* that are remembered."""
    names = meta.get(kind) or b""
    return {names[at : at + NAME_BYTES] for at in range(0, len(names), NAME_BYTES)}
