"""What a connector says and hears, without a socket: so that a shop can be played in a test, word for word.

A connector is a generator. It yields an `Ask` and is sent the `Answer`, yields a `Pause` to let time pass, and yields
`Found` when it has read articles; what it returns marks up to where it has read (`since`). `patiently` goes around it
and asks again where a shop is busy or does not answer. Who does what they say is `calling`.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Generator, Mapping
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from pathlib import Path
from typing import Any, TypeAlias

from coopnode.connectors import Outcome
from coopnode.errors import NodeError
from coopnode.feeds.run import trouble

log = logging.getLogger(__name__)
TRIES = 6
FIRST_WAIT_S = 2.0
LONGEST_WAIT_S = 300.0
"""A shop that wants us to wait for longer is asked again with the next run."""
NO_ANSWER = 0
"""Status of an answer that has not come: no connection, or none in time."""
_AGAIN = frozenset({NO_ANSWER, 408, 425, 429, 500, 502, 503, 504})

_REFUSALS = {
    NO_ANSWER: trouble("The other side does not answer: is it on, and its address right?"),
    401: trouble("The other side does not accept the credentials: enter them again."),
    403: trouble("The credentials do not allow this: give them the right to read products and stock."),
    404: trouble("There is nothing at this address: check it."),
    429: trouble("The other side is asked too much: ask it less often."),
}
_UNEXPECTED = trouble("The other side has answered in a form that is not known here: was it changed or upgraded?")


class ShopError(NodeError):
    """The other side cannot or will not do it; the sentence says what the owner can do."""


class Away(ShopError):
    """The other side does not answer, or has no time: later it may."""


class ReadAll(Exception):
    """What has changed cannot be told from the rest: everything must be read. Raised by connectors."""


@dataclass(frozen=True, slots=True)
class Ask:
    """One request. *secrets* are headers that no other host ever gets to see; *into* keeps a long answer in a file."""

    url: str
    method: str = "GET"
    headers: Mapping[str, str] = field(default_factory=dict)
    secrets: Mapping[str, str] = field(default_factory=dict, repr=False)
    secret_query: str = field(default="", repr=False)
    """The same, behind the question mark of the address."""
    signs_with: str = field(default="", repr=False)
    """The same, never sent: "key:secret", with which each call is signed."""
    body: bytes | None = field(default=None, repr=False)
    into: Path | None = None
    may_fail: bool = False
    """Give the connector the answer whatever it is: it can do without."""
    once: bool = False
    """Never ask again: it may have been done although nobody has said so."""


@dataclass(frozen=True, slots=True)
class Answer:
    """What came back; names of headers in small letters."""

    status: int
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""

    def json(self) -> Any:
        """Read the body. Raises ShopError where it is something else, such as a page that asks for a login."""
        try:
            return json.loads(self.body)
        except (ValueError, RecursionError) as error:
            raise ShopError("The shop has answered with something else than data: check its address.") from error


@dataclass(frozen=True, slots=True)
class Pause:
    """Let so much time pass."""

    seconds: float


@dataclass(frozen=True, slots=True)
class Found:
    """What a connector has to say on its way."""

    outcomes: Mapping[str, Outcome] = field(default_factory=dict)
    """Products that have been read, by the ids that the other side gives them; that of a variant begins with its
    product's: "12/34"."""
    is_whole: bool = True
    """False where something may have been passed over because the shop has changed meanwhile."""
    remark: str = ""
    """What the owner should find in the log."""


Said: TypeAlias = Ask | Pause | Found
Conversation: TypeAlias = Generator[Said, Answer | None, str]


def patiently(conversation: Conversation, now_ms: int = 0) -> Conversation:
    """Go through a conversation; where an answer is missing or says "later", wait and ask again. Raises ShopError."""
    answer: Answer | None = None
    while True:
        try:
            said = conversation.send(answer)
        except StopIteration as ended:
            return str(ended.value or "")
        except (LookupError, TypeError, ValueError, AttributeError, ArithmeticError) as error:
            # Connectors take an answer as its interface describes it; what is of another shape ends here.
            log.debug("an answer of a shop could not be read", exc_info=True)
            raise ShopError(_UNEXPECTED) from error
        answer = yield said
        if not isinstance(said, Ask):
            continue
        for tried in range(1, TRIES):
            assert answer is not None
            if answer.status not in _AGAIN or said.once:
                break
            wait_s = _retry_after(answer, now_ms)
            if wait_s > LONGEST_WAIT_S:
                break
            yield Pause(max(wait_s, min(FIRST_WAIT_S * 2 ** (tried - 1), LONGEST_WAIT_S)))
            answer = yield said
        assert answer is not None
        if not said.may_fail or answer.status == NO_ANSWER:
            check(answer)


def check(answer: Answer) -> None:
    """Raise ShopError where an answer is no good, with what the owner can do."""
    if answer.status < HTTPStatus.BAD_REQUEST and answer.status != NO_ANSWER:
        return
    kind = Away if answer.status in _AGAIN else ShopError
    if answer.status in _REFUSALS:
        raise kind(_REFUSALS[answer.status])
    raise kind(trouble(f"The other side has refused with status {answer.status}: look into its own log, or try later."))


def _retry_after(answer: Answer, now_ms: int) -> float:
    """Read how long to wait: seconds, or a date (RFC 9110, 10.2.3)."""
    said = answer.headers.get("retry-after", "").strip()
    if not said:
        return 0
    try:
        return max(0.0, float(said))
    except ValueError:
        pass
    try:
        return max(0.0, parsedate_to_datetime(said).timestamp() - now_ms / 1000) if now_ms else 0
    except ValueError:
        return 0
