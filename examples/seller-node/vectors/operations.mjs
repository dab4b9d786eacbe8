/** The operations of protocol/vectors/README.md that cite the core. Each returns the outputs to compare. */
import { fromHex, hex } from "../protocol/bytes.mjs";
import { Channel, verifyListenerProof } from "../protocol/channel.mjs";
import { exchangeKeyPair, keyId, sha256, signingKeyPair, verify } from "../protocol/crypto.mjs";
import { decode, encode, isMap } from "../protocol/encoding.mjs";
import { check } from "../protocol/errors.mjs";
import { verifyGenesis } from "../protocol/genesis.mjs";
import { checkSuccessor, decodeIdentity, IdentitySet, memberIdOf, verifyAuthor } from "../protocol/identity.mjs";
import { decodeInvitationCode, invitationNonce, signInvitationProof } from "../protocol/invitation.mjs";
import { checkThreadId, decodeMessage, decodePlaintext, orderMessages } from "../protocol/messages.mjs";
import { buildOrder } from "../protocol/orders.mjs";
import { decodeBatch, decodePacket, decodeResults, openEnvelope } from "../protocol/packets.mjs";
import { verifyRosterProof, verifyStateProof } from "../protocol/proofs.mjs";
import { checkRecord } from "../protocol/records.mjs";
import { encodeTranscript, Session } from "../protocol/session.mjs";
import { signingInput, splitSigned, verifySigned } from "../protocol/signed.mjs";
import { checkSupersedes, decodeStatement, statementSlot } from "../protocol/statements.mjs";
import { decodeHead, isFuture, Snapshot } from "../protocol/stream.mjs";
import { computeTotal } from "../protocol/totals.mjs";
import { summarize, trieEntry } from "../protocol/trie.mjs";
import { decodeWireMessage } from "../protocol/wire.mjs";
import { checkApplication, inflate, isValidChoice } from "./receiver.mjs";

const COUNTERS = ["ordered", "accepted", "canceled", "shipped", "received", "returning", "returned"];

const optionalHex = (digits) => digits && fromHex(digits);
const readIdentity = (digits) => decodeIdentity(fromHex(digits));
const readMessage = (digits) => decodeMessage(fromHex(digits));
const readRecord = (collection, key, value) => ({ collection, key: fromHex(key), value: fromHex(value) });
const digestOf = (data) => [data.length, sha256(data)];
const byFirstElement = ([left], [right]) => left.compare(right);
const fromMilli = (milli) => (milli % 1000 === 0 ? milli / 1000 : String(milli / 1000));
const escapeCharacter = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
const describeMessage = ({ id, privateFields }) => ({ message_id: id, private: privateFields ? diagnose(privateFields) : null });

/** Diagnostic notation. */
function diagnose(value) {
  if (Buffer.isBuffer(value)) return `h'${hex(value)}'`;
  if (Array.isArray(value)) return `[${value.map(diagnose).join(", ")}]`;
  if (isMap(value)) return `{${Object.entries(value).map((field) => field.map(diagnose).join(": ")).join(", ")}}`;
  if (typeof value === "string") return JSON.stringify(value).replace(/[^ -~]/g, escapeCharacter);
  return String(value ?? "nil");
}

function resolveLog({ log, member, recorded_id }) {
  const statements = [...new Set(log)].map(readIdentity);
  const firsts = statements.filter(({ seq }) => seq === 0);
  check(member || firsts.length === 1, "not_successor");
  return new IdentitySet(statements).resolve(optionalHex(member) ?? memberIdOf(firsts[0]), optionalHex(recorded_id));
}

const verifyWith = (decodeObject, context) => (input) => {
  const object = decodeObject(fromHex(input.data));
  verifyAuthor(object, resolveLog(input), context ?? object.kind, fromHex(input.coop));
};

const compareWith = (decodeObject, reason) => (input) =>
  checkSupersedes(decodeObject(fromHex(input.new)), decodeObject(fromHex(input.current)), reason);

