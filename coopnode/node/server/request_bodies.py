"""Forms and multipart bodies, read within limits on their size, their number of parts and their encoding.

Handlers use this module instead of aiohttp's `post` and `multipart` methods. Those read any number of lines before the
first part, decode with any Python codec that the client names, and report malformed input as internal errors.
"""

from __future__ import annotations

import asyncio
import warnings
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack, contextmanager
from tempfile import SpooledTemporaryFile
from typing import cast
from urllib.parse import parse_qs

from aiohttp import BodyPartReader, MultipartReader, StreamReader, web
from aiohttp.http import HttpProcessingError

from coopnode.common.errors import InvalidInputError, NodeError

MAX_BODY_BYTES = 256 * 1024
MAX_FORM_FIELDS = 10_000
"""Carts and orders have up to 1,000 lines, each with several fields."""
MAX_PARTS = 32
"""In a stranger's multipart body. A part costs a hundred times as much to parse as a URL-encoded field."""
MAX_PART_HEADER_LINES = 24
MAX_PART_HEADER_BYTES = 1_024

# With `Transfer-Encoding: chunked`, a chunk of one byte costs as much as a large one.
MAX_SMALL_CHUNKS = 2_000
_SMALL_CHUNK_BYTES = 256

FORM_CHARSETS = frozenset({"utf-8", "utf8", "us-ascii", "iso-8859-1", "iso-8859-15", "windows-1252"})
"""Some other codecs, such as Punycode, take quadratic time or produce lone surrogates."""
_CHUNK_BYTES = 128 * 1024
_FIRST_CHUNK_BYTES = 4 * 1024
"""Most parts are short, and the multipart reader copies two chunks back when it finds the end of one."""
_MAX_INLINE_BYTES = 8 * 1024
"""Larger forms are parsed in a thread."""

warnings.filterwarnings("ignore", category=RuntimeWarning, module="aiohttp.multipart")  # they quote the client's input


class PostedForm:
    """A form's text fields and uploads by name, each in the order sent. Uploads are closed when the request ends."""

    def __init__(self) -> None:
        self.texts: dict[str, list[str]] = {}
        self.files: dict[str, list[web.FileField]] = {}

    def get_text(self, name: str) -> str:
        """Return a field's first value, or ""."""
        return self.texts.get(name, [""])[0]

    def get_file(self, name: str) -> web.FileField | None:
        """Return a field's first upload, or None."""
        return next(iter(self.files.get(name, ())), None)

    def to_dict(self) -> dict[str, str]:
        """Return the last value of each text field."""
        return {name: values[-1] for name, values in self.texts.items()}


FORM_CHECK_KEY: web.RequestKey[Callable[[PostedForm], Awaitable[None]]] = web.RequestKey("form_check")
"""Lets middleware see a form before the handler does."""
_FORM_KEY = web.RequestKey("form", PostedForm)
_UPLOADS_KEY = web.RequestKey("uploads", ExitStack)


class _BodyStream:
    """The methods of `StreamReader` that the multipart reader uses, with limits on bytes, HTTP chunks and lines."""

    def __init__(self, request: web.Request, max_bytes: int) -> None:
        self._source = request.content
        self._max_bytes = max_bytes
        self._buffer = bytearray()
        self._size_bytes = self._chunk_count = self.line_count = 0

    async def read(self, size: int) -> bytes:
        await self._fill(size)
        data = bytes(self._buffer[:size])
        del self._buffer[:size]
        return data

    async def readline(self, **_options: object) -> bytes:
        await self._fill(MAX_PART_HEADER_BYTES)
        line, end, _ = self._buffer[:MAX_PART_HEADER_BYTES].partition(b"\n")
        self.line_count += 1
        if self.line_count > MAX_PART_HEADER_LINES or len(line) == MAX_PART_HEADER_BYTES:
            raise ValueError("too many or too long lines before a part")
        return await self.read(len(line) + len(end))

    def unread_data(self, data: bytes) -> None:
        self._buffer[:0] = data

    def at_eof(self) -> bool:
        return not self._buffer and self._source.at_eof()

    async def _fill(self, size: int) -> None:
        while len(self._buffer) < size and not self._source.at_eof():
            data, is_chunk_end = await self._source.readchunk()
            self._buffer += data
            self._size_bytes = self._size_bytes + len(data)
            self._chunk_count = self._chunk_count + is_chunk_end
            _check_size(self._size_bytes, self._max_bytes)
            if self._chunk_count > MAX_SMALL_CHUNKS + self._size_bytes // _SMALL_CHUNK_BYTES:
                raise ValueError("too many HTTP chunks")


