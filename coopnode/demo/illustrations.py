"""Draws the demo's product images and logos, so that the demo needs neither a network nor image files.

`drawings.txt` defines each drawing as `name: shape; shape; ...` on a canvas of 100 by 100 units:

- `COLOR KIND NUMBERS` fills a shape and `COLOR/WIDTH KIND NUMBERS` outlines it. The kinds are `rect x y width height
  radius`, `circle x y r`, `ellipse x y rx ry`, `arc x y r from to` (degrees), `text x y size TEXT` (`$` is the label),
  and `line` or `path` with points, where `Q` precedes the control point of a quadratic curve.
- A color is a name from `PALETTE`, or `1` or `2` for the illustration's own. `+` lightens and `-` darkens it.
- `turn DEGREES` rotates the shapes that follow, and `use NAME x y scale` inserts another drawing.
- A final `*N dx dy` repeats a shape in a row, and `@N` repeats it around the center.
"""

from __future__ import annotations

import cmath
import math
import re
from collections.abc import Callable, Iterator
from functools import cache, partial
from importlib import resources
from io import BytesIO

import pymupdf_fonts
from msgspec import Struct
from PIL import Image, ImageColor, ImageDraw, ImageFont

SIZE_PX = 540
_SUPERSAMPLING = 2
"""Pillow does not antialias shapes, so they are drawn larger and scaled down."""
_UNIT_PX = SIZE_PX * _SUPERSAMPLING / 100
_CENTER = 50 + 50j
_CURVE_STEPS = 14

PALETTE = {
    "ink": "#2f3640", "white": "#fdfdfb", "cream": "#f6e7c8", "steel": "#b4bec8", "zinc": "#9db2c4",
    "glass": "#cfe6ee", "brass": "#d4a843", "wood": "#c8935a", "kraft": "#d2ae7c", "crust": "#dc9f4e",
    "brown": "#7d5136", "clay": "#c96f48", "red": "#d64b42", "orange": "#ee8534", "yellow": "#f7cb45",
    "ochre": "#d39a2a", "lime": "#a8cf62", "green": "#4a9457", "teal": "#2a8c8c", "blue": "#3d78bd", "plum": "#8a3f69",
}  # fmt: skip
_COLOR_WORDS = {
    "black": "ink+", "anthracite": "ink+", "grey": "steel-", "silver": "steel", "navy": "blue-", "denim": "blue-",
    **{name: name for name in ("white", "brass", "red", "yellow", "ochre", "green", "blue")},
}  # fmt: skip

Rgb = tuple[int, ...]
Transform = Callable[[complex], complex]


class Illustration(Struct, frozen=True):
    """A drawing with its colors and label."""

    drawing: str
    color: str
    second_color: str = "white"
    label: str = ""
    background: str = ""
    """A plain background color. By default the background is a tint of `color`."""


def choose_illustration(description: str) -> Illustration:
    """Return the illustration for a product's title followed by its option values."""
    text = description.lower()
    drawing, color, *others = next(words for pattern, words in _load_product_rules() if pattern.search(text))
    if len(others) < 2:  # On labeled packets, a color word is part of a variety's name.
        color = next((_COLOR_WORDS[word] for word in re.findall(r"\w+", text) if word in _COLOR_WORDS), color)
    return Illustration(drawing, color, *others)


def render_common_illustrations() -> None:
    """Fill the cache of `render_illustration` with each drawing in its default colors."""
    for _, words in _load_product_rules():
        render_illustration(Illustration(*words))


@cache
def render_illustration(illustration: Illustration) -> bytes:
    """Return a square WebP image, `SIZE_PX` wide."""
    canvas = _Canvas(illustration)
    canvas.draw(illustration.drawing, lambda point: point)
    output = BytesIO()
    canvas.image.reduce(_SUPERSAMPLING).save(output, "WEBP", quality=90, method=0)
    return output.getvalue()


class _Canvas:
    def __init__(self, illustration: Illustration) -> None:
        self._illustration = illustration
        tint = self._parse_color(illustration.color)
        if max(tint) - min(tint) < 50:  # A gray or white product needs some color around it.
            tint = self._parse_color("ochre" if min(tint) < 130 else "blue")
        background = illustration.background
        fill = self._parse_color(background) if background else _mix((244, 241, 235), tint, 0.07)
        self.image = Image.new("RGB", (SIZE_PX * _SUPERSAMPLING,) * 2, fill)
        self._pen = ImageDraw.Draw(self.image)
        if not background:
            self._pen.circle(_to_pixels(_CENTER), 43 * _UNIT_PX, _mix(fill, tint, 0.14))

    def draw(self, name: str, outer: Transform) -> None:
        turn: complex = 1
        for shape in _load_drawings()[name]:
            if shape[0] == "turn":
                turn = cmath.rect(1, math.radians(float(shape[1])))
                continue
            words, copies = _split_repetition(shape)
            for factor, offset in copies:
                self._draw_shape(words, partial(_place, outer, turn * factor, turn * offset))

    def _draw_shape(self, words: list[str], transform: Transform) -> None:
        style, kind, *arguments = words
        if style == "use":
            x, y, scale = map(float, arguments)
            self.draw(kind, partial(_place, transform, scale, complex(x, y) - _CENTER))
            return
        color_name, _, width = style.partition("/")
        color = self._parse_color(color_name)
        unit_px = abs(transform(1) - transform(0)) * _UNIT_PX
        if kind == "text":
            x, y, size = map(float, arguments[:3])
            text = arguments[3].replace("$", self._illustration.label)
            font = _load_font(round(size * unit_px))
            self._pen.text(_to_pixels(transform(complex(x, y))), text, color, font, anchor="mm")
            return
        points = [_to_pixels(transform(point)) for point in _trace_outline(kind, arguments)]
        if not width:
            self._pen.polygon(points, color)
            return
        self._pen.line(points, color, round(float(width) * unit_px))
        for point in points:  # round joins and caps
            self._pen.circle(point, float(width) * unit_px / 2 - 0.5, color)

    def _parse_color(self, name: str) -> Rgb:
        if name[-1] in "+-":
            target, share = ((255, 255, 255), 0.3) if name[-1] == "+" else ((25, 25, 40), 0.22)
            return _mix(self._parse_color(name[:-1]), target, share)
        own_color = {"1": self._illustration.color, "2": self._illustration.second_color}.get(name)
        return self._parse_color(own_color) if own_color else ImageColor.getrgb(PALETTE[name])


