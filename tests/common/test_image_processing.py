"""Tests for image resizing, caching and fetching without revealing viewers to sellers."""

from __future__ import annotations

import base64
import random
import sys
from io import BytesIO

import pytest
from PIL import Image

from coopnode.common.errors import InvalidInputError
from coopnode.common.image_processing import convert_heic, resize_image
from tests.support.photos import RED_HEIC, make_image


def get_image_size(data: bytes) -> tuple[int, int]:
    with Image.open(BytesIO(data)) as image:
        assert image.format == "WEBP"
        return image.size


@pytest.mark.parametrize("kind", ["PNG", "JPEG", "WEBP", "GIF"])
def test_image_is_downscaled_but_never_upscaled(kind: str) -> None:
    assert get_image_size(resize_image(make_image(kind=kind), 100)) == (100, 50)
    assert get_image_size(resize_image(make_image(kind=kind), 1_000)) == (400, 200)


def test_metadata_is_stripped_and_orientation_applied() -> None:
    exif = Image.Exif()
    exif[0x010E] = "47.05, 8.30"
    exif[0x0112] = 6  # portrait orientation
    data = make_image(kind="JPEG", exif=exif)
    assert b"47.05" in data
    small = resize_image(data, 100)
    assert b"47.05" not in small
    assert get_image_size(small) == (50, 100)


@pytest.mark.parametrize("data", [b"", b"<svg/>", make_image()[:60], b"\x89PNG\r\n\x1a\n" + bytes(100)])
def test_non_image_is_rejected(data: bytes) -> None:
    with pytest.raises(InvalidInputError):
        resize_image(data, 100)


def test_decompression_bomb_is_rejected() -> None:
    with pytest.raises(InvalidInputError):
        resize_image(make_image(10_000, 3_000, "GIF"), 100)  # below Pillow's own limit


def test_jpeg_with_too_many_scans_is_rejected() -> None:
    """Each progressive scan takes a few bytes but costs a pass over the whole image."""
    data = make_image(kind="JPEG", progressive=True)
    assert get_image_size(resize_image(data, 100)) == (100, 50)
    offset = data.rindex(b"\xff\xda")
    with pytest.raises(InvalidInputError, match="This image cannot be read"):
        resize_image(data[:offset] + data[offset:-2] * 200 + data[-2:], 100)


@pytest.mark.parametrize("is_progressive", [False, True])
def test_motion_photo_is_read_without_its_video(is_progressive: bool) -> None:
    photo = make_image(kind="JPEG", progressive=is_progressive)
    video = b"\0\0\0\x18ftypmp42" + random.Random(1).randbytes(3_500_000)
    assert resize_image(photo + video, 100) == resize_image(photo, 100)


def test_16_bit_gray_keeps_its_brightness() -> None:
    png = BytesIO()
    Image.new("I;16", (800, 400), 0x4040).save(png, "PNG")
    with Image.open(BytesIO(resize_image(png.getvalue(), 100))) as image:
        assert image.convert("L").getpixel((50, 25)) == pytest.approx(0x40, abs=2)


def test_fuzzed_image_is_decoded_or_cleanly_rejected() -> None:
    rng = random.Random(11)
    outcomes = set()
    for kind in ("PNG", "JPEG", "WEBP", "GIF"):
        original = make_image(kind=kind)
        for _ in range(60):
            data = bytearray(original)
            for _ in range(rng.randint(1, 6)):
                data[rng.randrange(len(data))] = rng.randrange(256)
            try:
                outcomes.add(get_image_size(resize_image(bytes(data), 100)) != (0, 0))
            except InvalidInputError as error:
                outcomes.add(str(error).endswith("."))
    assert outcomes == {True}


def test_multi_image_jpeg_is_read() -> None:
    data = make_image(kind="MPO", save_all=True, append_images=[Image.new("RGB", (40, 20))])
    assert Image.open(BytesIO(resize_image(data, 100))).size == (100, 50)


def test_heic_without_a_decoder_says_what_to_do(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pi_heif", None)
    with pytest.raises(InvalidInputError, match="as JPEG"):
        convert_heic(base64.b64decode(RED_HEIC))
