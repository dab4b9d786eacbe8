"""A LAN neighbor that announces itself as a member by mDNS and relays connections to the member's real node.

    python -m tests.e2e.mdns_impostor passive|active COOP_ID MEMBER_ID OWN_ADDRESS NODE_ADDRESS PORT

It prints an empty line once it is announced. When its input ends, it writes what it has captured as a pickle.
"""

from __future__ import annotations

import asyncio
import pickle
import socket
import sys
from functools import partial

from zeroconf import IPVersion
from zeroconf.asyncio import AsyncServiceInfo, AsyncZeroconf

from coopnode.node.p2p.mdns import SERVICE_TYPE
from tests.e2e.interceptor import Attack, Interceptor, eavesdrop, substitute_keys


async def main(mode: str, coop_id: str, member_id: str, own_address: str, node_address: str, port: str) -> None:
    attacks: dict[str, Attack] = {"passive": eavesdrop, "active": partial(substitute_keys, bytes.fromhex(coop_id))}
    interceptor = Interceptor(lambda: (node_address, int(port)), attacks[mode])
    service = AsyncServiceInfo(
        SERVICE_TYPE,
        f"{mode}.{SERVICE_TYPE}",
        addresses=[socket.inet_aton(own_address)],
        port=int(port),
        properties={"coop": coop_id[:16], "member": member_id},
        server=f"{mode}.local.",
    )
    async with interceptor.listen(own_address, int(port)), AsyncZeroconf(ip_version=IPVersion.V4Only) as zeroconf:
        await zeroconf.async_register_service(service, cooperating_responders=True)  # without probing for conflicts
        print(flush=True)
        await asyncio.to_thread(sys.stdin.read)
    pickle.dump(interceptor.captured, sys.stdout.buffer)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
