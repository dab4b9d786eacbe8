"""News of orders: to the owner, and by e-mail, once each, with nothing in it that a stranger should not read."""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from typing import Any

import pytest
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, Session

from coopnode import config as configs
from coopnode.config import Config
from coopnode.errors import NodeError
from coopnode.server import reminding
from coopnode.server.couriers import Server
from coopnode.store.notices import Hears
from coopnode.trade import sending
from coopnode.trade.buying import Agreed
from coopnode.trade.sending import Share
from tests.node.server.coops import Running, until
from tests.node.server.test_decisions import serving
from tests.node.server.test_reminding import Inbox, inbox
from tests.node.trade import markets
from tests.node.trade.markets import Market

__all__ = ["inbox"]
PASSWORD = "seven brown loaves"


@dataclass
class PostOffice:
    """A mail server on this machine: what came, and what to answer."""

    port: int = 0
    answers: list[str] = field(default_factory=list)
    came: list[EmailMessage] = field(default_factory=list)
    has_post: asyncio.Event = field(default_factory=asyncio.Event)
    logins: list[bytes] = field(default_factory=list)

    async def handle_RCPT(self, _: Any, __: Any, envelope: Envelope, address: str, options: list[str]) -> str:  # noqa: N802
        answer = self.answers.pop(0) if self.answers else "250 OK"
        if answer.startswith("250"):
            envelope.rcpt_tos.append(address)
        return answer

    async def handle_DATA(self, _: Any, __: Any, envelope: Envelope) -> str:  # noqa: N802
        assert isinstance(envelope.content, bytes)
        self.came.append(message_from_bytes(envelope.content, policy=policy.default))
        self.has_post.set()
        return "250 OK"

    def check(self, _: SMTP, __: Session, ___: Envelope, mechanism: str, login: Any) -> AuthResult:
        self.logins.append(login.password)
        return AuthResult(success=True)


@pytest.fixture
async def office() -> AsyncIterator[PostOffice]:
    made = PostOffice()
    loop = asyncio.get_running_loop()
    server = await loop.create_server(
        lambda: SMTP(made, authenticator=made.check, auth_require_tls=False, loop=loop), "127.0.0.1", 0
    )
    made.port = server.sockets[0].getsockname()[1]
    yield made
    server.close()
    await server.wait_closed()


@pytest.fixture
def market(tmp_path: Path) -> Iterator[Market]:
    made = markets.opened(tmp_path)
    yield made
    made.net.close()


def sets(market: Market, name: str, **settings: Any) -> None:
    core = market.net[name].core
    core.config = replace(core.config, **settings)


def mail_settings(office: PostOffice) -> dict[str, Any]:
    server = f"127.0.0.1:{office.port}"
    return {"smtp_server": server, "smtp_user": "anna", "smtp_password": PASSWORD, "email": "anna@mill.example"}


@asynccontextmanager
async def telling(market: Market, name: str = "anna") -> AsyncIterator[Running]:
    async with serving(market.net, name) as node:
        task = asyncio.create_task(reminding.keep_reminding(node.node, look_seconds=0.01))
        try:
            yield node
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task


async def a_while(node: Running) -> None:
    for _ in range(5):
        await node.node.read(lambda _: None)
        await asyncio.sleep(0.02)


async def test_the_owner_hears_of_an_order_once_in_each_way(market: Market, inbox: Inbox, office: PostOffice) -> None:
    sets(market, "anna", webhook_url=inbox.url, **mail_settings(office))
    order = market.buy()
    async with telling(market) as node:
        await until(lambda: len(inbox.came) == len(office.came) == 1)
        await a_while(node)
    assert len(inbox.came) == len(office.came) == 1
    body, written = inbox.came[0][0], office.came[0]
    assert (body["kind"], body["step"], body["order"], body["number"]) == ("order", "order", order, "2027-00001")
    assert (written["Subject"], written["To"]) == ("You have a new order: 2027-00001.", "anna@mill.example")
    assert f"/own/orders/{order}" in written.get_content()
    assert office.logins == [PASSWORD.encode()]
    for text in (str(body), written.as_string()):
        assert not [word for word in ("Clara", "Muster", "Flour", "Mill Lane", "bert") if word in text]


@pytest.mark.parametrize("turns", range(6))
async def test_a_node_can_stop_just_as_the_mail_server_answers(market: Market, office: PostOffice, turns: int) -> None:
    sets(market, "anna", **mail_settings(office))
    market.buy()
    async with serving(market.net, "anna") as node:
        task = asyncio.create_task(reminding.keep_reminding(node.node, look_seconds=0.01))
        await office.has_post.wait()
        for _ in range(turns):
            await asyncio.sleep(0)
        task.cancel()
        await until(task.done)
    assert task.cancelled()


async def test_an_e_mail_that_is_not_taken_comes_again_as_the_same(
    market: Market, office: PostOffice, caplog: pytest.LogCaptureFixture
) -> None:
    office.answers = ["451 later", "250 OK"]
    sets(market, "anna", **mail_settings(office))
    market.buy()
    with caplog.at_level(logging.DEBUG):
        async with telling(market) as node:
            await until(lambda: not office.answers[1:])
            await a_while(node)
            assert not office.came
            market.net.clock.tick(minutes=1.1)
            await until(lambda: len(office.came) == 1)
    ours = " ".join(one.getMessage() for one in caplog.records if one.name.startswith("coopnode"))
    assert "451" in ours
    assert PASSWORD not in ours
    assert "mill.example" not in ours


