"""QR codes, generated locally so that private URLs never reach a third party."""

from __future__ import annotations

import segno


def render_qr_svg(url: str) -> str:
    """Return a QR code for a URL as inline SVG."""
    return str(segno.make_qr(url, error="m").svg_inline(scale=3, border=4, omitsize=True, light="#fff"))
