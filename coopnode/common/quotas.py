"""Quotas that many clients share, and of which no party can take all.

A party gets more only while it holds less than a fixed multiple of what is still free. A second attacker therefore gets
less than the first, and a newcomer is served as long as anything is left. This is the dynamic threshold of Choudhury
and Hahne ("Dynamic Queue Length Thresholds for Shared-Memory Packet Switches", 1998), applied to each level of
`clients.list_parties`. Nothing here is thread-safe or survives a restart.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from coopnode.common.clients import Party, list_parties
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message

_ROOT = ""


class Quota(NamedTuple):
    """How much there is of something: for everyone together, and at most for one client."""

    total: int
    per_client: int

    def allows(self, used: int, used_by_party: Iterable[tuple[Party, int]]) -> bool:
        """Return whether a client may have more, given what everyone uses and what each of its parties does."""
        free = self.total - used
        return free > 0 and all(
            amount < party.level.client_count * self.per_client and 100 * amount < party.level.share_percent * free
            for party, amount in used_by_party
        )


class ClientUsage:
    """What each client and network holds of something, such as open connections. None stands for this machine."""

    def __init__(self, clients: Iterable[str | None] = ()) -> None:
        """Count one unit for each of *clients*."""
        self.total = 0
        self._children: dict[str, Counter[str | None]] = {}
        """For each network, and for `_ROOT`, the amounts of the parties directly inside it."""
        for client in clients:
            self.add(client)

    def add(self, client: str | None, amount: int = 1) -> None:
        """Count *amount* for a client, or give it back if it is negative."""
        self.total += amount
        parent = _ROOT
        names: list[str | None] = [party.name for party in list_parties(client)]
        for name in names or [None]:
            children = self._children.setdefault(parent, Counter())
            children[name] += amount
            if not children[name]:
                del children[name]
            if not children:
                del self._children[parent]
            parent = name or _ROOT

    def has_room(self, client: str | None, quota: Quota) -> bool:
        """Return whether a client may have more."""
        used_by_party = []
        parent = _ROOT
        for party in list_parties(client):
            used_by_party.append((party, self._children[parent][party.name] if parent in self._children else 0))
            parent = party.name
        return quota.allows(self.total, used_by_party)

    @contextmanager
    def hold(self, client: str | None, quota: Quota, busy: Message) -> Iterator[None]:
        """Count one unit while the block runs. Raises NodeError (503) with the message *busy* if there is no room."""
        if not self.has_room(client, quota):
            raise NodeError(busy, status=503, code="busy")
        self.add(client)
        try:
            yield
        finally:
            self.add(client, -1)

    def find_busiest(self) -> str | None:
        """Return the client to take from when too much is in use: the busiest one in the busiest network."""
        name: str | None = _ROOT
        while name is not None and name in self._children:
            children = self._children[name]
            name = max(children, key=children.__getitem__)
        return name or None


class RecordedUse(NamedTuple):
    """One entry of a `RecentUsage`."""

    at_ms: int
    client: str | None
    amount: int


class RecentUsage:
    """What each client and network has used within a sliding window, such as the checkouts of the last hour."""

    def __init__(self, window_ms: int) -> None:
        self._window_ms = window_ms
        self._usage = ClientUsage()
        self._uses: deque[RecordedUse] = deque()

    def try_acquire(self, client: str | None, quota: Quota, now_ms: int, amount: int = 1) -> RecordedUse | None:
        """Count a use and return it, or return None and count nothing if the client has had its share."""
        while self._uses and self._uses[0].at_ms <= now_ms - self._window_ms:
            self.refund(self._uses[0])
        if not self._usage.has_room(client, quota):
            return None
        use = RecordedUse(now_ms, client, amount)
        self._uses.append(use)
        self._usage.add(client, amount)
        return use

    def refund(self, use: RecordedUse) -> None:
        """Take back a use, unless it has left the window."""
        with suppress(ValueError):
            self._uses.remove(use)
            self._usage.add(use.client, -use.amount)
