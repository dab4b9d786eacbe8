"""Destinations: where data or money leaves this node, and the credentials with which someone gets in.

A thief with the machine or a login may have planted one, and it would survive a restore or new keys. So a recovery
starts a *review*, during which only confirmed destinations are used. The review ends when the owner has kept or removed
each of them. Outside a review, nothing here has any effect.

A feature takes part with the `list_destinations` hook, and by asking `is_paused` before each use.
Work for a paused destination waits in its queue; see `JobKind.is_paused`.
What the shop needs in order to sell, such as its shipping methods and profile, is listed but stays in use.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from typing import Any, NamedTuple, Protocol

import msgspec
from msgspec import Struct

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.node.state import suspect_threads
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.storage import Transaction, hooks
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY, try_decode_record
from coopnode.protocol.limits import STREAM_PUBLIC

PAUSED = Message("This is paused since the recovery, until the shop's owner confirms it with `coopnode recover`.")
TRADING_TERMS = "trading terms"
"""The kind for what members and companies are granted. Meanwhile, the seller must accept their orders."""
_REVIEW_KEY = "destination_review"
_RECOVERY_KEY = "recovery_id"
_SALT_BYTES = 16
_ID_BYTES = 5


class DestinationKey(NamedTuple):
    """What a confirmation covers. Destinations with the same key are kept or removed together."""

    kind: str
    value: str
    """Everything that decides who receives or gets in, such as a URL or a password's hash. It is never shown."""


class Destination(Struct, frozen=True):
    """An address, account or credential, as a feature lists it."""

    key: DestinationKey
    label: Message
    """What it is, such as "Webhook 'erp'"."""
    detail: str
    """What lets the owner recognize it, such as the whole URL. Never a secret."""
    remove: Callable[[Transaction, Any], object]
    """Takes the `NodeContext`. Deletes it and its queue, unless it is gone already. Raises NodeError to refuse."""
    resume: Callable[[Transaction, Any], object] | None = None
    """Catches up once it is confirmed, where a job queue does not do that."""


class ShopFiles(Protocol):
    """What a source may read besides the database: a `NodeContext` or a `StoppedShop`."""

    @property
    def data_dir(self) -> DataDirectory:
        """The shop's data directory."""

    @property
    def config(self) -> NodeConfig:
        """The settings in effect."""

    @property
    def keys(self) -> MemberKeys | None:
        """None if they are not unlocked. The review starts again once they are recovered."""


class StoppedShop(NamedTuple):
    """The `ShopFiles` of a data directory that no node has opened."""

    data_dir: DataDirectory
    config: NodeConfig
    keys: None = None


class _Review(Struct):
    """What is confirmed. It lists no suspects, so that a destination added a moment too late is paused as well."""

    salt: bytes
    """Makes IDs unpredictable, so that no confirmation can be prepared before the recovery."""
    confirmed: set[str] = set()

    def compute_id(self, key: DestinationKey) -> str:
        return hmac.digest(self.salt, msgspec.json.encode(key), "sha256")[:_ID_BYTES].hex()


def start_review(tx: Transaction, shop: ShopFiles, env: Environment) -> None:
    """Pause every destination, whatever the database says about earlier reviews, and end all sessions."""
    hooks.end_sessions.run(tx)
    tx.meta.set(_RECOVERY_KEY, env.random_bytes(_SALT_BYTES))
    try:
        is_needed = any(_iter_all(tx, shop))
    except NodeError:  # A broken settings file must not prevent a recovery.
        is_needed = True
    _save_review(tx, _Review(env.random_bytes(_SALT_BYTES)) if is_needed else None)


@contextmanager
def review_additions(tx: Transaction, shop: ShopFiles, env: Environment) -> Iterator[None]:
    """Pause the destinations that the block adds, such as those that it takes from another copy of the shop."""
    known = {destination.key for destination in _iter_all(tx, shop)}
    yield
    if _load_review(tx) is None and any(destination.key not in known for destination in _iter_all(tx, shop)):
        review = _Review(env.random_bytes(_SALT_BYTES))
        review.confirmed = {review.compute_id(key) for key in known}
        _save_review(tx, review)


