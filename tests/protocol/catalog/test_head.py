"""Tests for signed heads and the rules for replacing one with another."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.catalog import head
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.signing import rank_conflicting
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import InternalError, RejectionReason
from tests.protocol.builders import (
    COOP,
    OTHER_COOP,
    IdentityScenario,
    MemoryCatalog,
    make_listings,
    make_member,
    raises_rejection,
)

pytestmark = pytest.mark.quick


AUTHOR = make_member(1)
CATALOG = MemoryCatalog({"listing": make_listings(20)})
VALID_HEAD = CATALOG.sign_head(AUTHOR)


def encode_head_body(**changes: Any) -> bytes:
    """Encode a head body with the named fields overridden."""
    fields = {
        "v": 1,
        "member": AUTHOR.member_id,
        "stream": 0,
        "epoch": 0,
        "rev": 9,
        "instance": bytes(8),
        "prev": bytes(32),
        "state_root": bytes(32),
        "records": 0,
        "bytes": 0,
        "since_rev": 0,
        "delta_root": bytes(32),
        "delta_op_count": 0,
        "delta_bytes": 0,
        "flags": 0,
        **changes,
    }
    return encode(list(fields.values()))


def sign_and_decode(body: bytes) -> SignedHead:
    return head.decode_head(signing.sign_object(head.HEAD_DOMAIN, COOP, body, AUTHOR.seed).to_bytes())


def test_head_round_trips() -> None:
    decoded = head.decode_head(VALID_HEAD.signed.to_bytes())
    assert decoded == VALID_HEAD
    assert decoded.stream == StreamId(AUTHOR.member_id, 0)
    assert decoded.version == StreamVersion(0, 1_000_000)
    assert decoded.signed_at_ms == 1000
    assert (decoded.record_count, decoded.state_root) == (20, CATALOG.state_root)
    head.verify_head(decoded, COOP, AUTHOR.identity)
    assert len(VALID_HEAD.signed.to_bytes()) <= 320


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"v": 0}, RejectionReason.WRONG_VERSION),
        ({"v": 2}, RejectionReason.WRONG_VERSION),
        ({"v": -1}, RejectionReason.WRONG_VERSION),
        ({"v": 300}, RejectionReason.WRONG_VERSION),
        ({"v": True}, RejectionReason.WRONG_SHAPE),
        ({"member": bytes(19)}, RejectionReason.WRONG_SHAPE),
        ({"stream": 16}, RejectionReason.OUT_OF_RANGE),
        ({"epoch": 2**48 + 1}, RejectionReason.OUT_OF_RANGE),
        ({"rev": -1}, RejectionReason.OUT_OF_RANGE),
        ({"rev": 0}, RejectionReason.OUT_OF_RANGE),
        ({"flags": 1}, RejectionReason.OUT_OF_RANGE),
        ({"delta_op_count": 1001, "since_rev": 1}, RejectionReason.OUT_OF_RANGE),
        ({"delta_bytes": 2**20 + 1}, RejectionReason.OUT_OF_RANGE),
        ({"delta_op_count": 1}, RejectionReason.OUT_OF_RANGE),
        ({"since_rev": 1}, RejectionReason.OUT_OF_RANGE),
        ({"since_rev": 9, "delta_op_count": 1}, RejectionReason.OUT_OF_RANGE),
        ({"delta_root": b"\1" * 32}, RejectionReason.OUT_OF_RANGE),
        ({"delta_bytes": 1}, RejectionReason.OUT_OF_RANGE),
        ({"extra": 0}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_head_is_rejected(changes: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        sign_and_decode(encode_head_body(**changes))


@pytest.mark.parametrize(
    "changes", [{}, {"since_rev": 8, "delta_op_count": 1000, "delta_bytes": 2**20}, {"stream": 15}]
)
def test_heads_at_the_limits_are_accepted(changes: dict[str, Any]) -> None:
    assert sign_and_decode(encode_head_body(**changes)).version.rev == 9


@pytest.mark.parametrize("body", [encode([]), encode({}), encode(1), encode(["1"])])
def test_malformed_head_body_is_rejected(body: bytes) -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        sign_and_decode(body)


def test_oversized_head_is_rejected_before_decoding() -> None:
    with raises_rejection(RejectionReason.TOO_LARGE):
        head.decode_head(bytes(64 + 513))


def test_signature_is_bound_to_author_and_coop() -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        head.verify_head(VALID_HEAD, COOP, make_member(2).identity)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        head.verify_head(VALID_HEAD, OTHER_COOP, AUTHOR.identity)


def test_head_must_be_signed_with_key_of_its_epoch() -> None:
    scenario = IdentityScenario("A1 -> A2(e5)")
    identity = scenario.resolve()

    def make_signed_head(name: str, epoch: int) -> SignedHead:
        body = encode_head_body(member=identity.member_id, epoch=epoch)
        return head.decode_head(
            signing.sign_object(head.HEAD_DOMAIN, COOP, body, scenario.signing_seed(name)).to_bytes()
        )

    head.verify_head(make_signed_head("A1", 4), COOP, identity)
    head.verify_head(make_signed_head("A2", 5), COOP, identity)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        head.verify_head(make_signed_head("A1", 5), COOP, identity)


def make_head(epoch: int, rev: int, state: int = 0) -> SignedHead:
    return sign_and_decode(encode_head_body(epoch=epoch, rev=rev, records=state))


@pytest.mark.parametrize(("new", "current"), [((0, 2), (0, 1)), ((1, 1), (0, 99))])
def test_higher_epoch_then_higher_revision_wins(new: tuple[int, int], current: tuple[int, int]) -> None:
    head.check_head_supersedes(make_head(*new), make_head(*current))
    with raises_rejection(RejectionReason.STALE):
        head.check_head_supersedes(make_head(*current), make_head(*new))


def test_first_head_of_a_stream_is_accepted() -> None:
    head.check_head_supersedes(make_head(0, 1), None)


def test_same_head_is_stale_not_equivocation() -> None:
    with raises_rejection(RejectionReason.STALE):
        head.check_head_supersedes(make_head(0, 1), make_head(0, 1))


def test_two_heads_of_one_version_are_equivocation_and_lower_id_wins() -> None:
    low, high = sorted([make_head(0, 1, 1), make_head(0, 1, 2)], key=lambda candidate: candidate.head_id)
    for new, current in ((low, high), (high, low)):
        with raises_rejection(RejectionReason.EQUIVOCATION):
            head.check_head_supersedes(new, current)
    winner = low.signed.to_bytes()
    loser = high.signed.to_bytes()
    assert rank_conflicting([winner, loser]) == rank_conflicting([loser, winner, winner]) == [winner, loser]


def test_later_head_resolves_equivocation() -> None:
    head.check_head_supersedes(make_head(0, 2), make_head(0, 1, 1))
    head.check_head_supersedes(make_head(0, 2), make_head(0, 1, 2))


FIVE_MINUTES_MS = 300_000


def test_head_may_be_at_most_five_minutes_ahead() -> None:
    now_ms = 1_000_000
    head.check_not_future(make_head(0, (now_ms + FIVE_MINUTES_MS) * 1000 + 999), now_ms)
    with raises_rejection(RejectionReason.FUTURE):
        head.check_not_future(make_head(0, (now_ms + FIVE_MINUTES_MS + 1) * 1000), now_ms)


@pytest.mark.parametrize(
    ("current", "epoch", "now_us", "expected"),
    [
        (None, 0, 50, StreamVersion(0, 50)),
        (None, 0, 0, StreamVersion(0, 1)),
        (StreamVersion(0, 50), 0, 60, StreamVersion(0, 60)),
        (StreamVersion(0, 50), 0, 50, StreamVersion(0, 51)),
        (StreamVersion(0, 50), 0, 10, StreamVersion(0, 51)),
        (StreamVersion(0, 50), 1, 10, StreamVersion(1, 10)),
        (StreamVersion(3, 50), 1, 60, StreamVersion(3, 60)),
    ],
)
def test_next_version_follows_clock_and_always_increases(
    current: StreamVersion | None, epoch: int, now_us: int, expected: StreamVersion
) -> None:
    assert head.next_version(current, epoch, now_us) == expected
    assert current is None or head.next_version(current, epoch, now_us) > current


def test_unencodable_head_raises_internal_error() -> None:
    with pytest.raises(InternalError):
        CATALOG.sign_head(AUTHOR, rev=2**64)
