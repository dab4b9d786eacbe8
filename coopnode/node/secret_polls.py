"""Fetch the records of secret polls that this node missed: to decrypt as a trustee, and to export."""

from __future__ import annotations

from coopnode.core.consensus.trustees import list_waiting_polls, load_counted_ballots
from coopnode.core.supervision import idle
from coopnode.p2p.host import PeerHost
from coopnode.p2p.query_forwarding import QueryForwarder
from coopnode.p2p.sync.ballots import fetch_ballots, fetch_trustee_messages
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots.progress import SecretStep

CHECK_INTERVAL_S, MAX_BACKOFF_S = 2.0, 300.0


async def run_trustee_catch_up(host: PeerHost, forwarder: QueryForwarder) -> None:
    """Fetch the counted ballots of polls that this member must decrypt. Runs forever; raises StorageError.

    Ballots leave gossip with the count, so a trustee that was offline at that time gets them from another's archive.
    """
    context, delay_s = host.context, CHECK_INTERVAL_S
    while True:
        await idle(delay_s)
        is_complete = True
        for poll in list_waiting_polls(context.membership.roster) if context.membership else ():
            secret = poll.require_secret()
            if secret.step is SecretStep.DECRYPT and context.member_id in secret.trustees:
                is_complete &= await _complete_ballots(host, forwarder, poll)
        delay_s = CHECK_INTERVAL_S if is_complete else min(2 * delay_s, MAX_BACKOFF_S)


async def fetch_export_records(host: PeerHost, forwarder: QueryForwarder, proposal: str) -> None:
    """Fetch what the export of a poll lacks, as far as other members have it. Raises NodeError if it has no export."""
    from coopnode.governance import operations

    poll = await host.read(operations.find_decrypted_poll, host.context, proposal)
    await _complete_ballots(host, forwarder, poll)
    message_ids = {message_id for ids in poll.require_secret().message_ids for message_id in ids}
    await fetch_trustee_messages(host, forwarder, poll.poll_id, message_ids)


async def _complete_ballots(host: PeerHost, forwarder: QueryForwarder, poll: PollState) -> bool:
    return await host.read(load_counted_ballots, poll) is not None or await fetch_ballots(
        host, forwarder, poll.poll_id, poll.require_secret().ballots_hash, is_last_count=True
    )
