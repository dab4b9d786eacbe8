"""HTTP requests as structured values, and mutations that keep enough of the structure to get past the first checks."""

from __future__ import annotations

import gzip
import json
import re
import zlib
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any
from urllib.parse import quote, urlencode

Fields = tuple[tuple[str, str], ...]
FORM = "application/x-www-form-urlencoded"
MULTIPART = "multipart/form-data; boundary=b0"
JSON = "application/json"
XML = "text/xml"
NUMBERS = (
    *("0", "-1", "1.5", "1,5", "1e999999999", "1e-999999999", "NaN", "sNaN", "inf", "²", "٣", "1/0", "1_0", "9**9**9"),
    *(str(2**31), str(2**63), str(2**64), "9" * 18, "9" * 400, "9" * 5_000, "0." + "0" * 5_000 + "1", "90,180"),
    *("0000-00-00", "0001-01-01", "9999-12-31", "9999-12-31T23:59", "2031-02-30", "9999-12", "24:61"),
)
TEXTS = (
    *(
        "",
        " ",
        "\0",
        "a\0b",
        "\r\nBcc: x",
        "\u2028",
        "\x85",
        "\udcff",
        "\uffff",
        "\u202e",
        "İß",
        "😀" * 60,
        "{x}",
        "%s",
    ),
    *("=?utf-8?q??=", "=?utf-8?b?Cg==?=", "..", "../x", "http://[", "http://a:b", "//[", '"', "\\", "a:b", "*", "xn--"),
    *("[]", "{}", "null", "[[]]", "0" * 32, "0" * 40, "0" * 64),
    "https://" + "".join(map(chr, range(0x4E00, 0x5800))),  # Punycode is slow only if the characters differ.
)
"""Each means something to one of the parsers that a value may pass through."""
RUNS = (
    *" \n\t,;:.-([{<\"'\\*@/%&=0a",
    "a ",
    "1 ",
    "a\n",
    "1,",
    "1x",
    "a.",
    "1+",
    "a=1\n",
    "\u0301\u0316",
    "\ufdfa",
    "漢",
)
"""Repeated, to provoke backtracking, recursion and quadratic loops."""
SIZES = (60, 190, 490, 1_900, 7_000, 19_000, 80_000, 250_000)
"""Just below common limits."""
HEADERS = (
    *("Host", "Origin", "Referer", "Cookie", "Accept", "Accept-Language", "Accept-Encoding", "Content-Type", "Range"),
    *("If-None-Match", "Authorization", "X-Forwarded-For", "User-Agent", "Last-Event-ID", "Upgrade", "Expect"),
)


@dataclass(frozen=True)
class HttpInput:
    """A request for the router's *route*, such as "/order/{access_token}"."""

    method: str
    route: str
    params: Fields = ()
    query: Fields = ()
    cookies: Fields = ()
    content_type: str = ""
    fields: Fields = ()
    files: tuple[tuple[str, bytes], ...] = ()
    body: bytes | None = None
    """Takes the place of `fields` and `files`."""
    headers: dict[str, str] = field(default_factory=dict)

    def encode_body(self) -> bytes:
        if self.body is not None:
            return self.body
        if not self.content_type.startswith("multipart/"):
            return urlencode(self.fields, errors="surrogateescape").encode()
        parts = [(f'name="{name}"', _to_bytes(text)) for name, text in self.fields]
        parts += [(f'name="{name}"; filename="list.csv"', content) for name, content in self.files]
        template = b"--b0\r\nContent-Disposition: form-data; %b\r\n\r\n%b\r\n"
        return b"".join(template % (_to_bytes(head), content) for head, content in parts) + b"--b0--\r\n"

    def encode(self, host: str) -> bytes:
        body = self.encode_body()
        path = self.route.format_map({name: quote(_to_bytes(text), safe="") for name, text in self.params})
        query = "?" + urlencode(self.query, errors="surrogateescape") if self.query else ""
        headers = {
            "Host": host,
            "Origin": f"http://{host}",
            "Connection": "close",
            "Cookie": "; ".join(map("=".join, self.cookies)),
            "Content-Type": self.content_type,
            "Content-Length": str(len(body)),
            **self.headers,
        }
        lines = [f"{name}: {text}".replace("\n", "").replace("\r", "") for name, text in headers.items() if text]
        return _to_bytes("\r\n".join([f"{self.method} {path}{query} HTTP/1.1", *lines, "", ""])) + body


def _to_bytes(text: str) -> bytes:
    return text.encode(errors="surrogateescape")


