"""Everything else that reads what strangers write: lists, searches, JSON, links, formulas, pictures, keys, settings.

The thing to understand: a reader may refuse in its own words only (`BadInput`, `UnreadableFile` and the like); what a
person then sees is a sentence, not a page that says "error 500".
"""

from __future__ import annotations

import json
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import fields
from functools import cache
from io import BytesIO
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch
from warnings import catch_warnings

from PIL import Image

from coopnode import backup, config, keystore, pictures
from coopnode.catalog import typed
from coopnode.catalog.cursor import Cursor
from coopnode.catalog.wish import Sort
from coopnode.connectors import UnreadableFile
from coopnode.contract.operations import OPERATIONS
from coopnode.errors import NodeError
from coopnode.gossip import joining
from coopnode.rooms import scenarios
from coopnode.server import questions
from coopnode.shopping import hours, lists, reading
from coopnode.shopping.match import Choice
from coopnode.store import address
from coopnode.trade import baskets
from protocol.errors import Refused
from protocol.limits import KIB, MIB
from tests.node.catalog.shops import Shops
from tests.trust.parsers import Case, Parser

ROOT = Path(__file__).parents[2]
REFUSALS = (NodeError, UnreadableFile, Refused)


@cache
def _folder() -> Path:
    """A folder in memory where there is one: hundreds of thousands of files are written there."""
    memory = Path("/dev/shm")
    return Path(tempfile.mkdtemp(prefix="coopnode-fuzzing-", dir=memory if memory.is_dir() else None))


def tidy() -> None:
    """Remove the files that were written."""
    if _folder.cache_info().currsize:
        shutil.rmtree(_folder(), ignore_errors=True)
    _folder.cache_clear()
    _shops.cache_clear()


def in_file(data: bytes, name: str = "written") -> Path:
    """Return a file that holds *data*, until the next one of that name is asked for."""
    path = _folder() / name
    path.write_bytes(data)
    return path


def text_of(data: bytes) -> str:
    """Return what somebody has typed."""
    return data.decode("utf-8", "replace")


def seeds(*examples: bytes) -> Callable[[], list[Case]]:
    """Return the cases of a parser that is given bytes alone."""
    return lambda: [{"data": one} for one in examples]


# ── what buyers type ──────────────────────────────────────────────────────────────────────────────────


def _texts(*names: str) -> Callable[[], list[Case]]:
    def read() -> list[Case]:
        folder = ROOT / "tests" / "node" / "shopping"
        lines = [line.split("\t")[0] for name in names for line in (folder / name).read_text("utf-8").splitlines()]
        whole = ["\n".join(lines[at : at + 12]) for at in range(0, len(lines), 12)]
        return [{"data": text.encode()} for text in (*lines[::3], *whole) if text]

    return read


def _text(read: Callable[[str], object]) -> Callable[[Case], object]:
    return lambda case: read(text_of(case["data"]))


def _list(case: Case) -> str:
    """Return which kinds of lines were read."""
    said = lists.ShoppingList(lists.decoded(case["data"]), {})
    ways = set[str]()
    for line in reading.read_list(said.text):
        lists.key_of(line)
        ways.add(" ".join(one.name for one in fields(line) if getattr(line, one.name)))
    assert lists.from_link(lists.to_link(said)).text == said.text.encode("utf-8", "replace").decode()
    return ", ".join(sorted(ways))


@cache
def _shops() -> Shops:
    shops = Shops(_folder() / "index")
    goods = (ROOT / "tests" / "node" / "shopping" / "goods.tsv").read_text("utf-8").splitlines()
    shops.offer("anna", {f"sku-{at}": line.split("\t")[0] for at, line in enumerate(goods) if line})
    return shops


def _search(text: str) -> None:
    if len(text) <= 500:
        _shops().ask(text)


def _links(write: Callable[[Any], str], *said: Any) -> Callable[[], list[Case]]:
    return lambda: [{"data": write(one).encode()} for one in said]


