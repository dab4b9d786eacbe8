"""A co-op at work: what members do all day, and whether their nodes go on after somebody has pulled the plug.

Real nodes' cores with their real folders, in one process; what one tells another is carried by hand.
"""

from __future__ import annotations

from collections.abc import Callable
from io import BytesIO
from pathlib import Path
from typing import Any

from PIL import Image

from coopnode import desk
from coopnode.album import Album
from coopnode.core import Core, News
from coopnode.publisher import Phase
from coopnode.store import Tables
from protocol import head as heads
from protocol import records
from protocol.items import Item, ItemKind
from protocol.records import LISTING, STOCK
from tests.node.deciding import cast, put, wait
from tests.node.mail.carrying import Post
from tests.node.rooms.houses import House
from tests.node.scenes import BEGIN_US, Clock, Net
from tests.node.trade import markets
from tests.node.trade.markets import FLOUR, Market

MEMBERS = ("anna", "bert")
HOUR_US = 3_600_000_000


def found(folder: Path) -> None:
    """Found the co-op in which all of it happens: anna sells flour and salt."""
    market = markets.opened(folder)
    market.buy()
    market.net.close()


def opened(folder: Path, life: int) -> Market:
    """Start the nodes of a folder; each life of them has other random numbers. Its clock stands still."""
    net = Net(folder, clock=Clock(BEGIN_US + HOUR_US))
    net._runs = life * 1_000
    for name in MEMBERS:
        net.start(name)
    return Market(net, Post(net))


def publishes(market: Market) -> None:
    """Anna has something new, with a picture, and something else is gone."""
    drawn = BytesIO()
    Image.new("RGB", (8, 8), "yellow").save(drawn, "PNG")
    Album(market.net.folder("anna").pictures).add_own(drawn.getvalue())
    market.net.do("anna", desk.stock.add, sku="rye", listing=FLOUR | {"title": "Rye"}, quantity_milli=5_000)
    market.net.put("anna", {"oats": "Oats", "bran": "Bran"})
    market.net.put("anna", {"bran": None})


def votes(market: Market) -> None:
    """Both vote on something, and it is counted."""
    poll = put(market.net)
    cast(market.net, poll, anna="yes", bert="no")
    wait(market.net)


def sells(market: Market) -> None:
    """Bert orders, anna sends it, bert sends a part back: letters and their receipts."""
    order = market.buy(("flour", 2))
    market.says("anna", order, "parcel")
    market.says("bert", order, "return", lines=[[0, 1]], why="open")


def meets(market: Market) -> None:
    """Both write into a goal room."""
    house = House(market.net, market.post)
    room = house.opens("bert", "anna")
    house.does("anna", room, "task", {"title": "Mount the panels", "who": "anna", "due": "2027-02-01"})
    house.does("bert", room, "close", {"result": "partly", "why": "winter was long"})


def imports(market: Market) -> None:
    """Anna's whole range comes from a file, in two parts."""

    def begin(tables: Tables, core: Core) -> tuple[None, News]:
        desk.imports.begin(tables, core)
        return None, News()

    market.net.do("anna", begin)
    for part in range(2):
        rows: list[tuple[str, bytes, bytes | None]] = []
        for number in range(60):
            sku = f"{part}-{number}"
            key, stock_key = records.listing_key(sku), records.stock_key(sku)
            rows.append((LISTING, key, records.write(LISTING, key, {"title": f"Article {number}"})))
            rows.append((STOCK, stock_key, records.write(STOCK, stock_key, {"quantity_milli": 1_000, "said_ms": 1})))
        market.net.do("anna", desk.imports.add_rows, rows=rows)
    market.net.do("anna", desk.imports.finish)


def rotates(market: Market) -> None:
    """Anna takes a new key, and goes on with it."""
    market.net.do("anna", desk.keys.rotate)
    market.net.put("anna", {"spelt": "Spelt"})


def starts(market: Market) -> None:
    """Both nodes are started again."""
    for name in MEMBERS:
        market.net.stop(name)
        market.net.start(name)
        market.net.meet(name)


WORK: dict[str, Callable[[Market], None]] = {
    one.__name__: one for one in (publishes, votes, sells, meets, imports, rotates, starts)
}


class Said:
    """All heads that have left a node: no version of a stream is ever used for two of them."""

    def __init__(self) -> None:
        self.heads: dict[tuple[Any, Any], bytes] = {}
        self.twice: list[str] = []

    def hear(self, data: bytes) -> None:
        """Take a head."""
        head = heads.read(data)
        if self.heads.setdefault((head.stream, head.version), head.head_id) != head.head_id:
            self.twice.append(f"{tuple(head.version)} was used twice")


def goes_on(folder: Path, life: int, said: Said) -> list[str]:
    """Start the nodes again and let them go on; return what is wrong."""
    return go_on(opened(folder, life), life, said)


def go_on(market: Market, life: int, said: Said) -> list[str]:
    """Let running nodes meet, publish and deliver what waits, and end them; return what is wrong."""
    net = market.net

    def carry(source: str, target: str, item: Item) -> bool:
        if item.kind is ItemKind.HEAD:
            said.hear(item.data)
        return False

    net.is_lost = carry
    for name in MEMBERS:
        net.meet(name)
    for name in MEMBERS:
        net.put(name, {"after": f"After the crash {life}"})
        for own in net[name].core.store.read(net[name].core.publisher.own_heads):
            said.hear(own.signed.to_bytes())
        market.post.again(name)
    market.post.run()
    wrong = [f"{name} is {net[name].phase.value}: {net[name].core.publisher.why}" for name in MEMBERS]
    wrong = [one for one, name in zip(wrong, MEMBERS, strict=True) if net[name].phase is not Phase.READY]
    for name, other in (MEMBERS, MEMBERS[::-1]):
        if net[other].titles(net[name]) != net[name].titles():
            wrong.append(f"{other} has not what {name} sells")
        if net[name].core.store.read(lambda tables: list(tables.letters.waiting())):
            wrong.append(f"{name} has letters that never arrive")
    if net["anna"].frontier != net["bert"].frontier:
        wrong.append("they hold different things")
    net.close()
    return wrong + said.twice
