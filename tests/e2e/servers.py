"""The mail server and the certificate authority that a node process talks to."""

from __future__ import annotations

from collections.abc import Iterator
from email import message_from_bytes, policy
from pathlib import Path

import pytest
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import Envelope

from tests.support.email_text import get_text
from tests.support.pebble import LOCALHOST, PebbleAuthority, running_pebble
from tests.support.ports import find_free_port


class MailServer:
    """Collects the text of each email."""

    def __init__(self) -> None:
        self.port = find_free_port()
        self.texts: list[str] = []

    async def handle_DATA(self, _server: object, _session: object, envelope: Envelope) -> str:  # noqa: N802
        self.texts.append(get_text(message_from_bytes(envelope.original_content or b"", policy=policy.default)))
        return "250 OK"


@pytest.fixture
def mail() -> Iterator[MailServer]:
    server = MailServer()
    controller = Controller(server, LOCALHOST, server.port, ready_timeout=60)
    controller.start()
    yield server
    controller.stop()


@pytest.fixture
def pebble(tmp_path: Path) -> Iterator[PebbleAuthority]:
    with running_pebble(tmp_path / "pebble") as authority:
        yield authority
