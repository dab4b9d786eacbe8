"""A child process that analyzes listings in bulk, so that this work does not hold the node's GIL.

Each request is a line of JSON. The answer is a line with the documents separated by tabs, which JSON never contains, or
an empty line if a listing is invalid. The child exits when its input ends.
"""

from __future__ import annotations

import logging
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress

import msgspec

from coopnode import __version__
from coopnode.node.catalog.search import documents
from coopnode.node.catalog.search.seller_context import SellerContext

log = logging.getLogger(__name__)
_Request = tuple[bytes, list[tuple[bytes, bytes]], list[tuple[tuple[str, ...], tuple[str, ...]]], bool]


class AnalysisProcess:
    """Starts the child on first use. If it fails, the work is done in this process until `stop`. Not thread-safe."""

    def __init__(self) -> None:
        self._child: subprocess.Popen[bytes] | None = None
        self._has_failed = False

    def build_documents(
        self, member_id: bytes, rows: Sequence[tuple[bytes, bytes]], seller: SellerContext
    ) -> list[str]:
        """Like `documents.build_documents`."""
        request = member_id, list(rows), list(seller.mappings.items()), seller.writes_compounds
        try:
            if not self._has_failed and (answer := self._ask(request)):
                return answer.decode().split("\t")
        except OSError as error:
            log.warning("The process that analyzes listings has failed, so the node does that itself: %s", error)
            self._has_failed = True
        return documents.build_documents(member_id, rows, seller)

    def stop(self) -> None:
        """End the child, if there is one."""
        child = self._child
        self._child = None
        self._has_failed = False
        if child is not None:
            with suppress(BrokenPipeError), child:
                child.kill()

    def _ask(self, request: _Request) -> bytes:
        if self._child is None:
            command = [sys.executable, "-P", "-m", __name__, __version__]
            # In its own session, Ctrl-C does not reach it.
            self._child = subprocess.Popen(  # noqa: S603
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
            )
        assert self._child.stdin is not None
        assert self._child.stdout is not None
        self._child.stdin.write(msgspec.json.encode(request) + b"\n")
        self._child.stdin.flush()
        answer = self._child.stdout.readline()
        if not answer.endswith(b"\n"):
            raise ChildProcessError("it has exited")
        return answer[:-1]


def _serve() -> None:
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Exit quietly if the node was killed.
    for line in sys.stdin.buffer:
        answer = ""
        with suppress(Exception):  # The node repeats the batch to find the listing and report the reason.
            member_id, rows, mappings, writes_compounds = msgspec.json.decode(line, type=_Request)
            seller = SellerContext(dict(mappings), writes_compounds)
            answer = "\t".join(documents.build_documents(member_id, rows, seller))
        sys.stdout.buffer.write(answer.encode() + b"\n")
        sys.stdout.buffer.flush()


if __name__ == "__main__" and sys.argv[1] == __version__:  # The package may have been upgraded under a running node.
    _serve()