def _formulas() -> list[Case]:
    said = (b"round(price * 1.5, 2)", b"min(price, 3) ^ 2 / 10 %", b"abs(-PRICE) - 0,32", b"cost")
    return [{"called": b"price", "figure": b"20 | 25 | 30", "data": one} for one in said]


def _formula(case: Case) -> str:
    rows = {text_of(case["called"]): text_of(case["figure"]), "cost": text_of(case["data"])}
    return ", ".join(one["trouble"][:20] for one in scenarios.work_out(rows))


def _picture(case: Case) -> None:
    """With room for small ones alone: an honest photograph takes longer than a parser may."""
    with patch.dict(pictures.MOST_PIXELS, dict.fromkeys(pictures.MOST_PIXELS, 10_000)), catch_warnings(action="ignore"):
        pictures.made_small(case["data"], 4)


def _pictures() -> list[Case]:
    files = {kind: BytesIO() for kind in pictures.MOST_PIXELS}
    for kind, file in files.items():
        Image.new("RGB", (6, 3), "red").save(file, kind)
    return [{"data": file.getvalue()} for file in files.values()]


# ── what programs send ────────────────────────────────────────────────────────────────────────────────

_MEMBER = "81c5603e000729831d657f5aebc033fa4db54f45"
_ITEM = {"member": _MEMBER, "sku": "FLOUR", "packs": 2}
_PERSON = {"name": "Anna", "address": "Mill Lane 1", "postcode": "1234", "city": "Bern", "country": "CH"}
_SENT: tuple[dict[str, Any], ...] = (
    {"text": "2 kg flour\nmilk", "choices": {"milk": {"only": ["7"], "never": []}}, "criteria": ["fair"]},
    {"text": "eggs", "end": "46.9,7.4", "leave": "2027-03-14T09:30", "by": "bike", "stops": 3, "budget_minor": 5000},
    {"items": [_ITEM], "ways": {_MEMBER: "parcel"}, "country": "CH", "together": True},
    {"orders": [{"member": _MEMBER, "items": [{"sku": "FLOUR", "packs": 2}], "most": 700}], "person": _PERSON},
    {"order": "7" * 64, "step": "say", "said": {"text": "When do you come?"}},
    {
        "name": "Anna",
        "title": "Half the energy bill",
        "invite": ["Bert"],
        "goal": {"title": "a"},
        "email": "a@b.example",
    },
    {"act": "task", "said": {"title": "Measure", "hours": "2"}},
)
_NAMES = json.dumps({"members": [{"member": _MEMBER, "name": "Anna"}] * 3}).encode()
_KINDS = tuple(one.sent for one in OPERATIONS if one.sent is not None)


def _json(case: Case) -> str:
    """Return what it could be."""

    async def body() -> bytes:
        return bytes(case["data"])

    request: Any = SimpleNamespace(content_type="application/json", read=body)
    ways = []
    for kind in _KINDS:
        try:
            _at_once(questions.read_sent(request, kind))
            ways.append(kind.__name__)
        except NodeError as refused:
            ways.append(str(refused))
    return ", ".join(ways)


def _at_once(running: Any) -> None:
    """Run what never waits."""
    try:
        running.send(None)
    except StopIteration:
        return


# ── what owners write and keep ────────────────────────────────────────────────────────────────────────

_SETTINGS = (
    b'name = "Mill"\nport = 8420\n',
    b'public_url = "https://shop.example:8443"\n',
    b'trusted_proxies = ["10.0.0.0/8"]\nmetrics_to = ["::1"]\n',
    b'replica = "scoped"\nreplica_regions = ["46.9,7.4,50"]\n',
    b'email = "a@b.example"\nsmtp_server = "smtp://b.example"\n',
)
_DATABASE = b"postgresql://anna:se%40cret@one:5432,[::1]:5433/hub?sslmode=require&connect_timeout=3"
_BACKUP = json.dumps({"name": "Mill", "member": _MEMBER, "coop": "", "made_ms": 2**40, "sealed": False}).encode()


