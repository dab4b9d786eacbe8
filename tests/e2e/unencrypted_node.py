"""A `coopnode` entry point whose cipher does nothing: the control for the eavesdropper tests."""

from __future__ import annotations

from unittest.mock import patch

from coopnode.node.cli import main
from coopnode.protocol.crypto.noise import TAG_BYTES, CipherState

if __name__ == "__main__":
    with (
        patch.object(CipherState, "encrypt", lambda _, plaintext, *__: bytes(plaintext) + bytes(TAG_BYTES)),
        patch.object(CipherState, "decrypt", lambda _, ciphertext, *__: ciphertext[:-TAG_BYTES]),
    ):
        main()