export const OPERATIONS = {
  // §2
  decode: ({ data, max_bytes }) => ({ value: diagnose(decode(fromHex(data), { maxBytes: max_bytes })) }),
  inflate: ({ data, max_bytes }) => ({ raw: inflate(fromHex(data), max_bytes) }),
  verify(input) {
    verify(fromHex(input.public), fromHex(input.signature), fromHex(input.message));
    return { key_id: keyId(fromHex(input.public)) };
  },
  signed(input) {
    const object = splitSigned(fromHex(input.data), input.max_body);
    verifySigned(object, fromHex(input.public), input.kind, fromHex(input.coop));
    return { id: object.id, signing_input: signingInput(input.kind, fromHex(input.coop), object.signedBytes) };
  },

  // §3
  identity_decode({ data }) {
    const { id, seq, epoch } = readIdentity(data);
    return { id, seq, epoch };
  },
  identity_successor: (input) => ({ priority: checkSuccessor(readIdentity(input.new), readIdentity(input.before)) }),
  identity_resolve(input) {
    const { member, log, frozen } = resolveLog(input);
    return { member, log: log.map(({ id }) => id), frozen };
  },
  statement_decode({ data }) {
    const statement = decodeStatement(fromHex(data));
    const { kind, id, member } = statement;
    const hasSlot = !["block", "final", "reconvene"].includes(kind);
    return { kind, id, member, slot: hasSlot ? statementSlot(statement) : undefined };
  },
  statement_verify: verifyWith(decodeStatement),
  statement_supersedes: compareWith(decodeStatement, "superseded"),

  // §4, §5
  trie: ({ records }) => summarize(records.map(([key, value]) => trieEntry(fromHex(key), fromHex(value)))),
  genesis({ bundle, coop }) {
    const { name, founders } = verifyGenesis(fromHex(bundle), fromHex(coop));
    return { name, founders };
  },
  state_proof({ data, coop }) {
    const { genesis, block, entries } = verifyStateProof(fromHex(data), fromHex(coop));
    const lines = entries?.map(({ key, value }) => [key, value]).sort(byFirstElement);
    return { name: genesis.name, slot: block.slot, time_ms: block.time_ms, lines };
  },
  roster_proof({ data, coop }) {
    const { block, state, statements } = verifyRosterProof(fromHex(data), fromHex(coop));
    const identities = new IdentitySet(statements);
    const describe = ({ id, status, identityId }) => [id, status, identities.resolve(id, identityId).current.key];
    const members = [...state.members.values()].map(describe).sort(byFirstElement);
    return { slot: block.slot, block: block.id, tellers: state.tellers.ids, members };
  },

  // §6
  channel({ role, coop, secret, service, receive, send }) {
    const channel = new Channel(fromHex(coop), exchangeKeyPair(fromHex(secret)));
    const [first, ...frames] = receive.map(fromHex);
    const ownFrame = role === "dialer" ? channel.dial(service) : channel.accept(first);
    if (role === "dialer") channel.finish(first);
    return {
      service: channel.service,
      handshake_frame: ownFrame,
      handshake_hash: channel.handshakeHash,
      sent: send.flatMap((message) => channel.encryptMessage(fromHex(message))).map(digestOf),
      received: frames.map((frame) => channel.decryptFrame(frame)).filter(Boolean).map(digestOf),
    };
  },
  listener_proof({ data, coop, handshake_hash, log, recorded_id }) {
    const resolve = (member, statements) =>
      new IdentitySet([...log.map(readIdentity), ...statements]).resolve(member, optionalHex(recorded_id));
    return { member: verifyListenerProof(fromHex(data), fromHex(coop), fromHex(handshake_hash), resolve) };
  },

  // §7
  invitation({ text }) {
    const { coopId, invitation, endpoints, secret } = decodeInvitationCode(text);
    return { coop: coopId, statement: invitation.id, endpoints, secret };
  },
  invitation_proof: ({ secret, coop, member }) => ({
    nonce: invitationNonce(fromHex(secret)),
    proof: signInvitationProof(fromHex(secret), fromHex(coop), fromHex(member)),
  }),
  application: ({ data, bundle, coop, time_ms }) => ({
    member: checkApplication(fromHex(data), verifyGenesis(fromHex(bundle), fromHex(coop)), time_ms),
  }),

  // §8
  record: ({ collection, key, value }) => checkRecord(readRecord(collection, key, value)),
  state({ collections }) {
    const records = Object.entries(collections).flatMap(([name, rows]) => rows.map((row) => readRecord(name, ...row)));
    const { body, root } = new Snapshot(records);
    return { body, root };
  },
  head_decode({ data }) {
    const { id, epoch, revision, root } = decodeHead(fromHex(data));
    return { id, epoch, rev: revision, root };
  },
  head_verify: verifyWith(decodeHead, "head"),
  head_supersedes: compareWith(decodeHead, "stale"),
  head_time: ({ data, now_ms }) => check(!isFuture(decodeHead(fromHex(data)), now_ms), "future"),

  // §9
  message: ({ data }) => ({ number: decodeWireMessage(fromHex(data)).number }),
  transcript({ dialer, listener, handshake_hash }) {
    const hellos = [dialer, listener].map(fromHex).map(decodeWireMessage);
    const transcriptOf = (role) => encodeTranscript(role, ...hellos, fromHex(handshake_hash));
    return { dialer: transcriptOf("dialer"), listener: transcriptOf("listener") };
  },
  session(input) {
    const account = {
      coopId: fromHex(input.coop),
      keyPair: signingKeyPair(fromHex(input.seed)),
      member: resolveLog(input).member,
      log: input.log.map(fromHex),
      instance: fromHex(input.instance),
    };
    const sent = [];
    const responses = [];
    const send = (message) => sent.push(encode(message));
    const session = new Session({ account, role: input.role, handshakeHash: fromHex(input.handshake_hash), send });
    for (const digits of input.requests ?? []) {
      const request = session.startRequest(decode(fromHex(digits))[0], (response) => responses.push(response));
      if (input.late) session.expireRequest(request);
    }
    for (const digits of input.receive) session.receive(fromHex(digits));
    return { state: session.state, sent, answered: responses.length };
  },

  // §10
  direct_message_decode({ data }) {
    const { id, kind, number, read } = readMessage(data);
    return { id, kind, starts_thread: number === 0 && read.every((count) => count === 0) };
  },
  direct_message_verify: verifyWith(decodeMessage, "direct_message"),
  direct_message_thread: ({ data }) => checkThreadId(readMessage(data)),
  direct_message_plaintext: ({ data }) => describeMessage(decodePlaintext(fromHex(data))),
  direct_message_order: ({ leading, other }) => ({
    message_ids: orderMessages(leading.map(readMessage), other.map(readMessage)).map(({ id }) => id),
  }),
  envelope_decrypt({ data, coop, secret }) {
    const { message } = openEnvelope(decodePacket(fromHex(data)), exchangeKeyPair(fromHex(secret)), fromHex(coop));
    return describeMessage(message);
  },
  packet_decode({ data }) {
    const { id, kind } = decodePacket(fromHex(data));
    return { id, kind };
  },
  packet_verify: verifyWith(decodePacket),
  packet_batch: ({ data }) => ({ packets: decodeBatch(fromHex(data)).length }),
  delivery_results: ({ data }) => ({ statuses: decodeResults(fromHex(data)).map(({ verdict }) => verdict) }),

  // §11, §12
  order_total: ({ lines, shipping_method }) => ({ total: computeTotal(lines, shipping_method) }),
  order({ letters }) {
    const { status, history, lines, shipments } = buildOrder(letters.map(readMessage));
    check(history.at(-1) === null, history.at(-1));
    return {
      status,
      history,
      quantities: lines.map((line) => COUNTERS.map((counter) => fromMilli(line[counter]))),
      shipments: shipments.map((shipment) => [shipment.status, shipment.isReceived]),
    };
  },
  choice: ({ question, choice }) => check(isValidChoice(question, choice), "wrong_choice"),
};
