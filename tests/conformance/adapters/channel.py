"""Vector adapter for the encrypted channel."""

from __future__ import annotations

import hashlib

from coopnode.protocol.p2p.channel import ChannelInitiator, ChannelService, accept_channel
from coopnode.protocol.p2p.dial_back import compute_dial_back_proof
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex


def _summarize(strings: list[bytes]) -> list[list[object]]:
    return [[len(data), hashlib.sha256(data).hexdigest()] for data in strings]


def op_dial_back(inputs: VectorInput) -> VectorOutput:
    """Compute the proofs that the two ends of a dial-back send."""
    secret = unhex(inputs["secret"])
    handshake_hash = unhex(inputs["handshake_hash"])
    return {
        role: compute_dial_back_proof(secret, handshake_hash, is_dialer=role == "dialer").hex()
        for role in ("dialer", "listener")
    }


def op_channel(inputs: VectorInput) -> VectorOutput:
    """Run one side of a channel against the other side's recorded frames."""
    coop_id = unhex(inputs["coop"])
    secret = unhex(inputs["secret"])
    peer_frame, *frames = map(unhex, inputs["receive"])
    if inputs["role"] == "dialer":
        initiator = ChannelInitiator(coop_id, ChannelService(inputs["service"]), secret)
        channel = initiator.finish(peer_frame)
        own_frame = initiator.request
    else:
        channel, own_frame = accept_channel(coop_id, peer_frame, secret)
    return {
        "service": channel.service.value,
        "handshake_frame": own_frame.hex(),
        "handshake_hash": channel.handshake_hash.hex(),
        "sent": _summarize([frame for message in inputs["send"] for frame in channel.encrypt(unhex(message))]),
        "received": _summarize([message for message in map(channel.decrypt, frames) if message is not None]),
    }