def _place(outer: Transform, factor: complex, offset: complex, point: complex) -> complex:
    """Rotate and scale a point around the center by `factor`, move it by `offset`, and apply `outer`."""
    return outer((point - _CENTER) * factor + _CENTER + offset)


def _split_repetition(shape: list[str]) -> tuple[list[str], list[tuple[complex, complex]]]:
    """Return a shape without its repetition suffix, and the rotation factor and offset of each copy."""
    if shape[-1].startswith("@"):
        count = int(shape[-1][1:])
        return shape[:-1], [(cmath.rect(1, math.tau * index / count), 0) for index in range(count)]
    if shape[-3].startswith("*"):
        step = complex(float(shape[-2]), float(shape[-1]))
        return shape[:-3], [(1, step * index) for index in range(int(shape[-3][1:]))]
    return shape, [(1, 0)]


def _trace_outline(kind: str, arguments: list[str]) -> list[complex]:
    if kind in ("line", "path"):
        return _trace_path(iter(arguments))
    x, y, *sizes = map(float, arguments)
    if kind == "rect":
        width, height, radius = sizes
        left = x + radius
        right = x + width - radius
        top = y + radius
        bottom = y + height - radius
        corners = (complex(right, bottom), complex(left, bottom), complex(left, top), complex(right, top))
        points = [
            point
            for index, corner in enumerate(corners)
            for point in _trace_arc(corner, radius, radius, 90 * index, 90 * index + 90)
        ]
        return [*points, points[0]]
    if kind == "arc":
        return _trace_arc(complex(x, y), sizes[0], sizes[0], sizes[1], sizes[2])
    return _trace_arc(complex(x, y), sizes[0], sizes[-1], 0, 360)


def _trace_arc(center: complex, radius_x: float, radius_y: float, start_deg: float, end_deg: float) -> list[complex]:
    steps = math.ceil((end_deg - start_deg) / 6)
    angles = (math.radians(start_deg + (end_deg - start_deg) * step / steps) for step in range(steps + 1))
    return [center + complex(radius_x * math.cos(angle), radius_y * math.sin(angle)) for angle in angles]


def _trace_path(words: Iterator[str]) -> list[complex]:
    points: list[complex] = []
    for word in words:
        if word != "Q":
            points.append(complex(float(word), float(next(words))))
            continue
        start = points[-1]
        control, end = (complex(float(next(words)), float(next(words))) for _ in range(2))
        shares = (step / _CURVE_STEPS for step in range(1, _CURVE_STEPS + 1))
        points.extend((1 - t) ** 2 * start + 2 * t * (1 - t) * control + t**2 * end for t in shares)
    return points


def _to_pixels(point: complex) -> tuple[float, float]:
    return point.real * _UNIT_PX, point.imag * _UNIT_PX


def _mix(color: Rgb, other: Rgb, share: float) -> Rgb:
    return tuple(round(own + (target - own) * share) for own, target in zip(color, other, strict=True))


@cache
def _load_font(size_px: int) -> ImageFont.FreeTypeFont:
    return ImageFont.truetype(BytesIO(_load_font_file()), size_px)


@cache
def _load_font_file() -> bytes:
    return bytes(pymupdf_fonts.myfont("figbo"))


@cache
def _load_drawings() -> dict[str, list[list[str]]]:
    definitions = (line.split(": ", 1) for line in _read_lines("drawings.txt"))
    return {name: [shape.split() for shape in shapes.split(";")] for name, shapes in definitions}


@cache
def _load_product_rules() -> list[tuple[re.Pattern[str], list[str]]]:
    rules = (line.split(" = ") for line in _read_lines("product_drawings.txt"))
    return [(re.compile(pattern), words.split()) for pattern, words in rules]


def _read_lines(name: str) -> list[str]:
    """Return a data file's lines without comments. An indented line continues the previous one."""
    text = resources.files(__package__).joinpath(name).read_text("utf-8").replace("\n  ", "; ")
    return [line for line in text.splitlines() if line and not line.startswith("#")]