def _database(text: str) -> None:
    address.read(text, {"HOME": "/nowhere", "PGUSER": "anna"})


def _backup(case: Case) -> None:
    assert backup._read_header(BytesIO(backup.FIRST + case["data"]))[0].made


# ── keys ──────────────────────────────────────────────────────────────────────────────────────────────


@cache
def _keys() -> tuple[keystore.Keys, bytes]:
    return keystore.create(lambda length: bytes(range(length)))


def _key_files() -> list[Case]:
    path = _folder() / "keys.json"
    found = []
    for passphrase in (None, "secret"):
        keystore.save(path, _keys()[0], passphrase, lambda length: bytes(length))
        found.append({"data": path.read_bytes()})
    return found


def _key_file(case: Case) -> None:
    path = in_file(case["data"])
    keystore.is_sealed(path)
    keystore.load(path, None)


def _papers() -> list[Case]:
    held, recovery = _keys()
    return [{"data": keystore.recovery_text(recovery).encode()}, {"data": keystore.claim_text(held.log[0]).encode()}]


def _paper(text: str) -> None:
    for read in (keystore.recovery_seed, keystore.read_claim):
        try:
            read(text)
        except NodeError:
            continue


_BASKET = baskets.Basket((baskets.Item(bytes.fromhex(_MEMBER), "FLOUR", 2),), {}, "CH", "46.9,7.4", True, {})
_LIST = lists.ShoppingList("2 kg flour\nmilk", {"milk": Choice(frozenset({7}), frozenset())})
_HOURS = (
    b"Mo-Fr 08:00-18:30; Sa 9-12",
    b"24/7",
    b"Mo, We 10:00-12:00,14:00-18:00; PH off",
    b"Montag 9 bis 18 Uhr",
)

READERS = (
    Parser("shopping list", _texts("lines.tsv", "unseen.tsv"), _list, reading.MAX_BYTES, refusals=REFUSALS),
    Parser("typed search", seeds(b'"rye bread" colour:red size:"x l" M8x40 4006381333931'), _text(typed.read), KIB),
    Parser("opening hours", seeds(*_HOURS), _text(hours.read), KIB, refusals=REFUSALS),
    Parser("link to a list", _links(lists.to_link, _LIST), _text(lists.from_link), 8 * KIB, refusals=REFUSALS),
    Parser("link to a basket", _links(baskets.to_text, _BASKET), _text(baskets.from_text), 8 * KIB, refusals=REFUSALS),
    Parser(
        "next page",
        seeds(b"1f.3.0.4d2.0.1.2.3"),
        _text(lambda text: _shops().ask("flour", cursor=str(Cursor.read(text, Sort.RELEVANCE)))),
        KIB,
        refusals=REFUSALS,
    ),
    Parser("JSON", lambda: [{"data": json.dumps(one).encode()} for one in _SENT], _json, 64 * KIB, refusals=REFUSALS),
    Parser(
        "names of members",
        seeds(_NAMES, b"[" * 5_000),
        lambda case: joining.read_names(case["data"]),
        MIB,
    ),
    Parser("key file", _key_files, _key_file, 64 * KIB, refusals=REFUSALS),
    Parser("paper with a key", _papers, _text(_paper), 8 * KIB, refusals=REFUSALS),
    Parser("formula", _formulas, _formula, scenarios.MOST_SIGNS, ("data", "data", "figure", "called")),
    Parser("settings", seeds(*_SETTINGS), lambda case: config.load(in_file(case["data"])), 8 * KIB, refusals=REFUSALS),
    Parser("address of a database", seeds(_DATABASE), _text(_database), KIB, refusals=(address.UnreadableError,)),
    Parser("head of a backup", seeds(_BACKUP), _backup, 8 * KIB, refusals=REFUSALS),
    Parser("picture", _pictures, _picture, 8 * KIB, refusals=REFUSALS),
    Parser("search", _texts("lines.tsv", "goods.tsv"), _text(_search), 500, refusals=REFUSALS),
)
