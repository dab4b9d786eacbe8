"""Find out whether work runs on the event loop or in a thread."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress

from coopnode.common.inline_work import InlineRunner, check_deadline


async def runs_inline(runner: InlineRunner, step: Callable[[], object]) -> bool:
    def work() -> int:
        with suppress(Exception):
            step()
            check_deadline()
        return threading.get_ident()

    return await runner.run(work, lambda: asyncio.to_thread(work)) == threading.get_ident()
