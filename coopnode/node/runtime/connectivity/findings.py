"""Explains a node's connectivity in plain words, with advice for every problem.

An error means that something is broken and makes `coopnode doctor` fail. A note is a limitation that the operator may
have chosen, such as running without a public address.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from coopnode.common.i18n import Message
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.p2p.address_policy import AddressKind, classify_url
from coopnode.node.runtime.connectivity import models
from coopnode.node.runtime.https.models import CertificateState, CertificateStatus
from coopnode.protocol.limits import MIB
from coopnode.protocol.p2p.circuits import ReservationStatus

_MAX_LISTED = 6
_REACHABILITY_ADVICE = Message(
    "Ask a member whose computer is always on to make their node reachable: by opening a port on their router, "
    "or by running it on a server."
)
_REFUSAL_REASONS: dict[str, Message] = {
    ReservationStatus.DISABLED: Message("relaying is turned off there, or that node is not reachable itself"),
    ReservationStatus.NOT_ALLOWED: Message("your membership is not in good standing"),
    ReservationStatus.FULL: Message("it already relays for as many members as it allows"),
    ReservationStatus.OVER_QUOTA: Message("it has reached its traffic limit"),
}


def describe_connections(
    members: models.MemberConnections, *, is_key_refused: bool = False
) -> Iterator[models.ConnectivityFinding]:
    """Describe the node's connections to the other members."""
    if is_key_refused and not members.connected:
        text = Message("The other members refuse this node because its key was replaced.")
        yield models.ConnectivityFinding("members", "key_refused", "error", text, Message("Run `coopnode key show`."))
    elif members.cut_off_since_ms is not None:
        yield _describe_cut_off(members.cut_off_since_ms, members)
    elif members.state == "connecting":
        text = Message("Not connected to any other member yet; still trying.")
        yield models.ConnectivityFinding("members", "connecting", "note", text)
    elif members.state == "connected":
        text = Message(
            "Connected to {count} of {total} other members.", count=len(members.connected), total=members.other_members
        )
        yield models.ConnectivityFinding("members", "connected", "ok", text)


def _describe_cut_off(since_ms: int, members: models.MemberConnections) -> models.ConnectivityFinding:
    if members.state == "stopped":
        return describe_stopped_cut_off(since_ms)
    if members.tried_urls:
        text = Message(
            "This node has been cut off from the co-op since {time:datetime}: no member answers at {urls}, so ask one "
            "for their address or an invitation and enter it on the Network page or with `coopnode coop join`.",
            time=since_ms,
            urls=_join_some(members.tried_urls),
        )
    else:
        text = Message(
            "This node has been cut off from the co-op since {time:datetime}: it cannot dial any member, so ask them "
            "to start their nodes and enter your address on their Network page or with `coopnode coop join`.",
            time=since_ms,
        )
    return models.ConnectivityFinding("members", "cut_off", "error", text)


def describe_stopped_cut_off(since_ms: int) -> models.ConnectivityFinding:
    """Describe a node that was cut off when it stopped."""
    text = Message("This node has been cut off from the co-op since {time:datetime}.", time=since_ms)
    advice = Message("Start the node with `coopnode run`, then check again.")
    return models.ConnectivityFinding("members", "cut_off", "error", text, advice)


def describe_address_change(change: models.AddressChange | None) -> Iterator[models.ConnectivityFinding]:
    """Tell the operator whom to send the node's new address."""
    if change is not None:
        text = Message(
            "Your address has changed, so send {names} this link to enter on their Network page or with `coopnode "
            "coop join`: {link}",
            names=_join_some(sorted(member.member_name for member in change.members)),
            link=change.link,
        )
        yield models.ConnectivityFinding("members", "address_changed", "note", text)


def describe_reachable_members(
    reachable: models.ReachableMembers, members: models.MemberConnections, *, is_leaving: bool
) -> Iterator[models.ConnectivityFinding]:
    """Name the reachable members that do not answer, and warn if the co-op is left with one or none.

    With `is_leaving`, `describe_departure` has already warned about the last one.
    """
    if reachable.not_answering:
        text = Message(
            "Normally reachable, but not answering now: {names}.", names=_join_names(reachable.not_answering)
        )
        yield models.ConnectivityFinding("members", "not_answering", "note", text)
        if members.state == "cut_off":
            return  # the fault may be this node's own connection, so it cannot tell who is left
    if members.other_members and not reachable.count:
        text = Message("No member of the co-op is known to be reachable from the internet.")
        yield models.ConnectivityFinding("members", "no_reachable_member", "note", text, _REACHABILITY_ADVICE)
    elif members.other_members > 1 and reachable.only_member is not None and not is_leaving:
        text = Message(
            "The whole co-op depends on {name}, its only reachable member. If that node stops, the others are cut off.",
            name=reachable.only_member.member_name,
        )
        yield models.ConnectivityFinding("members", "single_reachable_member", "note", text, _REACHABILITY_ADVICE)