def mutate_text(text: str, rng: Random, max_chars: int = SIZES[-1]) -> str:
    """Mutate a value, or one token of it. JSON is mutated from within, even if it is compressed."""
    if rng.random() < 0.7:
        with suppress(ValueError, zlib.error):
            if text.startswith(("[", "{")):
                return mutate_json(text, rng)
            content = zlib.decompress(urlsafe_b64decode(text + "==")).decode()
            return urlsafe_b64encode(zlib.compress(mutate_json(content, rng).encode())).decode().rstrip("=")
    size = rng.choice([size for size in SIZES if size <= max_chars])
    if (choice := rng.random()) < 0.6:
        new = rng.choice(NUMBERS if choice < (0.45 if text[:1].isdigit() else 0.2) else TEXTS)
    elif choice < 0.65:
        new = rng.choice(" \n,").join(f"{text[:9]}{number}" for number in range(size // 14))
    else:
        run = rng.choice((*RUNS, text + " ", text + "\n"))
        new = run * (size // len(_to_bytes(run))) + rng.choice(("", "!"))
    if (tokens := list(re.finditer(r"\w+", text))) and rng.random() < 0.5:
        token = rng.choice(tokens)
        return text[: rng.choice(token.span())] + new + text[token.end() :]
    return new


def mutate_json(text: str, rng: Random) -> str:
    """Replace, repeat or deeply nest one value of a document."""

    def list_slots(parent: Any) -> Iterator[tuple[Any, Any]]:
        for key in parent if isinstance(parent, dict) else range(len(parent)) if isinstance(parent, list) else ():
            yield parent, key
            yield from list_slots(parent[key])

    root = [json.loads(text)]
    parent, key = rng.choice(list(list_slots(root)))
    value = parent[key]
    size = rng.choice(SIZES)
    parent[key] = "<slot>"
    if rng.random() < 0.3 or not isinstance(value, (str, list, dict)):
        nested = "[" * (size // 2) + "]" * (size // 2)
        new = rng.choice((*NUMBERS[:22], "null", "true", '"x"', "[]", "{}", "[[1]]", '{"a":{}}', nested, nested))
    elif isinstance(value, str):
        new = json.dumps(mutate_text(value, rng))
    elif isinstance(value, list):
        new = json.dumps(value * (size // len(json.dumps(value))))
    else:
        new = json.dumps(value | {f"{number:04}": "1" for number in range(size // 14)})
    return json.dumps(root[0]).replace('"<slot>"', new)


def _mutate_xml(text: str, rng: Random) -> str:
    size = rng.choice((*SIZES, 4_000_000))
    changes: list[tuple[str, Callable[[str], str]]] = [
        *[(r'(?<=>)[^<]+|(?<==")[^"]*', lambda old: mutate_text(old, rng))] * 5,
        (r"<(\w+)[^<]*</\1>", lambda old: old * (size // len(old)) * rng.randrange(2)),
        (r"<\w+>", lambda old: old + "<a>" * (size // 7) + "</a>" * (size // 7)),
        (r"<\w+>", lambda old: old + rng.choice(("<a/>", "&lt;", "\n\n\n\n", "<?a?>")) * (size // 5)),
        (r"<\w+", lambda old: old + "".join(f' a{number}=""' for number in range(size // 11))),
        ("^", lambda _: f'<?xml version="1.0" encoding="{rng.choice(("utf-16", "punycode", "hex", "big5"))}"?>'),
        ("^", lambda _: "<!DOCTYPE a [" + '<!ENTITY a "&a;&a;">' * (size // 21) + "]>"),
    ]
    pattern, change = rng.choice(changes)
    match = rng.choice(list(re.finditer(pattern, text)))
    return text[: match.start()] + change(match[0]) + text[match.end() :]


def _mutate_fields(fields: Fields, rng: Random, max_chars: int) -> Fields:
    index = rng.randrange(len(fields))
    (name, text) = fields[index]
    choice = rng.random()
    count = min(rng.choice((2, 990, 9_900)), max_chars // (len(name) + len(text) + 8))
    if choice < 0.05:
        new = [(name, text)] * rng.choice((0, count))
    elif choice < 0.1:
        is_name = choice < 0.07
        new = [(f"{name}{number}", text) if is_name else (name, f"{text}{number}") for number in range(count)]
    elif choice < 0.13:
        new = [(name.rstrip("0123456789") + rng.choice(NUMBERS), text)]
    else:
        new = [(name, mutate_text(text, rng, max_chars))]
    return (*fields[:index], *new, *fields[index + 1 :])


def _mutate_file(content: bytes, rng: Random) -> bytes:
    if (choice := rng.random()) < 0.4:
        return _to_bytes(mutate_text(content.decode(errors="surrogateescape"), rng))
    prefix = rng.choice(
        (b"", b"", content, content[: len(content) // 2], b"PK\3\4", b"<table><tr>", b"<a", b"[", b"\xff\xfe")
    )
    run = rng.choice((_to_bytes(rng.choice(RUNS)), content, b"\x91", b"[],", b"<td>", b"<a "))
    data = prefix + run * (rng.choice((*SIZES, 2_000_000)) // len(run))
    return gzip.compress(data * 20, 1, mtime=0) if choice > 0.9 else data


def nest_in_mime(request: HttpInput, subtype: str, depth: int, lines: int) -> HttpInput:
    """Wrap the body, after some empty lines, in nested MIME parts."""
    part = f"--b%d\r\nContent-Type: multipart/{subtype}; boundary=b%d\r\n\r\n".encode()
    body = b"".join(part % (level, level + 1) for level in range(depth)) + b"\n" * lines + request.encode_body()
    return replace(request, content_type=f"multipart/{subtype}; boundary=b0", body=body)


def _mutate_encoding(request: HttpInput, rng: Random) -> HttpInput:
    body = request.encode_body()
    multipart = replace(request, content_type=MULTIPART)
    size = rng.choice(SIZES)
    match rng.randrange(7):
        case 0:
            return nest_in_mime(request, rng.choice(("form-data", "related")), rng.choice((0, 1, 50, 2_000)), size)
        case 1:
            charset = rng.choice(("punycode", "utf-7", "utf-16", "hex", "x", "latin-1"))
            return replace(
                request, content_type=f"{request.content_type}; charset={charset}", body=body + b"-" + b"a" * size
            )
        case 2:
            return replace(request, body=body[: rng.randrange(len(body) + 1)] + rng.choice((b"", b"\xff")))
        case 3:
            chunks = b"".join(b"1\r\n%c\r\n" % byte for byte in body.ljust(size // 6)) + b"0\r\n\r\n"
            return replace(request, body=chunks, headers={"Transfer-Encoding": "chunked", "Content-Length": ""})
        case 4:
            return replace(multipart, fields=(*request.fields, *[("a", "")] * (size // 60)))
        case 5:
            line = rng.choice(
                (
                    "Content-Type: text/plain; charset=utf-8",
                    "Content-Transfer-Encoding: base64",
                    "Content-Length: 1",
                    'Content-Disposition: form-data; name="file"; filename="a.csv"',
                )
            )
            header = _to_bytes(f"--b0\r\n{mutate_text(line, rng)}\r\n")
            return replace(multipart, body=multipart.encode_body().replace(b"--b0\r\n", header, 3))
    return replace(multipart, fields=request.fields[:-1], files=tuple((name, b"1") for name, _ in request.fields[-1:]))


def mutate(request: HttpInput, rng: Random) -> HttpInput:
    """Return a valid request with one part mutated."""
    weights = {
        "header": 1,
        "params": 2 * len(request.params),
        "query": 6 * bool(request.query),
        "cookies": bool(request.cookies) * (3 if request.route.startswith("/cart") else 0.5),
        "fields": 10 * bool(request.fields),
        "files": 8 * bool(request.files),
        "document": 15 * (request.content_type in (JSON, XML)),
        "encoding": 2 * (request.method == "POST"),
    }
    match rng.choices(list(weights), list(weights.values()))[0]:
        case "header":
            name = rng.choice(HEADERS)
            text = request.content_type if name == "Content-Type" else rng.choice(("de;q=1", "Bearer a", "a:1"))
            return replace(request, headers={name: mutate_text(text, rng, 7_000)})
        case "params":
            name, text = rng.choice(request.params)
            return replace(request, params=(*request.params, (name, mutate_text(text, rng, 7_000))))
        case "query":
            return replace(request, query=_mutate_fields(request.query, rng, 7_000))
        case "cookies":
            return replace(request, cookies=_mutate_fields(request.cookies, rng, 7_000))
        case "fields":
            return replace(request, fields=_mutate_fields(request.fields, rng, SIZES[-1]))
        case "files":
            return replace(request, files=tuple((name, _mutate_file(data, rng)) for name, data in request.files))
        case "document":
            change = mutate_json if request.content_type == JSON else _mutate_xml
            return replace(request, body=_to_bytes(change(request.encode_body().decode(), rng)))
    return _mutate_encoding(request, rng)


def sweep(request: HttpInput) -> Iterator[HttpInput]:
    """Yield the mutations that even the shortest run tries: MIME around each body, and `TEXTS` in each address."""
    if request.method == "POST":
        yield from (nest_in_mime(request, subtype, 50, 50_000) for subtype in ("form-data", "related"))
    for name, address in request.fields:
        if "@" in address:
            for text in filter(str.isprintable, TEXTS[:18]):
                fields = dict(request.fields) | {name: text + address[address.index("@") :]}
                yield replace(request, fields=tuple(fields.items()))
