"""Fuzz targets for other untrusted input: lists, searches, JSON, links, formulas, images, keys, settings.

A parser may raise only user-facing errors such as `InvalidInputError`. Anything else would surface as HTTP 500.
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

from aiohttp import StreamReader
from PIL import Image

from coopnode.common import config, image_processing
from coopnode.common.errors import NodeError
from coopnode.modules.goal_rooms import what_if_tables
from coopnode.modules.shopping import models as shopping_models
from coopnode.modules.shopping.match_models import LinePreference
from coopnode.modules.shopping.parser import parse
from coopnode.node.catalog import opening_hours
from coopnode.node.catalog.search import query_parser
from coopnode.node.catalog.search.cursor import SearchCursor
from coopnode.node.p2p import join
from coopnode.node.runtime.backups import old_files
from coopnode.node.server.api import routing
from coopnode.node.server.api.endpoints import list_endpoints
from coopnode.node.state import keystore
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import KIB, MIB
from coopnode.shop.cart import models as cart_models
from coopnode.shop.imports.table_sources import UnreadableFileError
from tests.fuzz.protocol_targets import FuzzCase, FuzzTarget
from tests.node.catalog.builders import SearchHarness

ROOT = Path(__file__).parents[2]
EXPECTED_ERRORS = (NodeError, UnreadableFileError, ProtocolError)


@cache
def _get_scratch_dir() -> Path:
    """Return a temporary directory, in memory if possible, since fuzzing writes very many files."""
    memory = Path("/dev/shm")
    return Path(tempfile.mkdtemp(prefix="coopnode-fuzzing-", dir=memory if memory.is_dir() else None))


def remove_scratch_files() -> None:
    if _get_scratch_dir.cache_info().currsize:
        shutil.rmtree(_get_scratch_dir(), ignore_errors=True)
    _get_scratch_dir.cache_clear()
    _get_search_fixture.cache_clear()


def write_scratch_file(data: bytes, name: str = "written") -> Path:
    """Write `data` to a file that the next call with the same name overwrites."""
    path = _get_scratch_dir() / name
    path.write_bytes(data)
    return path


def decode_text(data: bytes) -> str:
    """Decode fuzzed bytes as user input."""
    return data.decode("utf-8", "replace")


def make_seeds(*examples: bytes) -> Callable[[], list[FuzzCase]]:
    """Return a seed function for a target that takes only bytes."""
    return lambda: [{"data": example} for example in examples]


# Buyer input


def _text_seeds(*names: str) -> Callable[[], list[FuzzCase]]:
    def load() -> list[FuzzCase]:
        directory = ROOT / "tests" / "modules" / "shopping"
        lines = [line.split("\t")[0] for name in names for line in (directory / name).read_text("utf-8").splitlines()]
        blocks = ["\n".join(lines[index : index + 12]) for index in range(0, len(lines), 12)]
        return [{"data": text.encode()} for text in (*lines[::3], *blocks) if text]

    return load


def _wrap_text_parser(read: Callable[[str], object]) -> Callable[[FuzzCase], object]:
    return lambda case: read(decode_text(case["data"]))


def _parse_shopping_list(case: FuzzCase) -> str:
    """Parse a list and return the kinds of lines found."""
    shopping_list = shopping_models.ShoppingList(shopping_models.decode_text_file(case["data"]), {})
    outcomes = set[str]()
    for line in parse.parse_list(shopping_list.text):
        shopping_models.get_line_key(line)
        outcomes.add(" ".join(attribute.name for attribute in fields(line) if getattr(line, attribute.name)))
    assert (
        shopping_models.decode_list_link(shopping_models.encode_list_link(shopping_list)).text
        == shopping_list.text.encode("utf-8", "replace").decode()
    )
    return ", ".join(sorted(outcomes))


@cache
def _get_search_fixture() -> SearchHarness:
    shops = SearchHarness(_get_scratch_dir() / "index")
    goods = (ROOT / "tests" / "modules" / "shopping" / "products.tsv").read_text("utf-8").splitlines()
    shops.add_listings("anna", {f"sku-{index}": line.split("\t")[0] for index, line in enumerate(goods) if line})
    return shops


def _search(text: str) -> None:
    if len(text) <= 500:
        _get_search_fixture().search(text)


def _link_seeds(write: Callable[[Any], str], *values: Any) -> Callable[[], list[FuzzCase]]:
    return lambda: [{"data": write(value).encode()} for value in values]


def _formula_seeds() -> list[FuzzCase]:
    formulas = (b"round(price * 1.5k)", b"min(price, 3) ^ 2 / 10 %", b"abs(-PRICE) - 0,32", b"cost")
    return [{"called": b"price", "figure": b"20 | 25 | 30", "data": formula} for formula in formulas]


def _evaluate_formula(case: FuzzCase) -> str:
    rows = {decode_text(case["called"]): decode_text(case["figure"]), "cost": decode_text(case["data"])}
    return ", ".join(str(row.error or "")[:20] for row in what_if_tables.evaluate_table(tuple(rows.items()))[0])


def _resize_image(case: FuzzCase) -> None:
    """Resize with a low pixel limit, because a valid photograph would exceed the time limit per input."""
    with (
        patch.dict(image_processing.MAX_PIXELS, dict.fromkeys(image_processing.MAX_PIXELS, 10_000)),
        catch_warnings(action="ignore"),
    ):
        image_processing.resize_image(case["data"], 4)


def _image_seeds() -> list[FuzzCase]:
    files = {kind: BytesIO() for kind in image_processing.MAX_PIXELS}
    for kind, file in files.items():
        Image.new("RGB", (6, 3), "red").save(file, kind)
    return [{"data": file.getvalue()} for file in files.values()]


# API requests

_MEMBER = "81c5603e000729831d657f5aebc033fa4db54f45"
_ITEM = {"member": _MEMBER, "sku": "FLOUR", "quantity": 2}
_CUSTOMER = {"name": "Anna", "email": "anna@example.org"}
_ADDRESS = {"street": "Mill Lane 1", "postcode": "1234", "city": "Bern", "country": "CH"}
_REQUEST_BODIES: tuple[dict[str, Any], ...] = (
    {"text": "2 kg flour\nmilk", "preferences": {"milk": {"only": ["7"], "exclude": []}}, "criteria": ["fair"]},
    {
        "text": "eggs",
        "end": "46.9,7.4",
        "departure": "2027-03-14T09:30",
        "vehicle": "bike",
        "max_stops": 3,
        "budget_minor": 5000,
    },
    {"items": [_ITEM], "shipping_methods": {_MEMBER: "parcel"}, "country": "CH", "consolidate": True},
    {
        "orders": [{"member": _MEMBER, "items": [{"sku": "FLOUR", "quantity": 2}], "max_total": 700}],
        "customer": _CUSTOMER,
        "shipping_address": _ADDRESS,
    },
    {"order": "7" * 64, "action": "comment", "data": {"text": "When do you come?"}},
    {
        "name": "Anna",
        "title": "Half the energy bill",
        "invite": ["Bert"],
        "goal": {"title": "a"},
        "email": "a@b.example",
    },
    {"action": "save_task", "data": {"title": "Measure", "hours": "2"}},
)
_MEMBER_NAMES = json.dumps({"members": [{"member": _MEMBER, "name": "Anna"}] * 3}).encode()
_REQUEST_TYPES = tuple(item.body_type for item in list_endpoints() if item.body_type is not None)
_UNUSED: Any = SimpleNamespace(resume_reading=lambda **_: None)
"""The connection and event loop of a stream that already has all its data."""


def _parse_json_request(case: FuzzCase) -> str:
    """Parse the body as every request type and return the outcomes."""
    outcomes = []
    for kind in _REQUEST_TYPES:
        content = StreamReader(_UNUSED, limit=2**30, loop=_UNUSED)
        content.feed_data(bytes(case["data"]))
        content.feed_eof()
        request: Any = SimpleNamespace(content_type="application/json", content=content)
        try:
            _run_sync(routing.parse_json_body(request, kind))
            outcomes.append(kind.__name__)
        except NodeError as error:
            outcomes.append(str(error))
    return ", ".join(outcomes)


def _run_sync(coroutine: Any) -> None:
    """Run a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration:
        return