def describe_departure(members: Iterable[NamedMember], leaves_at_ms: int) -> models.ConnectivityFinding:
    """Warn that all reachable `members` have given notice, the last of them for `leaves_at_ms`."""
    text = Message(
        "{names} will leave the co-op on {time:datetime}, so make another node reachable before then or the rest will "
        "be cut off.",
        names=_join_names(members),
        time=leaves_at_ms,
    )
    return models.ConnectivityFinding("members", "reachable_member_leaving", "note", text, _REACHABILITY_ADVICE)


def describe_peer_access(access: models.PeerAccess) -> Iterator[models.ConnectivityFinding]:
    """Describe how other members can connect to the node."""
    finding = partial(models.ConnectivityFinding, "peer_access", access.state)
    urls = ", ".join(access.urls)
    match access.state:
        case "direct" if access.port_mapping is not None:
            text = Message(
                "Other members reach this node directly at {url}, through a port that the router opened ({protocol}).",
                url=urls,
                protocol=access.port_mapping,
            )
            yield finding("ok", text)
        case "direct":
            yield finding("ok", Message("Other members reach this node directly at {url}.", url=urls))
        case "hosted":
            yield finding("ok", Message("This node is hosted by the member at {url}.", url=urls))
        case "local":
            text = (
                Message("Other members can reach this node only on this computer, at {url}.", url=urls)
                if all(map(_is_loopback, access.urls))
                else Message(
                    "Other members can reach this node only on this computer or its local network, at {url}.", url=urls
                )
            )
            advice = Message(
                "If members join from elsewhere, open a port on the router or enter a public address in the settings."
            )
            yield finding("note", text, advice)
        case "relayed" if len(access.relays) > 1:
            text = Message(
                "Other members reach this node through {count} relays: {names}.",
                count=len(access.relays),
                names=_join_names(access.relays),
            )
            yield finding("ok", text)
        case "relayed":
            text = Message(
                "Other members reach this node through a relay at {names}.", names=_join_names(access.relays)
            )
            yield finding("ok", text)
        case "unknown":
            text = Message("It is not known yet whether other members can reach this node.")
            yield finding("note", text, access.problem)
        case "unreachable":
            text = Message(
                "Other members cannot connect to this node, and no member relays for it. It can still connect to "
                "members that are reachable."
            )
            yield finding("note", text, None if access.is_public_url_broken else access.problem)
    if access.is_public_url_broken:
        text = Message("This node's public address does not work.")
        yield models.ConnectivityFinding("peer_access", "public_url_broken", "error", text, access.problem)
    elif access.state == "relayed" and access.problem is not None:
        text = Message("There is no direct connection to this node. That is fine as long as a relay is running.")
        yield models.ConnectivityFinding("peer_access", "not_direct", "note", text, access.problem)
    for refusal in access.relay_refusals:
        text = Message(
            "The node of {name} does not relay for this one: {reason}.",
            name=refusal.member.member_name,
            reason=_REFUSAL_REASONS.get(refusal.reason, refusal.reason),
        )
        advice = Message("If you need this relay, talk to that member.")
        yield models.ConnectivityFinding("peer_access", "relay_refused", "note", text, advice)


