"""A `coopnode` entry point that redials at once, so that a test can attack 1,000 connections in seconds."""

from __future__ import annotations

import asyncio
from typing import Any
from unittest.mock import patch

from coopnode.node.cli import main
from coopnode.node.p2p.dialer import PeerDialer

dial = PeerDialer._dial


async def dial_then_wake(dialer: PeerDialer, *args: Any, **kwargs: Any) -> None:
    await dial(dialer, *args, **kwargs)
    dialer._backoffs.clear()
    dialer._failures.clear()
    asyncio.get_running_loop().call_soon(dialer.wake)  # after the attempt has been removed


if __name__ == "__main__":
    with patch.object(PeerDialer, "_dial", dial_then_wake):
        main()
