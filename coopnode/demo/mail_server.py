"""A minimal SMTP server (RFC 5321) that keeps the demo's emails to buyers instead of delivering them."""

from __future__ import annotations

import queue
import socketserver
import threading
from contextlib import suppress
from email import message_from_bytes, policy
from email.message import EmailMessage

SHOP_DOMAIN = "valley-traders.example"
"""The domain of the shops' own addresses. Emails to them are dropped."""


class DemoMailServer(socketserver.ThreadingTCPServer):
    """Listens on a free local port from its creation until `stop`."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _SmtpHandler)
        self.inbox: queue.SimpleQueue[EmailMessage] = queue.SimpleQueue()
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    @property
    def address(self) -> str:
        """The value for the setting `smtp_server`."""
        return f"127.0.0.1:{self.server_address[1]}"

    def stop(self) -> None:
        """Close the port."""
        self.shutdown()
        self.server_close()


class _SmtpHandler(socketserver.StreamRequestHandler):
    server: DemoMailServer

    def handle(self) -> None:
        with suppress(ConnectionError):  # The demo may stop a shop while it is sending.
            self._answer_commands()

    def _answer_commands(self) -> None:
        self.wfile.write(b"220 demo\r\n")
        while (command := self.rfile.readline().strip().upper()) not in (b"", b"QUIT"):
            if command == b"DATA":
                self.wfile.write(b"354 Go ahead\r\n")
                self._receive_message()
            self.wfile.write(b"250 OK\r\n")
        if command:
            self.wfile.write(b"221 Bye\r\n")

    def _receive_message(self) -> None:
        lines = []
        while (line := self.rfile.readline()) not in (b"", b".\r\n"):
            lines.append(line.removeprefix(b"."))
        message = message_from_bytes(b"".join(lines), policy=policy.default)
        if not message.get("To", "").endswith(f"@{SHOP_DOMAIN}"):
            self.server.inbox.put(message)