def describe_buyer_access(access: models.BuyerAccess) -> Iterator[models.ConnectivityFinding]:
    """Describe how buyers can reach the shop."""
    finding = partial(models.ConnectivityFinding, "buyer_access", access.state)
    own_site_advice = Message(
        "A public site of your own is optional. It needs a public address and `coopnode https enable`."
    )
    match access.state:
        case "https":
            yield finding("ok", Message("Your shop's own site is {url}, protected by HTTPS.", url=access.url))
        case "http":
            text = Message(
                "Your shop's own site is {url}, without HTTPS. Buyers' details and your login can be read on "
                "the network.",
                url=access.url,
            )
            yield finding("note", text, Message("Run `coopnode https enable`, or use a reverse proxy with HTTPS."))
        case "local" if access.url is not None and _is_loopback(access.url):
            text = Message(
                "Your shop's own site, {url}, works only on this computer. Other buyers find your products on the "
                "other members' sites.",
                url=access.url,
            )
            yield finding("note", text, own_site_advice)
        case "local":
            text = Message(
                "Your shop's own site, {url}, works only on this computer or its local network. Other buyers find "
                "your products on the other members' sites.",
                url=access.url,
            )
            yield finding("note", text, own_site_advice)
        case "other_sites":
            text = Message("Buyers on the internet find your products only on the other members' sites.")
            advice = Message(
                "Your own site, {url}, will work once the problems listed here are solved.", url=access.url
            )
            yield finding("note", text, own_site_advice if access.url is None else advice)


def describe_certificate(status: CertificateStatus) -> Iterator[models.ConnectivityFinding]:
    """Describe the certificate of a node that serves HTTPS itself."""
    finding = partial(models.ConnectivityFinding, "certificate", status.state.value)
    advice = status.problem
    if advice is not None and status.next_attempt_at_ms is not None:
        advice = Message("{problem} Next attempt: {time:datetime}.", problem=advice, time=status.next_attempt_at_ms)
    host = status.host
    time = status.expires_at_ms
    match status.state:
        case CertificateState.VALID if advice is None:
            text = Message(
                "The certificate for {host} is valid until {time:datetime} and renews automatically.",
                host=host,
                time=time,
            )
            yield finding("ok", text)
        case CertificateState.VALID:
            text = Message(
                "HTTPS needs attention. The certificate for {host} expires on {time:datetime}.", host=host, time=time
            )
            yield finding("error", text, advice)
        case CertificateState.MISSING if advice is None:
            yield finding("note", Message("The node is requesting a certificate for {host}.", host=host))
        case CertificateState.MISSING:
            text = Message("There is no certificate for {host}, so your site does not open.", host=host)
            yield finding("error", text, advice)
        case CertificateState.EXPIRED:
            text = Message("The certificate for {host} expired on {time:datetime}.", host=host, time=time)
            yield finding("error", text, advice or Message("Run `coopnode https renew`."))


def describe_relay_usage(relay: models.RelayUsage) -> Iterator[models.ConnectivityFinding]:
    """Describe what the node relays for others, if anything."""
    used = relay.bytes_this_month // MIB
    limit = relay.max_bytes_per_month // MIB
    if relay.is_enabled and relay.bytes_this_month >= relay.max_bytes_per_month:
        text = Message(
            "This node has stopped relaying until next month: it has reached its limit of {limit:,} MB.", limit=limit
        )
        advice = Message(
            "Members who rely on it may lose contact with each other. Raise 'max_circuit_mb_per_month' if you can."
        )
        yield models.ConnectivityFinding("relay", "over_quota", "error", text, advice)
    elif relay.members:
        text = Message(
            "This node relays encrypted connections for {names}. Traffic this month: {used:,} of {limit:,} MB.",
            names=_join_names(relay.members),
            used=used,
            limit=limit,
        )
        yield models.ConnectivityFinding("relay", "active", "ok", text)


def describe_invitation_problem(access: models.PeerAccess, url_warning: Message | None) -> Message | None:
    """Return why an invitation that leads to this node may not work, or None if it will.

    `url_warning` is what the invitation's URLs alone show.
    """
    if access.state == "unreachable":
        return Message(
            "Nobody on the internet can use this invitation now, because this node is not reachable. Ask a reachable "
            "member to send one, or fix this first: {problem}",
            problem=access.problem,
        )
    if access.state == "unknown" and url_warning is None:
        return Message(
            "No other member has confirmed yet that this node is reachable. If the invitation does not work, run "
            "`coopnode doctor`."
        )
    return url_warning


def _is_loopback(url: str) -> bool:
    return classify_url(url) is AddressKind.LOOPBACK


def _join_some(texts: Sequence[str]) -> str:
    return ", ".join(texts[:_MAX_LISTED]) + (", …" if len(texts) > _MAX_LISTED else "")


def _join_names(members: Iterable[NamedMember]) -> str:
    return ", ".join(sorted(member.member_name for member in members))
