"""Password policy and hashing. Both take tens of milliseconds, so call them off the event loop."""

from __future__ import annotations

import re
from collections.abc import Iterable

from cryptography.exceptions import InvalidKey
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError

MIN_PASSWORD_CHARS = 12
MAX_PASSWORD_CHARS = 200
MIN_STRENGTH = 3
"""On zxcvbn's scale from 0 to 4. It stands for an estimated 10^8 guesses or more."""
_MIN_RATED_CHARS = 20
_MAX_RATED_CHARS = 72
"""zxcvbn takes too long on more."""
_MAX_RATED_SYMBOLS = 10
"""zxcvbn tries every way of reading the different digits and symbols as letters, which takes seconds for twenty."""
_SALT_BYTES = 16


def hash_new_password(env: Environment, password: str, context_words: Iterable[str] = ()) -> str:
    """Check a new password with `check_strength` and return its hash."""
    check_strength(password, context_words)
    return _create_hasher(env.random_bytes(_SALT_BYTES)).derive_phc_encoded(_encode(password))


def check_strength(password: str, context_words: Iterable[str] = ()) -> None:
    """Raise InvalidInputError if a new password is too short or easy to guess.

    *context_words* are what a guesser would try first: the names of the user, the shop and the co-op.
    """
    from zxcvbn import zxcvbn  # loads its word lists

    if not MIN_PASSWORD_CHARS <= len(password) <= MAX_PASSWORD_CHARS:
        raise InvalidInputError(
            "The password must have {minimum} to {maximum} characters. A few words are easy to remember.",
            minimum=MIN_PASSWORD_CHARS,
            maximum=MAX_PASSWORD_CHARS,
        )
    words = ["coopnode"]
    for text in context_words:
        words += [text, re.sub(r"\W", "", text), *re.findall(r"\w{3,}", text)]
    rated = password[:_MAX_RATED_CHARS]
    while len(rated) > _MIN_RATED_CHARS and sum(not char.isalpha() for char in set(rated)) > _MAX_RATED_SYMBOLS:
        rated = rated[:-1]
    if zxcvbn(rated, words)["score"] < MIN_STRENGTH:
        raise InvalidInputError("This password is too easy to guess. Use a few unrelated words.")


def verify_password(password_hash: str, candidate: str) -> bool:
    """Return whether a password is correct. An empty hash takes as long, so timing does not reveal who is a user."""
    if not password_hash:
        _create_hasher(bytes(_SALT_BYTES)).derive(_encode(candidate))
        return False
    try:
        Argon2id.verify_phc_encoded(_encode(candidate), password_hash)
    except InvalidKey:
        return False
    return True


def _create_hasher(salt: bytes) -> Argon2id:
    """Use 19 MiB and two passes, as the OWASP Password Storage Cheat Sheet recommends."""
    return Argon2id(salt=salt, length=32, iterations=2, lanes=1, memory_cost=19 * 1024)


def _encode(password: str) -> bytes:
    return password.encode(errors="surrogatepass")
