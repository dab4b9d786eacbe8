"""Fetch the records of polls that this node missed: to show and recount them, to decrypt, and to export."""

from __future__ import annotations

from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.query_forwarding import QueryForwarder
from coopnode.node.p2p.sync.ballots import fetch_ballots, fetch_trustee_messages
from coopnode.node.state.consensus.missed_counts import load_missed_counts
from coopnode.node.state.consensus.trustees import load_counted_ballots
from coopnode.node.state.wakeups import NodeChange
from coopnode.protocol.durations import MINUTE_MS, SECOND_MS

CHECK_INTERVAL_S = 2.0
MIN_BACKOFF_MS = 2 * SECOND_MS
MAX_BACKOFF_MS = 5 * MINUTE_MS


async def run_ballot_catch_up(host: PeerHost, forwarder: QueryForwarder) -> None:
    """Fetch the ballots of the counts that this member missed from others' archives. Runs forever; raises StorageError.

    It looks for work after each new block, and with a growing delay while some is left.
    """
    context = host.context
    checked_block_id = None
    backoff_ms = MIN_BACKOFF_MS
    retry_ms: int | None = None
    watcher = context.wakeups.watch(NodeChange.DATA)
    watcher.notify()  # for the blocks of an earlier run
    while True:
        timeout_s = None if retry_ms is None else (retry_ms - context.env.monotonic_ms()) / 1000
        await watcher.wait(timeout_s, min_interval_s=CHECK_INTERVAL_S)
        if context.coop is None:
            continue
        if context.coop.state.block_id != checked_block_id:
            checked_block_id = context.coop.state.block_id
            backoff_ms = MIN_BACKOFF_MS
        elif retry_ms is None or context.env.monotonic_ms() < retry_ms:
            continue
        is_complete = True
        for poll_id, ballots_hash in (await host.read(load_missed_counts)).items():
            is_complete &= await fetch_ballots(host, forwarder, poll_id, ballots_hash, is_last_count=True)
        retry_ms = None if is_complete else context.env.monotonic_ms() + backoff_ms
        backoff_ms = min(2 * backoff_ms, MAX_BACKOFF_MS)


async def fetch_export_records(host: PeerHost, forwarder: QueryForwarder, proposal: str) -> None:
    """Fetch what the export of a poll lacks, as far as other members have it. Raises NodeError if it has no export."""
    from coopnode.node.governance import operations

    poll = await host.read(operations.find_decrypted_poll, host.context, proposal)
    secret = poll.require_secret()
    if await host.read(load_counted_ballots, poll) is None:
        await fetch_ballots(host, forwarder, poll.poll_id, secret.ballots_hash, is_last_count=True)
    message_ids = {message_id for ids in secret.message_ids for message_id in ids}
    await fetch_trustee_messages(host, forwarder, poll.poll_id, message_ids)
