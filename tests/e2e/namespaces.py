"""Real packet loss, using bridged network namespaces with nftables input rules.

Requires Linux, `ip`, `nft`, `unshare` and `nsenter`, and either root or unprivileged user namespaces. The host network
is not touched, and each namespace disappears with the process that holds it. The addresses look public so that nodes
apply their rules for Internet peers.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from functools import cache

TOOLS = {"ip": "iproute2", "nft": "nftables", "unshare": "util-linux", "nsenter": "util-linux"}
UNSUPPORTED_ERRORS = ("Operation not permitted", "not supported", "Unknown device type", "No such file or directory")
"""Errors meaning that the kernel lacks a feature or denies it to this user. Any other error is a test bug."""


class NetworkNamespace:
    """A network namespace, kept alive by an idle process."""

    def __init__(self, parent: NetworkNamespace | None = None) -> None:
        """Create a namespace. It shares the user namespace of `parent`, if given, so that a veth pair can join them."""
        user_options = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]
        command = (
            ["unshare", "--net", *user_options] if parent is None else [*parent.command_prefix, "unshare", "--net"]
        )
        # `cat` exits when its pipe closes, however this process ends. Its echo signals that the namespace exists.
        self.process = subprocess.Popen([*command, "cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.write(b"\n")
        self.process.stdin.flush()
        if self.process.stdout.readline() != b"\n":
            self.close()
            raise PermissionError("this user is not allowed to create network namespaces")

    @property
    def command_prefix(self) -> list[str]:
        """The prefix that runs a command in this namespace."""
        user_options = [] if os.geteuid() == 0 else ["--user", "--preserve-credentials"]
        return ["nsenter", "--target", str(self.process.pid), *user_options, "--net", "--"]

    def run(self, *args: str) -> str:
        """Run a command in the namespace and return its output."""
        result = subprocess.run([*self.command_prefix, *args], capture_output=True, text=True, check=False)
        if result.returncode != 0:
            error_type = (
                PermissionError if any(message in result.stderr for message in UNSUPPORTED_ERRORS) else RuntimeError
            )
            raise error_type(f"{' '.join(args)}: {result.stderr.strip()}")
        return result.stdout

    def close(self) -> None:
        """Release the namespace. It is destroyed when its last process exits."""
        self.process.kill()
        self.process.wait(10)
        for pipe in (self.process.stdin, self.process.stdout):
            if pipe is not None:
                pipe.close()


class VirtualHost(NetworkNamespace):
    """A host on the bridge, with rules that filter incoming packets."""

    def __init__(self, bridge: VirtualBridge, number: int) -> None:
        super().__init__(bridge)
        self.address = f"11.0.0.{number}"
        try:
            self._attach(bridge, number)
        except BaseException:
            self.close()
            raise

    def _attach(self, bridge: VirtualBridge, number: int) -> None:
        bridge.run("ip", "link", "add", f"host{number}", "type", "veth", "peer", "eth0", "netns", str(self.process.pid))
        bridge.run("ip", "link", "set", f"host{number}", "master", "bridge", "up")
        self.run("ip", "address", "add", f"{self.address}/24", "dev", "eth0")
        self.run("ip", "link", "set", "eth0", "up")
        self.run("ip", "link", "set", "lo", "up")
        self.run("nft", "add table inet door; add chain inet door enter { type filter hook input priority 0; }")

    def drop(self, *expression: str) -> None:
        """Drop and count incoming packets that match an nft expression, such as `ip saddr 11.0.0.2`."""
        self.run("nft", f'add rule inet door enter iifname "eth0" {" ".join(expression)} counter drop')

    def drop_one_in(self, number: int) -> None:
        """Drop one in `number` packets at random."""
        self.drop("numgen", "random", "mod", str(number), "<", "1")

    def block_inbound_connections(self) -> None:
        """Drop incoming SYN packets, as a NAT router does."""
        self.drop("tcp", "flags", "&", "(syn|ack)", "==", "syn")

    def clear_rules(self) -> None:
        """Remove all drop rules."""
        self.run("nft", "flush chain inet door enter")

    def count_dropped(self) -> int:
        """Return the number of packets dropped since the last `clear_rules`."""
        words = self.run("nft", "list", "chain", "inet", "door", "enter").split()
        return sum(int(words[index + 1]) for index, word in enumerate(words) if word == "packets")


class VirtualBridge(NetworkNamespace):
    """A bridge in its own namespace, with the hosts attached to it."""

    def __init__(self) -> None:
        super().__init__()
        self.hosts: list[VirtualHost] = []
        try:
            self.run("ip", "link", "add", "bridge", "type", "bridge")
            self.run("ip", "link", "set", "bridge", "up")
        except BaseException:
            self.close()
            raise

    def add_host(self) -> VirtualHost:
        self.hosts.append(VirtualHost(self, len(self.hosts) + 1))
        return self.hosts[-1]

    def close(self) -> None:
        """Release all hosts and the bridge."""
        for host in getattr(self, "hosts", []):
            host.close()
        super().close()


@cache
def get_skip_reason() -> str | None:
    """Return the reason why namespaces are unavailable, or None if they work."""
    for tool, package in TOOLS.items():
        if shutil.which(tool) is None:
            return f"network namespaces require '{tool}' from the {package} package"
    try:
        bridge = VirtualBridge()
        try:
            bridge.add_host().drop_one_in(20)
        finally:
            bridge.close()
    except PermissionError as error:
        # No package can fix this, so tests/conftest.py allows the skip even when all tools are required.
        return f"kernel: {error}"
    return None