class MultipartBody:
    """Streams a multipart body (RFC 2046) without nested parts. Raises NodeError if it is malformed or too large."""

    def __init__(self, request: web.Request, max_bytes: int, max_parts: int = MAX_PARTS) -> None:
        self._stream = _BodyStream(request, max_bytes)
        self._remaining_parts = max_parts
        self._part: BodyPartReader | None = None
        self._chunk_bytes = _FIRST_CHUNK_BYTES
        with _reject_malformed_body():
            self._reader = MultipartReader(request.headers, cast("StreamReader", self._stream))

    async def next_part(self) -> BodyPartReader | None:
        """Skip to the next part and return it for its name and headers, or None at the end."""
        while await self.read_chunk():
            pass
        await asyncio.sleep(0)  # reading buffered data never yields
        self._stream.line_count = 0
        self._remaining_parts = self._remaining_parts - 1
        with _reject_malformed_body():
            part = await self._reader.next()
            if isinstance(part, MultipartReader) or (part is not None and self._remaining_parts < 0):
                raise ValueError("nested or too many parts")
            if part is not None:
                _ = part.name, part.filename  # parsed on first use, which can fail
        self._part = part
        self._chunk_bytes = _FIRST_CHUNK_BYTES
        return part

    async def read_chunk(self) -> bytes:
        """Return more of the current part's content, or b"" at its end."""
        if self._part is None:
            return b""
        with _reject_malformed_body():
            chunk = await self._part.read_chunk(self._chunk_bytes)
        self._chunk_bytes = min(2 * self._chunk_bytes, _CHUNK_BYTES)
        return chunk

    async def read_part(self, max_bytes: int) -> bytes:
        """Return the rest of the current part's content."""
        content = bytearray()
        while chunk := await self.read_chunk():
            content += chunk
            _check_size(len(content), max_bytes)
        return bytes(content)


async def read_body(request: web.Request, max_bytes: int = MAX_BODY_BYTES) -> bytes:
    """Return a request's body, once. Raises NodeError if it is too large or cut off."""
    with _reject_malformed_body():
        return await _BodyStream(request, max_bytes).read(max_bytes + 1)


async def read_posted_form(
    request: web.Request, max_bytes: int = MAX_BODY_BYTES, *, is_staff: bool = False
) -> PostedForm:
    """Return the form in a request's body, which is empty if there is none. Later calls return the same form.

    *max_bytes* makes room for uploads. Only *is_staff* extends it to text, and allows more than `MAX_PARTS` parts.
    Raises NodeError if the form is malformed or too large.
    """
    if _FORM_KEY not in request:
        form = PostedForm()
        max_text_bytes = max_bytes if is_staff else MAX_BODY_BYTES
        with _reject_malformed_body():
            if request.content_type == "multipart/form-data":
                body = MultipartBody(request, max_bytes, MAX_FORM_FIELDS if is_staff else MAX_PARTS)
                form = await _read_parts(body, max_text_bytes, request.setdefault(_UPLOADS_KEY, ExitStack()))
            elif request.content_type == "application/x-www-form-urlencoded":
                data = await read_body(request, max_text_bytes)
                charset = request.charset or "utf-8"
                form = (
                    await asyncio.to_thread(parse_form, data, charset)
                    if len(data) > _MAX_INLINE_BYTES
                    else parse_form(data, charset)
                )
        request[_FORM_KEY] = form
        await check_resubmission(request, form)
    return request[_FORM_KEY]


async def check_resubmission(request: web.Request, form: PostedForm) -> None:
    """End the request with the earlier response if it repeats a form. Only a handler that streams must call this."""
    if check := request.get(FORM_CHECK_KEY):
        await check(form)


def parse_form(data: bytes, charset: str = "utf-8") -> PostedForm:
    """Parse a URL-encoded form. Raises ValueError for too many fields or a wrong encoding."""
    if charset.lower() not in FORM_CHARSETS:
        raise ValueError("unsupported charset")
    form = PostedForm()
    text = data.rstrip().decode(charset)
    form.texts = parse_qs(text, keep_blank_values=True, encoding=charset, max_num_fields=MAX_FORM_FIELDS)
    return form


def close_uploads(request: web.Request) -> None:
    """Delete the temporary files of a request's form."""
    if (uploads := request.get(_UPLOADS_KEY)) is not None:
        uploads.close()


async def _read_parts(body: MultipartBody, max_text_bytes: int, uploads: ExitStack) -> PostedForm:
    form = PostedForm()
    text_bytes = 0
    while (part := await body.next_part()) is not None:
        name, filename = (text.encode(errors="replace").decode() for text in (part.name or "", part.filename or ""))
        if filename:
            file = uploads.enter_context(SpooledTemporaryFile(_CHUNK_BYTES))  # noqa: SIM115
            while chunk := await body.read_chunk():
                await asyncio.to_thread(file.write, chunk)
            file.seek(0)
            form.files.setdefault(name, []).append(web.FileField(name, filename, file, "", part.headers))
        elif part.filename is None:  # an empty name stands for a file input that was left empty
            content = await body.read_part(max_text_bytes)
            _check_size(text_bytes := text_bytes + len(content), max_text_bytes)
            form.texts.setdefault(name, []).append(content.decode())
    return form


def _check_size(size_bytes: int, max_bytes: int) -> None:
    if size_bytes > max_bytes:
        raise NodeError(
            "The request body must not exceed {limit} bytes.", limit=max_bytes, status=413, code="too_large"
        )


@contextmanager
def _reject_malformed_body() -> Iterator[None]:
    """Convert the many ways in which aiohttp reports a malformed body."""
    try:
        yield
    except (AssertionError, LookupError, RuntimeError, RuntimeWarning, ValueError, HttpProcessingError) as error:
        raise InvalidInputError(
            "The request is incomplete, malformed or has too many fields. Go back and send it again."
        ) from error
