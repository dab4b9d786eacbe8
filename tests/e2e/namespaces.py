"""Real packet loss and NAT routers, using bridged network namespaces with nftables rules.

Requires Linux, `ip`, `nft`, `unshare` and `nsenter`, and either root or unprivileged user namespaces. The host network
is not touched, and each namespace disappears with the process that holds it. The addresses look public so that nodes
apply their rules for Internet peers.
"""

from __future__ import annotations

import ctypes
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from functools import cache, partial
from ipaddress import IPv4Address
from pathlib import Path
from typing import Literal

TOOLS = {"ip": "iproute2", "nft": "nftables", "unshare": "util-linux", "nsenter": "util-linux"}
UNSUPPORTED_ERRORS = (
    "Operation not permitted",
    "not supported",
    "Unknown device type",
    "No such file or directory",
    "Read-only file system",
)
"""Errors meaning that the kernel lacks a feature or denies it to this user. Any other error is a test bug."""
MINIUPNPD = shutil.which("miniupnpd", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
MINIUPNPD_SKIP_REASON = "requires 'miniupnpd' from the miniupnpd-nftables package"
# miniupnpd adds its rules to the three chains that are named after it.
ROUTER_RULES = """
table inet filter {
    chain miniupnpd {
    }
    chain prerouting_miniupnpd {
    }
    chain postrouting_miniupnpd {
    }
    chain drop_pcp {
    }
    chain input {
        type filter hook input priority 0; jump drop_pcp; iifname "eth0" ct state new drop
    }
    chain forward {
        type filter hook forward priority 0; jump miniupnpd; iifname "eth0" ct state new drop
    }
    chain prerouting {
        type nat hook prerouting priority -100; jump prerouting_miniupnpd
    }
    chain postrouting {
        type nat hook postrouting priority 100; jump postrouting_miniupnpd; oifname "eth0" masquerade
    }
}
"""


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

    @property
    def enter(self) -> Callable[[], None]:
        """A function that can be pickled, and moves the single-threaded process that calls it into this namespace."""
        return partial(_enter_namespace_of, self.process.pid)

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


def _enter_namespace_of(pid: int) -> None:
    setns = ctypes.CDLL(None, use_errno=True).setns  # `os` has it only from Python 3.12
    for kind in ("net",) if os.geteuid() == 0 else ("user", "net"):
        with Path(f"/proc/{pid}/ns/{kind}").open("rb") as file:
            if setns(file.fileno(), 0) != 0:
                raise OSError(ctypes.get_errno(), f"cannot enter the {kind} namespace of process {pid}")


class VirtualHost(NetworkNamespace):
    """A host on the bridge, with rules that filter incoming packets."""

    def __init__(self, bridge: VirtualBridge) -> None:
        super().__init__(bridge)
        try:
            self.address = bridge.attach(self)
            self.run("nft", "add table inet door; add chain inet door enter { type filter hook input priority 0; }")
        except BaseException:
            self.close()
            raise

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
    """A bridge in its own namespace, with the hosts and routers attached to it. By default it plays the Internet."""

    def __init__(self, prefix: str = "11.0.0", parent: NetworkNamespace | None = None) -> None:
        """Create the network `prefix`.0/24."""
        super().__init__(parent)
        self.prefix = prefix
        self.gateway: str | None = None
        self._attached: list[NetworkNamespace] = []
        self._address_count = 0
        try:
            self.run("ip", "link", "add", "bridge", "type", "bridge")
            self.run("ip", "link", "set", "bridge", "up")
        except BaseException:
            self.close()
            raise

    def add_host(self) -> VirtualHost:
        return VirtualHost(self)

    def add_router(self, prefix: str = "192.168.1") -> NatRouter:
        """Attach a NAT router whose LAN is `prefix`.0/24. For double NAT, add one to a router, with another prefix."""
        return NatRouter(self, prefix)

    def allocate_address(self) -> str:
        self._address_count += 1
        return f"{self.prefix}.{self._address_count}"

    def attach(self, namespace: NetworkNamespace) -> str:
        """Connect the namespace's `eth0` to the bridge, which also takes over closing it. Returns its address."""
        address = self.allocate_address()
        port = f"host{self._address_count}"
        self.run("ip", "link", "add", port, "type", "veth", "peer", "eth0", "netns", str(namespace.process.pid))
        self.run("ip", "link", "set", port, "master", "bridge", "up")
        namespace.run("ip", "link", "set", "eth0", "up")
        namespace.run("ip", "link", "set", "lo", "up")
        self.assign_address(namespace, address)
        self._attached.append(namespace)
        return address

    def assign_address(self, namespace: NetworkNamespace, address: str) -> None:
        """Give an attached namespace its address and default route, as DHCP would."""
        namespace.run("ip", "address", "add", f"{address}/24", "dev", "eth0")
        if self.gateway is not None:
            namespace.run("ip", "route", "add", "default", "via", self.gateway)

    def reassign_address(self, namespace: NetworkNamespace) -> str:
        """Give an attached namespace a new address, and return it. Its connections break without notice."""
        namespace.run("ip", "address", "flush", "dev", "eth0")
        address = self.allocate_address()
        # With the same MAC address, stale ARP entries would keep the old IP address working.
        namespace.run("ip", "link", "set", "eth0", "address", "02:00:" + IPv4Address(address).packed.hex(":"))
        self.assign_address(namespace, address)
        return address

    def close(self) -> None:
        """Release the bridge and everything attached to it."""
        for namespace in getattr(self, "_attached", []):
            namespace.close()
        super().close()


class NatRouter(VirtualBridge):
    """A home router: it masquerades its LAN behind `address` and drops connections from outside."""

    def __init__(self, upstream: VirtualBridge, prefix: str) -> None:
        self._daemon: subprocess.Popen[bytes] | None = None
        self._directory = tempfile.TemporaryDirectory()
        self._upstream = upstream
        super().__init__(prefix, upstream)
        try:
            self.gateway = self.allocate_address()
            self.run("ip", "address", "add", f"{self.gateway}/24", "dev", "bridge")
            self.address = upstream.attach(self)
            self.run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
            self.run("nft", ROUTER_RULES)
        except BaseException:
            self.close()
            raise

    def start_miniupnpd(
        self, protocol: Literal["pcp", "nat-pmp", "upnp"], *, reported_address: str | None = None
    ) -> None:
        """Offer port mapping by one protocol ("pcp" includes NAT-PMP). Skip the test first if MINIUPNPD is None.

        With `reported_address`, the router lies about its external address. miniupnpd refuses private ones.
        """
        assert MINIUPNPD is not None
        assert self._daemon is None
        directory = Path(self._directory.name)
        settings = {
            "ext_ifname": "eth0",
            "ext_ip": reported_address or self.address,
            "listening_ip": "bridge",
            "enable_natpmp": "no" if protocol == "upnp" else "yes",
            "enable_upnp": "yes" if protocol == "upnp" else "no",
            "secure_mode": "yes",
            "uuid": "3d3cec3a-8cf0-11e0-98ee-001a6bd2d07b",
        }
        (directory / "conf").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self.run("nft", "flush chain inet filter drop_pcp")
        if protocol == "nat-pmp":  # miniupnpd has one switch for both; the first byte of a request is its version
            self.run("nft", "add rule inet filter drop_pcp udp dport 5351 @th,64,8 2 drop")
        (directory / "pid").unlink(missing_ok=True)
        command = [MINIUPNPD, "-d", "-4", "-f", str(directory / "conf"), "-P", str(directory / "pid")]
        with (directory / "log").open("ab") as log:
            self._daemon = subprocess.Popen([*self.command_prefix, *command], stdout=log, stderr=log)

    def stop_miniupnpd(self) -> None:
        """Stop offering port mapping and forget all mappings, as a router does when it loses power."""
        self._kill_daemon()
        for chain in ("miniupnpd", "prerouting_miniupnpd", "postrouting_miniupnpd"):
            self.run("nft", f"flush chain inet filter {chain}")

    def list_mappings(self) -> list[str]:
        """Return the nftables rules that forward ports to the LAN."""
        rules = self.run("nft", "list chain inet filter prerouting_miniupnpd").splitlines()
        return [rule.strip() for rule in rules if "dnat" in rule]

    def change_address(self) -> None:
        """Move to a new external address. Masqueraded connections break without notice."""
        self.address = self._upstream.reassign_address(self)

    def close(self) -> None:
        """Release the router and its LAN."""
        self._kill_daemon()
        self._directory.cleanup()
        super().close()

    def _kill_daemon(self) -> None:
        if self._daemon is not None:
            self._daemon.kill()
            self._daemon.wait(10)
            self._daemon = None


@cache
def get_skip_reason() -> str | None:
    """Return the reason why namespaces are unavailable, or None if they work."""
    for tool, package in TOOLS.items():
        if shutil.which(tool) is None:
            return f"network namespaces require '{tool}' from the {package} package"
    try:
        bridge = VirtualBridge()
        try:
            bridge.add_router().add_host().drop_one_in(20)
        finally:
            bridge.close()
    except PermissionError as error:
        # No package can fix this, so tests/conftest.py allows the skip even when all tools are required.
        return f"kernel: {error}"
    return None
