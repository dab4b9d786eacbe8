"""The demo's illustrations and its mail server."""

from __future__ import annotations

import smtplib
from io import BytesIO

import pytest
from PIL import Image

from coopnode.demo.illustrations import Illustration, choose_illustration, render_illustration
from coopnode.demo.mail_server import DemoMailServer
from coopnode.demo.shops import SHOPS


@pytest.mark.parametrize(
    ("description", "drawing", "color"),
    [
        ("Helmet Rondo White 52-57 cm", "helmet", "white"),
        ("Tyre levers, set of 3", "levers", "blue"),
        ("Courgette 'Black Beauty'", "pod", "green-"),
        ("Beetroot 'Boltardy'", "beet", "plum"),
        ("Mohnbrötchen", "bun", "crust"),
        ("Something new", "carton", "teal"),
    ],
)
def test_illustration_follows_title_and_color(description: str, drawing: str, color: str) -> None:
    illustration = choose_illustration(description)
    assert (illustration.drawing, illustration.color) == (drawing, color)


def test_illustration_is_drawn_in_its_color() -> None:
    with Image.open(BytesIO(render_illustration(Illustration("mug", "red")))) as image:
        assert image.getpixel((image.width // 2, image.height // 2)) == pytest.approx((0xD6, 0x4B, 0x42), abs=8)


def test_mail_server_keeps_only_emails_to_buyers() -> None:
    server = DemoMailServer()
    try:
        with smtplib.SMTP(server.address, local_hostname="localhost") as client:
            for address in (SHOPS[0].email, "gil@example.org"):
                client.sendmail(SHOPS[1].email, address, f"To: {address}\n\n.one\ntwo\n")
    finally:
        server.stop()
    assert server.inbox.get_nowait().get_content() == ".one\r\ntwo\r\n"
    assert server.inbox.empty()
