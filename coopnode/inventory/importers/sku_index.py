"""Memory-efficient map from millions of strings, such as SKUs, to integers.

Only a 64-bit hash of each key is stored: 24 to 48 bytes per entry instead of 150 or more in a dict. With a million
keys, about one file in 30 million has a collision.
"""

from __future__ import annotations

from array import array


class CompactIndex:
    """An open-addressing map from strings to non-negative integers."""

    def __init__(self) -> None:
        self._hashes = array("q", bytes(8 * 1024))
        self._numbers = array("q", bytes(8 * 1024))
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def get(self, name: str | bytes) -> int | None:
        """Return the value for `name`, or None."""
        slot, exists = self._find_slot(hash(name) or 1)
        return self._numbers[slot] if exists else None

    def add(self, name: str | bytes, number: int) -> int | None:
        """Store `number` under `name` and return None. If `name` is already stored, keep its value and return that."""
        digest = hash(name) or 1
        slot, exists = self._find_slot(digest)
        if exists:
            return self._numbers[slot]
        self._hashes[slot], self._numbers[slot] = digest, number
        self._count += 1
        if 3 * self._count > 2 * len(self._hashes):
            self._grow()
        return None

    def set(self, name: str | bytes, number: int) -> None:
        """Store `number` under `name`, replacing any earlier value."""
        if self.add(name, number) is not None:
            self._numbers[self._find_slot(hash(name) or 1)[0]] = number

    def _find_slot(self, digest: int) -> tuple[int, bool]:
        """Return (hash table index, True) if `digest` is stored, otherwise (a free index, False)."""
        hashes = self._hashes
        mask = len(hashes) - 1
        slot = digest & mask
        while stored := hashes[slot]:
            if stored == digest:
                return slot, True
            slot = (slot + 1) & mask
        return slot, False

    def _grow(self) -> None:
        hashes, numbers = self._hashes, self._numbers
        self._hashes = array("q", bytes(16 * len(hashes)))
        self._numbers = array("q", bytes(16 * len(hashes)))
        for digest, number in zip(hashes, numbers, strict=True):
            if digest:
                slot, _ = self._find_slot(digest)
                self._hashes[slot], self._numbers[slot] = digest, number
