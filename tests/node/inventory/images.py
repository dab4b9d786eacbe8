"""Images for the tests of the image store."""

from __future__ import annotations

from io import BytesIO

from PIL import Image


def make_image(number: int = 0) -> bytes:
    buffer = BytesIO()
    Image.new("RGB", (40, 40), (number, 90, 90)).save(buffer, "PNG")
    return buffer.getvalue()
