"""Group arithmetic against RFC 8032 and the reference implementation, and the encodings that must be refused."""

from __future__ import annotations

import hashlib
import subprocess
import sys

import pytest

from coopnode.protocol.crypto.belenios import group
from coopnode.protocol.crypto.belenios.group import GENERATOR, IDENTITY, ORDER
from coopnode.protocol.errors import InternalError, ProtocolError
from tests.conformance.reference import belenios as reference
from tests.support.belenios_attacks import ORDER_TWO_POINT

pytestmark = pytest.mark.quick


ORDER_FOUR_POINT = bytes(32)
ORDER_EIGHT_POINT = bytes.fromhex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a")
SMALL_POINTS = [ORDER_TWO_POINT, ORDER_FOUR_POINT, ORDER_EIGHT_POINT]
INVALID_POINTS = [
    *SMALL_POINTS,
    *(group.add(GENERATOR, point) for point in SMALL_POINTS),  # libsodium once accepted order 2q (CVE-2025-69277)
    (2).to_bytes(32, "little"),  # not on the curve
    (2**255 - 19 + 1).to_bytes(32, "little"),  # the identity with an unreduced y
    (2**255 + 1).to_bytes(32, "little"),  # the identity with a negative x
]


def test_public_key_of_rfc_8032() -> None:
    seed = bytes.fromhex("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60")
    scalar = int.from_bytes(hashlib.sha512(seed).digest()[:32], "little") & (2**254 - 8) | 2**254
    assert group.multiply(scalar).hex() == "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"


@pytest.mark.parametrize("first", [0, 1, 7, -1, ORDER, 2**255 + 3])
@pytest.mark.parametrize("second", [0, 1, -7])
def test_arithmetic_including_zero_and_the_identity(first: int, second: int) -> None:
    def expect(scalar: int) -> bytes:
        return reference.encode_point(reference.combine((scalar % ORDER, reference.G)))

    assert group.multiply(first, expect(second)) == expect(first * second)
    assert group.add(expect(first), expect(second)) == expect(first + second)
    assert group.subtract(expect(first), expect(second)) == expect(first - second)


@pytest.mark.parametrize("point", [*INVALID_POINTS, IDENTITY, GENERATOR[:-1]], ids=bytes.hex)
def test_check_refuses_invalid_points(point: bytes) -> None:
    with pytest.raises(ProtocolError, match="bad_key"):
        group.check_point(point)


@pytest.mark.parametrize("point", INVALID_POINTS, ids=bytes.hex)
@pytest.mark.parametrize("scalar", [0, 1, 8])
def test_multiplication_refuses_invalid_points(point: bytes, scalar: int) -> None:
    """Ballot verification relies on this instead of checking each point separately."""
    with pytest.raises(ProtocolError, match="bad_key"):
        group.multiply(scalar, point)


def test_scalars_must_be_reduced() -> None:
    assert group.decode_scalar(group.encode_scalar(-1)) == ORDER - 1
    with pytest.raises(ProtocolError, match="not_canonical"):
        group.decode_scalar(ORDER.to_bytes(32, "little"))


def test_short_seed_is_a_bug() -> None:
    with pytest.raises(InternalError):
        group.derive_scalar(b"", "label")


def test_import_does_not_load_libsodium() -> None:
    script = "import sys, coopnode.protocol.crypto.belenios.archive; sys.exit('nacl' in sys.modules)"
    subprocess.run([sys.executable, "-c", script], check=True)
