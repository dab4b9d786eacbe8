"""Members' business is for members: crawls of all pages, the API and the peer endpoints by outsiders.

Routes come from the routers, so a new one is crawled without a change here. Every crawl has a control in which a member
finds what the outsider must not.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import product
from typing import Any, get_args

import pytest
from aiohttp import hdrs, web
from msgspec.structs import replace

from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.governance.procedure.rpc_schemas import AmendProposal, GiveProxy
from coopnode.node.governance.rpc_schemas import CastBallot, CommentOnProposal, ConcludeProposal, GetProposal
from coopnode.node.p2p import join, peer_client
from coopnode.node.p2p.dialer_proof import AUTH_SCHEME, identify_dialer
from coopnode.node.p2p.peer_client import AnyListener, PeerClient, TunnelTarget
from coopnode.node.server.api import endpoints
from coopnode.node.server.app import TUNNEL_APP_KEY, create_runner
from coopnode.node.state.context import NodeContext
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.blocks import decode_certificate
from coopnode.protocol.governance.invitation import format_invitation, parse_invitation
from coopnode.protocol.p2p import messages, tunnel
from tests.shop.site.crawling import find_secrets, serve_unlimited
from tests.support.admin_session import log_in_admin
from tests.support.api_requests import assert_problem, post_application
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.network import connect_peer, wait_until
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.voting import advance_time, cast_ballots, get_coop_state, get_sent_statements, open_poll, run_poll
from tests.support.web_harness import RunningNode

LONG_MS = 3_600_000
PUBLIC_STATEMENT_KINDS = {statements.FINAL, statements.RECONVENE, statements.CONTACT}
NAMING_FIELDS = {"ballots", "voted", "represented", "absent", "absent_since_ms", "comments", "seconders"}
"""Fields of the API that say who did what."""


@dataclass
class PlantedCoop:
    """A co-op with a marker in every members-only text. Emil has left, Dora was expelled, Carl is suspended."""

    net: InMemoryCoop
    polls: dict[str, str] = field(default_factory=dict)
    markers: list[str] = field(default_factory=list)
    secrets_before_removal: set[bytes] = field(default_factory=set)
    """What the former members may have seen while they were members."""

    def mark(self, name: str) -> str:
        self.markers.append(f"marker{len(self.markers):02}{name}")
        return self.markers[-1]

    def propose(self, name: str, effect: dict[str, Any], choices: dict[str, Any], **fields: Any) -> str:
        """Open a poll, comment on it and vote with reasons. The wording has markers unless `fields` has a title."""
        if "title" not in fields:
            fields |= {"title": self.mark("title"), "text": self.mark("accusation")}
        poll = self.polls[name] = open_poll(self.net, effect=effect, **fields)
        self.net.run_operation("bert", rpc(CommentOnProposal), proposal=poll, text=self.mark("comment"))
        for voter, choice in choices.items():
            self.net.run_operation(voter, rpc(CastBallot), proposal=poll, choice=choice, reason=self.mark("reason"))
        return poll

    def list_secrets(self) -> set[bytes]:
        """Return the markers, the signatures of all members-only statements, the IDs of all ballots and the salts."""
        sent = get_sent_statements(self.net, *statements.STATEMENT_SCHEMAS.keys() - PUBLIC_STATEMENT_KINDS)
        return {
            *(marker.encode() for marker in self.markers),
            *(statement.signed.signature for statement in sent),
            *(statement.statement_id for statement in sent if statement.kind == statements.BALLOT),
            *filter(None, [get_coop_state(self.net).proxy_salt]),
        }

    def get_id(self, name: str) -> str:
        return self.net[name].member_id.hex()


def run_secret_election(coop: PlantedCoop) -> None:
    effect = {"kind": "elect", "office": "board", "term_ms": LONG_MS, "candidates": [coop.get_id("bert")]}
    poll = coop.propose("secret", effect, {}, method="approval", secret=True)
    cast_ballots(coop.net, poll, anna="bert", bert="bert", carl="no", dora="bert", emil="bert")
    advance_time(coop.net)
    assert coop.net.run_operation("anna", rpc(GetProposal), proposal=poll)["secrecy"]["step"] == "done"


@pytest.fixture
def planted(net: InMemoryCoop, request: pytest.FixtureRequest) -> PlantedCoop:
    net.create_coop("anna", "bert", "carl", "dora", "emil")
    coop = PlantedCoop(net)
    for name in net.members:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    if getattr(request, "param", "") == "secret poll":  # Only on request, because making its key is slow.
        run_secret_election(coop)
    net.run_operation("emil", rpc(LeaveCoop), reason=coop.mark("leaving"))
    advance_time(net, 2)
    net.offline.add("emil")
    coop.propose("expulsion", {"kind": "expel", "member": coop.get_id("dora")}, {"anna": "yes", "bert": "yes"})
    advance_time(net)
    net.offline.add("dora")
    coop.secrets_before_removal = coop.list_secrets()

    van = coop.propose("van", {"kind": "resolve"}, {"anna": "yes", "bert": "yes"}, title="Share a van")
    suspension = {"kind": "suspend", "member": coop.get_id("carl"), "for_ms": LONG_MS}
    coop.propose("suspension", suspension, {"anna": "yes", "bert": "yes"})
    advance_time(net)
    net.run_operation("anna", rpc(ConcludeProposal), proposal=van, text=coop.mark("outcome"))
    coop.propose("open", {"kind": "expel", "member": coop.get_id("carl")}, {"bert": "no"}, window_ms=LONG_MS)
    amended = coop.propose("amended", suspension, {}, opens="1h")
    for name in ("anna", "bert"):  # The proposer's amendment is adopted, and the other stays pending.
        net.run_operation(name, rpc(AmendProposal), proposal=amended, text=coop.mark("amendment"))
    net.run_operation("bert", rpc(GiveProxy), holder=coop.get_id("anna"), duration_ms=9 * LONG_MS)
    advance_time(net, 2)
    state = get_coop_state(net)
    assert (len(state.current), len(state.active), len(state.polls), len(state.outcomes)) == (
        3,
        2,
        2,
        len(coop.polls) - 2,
    )
    assert (len(state.proxies), state.polls[bytes.fromhex(amended)].revisions.version) == (1, 1)
    return coop


def list_paths(app: web.Application, coop: PlantedCoop) -> list[str]:
    """Return the path of every GET route, with each parameter set to everything that it could plausibly name."""
    polls = list(coop.polls.values())
    slots = [str(slot) for slot in range(get_coop_state(coop.net).slot + 1)]
    ids = [*polls, coop.get_id("bert"), coop.get_id("carl")]
    values = {"block": slots, "kind": ["member", "outcome", "poll", "policy"], "name": [*ids, "fee_bp"]}
    paths = []
    for route in app.router.routes():
        if route.method in (hdrs.METH_GET, hdrs.METH_ANY) and route.resource is not None:
            template = route.resource.canonical
            names = re.findall(r"{(\w+)}", template)
            for chosen in product(*(values.get(name, ids if name == names[0] else polls[:1]) for name in names)):
                paths.append(template.format(**dict(zip(names, chosen, strict=True))))
    return [path for path in dict.fromkeys(paths) if path != endpoints.CHANGES.path]


async def crawl(node: RunningNode, paths: Iterable[str], cookie: str = "") -> dict[str, bytes]:
    bodies = {}
    for path in paths:
        headers = {hdrs.COOKIE: cookie} if cookie else {}
        async with node.client.get(node.url + path, headers=headers, allow_redirects=False) as response:
            assert response.status not in (429, 500), path
            bodies[path] = await response.read()
    return bodies


async def read_event_stream(node: RunningNode) -> bytes:
    """Return the events that announce every block of the chain."""
    last_slot = node.node.context.require_state().slot
    data = b""
    async with node.client.get(node.url + endpoints.CHANGES.path) as response:
        for slot in range(1, last_slot + 1):
            node.node.recent_changes.record_block(slot)
        while b'"block":%d}' % last_slot not in data:
            data += await response.content.readline()
    return data


def iter_filled_fields(value: Any) -> Iterator[str]:
    for name, item in value.items() if isinstance(value, dict) else enumerate(value if isinstance(value, list) else ()):
        if item:
            yield str(name)
            yield from iter_filled_fields(item)


@pytest.mark.parametrize("planted", ["secret poll"], indirect=True)
async def test_anonymous_crawl_finds_no_named_ballot_and_no_accusation(planted: PlantedCoop) -> None:
    async with serve_unlimited(planted.net) as node:
        paths = list_paths(create_runner(node.node).app, planted)
        # The member goes first, so that anything that their visit left in a cache would be found.
        member_pages = [path for path in paths if path == "/" or path.startswith(("/votes", "/minutes"))]
        seen_by_member = await crawl(node, member_pages, (await log_in_admin(node)).cookie)
        public = await crawl(node, paths) | {"events": await read_event_stream(node)}
    texts = {marker.encode() for marker in planted.markers if not marker.endswith("leaving")}
    assert find_secrets(texts, seen_by_member).keys() == texts
    assert b"Voted: " in seen_by_member["/minutes"]
    assert b"bert gives anna a proxy" in seen_by_member["/minutes"]
    assert b'"title":"Expulsion of a member"' in public["events"]

    assert find_secrets(planted.list_secrets(), public) == {}
    assert find_secrets([b"Voted: ", b"Did not vote: ", b"Individual votes<", b"a proxy until"], public) == {}
    for path, body in public.items():
        if body.startswith(b"{") and path.startswith("/api/v1/") and path.count(".") == 0 and "export" not in path:
            assert not NAMING_FIELDS.intersection(iter_filled_fields(json.loads(body))), path
    accusation = planted.polls["open"]
    for path in (f"/votes/{accusation}", f"/api/v1/proposals/{accusation}"):
        assert not re.search(rb"bert|carl|\d no\b", public[path]), "neither the accused nor a provisional result"


async def test_public_sees_outcome_and_totals(planted: PlantedCoop) -> None:
    async with serve_member(planted.net) as node:
        votes, minutes = [parse_page(await node.get(path)).text for path in ("/votes", "/minutes")]
        page = await (await log_in_admin(node)).get(f"/votes/{planted.polls['open']}")
    assert "Share a van Passed 2 yes, 0 no" in votes
    assert "Suspension of a member Passed 2 yes, 0 no" in votes
    assert "Expulsion of a member: 2 yes, 0 no." in minutes
    assert "dora is expelled." in minutes
    assert "The public sees only the totals." in page.text
    assert (page.headers["Cache-Control"], page.headers["X-Robots-Tag"]) == ("no-store", "noindex")


async def crawl_tunnel(node: RunningNode, context: NodeContext, paths: Iterable[str]) -> dict[str, bytes]:
    target = TunnelTarget(
        PeerAddressRow(node.url, None, "contact", 0), context.require_coop().coop_id, AnyListener.UNVERIFIED
    )
    async with PeerClient(context, node.url) as client:
        return {path: (await client.request(target, path, max_bytes=2**24, timeout_s=60)).body for path in paths}


async def crawl_gossip(node: RunningNode, context: NodeContext) -> dict[str, bytes]:
    """Ask for everything in a gossip session, before and after the status, and return all that the node sends."""
    ids = node.node.context.database.read(lambda tx: tx.gossip_items.list_ids())
    requests: list[messages.DataRequest] = [
        messages.ChangesRequest(0, bytes(8), 0, bytes(32)),
        messages.ItemsRequest(0, list(ids)),
        messages.ReconcileRequest(0, bytes(16), [[b"", 2, b""]]),
        messages.BlocksRequest(0, 0),
    ]
    catalog_requests = {messages.DeltaRequest, messages.TrieRequest}
    assert set(map(type, requests)) == set(get_args(messages.DataRequest)) - catalog_requests
    async with connect_peer(context, node, lambda _: None, send_status=False) as peer:  # type: ignore[arg-type]

        def has_received(*kinds: type[messages.WireMessage]) -> bool:
            return set(kinds) <= set(map(type, peer.all_received))

        await peer.send(messages.GraftMessage(b"".join(item_id[:8] for item_id in ids)))
        await peer.send_requests(*requests)
        await wait_until(lambda: has_received(messages.BlocksResponse), "for the blocks")
        await peer.send(peer.build_status())
        await wait_until(
            lambda: peer.closed or has_received(messages.ChangesResponse, messages.ItemsResponse), "for the rest"
        )
    return {f"gossip {index}": messages.encode_wire_message(item) for index, item in enumerate(peer.all_received)}


async def test_peer_endpoints_serve_members_business_only_to_members(
    planted: PlantedCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    net = planted.net
    invitation = net.create_invitation("anna")
    secrets = planted.list_secrets()
    async with serve_unlimited(net) as node:
        invitation = format_invitation(replace(parse_invitation(invitation), endpoints=(node.url,)))
        await join.fetch_chain(net.create_member("stranger").context, invitation)
        await join.join_coop(net.create_member("applicant").context, invitation)
        paths = list_paths(create_runner(node.node).app[TUNNEL_APP_KEY], planted)
        found = {}
        for name in ("stranger", "applicant", "dora", "emil", "carl"):
            context = net[name].context
            found[name] = [await crawl_tunnel(node, context, paths), await crawl_gossip(node, context)]
        monkeypatch.setattr(peer_client, "MEMBERS_ONLY_PATHS", ())
        anonymous = await crawl_tunnel(node, net["carl"].context, paths)

    preview = net["applicant"].context.require_state()
    state = get_coop_state(net)
    assert (preview.current, preview.members.absences) == (state.current, b"")
    assert state.members.absences, "Carl missed the vote on the van"
    accusations = {marker.encode() for marker in planted.markers if marker.endswith("accusation")}
    for bodies in found.pop("carl"):  # the accused, while suspended
        assert find_secrets(accusations, bodies).keys() == accusations
    assert find_secrets(secrets, anonymous) == {}
    for name, crawls in found.items():
        forbidden = secrets - planted.secrets_before_removal if name in ("dora", "emil") else secrets
        assert [find_secrets(forbidden, bodies) for bodies in crawls] == [{}, {}], name
    assert planted.markers[0].encode() in found["emil"][0][peer_client.BLOCKS_PATH], "the block that ended it"
    assert not find_secrets(accusations, found["emil"][0])


def test_dialer_proof_is_valid_only_on_its_own_channel(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    keys = net["anna"].context.keys
    coop = net["anna"].context.require_coop()
    channel = b"\x01" * 32
    other_channel = b"\x02" * 32
    as_dialer, as_listener = (
        AUTH_SCHEME + base64.b64encode(sign(keys.identity, keys.signing_seed, coop.coop_id, channel)).decode()
        for sign in (tunnel.sign_dialer_proof, tunnel.sign_listener_proof)
    )
    assert identify_dialer(coop, as_dialer, channel) == net["anna"].member_id
    assert identify_dialer(coop, as_dialer, other_channel) is None
    assert identify_dialer(coop, as_listener, channel) is None, "every node gives this proof to whoever dials it"
    assert identify_dialer(coop, "Coopnode ä", channel) is None


def test_publicly_known_hashes_cover_a_salt(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    for _ in range(2):
        open_poll(net, title="Same words")
    certificates = net["anna"].context.database.read(lambda tx: tx.blocks.list_after(0, 100))
    salted = [block.statement for data in certificates for block in decode_certificate(data).blocks]
    salted += [poll.proposal for poll in get_coop_state(net).polls.values()]
    assert len({statement.fields["salt"] for statement in salted}) == len(salted) >= 4


async def test_publicity_applies_only_to_polls_that_open_under_it(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    yes = {"anna": "yes", "bert": "yes"}
    polls = {"ended before": run_poll(net, yes), "open during the change": open_poll(net, window_ms=LONG_MS)}
    run_poll(net, yes, effect={"kind": "set_parameter", "name": "publicity", "value": "public"})
    polls["public"] = open_poll(net, window_ms=LONG_MS)
    run_poll(net, yes, effect={"kind": "set_parameter", "name": "publicity", "value": "members"})
    polls["private again"] = open_poll(net, window_ms=LONG_MS)
    for poll in list(polls.values())[1:]:
        cast_ballots(net, poll, bert="no")
    promised = {
        name for name, poll in polls.items() if net.run_operation("bert", rpc(GetProposal), proposal=poll)["is_public"]
    }
    async with serve_member(net) as node:
        shown = {name for name, poll in polls.items() if (await node.json(f"/api/v1/proposals/{poll}"))["ballots"]}
        form = await (await log_in_admin(node)).get(f"/votes/{polls['public']}")
    assert shown == promised == {"public"}
    assert "Anyone on the internet can see your name, your vote and your reason." in form.text


async def test_former_member_cannot_submit_ballots_as_an_application(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "carl")
    poll = open_poll(net, window_ms=LONG_MS)
    net.run_operation("carl", rpc(LeaveCoop), reason="")
    advance_time(net, 2)
    ballot = sign_statement(net["carl"], statements.BALLOT, revision=1, proposal=bytes.fromhex(poll), choice="no")
    async with serve_member(net) as node:
        response = await post_application(node, encode([ballot, ballot]), endpoints.MSGPACK)
        stored = await node.node.read(lambda tx: tx.gossip_items.list_by_topic(bytes.fromhex(poll)))
    assert_problem(response, 400, "unknown_kind")
    assert stored == []


async def test_policies_and_minutes_open_in_the_admin_for_members_only(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    open_poll(net)
    async with serve_member(net) as node:
        admin = await log_in_admin(node)
        for path in ("/votes", "/policy", "/policy/fee_bp", "/minutes", "/minutes/1"):
            assert ['id="sidebar"' in (await get(path)).text for get in (admin.get, node.get)] == [True, False], path
