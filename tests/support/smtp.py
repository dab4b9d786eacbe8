"""An SMTP server that records what it receives."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from email import message_from_bytes, policy
from email.message import EmailMessage
from typing import Any

import pytest
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, Session

PASSWORD = "seven brown loaves"


@dataclass
class FakeSmtpServer:
    """A local SMTP server that records messages and returns scripted replies."""

    port: int = 0
    replies: list[str] = field(default_factory=list)
    received: list[EmailMessage] = field(default_factory=list)
    has_mail: asyncio.Event = field(default_factory=asyncio.Event)
    logins: list[bytes] = field(default_factory=list)

    async def handle_RCPT(self, _: Any, __: Any, envelope: Envelope, address: str, options: list[str]) -> str:  # noqa: N802
        reply = self.replies.pop(0) if self.replies else "250 OK"
        if reply.startswith("250"):
            envelope.rcpt_tos.append(address)
        return reply

    async def handle_DATA(self, _: Any, __: Any, envelope: Envelope) -> str:  # noqa: N802
        assert isinstance(envelope.content, bytes)
        self.received.append(message_from_bytes(envelope.content, policy=policy.default))
        self.has_mail.set()
        return "250 OK"

    def authenticate(self, _: SMTP, __: Session, ___: Envelope, mechanism: str, login: Any) -> AuthResult:
        self.logins.append(login.password)
        return AuthResult(success=True)


@pytest.fixture
async def smtp() -> AsyncIterator[FakeSmtpServer]:
    handler = FakeSmtpServer()
    loop = asyncio.get_running_loop()
    server = await loop.create_server(
        lambda: SMTP(handler, authenticator=handler.authenticate, auth_require_tls=False, loop=loop), "127.0.0.1", 0
    )
    handler.port = server.sockets[0].getsockname()[1]
    yield handler
    server.close()
    await server.wait_closed()


def mail_settings(office: FakeSmtpServer) -> dict[str, Any]:
    server = f"127.0.0.1:{office.port}"
    return {"smtp_server": server, "smtp_user": "anna", "smtp_password": PASSWORD, "email": "anna@mill.example"}
