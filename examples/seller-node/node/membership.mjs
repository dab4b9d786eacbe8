/** Joining a co-op and staying in it (§7.2, §7.3). */
import { EMPTY, hex } from "../protocol/bytes.mjs";
import { encode } from "../protocol/encoding.mjs";
import { check } from "../protocol/errors.mjs";
import { verifyGenesis } from "../protocol/genesis.mjs";
import { signInvitationProof } from "../protocol/invitation.mjs";
import { statementSlot } from "../protocol/statements.mjs";
import { log, logFailure } from "./log.mjs";

const RULES_VERSION = 2;
const APPLICATION_RETRY_MS = 15000;

/** Return the verified genesis, fetching it on the first start (§7.2.1). */
export async function loadGenesis(store, dialer, code) {
  if (store.read("genesis")) return verifyGenesis(store.read("genesis"), code.coopId);
  for (const endpoint of code.endpoints) {
    try {
      const bundle = await dialer.get(endpoint, "/coop/v1/genesis");
      const genesis = verifyGenesis(bundle, code.coopId);
      store.write("genesis", bundle);
      return genesis;
    } catch (error) {
      logFailure(`get the genesis from ${endpoint}`)(error);
    }
  }
  throw new Error("No node of the invitation sent a valid genesis. Try again later, or ask for a new invitation.");
}

/** Apply, and wait until this member is on the roster (§7.2.1). */
export async function join({ account, roster, dialer, code, name }) {
  if (roster.entry(account.member)) return;
  await roster.fetchFromInviter().catch(() => log("Warning: the inviter is unreachable, so the roster comes from others"));
  const proofs = code.secret ? [signInvitationProof(code.secret, code.coopId, account.member)] : [];
  const fields = { invitation: statementSlot(code.invitation), name, log: [...account.log, ...proofs] };
  const body = encode([code.invitation.raw, account.sign("application", fields).raw]);
  const checkListener = (proof, hash) => check(roster.isCurrent(roster.verifyListener(proof, hash)), "not_member");
  const apply = async (endpoint) => {
    await roster.fetchProof(endpoint);
    if (!roster.entry(account.member)) await dialer.post(endpoint, "/coop/v1/applications", body, checkListener);
  };
  while (!roster.entry(account.member)) {
    log("Applying for membership");
    await Promise.all(code.endpoints.map((endpoint) => apply(endpoint).catch(logFailure(`apply at ${endpoint}`))));
    const retryMs = Date.now() + APPLICATION_RETRY_MS;
    while (!roster.entry(account.member) && Date.now() < retryMs) await roster.refresh();
  }
}

/** §7.3.1 */
export function publishContact(account, name, endpoint) {
  const current = account.current("contact");
  if (current?.name === name && current.endpoints[0] === endpoint) return;
  account.publish("contact", {
    name,
    endpoints: [endpoint],
    relays: [],
    encryption_key: account.encryptionKeyPair.publicKey,
    replica: "light",
  });
}

/** §7.3.2 */
export function publishHeartbeatIfDue(account, roster) {
  const elapsedMs = Date.now() - (account.current("heartbeat")?.updated_at_ms ?? 0);
  if (Math.abs(elapsedMs) < roster.state.parameter("teller_silence_ms") / 4) return;
  account.publish("heartbeat", { updated_at_ms: Date.now(), group: EMPTY });
}

/** Sign the statements that a new roster calls for (§7.3.4, §7.3.5). */
export function followRoster(account, roster) {
  const rules = roster.state.parameter("rules_version");
  const { status } = roster.entry(account.member);
  const { slot } = roster.block;
  log(`Roster of slot ${slot}: ${roster.state.members.size} members, our status is ${status}`);
  if (rules === 1 && !account.current("version")) account.publish("version", { rules: RULES_VERSION });
  if (rules >= 2 && !account.current("seat")) account.publish("seat", { declined: true, standby: false });
  if (rules > RULES_VERSION) log(`Warning: the co-op uses rules version ${rules}. Upgrade this node.`);
  if (status === "dormant" && account.current("reactivate")?.slot !== slot) account.publish("reactivate", { slot });
}

/** The contact, the heartbeat and the statements that may have yet to take effect (§9.4.2). */
export function liveStatements(account, roster) {
  return [...account.statements.values()].filter(({ kind, proposal }) => {
    if (kind === "ballot") return roster.state.pollIds.has(hex(proposal));
    if (kind === "reactivate") return roster.entry(account.member).status === "dormant";
    if (kind === "version") return roster.state.parameter("rules_version") === 1;
    return kind !== "application";
  });
}
