import { concat, EMPTY, hex, includes } from "../protocol/bytes.mjs";
import { check } from "../protocol/errors.mjs";
import { applyAction, blockIdOf, decodeBlocks, traceChain } from "../protocol/polls.mjs";
import { isActive } from "../protocol/state.mjs";
import { Wire } from "../protocol/wire.mjs";
import { log, logFailure } from "./log.mjs";

const CLOSING_TIME_SOURCES = 3;
const MAX_EARLIER_BALLOTS = 8;
const MAX_UNVERIFIED_BYTES = 64 * 2 ** 20;
const MIN_RETRY_MS = 2000;
const MAX_RETRY_MS = 60000;

/** Finds polls, and casts `choice`, if given, on those that ask for yes or no (§12). */
export class Voting {
  #busyPeers = new WeakSet();
  /** The next check for each ballot. */
  #checks = new WeakMap();

  constructor({ store, account, roster, gossip, dialer, choice }) {
    this.store = store;
    this.account = account;
    this.roster = roster;
    this.gossip = gossip;
    this.dialer = dialer;
    this.choice = choice;
    const saved = store.read("polls");
    this.polls = saved?.polls ?? new Map();
    this.lastBlock = saved?.lastBlock ?? { id: account.coopId, slot: 0 };
  }

  tick() {
    if (this.lastBlock.slot < this.roster.block.slot) {
      // Each tick asks one more peer, so that none can stall the vote.
      const peer = this.gossip.fullPeers().find((candidate) => !this.#busyPeers.has(candidate));
      if (peer) this.#readBlocks(peer);
    } else if (this.choice && isActive(this.roster.entry(this.account.member))) {
      for (const poll of this.polls.values()) {
        if (poll.method === "yes_no") this.#vote(poll);
      }
    }
  }

  async #readBlocks(peer) {
    const known = this.lastBlock;
    const { block, state } = this.roster;
    this.#busyPeers.add(peer);
    try {
      const chain = await fetchChain(peer, known, block);
      if (this.lastBlock === known) this.#applyChain(chain, block, state);
      this.#busyPeers.delete(peer);
    } catch (error) {
      logFailure("read the blocks")(error);
      setTimeout(() => this.#busyPeers.delete(peer), MIN_RETRY_MS);
    }
  }

  #applyChain(chain, { id, slot }, state) {
    const actions = chain.flatMap((block) => block.actions);
    const changed = actions.map((action) => applyAction(this.polls, action));
    for (const [pollId, poll] of this.polls) {
      if (!state.pollIds.has(pollId)) this.polls.delete(pollId);
      else if (changed.includes(poll)) this.#announce(poll);
    }
    this.lastBlock = { id, slot };
    this.store.write("polls", { polls: this.polls, lastBlock: this.lastBlock });
  }

  /** Show a poll, and the earliest closing time that is reported, so that no liar makes the voter late (§12.1.2). */
  async #announce(poll) {
    showPoll(poll);
    const ask = (endpoint) => this.dialer.getJson(endpoint, `/api/v1/proposals/${hex(poll.id)}`);
    const answers = await Promise.allSettled(this.roster.endpoints().slice(0, CLOSING_TIME_SOURCES).map(ask));
    const closesMs = Math.min(...answers.map(({ value }) => value?.closes_ms).filter(Number.isSafeInteger));
    log(`Poll ${hex(poll.id)} is said to close at ${new Date(closesMs).toJSON() ?? "an unknown time"}`);
  }

  /** §12.2.2, §12.2.4 */
  #vote(poll) {
    const previous = this.account.current("ballot", { proposal: poll.id });
    const version = poll.version || undefined;
    if (previous?.choice === this.choice && previous.version === version) {
      this.#checkBallot(previous);
      return;
    }
    const earlier = previous && concat(previous.id, previous.earlier ?? EMPTY).subarray(0, 32 * MAX_EARLIER_BALLOTS);
    this.account.publish("ballot", { proposal: poll.id, choice: this.choice, version, earlier });
    log(`Voted ${this.choice} on poll ${hex(poll.id)}`);
  }

  /** Ask the peers for a ballot, and push it again to those that lack it (§12.2.5). */
  async #checkBallot(ballot) {
    const { dueMs = 0, delayMs = MIN_RETRY_MS } = this.#checks.get(ballot) ?? {};
    if (performance.now() < dueMs) return;
    this.#checks.set(ballot, { dueMs: Infinity });
    const holdsBallot = async (peer) => {
      const response = await peer.request(Wire.ITEMS_REQUEST, [ballot.id]).catch(() => null);
      if (response && includes(response.statements, ballot.raw)) return true;
      peer.send([Wire.PUSH, [], [ballot.raw], []]);
      return false;
    };
    const answers = await Promise.all(this.gossip.fullPeers().map(holdsBallot));
    if (answers.length > 0 && answers.every(Boolean)) {
      log(`Our peers hold the ballot for poll ${hex(ballot.proposal)}, which does not prove that it is counted`);
      return;
    }
    if (delayMs < MAX_RETRY_MS) log(`Warning: the ballot for poll ${hex(ballot.proposal)} is not confirmed`);
    this.#checks.set(ballot, { dueMs: performance.now() + delayMs, delayMs: Math.min(2 * delayMs, MAX_RETRY_MS) });
  }
}

/** §12.1.2 */
function showPoll({ id, method, wording, nominees }) {
  const toJson = (key, value) => {
    if (value?.type === "Buffer") return hex(Buffer.from(value));
    return typeof value === "bigint" ? String(value) : value;
  };
  log(`Poll ${hex(id)}: ${JSON.stringify({ method, ...wording, nominees }, toJson)}`);
}

/** Fetch the blocks after a known one, up to the proved one (§12.1.1). */
async function fetchChain(peer, known, proved) {
  const blocks = new Map();
  let slot = known.slot;
  let bytes = 0;
  for (;;) {
    const requestedSlot = slot;
    const { certificates, more } = await peer.request(Wire.BLOCKS_REQUEST, slot);
    for (const block of certificates.flatMap(decodeBlocks)) {
      blocks.set(hex(blockIdOf(block)), block);
      slot = block.slot;
      bytes += block.raw.length;
    }
    const chain = traceChain(blocks, known.id, proved.id);
    if (chain) return chain;
    check(more && slot > requestedSlot, "wrong_parent");
    check(bytes <= MAX_UNVERIFIED_BYTES, "too_large");
  }
}