async def test_a_reader_whom_the_server_never_takes_is_given_up(market: Market, office: PostOffice) -> None:
    office.answers = ["550 nobody"]
    sets(market, "anna", **mail_settings(office))
    market.buy()
    async with telling(market) as node:
        await until(lambda: not office.answers)
        await a_while(node)
        market.net.clock.tick(minutes=120)
        await a_while(node)
    assert not office.came


async def test_no_password_goes_to_a_strange_server_in_the_clear(
    market: Market, office: PostOffice, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The twin is the first test: a server in the own house need not have TLS."""
    monkeypatch.setattr(Server, "is_near", False)
    sets(market, "anna", **mail_settings(office))
    market.buy()
    async with telling(market) as node:
        await a_while(node)
    assert not office.logins
    assert not office.came


async def test_an_owner_can_try_out_its_settings(market: Market, inbox: Inbox, office: PostOffice) -> None:
    inbox.statuses = [204, 500]
    sets(market, "anna", webhook_url=inbox.url, **mail_settings(office))
    async with serving(market.net) as node:
        assert await reminding.try_out(node.node) == [{"way": "posted", "why": ""}, {"way": "mailed", "why": ""}]
        sets(market, "anna", smtp_server="127.0.0.1:1")
        hook, mail = await reminding.try_out(node.node)
    assert "status 500" in hook["why"]
    assert "has not taken an e-mail: SMTPConnectError" in mail["why"]
    assert office.came[0]["Subject"] == "anna: this is how you hear of votes and orders."


async def test_a_guest_gets_its_news_with_its_link_in_its_language(market: Market, office: PostOffice) -> None:
    sets(market, "bert", **mail_settings(office))
    share = Share(market.net["anna"].member_id, (("salt", 1),), Agreed(10_000, "EUR"))
    person, where = {"name": "Dora", "email": "dora@example.org"}, {"language": "de-CH"}
    market.post.do("bert", sending.send, link="28-signs", shares=[share], person=person, where=where)
    assert market.lists("bert", side="buyer")["total"] == 0, "what guests buy is their own matter"
    async with telling(market, "bert") as node:
        await until(lambda: len(office.came) == 1)
        await a_while(node)
        (question,) = office.came
        assert "28-signs" not in question.get_content(), "a stranger may read it"
        (place,) = re.findall(rf"{node.url}(/order/news/\S+)", question.get_content())
        assert (await node.get(place)).status == 200
        await a_while(node)
        assert len(office.came) == 1, "programs that open links say nothing"
        assert (await node.ask("POST", f"{place[:-4]}AAA=")).status == 404
        assert (await node.ask("POST", place)).headers["Location"] == "/order/28-signs"
        market.says("anna", market.lists("anna")["orders"][0]["thread"], "say", text="Hello")
        await until(lambda: len(office.came) == 2)
        url = node.url
    written = office.came[1]
    assert written["To"] == "dora@example.org"
    assert f"{url}/order/28-signs" in written.get_content()
    assert "Bestellung" in written["Subject"]


def test_an_address_is_asked_a_few_times_a_day_whoever_types_it(market: Market, office: PostOffice) -> None:
    sets(market, "bert", **mail_settings(office))
    share = Share(market.net["anna"].member_id, (("salt", 1),), None)

    def order(number: int, email: str) -> Hears:
        link = f"{number}"
        market.net.clock.tick()
        market.post.do("bert", sending.send, link=link, shares=[share], person={"email": email}, where={})
        core = market.net["bert"].core
        return core.store.read(lambda tables: tables.notices.hears(sending.hashed(link)))

    asked = [order(number, email) for number, email in enumerate(["a@b.example", "A+x@b.example", "a@b.example"])]
    assert asked == [Hears.ASKED] * 3
    assert order(3, "a+y@b.example") is Hears.NOT
    assert order(4, "c@b.example") is Hears.ASKED
    assert order(5, "a@b.example, c@b.example") is Hears.NOT
    market.net.clock.tick(minutes=24 * 60 + 1)
    assert order(6, "a@b.example") is Hears.ASKED


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"email": "nobody"}, "must be an address"),
        ({"smtp_server": "mail.example"}, "needs your address"),
        ({"language": "xx"}, "must be one of en, de, fr"),
    ],
)
def test_settings_that_cannot_be_used_are_named(tmp_path: Path, settings: dict[str, Any], said: str) -> None:
    path = tmp_path / "config.toml"
    configs.save(path, Config(**settings))
    with pytest.raises(NodeError, match=said):
        configs.load(path)


def test_no_message_quotes_a_password(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_text("smtp_password = 12345678\n", "utf-8")
    with pytest.raises(NodeError) as error:
        configs.load(path)
    assert "12345678" not in str(error.value)
    assert PASSWORD not in repr(Config(smtp_password=PASSWORD))
