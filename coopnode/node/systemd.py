"""Renders the node's systemd unit file.

A system unit runs under an account that can only write to the data directory. A user unit has the same hardening,
except for options that require root.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

from coopnode.common.config import MAX_PRIVILEGED_PORT

UNIT_HEADER = "# Written by `coopnode service install`, which writes it anew. Your own lines: systemctl edit"
"""First line of our unit files. Files without it are never modified."""
RESTART_DELAY_S = 2
"""Delay before a restart; short because buyers are waiting."""


_COMMON_HARDENING = """\
# what the node never needs, taken away
NoNewPrivileges=yes
UMask=0077
LockPersonality=yes
MemoryDenyWriteExecute=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallErrorNumber=EPERM
"""
_SYSTEM_HARDENING = """\
SystemCallFilter=~@privileged
PrivateDevices=yes
PrivateTmp=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
RemoveIPC=yes
# it reads everywhere what its account may read (feeds may be files), and writes in its data folder alone
ProtectSystem=strict
ProtectHome=read-only
"""


@dataclass(frozen=True, slots=True)
class ServiceDefinition:
    """The parameters of a systemd unit."""

    program: tuple[str, ...]
    """The command that runs `coopnode`, with absolute paths."""
    home: Path
    account: str | None = None
    """The account of a system unit; None for a user unit."""
    port: int = 0
    passphrase_file: Path | None = None

    def render_unit(self) -> str:
        """Return the text of the unit file."""
        return "\n".join(
            [
                UNIT_HEADER,
                "[Unit]",
                f"Description=coopnode in {_escape_specifiers(str(self.home))}",
                *(["Wants=network-online.target", "After=network-online.target"] if self.account else []),
                f"ConditionPathExists={_escape_specifiers(str(self.home / 'keys.json'))}",
                "# it tries again for as long as it takes, for instance until a disk is there",
                "StartLimitIntervalSec=0",
                "",
                "[Service]",
                "Type=notify",
                f"ExecStart={self._render_exec_start()}",
                "ExecReload=/bin/kill -USR2 $MAINPID",
                *([f"User={self.account}"] if self.account else []),
                *self._render_passphrase_options(),
                "# `coopnode stop` is meant; everything else that ends it is not",
                "Restart=on-failure",
                f"RestartSec={RESTART_DELAY_S}",
                "# a new version may have to rewrite a large database first",
                "TimeoutStartSec=infinity",
                "# SIGTERM goes to the node, which ends its own processes and answers what it was asked",
                "KillMode=mixed",
                "TimeoutStopSec=90",
                "LimitNOFILE=65536",
                "# more than it ever takes; a node that wants more is started anew before the machine stands still",
                "MemoryMax=80%",
                "",
                _COMMON_HARDENING + self._render_system_options(),
                "[Install]",
                f"WantedBy={'multi-user' if self.account else 'default'}.target",
                "",
            ]
        )

    def _render_exec_start(self) -> str:
        args = (*self.program, "--home", str(self.home), "run")
        return " ".join(map(_quote_argument, args)).replace("$", "$$")  # systemd would expand it as a variable

    def _render_passphrase_options(self) -> list[str]:
        if self.passphrase_file is None:
            return []
        if not self.account:  # the user can read the file directly
            return [f"Environment={_quote_argument(f'COOPNODE_PASSPHRASE_FILE={self.passphrase_file}')}"]
        return [
            "# root alone reads the file; the node gets a copy in memory",
            f"LoadCredential=passphrase:{_escape_specifiers(str(self.passphrase_file))}",
            "Environment=COOPNODE_PASSPHRASE_FILE=%d/passphrase",
        ]

    def _render_system_options(self) -> str:
        if not self.account:
            return ""
        capability = "CAP_NET_BIND_SERVICE" if 0 < self.port <= MAX_PRIVILEGED_PORT else ""
        options = [
            f"CapabilityBoundingSet={capability}",
            *([f"AmbientCapabilities={capability}"] if capability else []),
        ]
        return "\n".join([_SYSTEM_HARDENING + f"ReadWritePaths={_quote_argument(str(self.home))}", *options, ""])


def _escape_specifiers(text: str) -> str:
    """Escape `%` for a unit value that systemd does not split into words."""
    return text.replace("%", "%%")


def _quote_argument(text: str) -> str:
    """Quote text as a single word of a unit line."""
    text = _escape_specifiers(text)
    if re.fullmatch(r"[\w@%+=:,./-]+", text, re.ASCII):
        return text
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