@contextmanager
def review_if_suspect(tx: Transaction, shop: ShopFiles, env: Environment, thread_id: bytes) -> Iterator[None]:
    """Like `review_additions`, for handling a thread that may have come back from a thief after the review."""
    with review_additions(tx, shop, env) if suspect_threads.is_suspect(tx, thread_id) else nullcontext():
        yield


def get_recovery_id(tx: Transaction) -> bytes | None:
    """Return a value that each recovery changes. It tells a request that its session has ended meanwhile."""
    return tx.meta.get(_RECOVERY_KEY)


def is_under_review(tx: Transaction) -> bool:
    """Return whether anything may be paused."""
    return _load_review(tx) is not None


def is_paused(tx: Transaction, key: DestinationKey) -> bool:
    """Return whether a destination must not be used now. One with an empty value is never paused."""
    review = _load_review(tx) if key.value else None
    return review is not None and review.compute_id(key) not in review.confirmed


def has_paused(tx: Transaction, shop: ShopFiles, kind: str) -> bool:
    """Return whether any destination of a kind is paused. Raises NodeError if the settings file is invalid."""
    return any(group[0].key.kind == kind for group in list_unconfirmed(tx, shop).values())


def require_confirmed(tx: Transaction, key: DestinationKey) -> None:
    """Raise NodeError (403) if a destination is paused."""
    if is_paused(tx, key):
        raise NodeError(PAUSED, status=403, code="unconfirmed")


def list_unconfirmed(tx: Transaction, shop: ShopFiles) -> dict[str, list[Destination]]:
    """Return the paused destinations by the ID of their key. Raises NodeError if the settings file is invalid."""
    review = _load_review(tx)
    if review is None:
        return {}
    unconfirmed: dict[str, list[Destination]] = {}
    for destination in _iter_all(tx, shop):
        if (key_id := review.compute_id(destination.key)) not in review.confirmed:
            unconfirmed.setdefault(key_id, []).append(destination)
    return unconfirmed


def decide(tx: Transaction, context: ShopFiles, keep: Collection[str], remove: Collection[str]) -> None:
    """Keep and remove destinations by ID, and end the review if none is left. Takes the `NodeContext`.

    Raises NodeError.
    """
    unconfirmed = list_unconfirmed(tx, context)
    for key_id in (*keep, *remove):
        if key_id not in unconfirmed:
            raise NotFoundError(
                "Nothing with the ID '{id}' awaits confirmation. Look at the list again.", id=truncate_input(key_id)
            )
        if key_id in keep and key_id in remove:
            raise InvalidInputError("Either keep or remove '{id}'.", id=key_id)
    if (review := _load_review(tx)) is None:
        return
    for key_id in remove:
        for destination in unconfirmed[key_id]:
            destination.remove(tx, context)
    review.confirmed.update(keep)
    _save_review(tx, review)
    if not list_unconfirmed(tx, context):
        _save_review(tx, None)
    for resume in dict.fromkeys(destination.resume for key_id in keep for destination in unconfirmed[key_id]):
        if resume is not None:
            resume(tx, context)


def describe_member(tx: Transaction, member_id: bytes) -> str:
    """Return the name in a member's profile with the start of their ID, since a profile can claim any name."""
    value = tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), PROFILE, PROFILE_KEY)
    profile = try_decode_record(PROFILE, PROFILE_KEY, value)
    return f"{profile['name']} ({member_id.hex()[:8]})" if profile else member_id.hex()[:8]


def _iter_all(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    # Switching a module off must hide nothing from the review.
    for destinations in list_destinations.run_installed(tx, shop):
        yield from (destination for destination in destinations if destination.key.value)


def _load_review(tx: Transaction) -> _Review | None:
    data = tx.meta.get(_REVIEW_KEY)
    return None if data is None else msgspec.json.decode(data, type=_Review)


def _save_review(tx: Transaction, review: _Review | None) -> None:
    tx.meta.set(_REVIEW_KEY, None if review is None else msgspec.json.encode(review, order="deterministic"))


@Hook
def revoke_stolen_links(tx: Transaction, env: Environment) -> None:
    """End the secret links that a stolen disk reveals. Runs when keys are recovered, just before the review starts."""


@Hook
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterable[Destination]:  # type: ignore[empty-body]
    """Yield where the feature sends data or money, and which credentials it accepts, for review after a recovery."""