# Operator files

_SETTINGS = (
    b'name = "Mill"\nport = 8420\n',
    b'public_url = "https://shop.example:8443"\n',
    b'trusted_proxies = ["10.0.0.0/8"]\nmetrics_to = ["::1"]\n',
    b'replica = "scoped"\nreplica_regions = ["46.9,7.4,50"]\n',
    b'email = "a@b.example"\nsmtp_server = "smtp://b.example"\n',
)
_BACKUP = json.dumps(
    {"name": "Mill", "member": _MEMBER, "coop": "", "created_at_ms": 2**40, "encrypted": False}
).encode()


def _parse_backup_header(case: FuzzCase) -> None:
    assert old_files._read_header(BytesIO(old_files.MAGIC + case["data"]))[0].created_at_text


# Keys


@cache
def _create_keys() -> tuple[keystore.MemberKeys, bytes]:
    return keystore.generate_keys(lambda length: bytes(range(length)))


def _key_file_seeds() -> list[FuzzCase]:
    path = _get_scratch_dir() / "keys.json"
    cases = []
    for passphrase in (None, "secret"):
        keystore.save_keys(path, _create_keys()[0], passphrase, lambda length: bytes(length))
        cases.append({"data": path.read_bytes()})
    return cases


def _parse_key_file(case: FuzzCase) -> None:
    path = write_scratch_file(case["data"])
    keystore.is_encrypted(path)
    keystore.load_keys(path, None)


