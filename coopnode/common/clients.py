"""Who a request comes from: a client, and the networks around it.

A *client* is an IPv4 address, or an IPv6 /64 written as four groups of four digits. Addresses are cheap: a household
usually has 256 clients, and a rented server may have 65,536. So every limit also counts the enclosing prefixes. They
get more than one client does, because a mobile carrier puts many honest buyers into one.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from contextvars import ContextVar
from functools import lru_cache
from itertools import accumulate
from typing import NamedTuple

MAX_TRACKED_CLIENTS = 10_000
"""The size of caches and tables that are keyed by client."""

current_client: ContextVar[str] = ContextVar("client", default="")
"""The client of the HTTP request being handled; "" for this machine and for background work."""


class PartyLevel(NamedTuple):
    """How much the parties of one size may use."""

    client_count: int
    """The multiple of a limit for one client."""
    share_percent: int
    """Of a shared quota, a party may hold this much of what is still free. 100 thus lets it take half."""


class Party(NamedTuple):
    """A client or a network whose use is counted."""

    name: str
    level: PartyLevel


CLIENT = PartyLevel(1, 33)
HOUSEHOLD = PartyLevel(4, 50)
"""An IPv6 /56, the usual assignment to a home (RFC 6177)."""
NETWORK = PartyLevel(16, 100)
"""An IPv6 /48 or an IPv4 /24."""
PROVIDER = PartyLevel(64, 300)
"""An IPv6 /32 or an IPv4 /16."""
NAMED = PartyLevel(1, 100)
"""Anyone who is not known by address, such as a member, whose site may speak for all of a shop's buyers."""

_IPV6_LEVELS = (PROVIDER, NETWORK, HOUSEHOLD, CLIENT)
_IPV4_LEVELS = (PROVIDER, NETWORK, CLIENT)
_IPV6_CLIENT = re.compile(r"[0-9a-f]{4}(:[0-9a-f]{4}){3}")
_IPV4_CLIENT = re.compile(r"[0-9]+(\.[0-9]+){3}")
_PSEUDONYM = re.compile(r"[0-9a-f]+(/[0-9a-f]+){2,3}")


@lru_cache(MAX_TRACKED_CLIENTS)
def list_parties(client: str | None) -> tuple[Party, ...]:
    """Return the networks around a client, widest first, and then the client.

    *client* may also be a result of `pseudonymize`, or any other name, which is then the only party. This machine
    (None or "") is no party, and so has no limits of its own.
    """
    if not client:
        return ()
    if _IPV6_CLIENT.fullmatch(client):
        names = [client[: len(prefix)] for prefix in ("2001:0db8", "2001:0db8:0000", "2001:0db8:0000:00", client)]
    elif _IPV4_CLIENT.fullmatch(client):
        names = [client.rsplit(".", count)[0] for count in (2, 1, 0)]
    elif _PSEUDONYM.fullmatch(client):
        names = list(accumulate(client.split("/"), "{}/{}".format))
    else:
        return (Party(client, NAMED),)
    levels = _IPV6_LEVELS if len(names) == len(_IPV6_LEVELS) else _IPV4_LEVELS
    return tuple(map(Party, names, levels))


def is_address(client: str | None) -> bool:
    """Return whether a client is known only by its address."""
    return len(list_parties(client)) > 1


def get_network(client: str | None) -> str | None:
    """Return the name of a client's IPv6 /48 or IPv4 /24, or *client* itself if it is no address."""
    return next((party.name for party in list_parties(client) if party.level is NETWORK), client)


def pseudonymize(client: str, hash_name: Callable[[str], str]) -> str:
    """Return a name that can be stored instead of an address, and still tells which clients share a network.

    It is a path of hashes, and each network's name is a parent of it. *hash_name* must return hex digits.
    """
    return "/".join(hash_name(party.name) for party in list_parties(client))
