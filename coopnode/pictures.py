"""Pictures of articles, read and made small.

Never hands a file on as it came: each is decoded and written anew, so nothing that was hidden in it (where it was
taken, tricks for some browser) goes further. The thing to understand: a small file can ask for much memory and much
time, so what it states of itself is looked at before anything is decoded.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from io import BytesIO
from typing import Any

from coopnode.errors import BadInput

LARGE, SMALL = 1_200, 240
"""The longer side in pixels: of an article's page, and of a list."""
MOST_BYTES = 12 * 1024 * 1024
"""Of a file as a camera makes it."""
MOST_PIXELS = {"JPEG": 60_000_000, "PNG": 25_000_000, "WEBP": 25_000_000, "GIF": 25_000_000}
"""By format: a JPEG can be read at a part of its size, the others take up to 15 bytes a pixel."""
MOST_SCANS = 40
"""Of a JPEG, which may be drawn over and over: a thousand times takes minutes. Programs write ten or so."""
_SCAN = b"\xff\xda"
"""Begins each; within what a scan draws these two bytes never stand beside each other."""
_QUALITY = 80


def made_small(data: bytes, side: int) -> bytes:
    """Return a picture as WebP, its longer side at most *side* pixels. Raises BadInput for what is none."""
    from PIL import Image, ImageOps  # only who handles pictures waits for it

    try:
        with Image.open(BytesIO(data), formats=tuple(MOST_PIXELS)) as opened:
            kind = "JPEG" if opened.format == "MPO" else opened.format  # phones put a second picture behind the first
            if opened.width * opened.height > MOST_PIXELS.get(kind or "", 0):
                raise BadInput("This picture is too large: make it smaller first.")
            if kind == "JPEG" and data.count(_SCAN) > MOST_SCANS:
                raise ValueError("it is drawn over and over")
            opened.thumbnail((side, side))  # a JPEG is read at a part of its size
            whole = ImageOps.exif_transpose(opened).convert("RGBA")
            plain = Image.new("RGB", whole.size, "white")  # else black letters vanish on a dark page
            plain.paste(whole, mask=whole)
        written = BytesIO()
        plain.save(written, "WEBP", quality=_QUALITY)
    except BadInput:
        raise
    except Exception as error:  # what strangers have made up leads the library into errors of every kind
        raise BadInput("This is not a picture that can be read: take a JPEG, PNG, WebP or GIF file.") from error
    return written.getvalue()


def source_of(one: Mapping[str, Any]) -> str | None:
    """Return what names the first picture of a listing: the hash of one that its seller's node has, or a URL."""
    return next(iter([*one.get("pictures", ()), *one.get("picture_urls", ())]), None)


def version(one: Mapping[str, Any]) -> str:
    """Return what changes with the picture, so that browsers may keep each for good."""
    return sha256((source_of(one) or "").encode()).hexdigest()[:12]
