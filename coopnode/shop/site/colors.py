"""Derive accessible theme colors from the colors that a co-op or a storefront has chosen.

The accent color is darkened for light mode and lightened for dark mode until it reaches the 4.5:1 contrast that WCAG
2.2 (1.4.3) requires.
"""

from __future__ import annotations

from collections.abc import Sequence

MIN_CONTRAST = 4.6
"""Slightly above 4.5 to allow for rounding in browsers."""
STEPS = 40
_WHITE = (255, 255, 255)
_BLACK = (0, 0, 0)

# The backgrounds with the least contrast, `--subtle`; keep in sync with static/style.css.
LIGHT_BACKGROUND = (246, 244, 239)
DARK_BACKGROUND = (32, 38, 36)

DEFAULT_ACCENT = "12654a"
DEFAULT_BANNER = "143d30"
Rgb = Sequence[int]


def get_theme_url(accent: str, banner: str = "") -> str:
    """Return the URL of the stylesheet for colors given as six hex digits. Either may be empty."""
    return f"/theme/{accent or DEFAULT_ACCENT}{'-' + banner if banner else ''}.css"


def build_theme_css(accent_color: int, banner_color: int | None = None) -> str:
    """Return the CSS for colors given as 0xRRGGBB. The banner's default is a dark shade of the accent."""
    accent = tuple(accent_color.to_bytes(3))
    light, light_soft = _find_readable_shade(accent, _BLACK, LIGHT_BACKGROUND, 0.1)
    dark, dark_soft = _find_readable_shade(accent, _WHITE, DARK_BACKGROUND, 0.16)
    banner = _mix(light, _BLACK, 0.4) if banner_color is None else tuple(banner_color.to_bytes(3))
    # One of the two has a contrast of at least 4.58 with any color.
    on_banner = max((_WHITE, _BLACK), key=lambda text: contrast_ratio(text, banner))
    return (
        f":root {{ --accent: {_to_hex(light)}; --on-accent: #fff; --soft: {_to_hex(light_soft)}; }}\n"
        f":root {{ --banner: {_to_hex(banner)}; --on-banner: {_to_hex(on_banner)}; }}\n"
        "@media screen and (prefers-color-scheme: dark) {\n"
        f"  :root {{ --accent: {_to_hex(dark)}; --on-accent: #0c1411; --soft: {_to_hex(dark_soft)}; }}\n"
        "}\n"
    )


def darken_for_text(color: int) -> str:
    """Return a CSS shade of 0xRRGGBB that is readable on white, and on which white is readable."""
    shade, _tint = _find_readable_shade(tuple(color.to_bytes(3)), _BLACK, LIGHT_BACKGROUND, 0.1)
    return _to_hex(shade)


def contrast_ratio(first: Rgb, second: Rgb) -> float:
    """Return the WCAG contrast ratio of two colors, from 1 to 21."""
    low, high = sorted((_relative_luminance(first), _relative_luminance(second)))
    return (high + 0.05) / (low + 0.05)


def _find_readable_shade(accent: Rgb, towards: Rgb, background: Rgb, softness: float) -> tuple[Rgb, Rgb]:
    """Adjust an accent color just enough to be readable. Return the adjusted color and a pale highlight tint of it.

    The adjusted color must contrast with both `background` and the tint.
    """
    for step in range(STEPS + 1):
        shade = _mix(accent, towards, step / STEPS)
        soft = _mix(background, shade, softness)
        if min(contrast_ratio(shade, background), contrast_ratio(shade, soft)) >= MIN_CONTRAST:
            break
    return shade, soft


def _mix(first: Rgb, second: Rgb, share: float) -> Rgb:
    return tuple(round(a + (b - a) * share) for a, b in zip(first, second, strict=True))


def _relative_luminance(color: Rgb) -> float:
    channels = [channel / 255 for channel in color]
    red, green, blue = (
        channel / 12.92 if channel <= 0.04045 else ((channel + 0.055) / 1.055) ** 2.4 for channel in channels
    )
    return float(0.2126 * red + 0.7152 * green + 0.0722 * blue)


def _to_hex(color: Rgb) -> str:
    return "#" + bytes(color).hex()
