"""QR codes, generated and read locally so that private URLs never reach a third party."""

from __future__ import annotations

from io import BytesIO

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.image_processing import resize_image

_SCAN_SIDE_PX = 2_000


def render_qr_svg(url: str) -> str:
    """Return a QR code for a URL as inline SVG."""
    import segno

    return str(segno.make_qr(url, error="m").svg_inline(scale=3, border=4, omitsize=True, light="#fff"))


def read_qr_code(data: bytes) -> str:
    """Return the text of the QR code in a photo or screenshot. Raises InvalidInputError."""
    import zxingcpp  # imported on first use to keep startup fast
    from PIL import Image

    with Image.open(BytesIO(resize_image(data, _SCAN_SIDE_PX))) as image:  # also applies the limits for uploads
        code = zxingcpp.read_barcode(image, formats=zxingcpp.barcode_formats_from_str("QRCode"))
    if code is None:
        raise InvalidInputError(Message("No QR code was found in this image. Take a sharper photo, or paste the link."))
    return str(code.text)
