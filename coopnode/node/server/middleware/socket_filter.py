"""Classic BPF socket filter that blocks abusive clients from a listening port.

Accepting and closing a connection still costs time and a slot in the backlog, so the filter drops the SYN instead.
Established connections are unaffected. Linux only; elsewhere each connection is accepted and closed.
"""

from __future__ import annotations

import contextlib
import ctypes
import socket
import struct
from collections.abc import Iterable
from itertools import islice
from typing import NamedTuple

MAX_BLOCKED_CLIENTS = 200
"""Older kernels limit a filter to 20 kB."""

# Socket options that Python's socket module does not define.
_SO_ATTACH_FILTER = 26
_SO_DETACH_FILTER = 27

_SKF_NET_OFF = 0xFFF00000
"""Offset of the network-layer header."""

# Offsets of the source address.
_IPV4_SOURCE = _SKF_NET_OFF + 12
_IPV6_SOURCE = _SKF_NET_OFF + 8

_LOAD = 0x20
_LOAD_BYTE = 0x30
_SHIFT_RIGHT = 0x74
_JUMP = 0x05
_JUMP_IF_EQUAL = 0x15
_RETURN = 0x06
_STORE = 0x02
_LOAD_STORED = 0x60
_DROP = 0
_ACCEPT = 0xFFFFFFFF


class BpfInstruction(NamedTuple):
    """One instruction as in bpf(4). The jump fields are the number of instructions to skip."""

    code: int
    jump_true: int
    jump_false: int
    value: int


def set_blocked_clients(sock: socket.socket, clients: Iterable[str]) -> None:
    """Make the kernel drop packets from `clients` (IPv4 addresses or IPv6 /64 prefixes) on this socket.

    Replaces the previous filter, which is removed even if the kernel rejects the new one. Does nothing if the kernel
    lacks socket filters.
    """
    addresses = [_to_words(client) for client in islice(clients, MAX_BLOCKED_CLIENTS)]
    with contextlib.suppress(OSError):
        sock.setsockopt(socket.SOL_SOCKET, _SO_DETACH_FILTER, 0)
    if not addresses:
        return
    program = _build_program(addresses)
    buffer = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
    with contextlib.suppress(OSError):
        sock.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, struct.pack("HP", len(program), ctypes.addressof(buffer)))


def _to_words(client: str) -> tuple[int, ...]:
    """Return an IPv4 address or an IPv6 /64 prefix as 32-bit words."""
    if ":" not in client:
        return struct.unpack("!I", socket.inet_aton(client))
    return struct.unpack("!II", bytes.fromhex(client.replace(":", "")))


def _build_program(clients: list[tuple[int, ...]]) -> list[BpfInstruction]:
    ipv4 = []
    ipv6 = []
    for address in clients:
        if len(address) == 1:
            ipv4 += [BpfInstruction(_JUMP_IF_EQUAL, 0, 1, address[0]), BpfInstruction(_RETURN, 0, 0, _DROP)]
        else:
            ipv6 += [
                *(BpfInstruction(_LOAD_STORED, 0, 0, 0), BpfInstruction(_JUMP_IF_EQUAL, 0, 3, address[0])),
                *(BpfInstruction(_LOAD_STORED, 0, 0, 1), BpfInstruction(_JUMP_IF_EQUAL, 0, 1, address[1])),
                BpfInstruction(_RETURN, 0, 0, _DROP),
            ]
    accept = BpfInstruction(_RETURN, 0, 0, _ACCEPT)
    version_check = [
        BpfInstruction(_LOAD_BYTE, 0, 0, _SKF_NET_OFF),
        BpfInstruction(_SHIFT_RIGHT, 0, 0, 4),
        BpfInstruction(_JUMP_IF_EQUAL, 0, 1, 6),
    ]
    ipv4 = [BpfInstruction(_LOAD, 0, 0, _IPV4_SOURCE), *ipv4, accept]
    load_prefix = [
        BpfInstruction(_LOAD, 0, 0, _IPV6_SOURCE),
        BpfInstruction(_STORE, 0, 0, 0),
        BpfInstruction(_LOAD, 0, 0, _IPV6_SOURCE + 4),
        BpfInstruction(_STORE, 0, 0, 1),
    ]
    return [*version_check, BpfInstruction(_JUMP, 0, 0, len(ipv4)), *ipv4, *load_prefix, *ipv6, accept]
