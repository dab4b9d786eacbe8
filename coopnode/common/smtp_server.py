"""The address of the mail server in the settings."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.config import NodeConfig, is_private_host

SMTP_PORT = 587
SMTPS_PORT = 465


class SmtpServer(Struct, frozen=True):
    """Address of an SMTP server."""

    host: str
    port: int

    @property
    def is_local(self) -> bool:
        """Whether the server is on this machine or the local network."""
        return is_private_host(self.host)


def parse_smtp_server(config: NodeConfig) -> SmtpServer:
    """Parse the `smtp_server` setting: "mail.example" or "mail.example:465"."""
    host, _, port = config.smtp_server.rpartition(":")
    return SmtpServer(host, int(port)) if host and port.isdigit() else SmtpServer(config.smtp_server, SMTP_PORT)
