"""Decoding and resizing of product images.

Every image is re-encoded, which strips metadata such as location and any embedded payload. Declared dimensions are
checked before decoding, to guard against decompression bombs.
"""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from io import BytesIO
from typing import IO, Any

from coopnode.common.errors import InvalidInputError

LARGE_SIZE_PX = 1_200
"""Length of the longer side on product pages."""
CARD_SIZE_PX = 520
"""The same on product cards."""
THUMBNAIL_SIZE_PX = 240
"""The same in lists."""
MAX_IMAGE_BYTES = 12 * 1024 * 1024
"""Maximum size of an input file; enough for camera photos."""
MAX_PIXELS = {"JPEG": 60_000_000, "PNG": 25_000_000, "WEBP": 17_000_000, "GIF": 25_000_000}
"""Pixel limit per format. JPEG can be decoded at reduced size, while the others need up to 15 bytes per pixel."""
MAX_HEIC_PIXELS = 50_000_000
MAX_JPEG_SCANS = 40
"""Limit on the scans of a progressive JPEG. A thousand take minutes to decode; encoders write about ten."""
_JPEG_START = b"\xff\xd8"
_JPEG_SCAN_MARKER = b"\xff\xda"
"""Start-of-scan marker; never occurs within scan data."""
_WEBP_QUALITY = 80


def resize_image(data: bytes, max_side_px: int) -> bytes:
    """Return the image as WebP, at most `max_side_px` on its longer side. Raises InvalidInputError."""
    from PIL import Image, ImageOps  # slow to import

    if data.startswith(_JPEG_START):
        data = _drop_excess_scans(data)
    try:
        with Image.open(BytesIO(data), formats=tuple(MAX_PIXELS)) as image:
            image_format = "JPEG" if image.format == "MPO" else image.format  # phones append a second image to a JPEG
            if image.width * image.height > MAX_PIXELS.get(image_format or "", 0):
                raise InvalidInputError("This image is too large. Resize it first.")
            # Pillow would clip 16-bit gray to white instead of scaling it.
            source = image.point(lambda value: value / 257).convert("L") if image.mode.startswith("I") else image
            source.thumbnail((max_side_px, max_side_px))  # decodes a JPEG at reduced size
            rgba = ImageOps.exif_transpose(source).convert("RGBA")
            flattened = Image.new("RGB", rgba.size, "white")  # otherwise black text is invisible on a dark page
            flattened.paste(rgba, mask=rgba)
        output = BytesIO()
        flattened.save(output, "WEBP", quality=_WEBP_QUALITY)
    except InvalidInputError:
        raise
    except Exception as error:  # malformed files make Pillow raise many exception types
        raise InvalidInputError("This image cannot be read. Use a JPEG, PNG, WebP, GIF or HEIC file.") from error
    return output.getvalue()


def _drop_excess_scans(jpeg: bytes) -> bytes:
    """Cut a JPEG off after `MAX_JPEG_SCANS` scan markers, so that one with more scans fails to decode.

    Counting them is not enough: phones append a video to a photo, and its bytes contain the marker by chance.
    """
    parts = jpeg.split(_JPEG_SCAN_MARKER, MAX_JPEG_SCANS + 1)
    return _JPEG_SCAN_MARKER.join(parts[: MAX_JPEG_SCANS + 1])


def convert_heic(data: bytes) -> bytes:
    """Return a HEIC photo as a reduced PNG, and any other file unchanged. Raises InvalidInputError.

    Only for the member's own uploads, so that other nodes cannot reach the decoder.
    """
    if data[4:8] != b"ftyp":
        return data
    try:
        import pi_heif
    except ImportError:  # it has no wheels for Python 3.15
        raise InvalidInputError("This installation cannot read HEIC photos. Save the photo as JPEG first.") from None
    output = BytesIO()
    try:
        photo = pi_heif.open_heif(BytesIO(data))
        if photo.size[0] * photo.size[1] <= MAX_HEIC_PIXELS:
            image = photo.to_pillow()  # already rotated
            image.thumbnail((LARGE_SIZE_PX, LARGE_SIZE_PX))
            image.save(output, "PNG", compress_level=1)
            return output.getvalue()
    except (ValueError, EOFError, SyntaxError, RuntimeError, OSError) as error:
        raise InvalidInputError("This image cannot be read. Use a JPEG, PNG, WebP, GIF or HEIC file.") from error
    raise InvalidInputError("This image is too large. Resize it first.")


def read_photo(file: IO[bytes]) -> bytes:
    """Return an uploaded photo in a format that `resize_image` reads. Raises InvalidInputError."""
    data = file.read(MAX_IMAGE_BYTES + 1)
    if len(data) > MAX_IMAGE_BYTES:
        raise InvalidInputError("This image is too large. Resize it and try again.")
    return convert_heic(data)


def add_uploaded_image(listing: dict[str, Any], digest: bytes) -> dict[str, Any]:
    """Return a listing with an image after its other uploads, unless it has that image."""
    images = listing.get("images", [])
    alts = listing.get("image_alts", [])
    if digest in images:
        return listing
    shifted = {"image_alts": [*alts[: len(images)], "", *alts[len(images) :]]} if len(alts) > len(images) else {}
    return listing | {"images": [*images, digest]} | shifted


def list_image_sources(listing: Mapping[str, Any]) -> list[str]:
    """Return the hashes in hex, then the URLs, of a listing's images."""
    hashes = (digest if isinstance(digest, str) else digest.hex() for digest in listing.get("images", ()))
    return [*hashes, *listing.get("image_urls", ())]


def get_image_source(listing: Mapping[str, Any], index: int = 0) -> str | None:
    """Return the hash or URL of one of a listing's images, or None."""
    return next(iter(list_image_sources(listing)[index:]), None)


def get_image_version(listing: Mapping[str, Any], index: int = 0) -> str:
    """Return a cache-busting token that changes with one of a listing's images."""
    return sha256((get_image_source(listing, index) or "").encode()).hexdigest()[:12]
