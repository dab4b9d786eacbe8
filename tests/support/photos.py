"""Photos in base64."""

from __future__ import annotations

import base64
import io
import sys

from PIL import Image

RED_HEIC = (
    "AAAAHGZ0eXBoZWljAAAAAG1pZjFoZWljbWlhZgAAAVZtZXRhAAAAAAAAACFoZGxyAAAAAAAAAABwaWN0AAAAAAAAAAAAAAAAAAAAACJpbG9jAA"
    "AAAERAAAEAAQAAAAABegABAAAAAAAAABwAAAAjaWluZgAAAAAAAQAAABVpbmZlAgAAAAABAABodmMxAAAAAA5waXRtAAAAAAABAAAA1mlwcnAA"
    "AAC3aXBjbwAAAHhodmNDAQNwAAAAkAAAAAAAHvAA/P34+AAADwNgAAEAGEABDAH//wNwAAADAJAAAAMAAAMAHroCQGEAAQArQgEBA3AAAAMAkA"
    "AAAwAAAwAeoDCBBZbqSSmubgIaDAgAAAMAyAAAAwAIQGIAAQAHRAHBcrAiQAAAABNjb2xybmNseAABAA0ABoAAAAAUaXNwZQAAAAAAAABgAAAA"
    "QAAAABBwaXhpAAAAAAMICAgAAAAXaXBtYQAAAAAAAAABAAEEgQIDBAAAACRtZGF0AAAAGCgBrxmA93yFN//4oYf+a1r/r8FeK0KzwA=="
)


def get_phone_photo() -> str:
    """Return a red photo in base64: HEIC, or JPEG on the Python versions that have no HEIC decoder."""
    if sys.version_info < (3, 15):
        return RED_HEIC
    else:  # noqa: RET505 - mypy needs the branch
        output = io.BytesIO()
        Image.new("RGB", (96, 64), "red").save(output, "JPEG")
        return base64.b64encode(output.getvalue()).decode()


def make_image(width: int = 400, height: int = 200, kind: str = "PNG", **options: object) -> bytes:
    buffer = io.BytesIO()
    Image.new("RGB", (width, height), "teal").save(buffer, kind, **options)
    return buffer.getvalue()


def make_png(color: str) -> bytes:
    png = io.BytesIO()
    Image.new("RGB", (30, 20), color).save(png, "PNG")
    return png.getvalue()