def _recovery_text_seeds() -> list[FuzzCase]:
    node_keys, recovery = _create_keys()
    return [
        {"data": keystore.format_recovery_key(recovery).encode()},
        {"data": keystore.format_claim(node_keys.identity_log[0]).encode()},
    ]


def _parse_recovery_text(text: str) -> None:
    for read in (keystore.parse_recovery_key, keystore.parse_claim):
        try:
            read(text)
        except NodeError:
            continue


_CART = cart_models.ShoppingCart(
    (cart_models.CartItem(bytes.fromhex(_MEMBER), "FLOUR", 2),), {}, "CH", "46.9,7.4", True, {}
)
_LIST = shopping_models.ShoppingList("2 kg flour\nmilk", {"milk": LinePreference(frozenset({7}), frozenset())})
_HOURS = (
    b"Mo-Fr 08:00-18:30; Sa 9-12",
    b"24/7",
    b"Mo, We 10:00-12:00,14:00-18:00; PH off",
    b"Montag 9 bis 18 Uhr",
)

INPUT_TARGETS = (
    FuzzTarget(
        "shopping list",
        _text_seeds("lines.tsv", "lines_held_out.tsv"),
        _parse_shopping_list,
        parse.MAX_BYTES,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget(
        "typed search",
        make_seeds(b'"rye bread" color:red size:"x l" M8x40 4006381333931'),
        _wrap_text_parser(query_parser.parse_query),
        KIB,
    ),
    FuzzTarget(
        "opening hours",
        make_seeds(*_HOURS),
        _wrap_text_parser(opening_hours.parse_opening_hours),
        KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget(
        "link to a list",
        _link_seeds(shopping_models.encode_list_link, _LIST),
        _wrap_text_parser(shopping_models.decode_list_link),
        8 * KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget(
        "link to a cart",
        _link_seeds(cart_models.encode_cart, _CART),
        _wrap_text_parser(cart_models.decode_cart),
        8 * KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget(
        "next page",
        make_seeds(b"1f.3.0.4d2.0.1.2.3"),
        _wrap_text_parser(lambda text: _get_search_fixture().search("flour", cursor=str(SearchCursor.parse(text)))),
        KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget(
        "JSON",
        lambda: [{"data": json.dumps(item).encode()} for item in _REQUEST_BODIES],
        _parse_json_request,
        64 * KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget(
        "names of members",
        make_seeds(_MEMBER_NAMES, b"[" * 5_000),
        lambda case: join.parse_member_names(case["data"]),
        MIB,
    ),
    FuzzTarget("key file", _key_file_seeds, _parse_key_file, 64 * KIB, expected_errors=EXPECTED_ERRORS),
    FuzzTarget(
        "paper with a key",
        _recovery_text_seeds,
        _wrap_text_parser(_parse_recovery_text),
        8 * KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget(
        "formula",
        _formula_seeds,
        _evaluate_formula,
        what_if_tables.MAX_FORMULA_CHARS,
        ("data", "data", "figure", "called"),
    ),
    FuzzTarget(
        "settings",
        make_seeds(*_SETTINGS),
        lambda case: config.load_config(write_scratch_file(case["data"])),
        8 * KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget("head of a backup", make_seeds(_BACKUP), _parse_backup_header, 8 * KIB, expected_errors=EXPECTED_ERRORS),
    FuzzTarget("image", _image_seeds, _resize_image, 8 * KIB, expected_errors=EXPECTED_ERRORS),
    FuzzTarget(
        "search",
        _text_seeds("lines.tsv", "products.tsv"),
        _wrap_text_parser(_search),
        500,
        expected_errors=EXPECTED_ERRORS,
    ),
)
