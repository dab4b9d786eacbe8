/** A seller node. All § numbers refer to protocol/spec/core.md. */
import fs from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { Account } from "./node/account.mjs";
import { Catalog } from "./node/catalog.mjs";
import { Dialer } from "./node/dialer.mjs";
import { Gossip } from "./node/gossip.mjs";
import { Inbox } from "./node/inbox.mjs";
import { listen } from "./node/listener.mjs";
import { log, logFailure } from "./node/log.mjs";
import { followRoster, join, loadGenesis, publishContact, publishHeartbeatIfDue } from "./node/membership.mjs";
import { Outbox } from "./node/outbox.mjs";
import { Relay } from "./node/relay.mjs";
import { Roster } from "./node/roster.mjs";
import { Store } from "./node/store.mjs";
import { ThreadStore } from "./node/threads.mjs";
import { Voting } from "./node/voting.mjs";
import { hex } from "./protocol/bytes.mjs";
import { attempt } from "./protocol/errors.mjs";
import { decodeInvitationCode } from "./protocol/invitation.mjs";

const USAGE = "Usage: main.mjs --home DIR --port N [--join INVITATION] [--vote yes|no|abstain] [--host IP] [--url URL]";
const TICK_MS = 250;

function readOptions() {
  const text = { type: "string" };
  const { values } = parseArgs({ options: { home: text, port: text, join: text, vote: text, host: text, url: text } });
  const port = Number(values.port);
  const host = values.host ?? "127.0.0.1";
  if (!values.home || !(port > 0 && port < 65536)) throw new Error(USAGE);
  if (values.vote && !["yes", "no", "abstain"].includes(values.vote)) throw new Error(USAGE);
  return { ...values, host, port, url: values.url ?? `http://${host}:${port}` };
}

function readCode(store, text) {
  const { value, reason } = attempt(() => (text ? decodeInvitationCode(text) : store.read("code")));
  if (reason) throw new Error(`The invitation is invalid (${reason}). Check that you have copied all of it.`);
  if (!value) throw new Error("This node has no co-op yet. Start it with --join INVITATION.");
  return value;
}

/** Run a task regularly, also after it has failed. */
function repeat(description, task) {
  setInterval(() => Promise.resolve().then(task).catch(logFailure(description)), TICK_MS);
}

async function main() {
  const options = readOptions();
  const store = new Store(options.home);
  const file = path.join(options.home, "catalog.json");
  if (!fs.existsSync(file)) fs.copyFileSync(new URL("catalog.json", import.meta.url), file);

  const code = readCode(store, options.join);
  const dialer = new Dialer(code.coopId, options.url);
  const genesis = await loadGenesis(store, dialer, code);
  store.write("code", code);

  const account = new Account(store, genesis);
  const roster = new Roster({ store, genesis, dialer, code });
  const threads = new ThreadStore(store);
  const catalog = new Catalog({ file, store, account, threads });
  const { name } = catalog.profile;
  await join({ account, roster, dialer, code, name });

  const gossip = new Gossip({ account, roster, catalog, dialer });
  const relay = new Relay({ store, account, roster });
  const outbox = new Outbox({ store, account, roster, threads, dialer, relay });
  const inbox = new Inbox({ account, roster, catalog, threads, outbox, relay });
  const voting = new Voting({ store, account, roster, gossip, dialer, choice: options.vote });
  await listen({ host: options.host, port: options.port, account, gossip, inbox, relay });
  log(`${name} (${hex(account.member)}) sells in ${genesis.name} at ${options.url}`);

  publishContact(account, name, options.url);
  followRoster(account, roster);
  roster.on("block", () => followRoster(account, roster));
  roster.refresh();
  repeat("sign a heartbeat", () => publishHeartbeatIfDue(account, roster));
  repeat("gossip", () => gossip.tick());
  repeat("publish the catalog", () => catalog.tick());
  repeat("deliver messages", () => outbox.tick());
  repeat("expire relayed packets", () => relay.tick());
  repeat("vote", () => voting.tick());
}

main().catch((error) => {
  console.error(error.message);
  process.exit(1);
});
