"""Make a form that is submitted twice act once, after a double click, a reload or a browser's retry.

Each rendering of a page puts a random ID into its forms. A submission that equals the latest one with that ID gets the
same response without running the handler. This is kept in memory; orders and payments also have durable guards.
"""

from __future__ import annotations

import asyncio
import hashlib
import re
from collections import OrderedDict
from collections.abc import Awaitable
from dataclasses import dataclass, field

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler, Middleware

from coopnode.common.environment import Environment
from coopnode.node.server.request_bodies import FORM_CHECK_KEY, PostedForm

ID_FIELD = "page_id"
MAX_SUBMISSIONS = 200
MAX_PAGE_BYTES = 64_000
REDIRECT_TTL_MS = 3_600_000
PAGE_TTL_MS = 10_000
"""For a response with a body or a cookie, which may be secret or go out of date."""
_LOCAL_FORM = re.compile(r'<form(?=[^>]* method="post")(?![^>]* action="[^/])[^>]*>')


@dataclass(slots=True)
class _Submission:
    digest: bytes = b""
    expires_at_ms: int = 0
    finished: asyncio.Event = field(default_factory=asyncio.Event)
    response: web.Response | None = None

    def keep(self, response: web.StreamResponse, now_ms: int) -> None:
        if not self.digest:
            return
        if (
            isinstance(response, web.Response)
            and response.status < 400
            and (response.content_length or 0) <= MAX_PAGE_BYTES
        ):
            self.response = _copy_response(response)

            self.expires_at_ms = now_ms + (
                PAGE_TTL_MS if response.status < 300 or response.cookies else REDIRECT_TTL_MS
            )


class _RepeatedError(Exception):
    """Ends a handler that has just read a repeated form. Its argument is the earlier response."""


def mark_forms(page: web.Response, page_id: str) -> None:
    """Add an ID to each of a page's forms that posts to this site."""
    page.text = _LOCAL_FORM.sub(rf'\g<0><input type="hidden" name="{ID_FIELD}" value="{page_id}">', page.text or "")


def create_middleware(env: Environment) -> Middleware:
    """Return the middleware. It acts when a handler reads its form, since only the handler knows the size limit."""
    latest: OrderedDict[bytes, _Submission] = OrderedDict()

    @web.middleware
    def answer_repeated_form(request: web.Request, handler: Handler) -> Awaitable[web.StreamResponse]:
        return handle_post(request, handler) if request.method == "POST" else handler(request)

    async def handle_post(request: web.Request, handler: Handler) -> web.StreamResponse:
        submission = _Submission()

        async def check(form: PostedForm) -> None:
            if page_id := form.texts.pop(ID_FIELD, None):
                files = [(name, upload.filename) for name, uploads in form.files.items() for upload in uploads]
                submission.digest = _hash(request.path_qs, request.headers.get(hdrs.COOKIE), form.texts, files)
                key = _hash(page_id)
                if (earlier := latest.get(key)) and earlier.digest == submission.digest:
                    await earlier.finished.wait()
                    if earlier.response is not None and env.monotonic_ms() < earlier.expires_at_ms:
                        raise _RepeatedError(earlier.response)
                latest[key] = submission
                if len(latest) > MAX_SUBMISSIONS:
                    latest.popitem(last=False)

        request[FORM_CHECK_KEY] = check
        try:
            submission.keep(response := await handler(request), env.monotonic_ms())
        except _RepeatedError as error:
            return _copy_response(error.args[0])
        finally:
            submission.finished.set()
        return response

    return answer_repeated_form


def _hash(*values: object) -> bytes:
    return hashlib.sha256(ascii(values).encode()).digest()


def _copy_response(response: web.Response) -> web.Response:
    copy = web.Response(status=response.status, body=response.body, headers=response.headers.copy())
    copy.cookies.update({name: cookie.copy() for name, cookie in response.cookies.items()})
    return copy
