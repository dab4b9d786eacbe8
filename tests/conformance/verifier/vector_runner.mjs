// Runs the applicable test vectors from protocol/vectors against the verifier, under Node.js or in a browser.
//
// Relies only on the vector format in protocol/vectors/README.md: an operation, its input and the expected output.

const VERIFIER_URL = new URL("../../../coopnode/modules/verifier/static/", import.meta.url);
const load = (name) => import(new URL(`${name}.mjs`, VERIFIER_URL));
const [bytes, encoding, keys, identity, records, trie, head, blocks, stateProofs] = await Promise.all(
  ["bytes", "encoding", "keys", "identity", "records", "trie", "head", "blocks", "state_proofs"].map(load),
);
const { fromHex, toHex, concatBytes } = bytes;

/** Decode the vectors' hex notation, in which a part may be repeated: "81a1 00*3". */
function parseBytes(text) {
  const parts = text.split(" ").map((part) => {
    const [chunk, count] = part.split("*");
    return fromHex(chunk.repeat(Number(count ?? 1)));
  });
  return concatBytes(...parts);
}

const escapeNonAscii = (text) =>
  text.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** Format a value in the vectors' notation: nil, true, 12, "text", h'00', [..], {..}. */
function toNotation(value) {
  if (value === null) return "nil";
  if (value instanceof Uint8Array) return `h'${toHex(value)}'`;
  if (typeof value === "string") return escapeNonAscii(JSON.stringify(value));
  if (Array.isArray(value)) return `[${value.map(toNotation).join(", ")}]`;
  if (value instanceof Map)
    return `{${[...value].map(([key, item]) => `${toNotation(key)}: ${toNotation(item)}`).join(", ")}}`;
  return String(value);
}

const decodeIdentityLog = async (log) =>
  Promise.all(log.map((item) => identity.decodeIdentityStatement(parseBytes(item))));
const parsePairs = (rows) => rows.map(([key, value]) => [parseBytes(key), parseBytes(value)]);

const SUPPORTED_KINDS = /kind.(final|reconvene)/s;

const OPERATIONS = {
  decode: (input) => ({ value: toNotation(encoding.decode(parseBytes(input.data), input.max_bytes)) }),
  async verify(input) {
    await keys.verifySignature(parseBytes(input.public), parseBytes(input.signature), parseBytes(input.message));
  },
  async signed(input) {
    const { signature, body, id } = keys.parseSignedObject(parseBytes(input.data), input.max_body);
    const signingInput = keys.buildSigningInput(input.kind, parseBytes(input.coop), body);
    await keys.verifySignature(parseBytes(input.public), signature, signingInput);
    return { id: toHex(id), signing_input: toHex(signingInput) };
  },
  async identity_decode(input) {
    const { id, seq, epoch } = await identity.decodeIdentityStatement(parseBytes(input.data));
    return { id: toHex(id), seq, epoch };
  },
  async identity_successor(input) {
    const [later, earlier] = await decodeIdentityLog([input.new, input.before]);
    return { priority: identity.getSignerPriority(later, earlier) };
  },
  async identity_resolve(input) {
    const [member, recordedId] = [input.member, input.recorded_id].map((text) => (text ? parseBytes(text) : null));
    const result = identity.resolveIdentity(await decodeIdentityLog(input.log), member, recordedId);
    return { member: toHex(result.memberId), log: result.log.map((item) => toHex(item.id)), frozen: result.isFrozen };
  },
  statement_decode(input) {
    const result = blocks.decodeStatement(parseBytes(input.data));
    return { kind: result.kind, id: toHex(result.id), member: toHex(result.member) };
  },
  record(input) {
    records.decodeRecord(input.collection, parseBytes(input.key), parseBytes(input.value));
    return { value: toNotation(encoding.decode(parseBytes(input.value), 16384)) };
  },
  trie(input) {
    const { count, size, hash } = trie.summarizeRecords(parsePairs(input.records));
    return { count, size, hash: toHex(hash) };
  },
  state(input) {
    const rows = Object.entries(input.collections)
      .map(([name, result]) => [name, trie.summarizeRecords(parsePairs(result))])
      .filter(([, { count }]) => count)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, { count, size, hash }]) => [name, count, size, hash]);
    const body = encoding.encode(rows);
    return { body: toHex(body), root: toHex(trie.computeStateRoot(body)) };
  },
  proof(input) {
    const [proof, key] = [parseBytes(input.proof), parseBytes(input.key)];
    const root = head.decodeHead(parseBytes(input.head)).stateRoot;
    if (input.value !== undefined) trie.verifyRecord(proof, root, input.collection, key, parseBytes(input.value));
    const entry = trie.verifyRecordProof(proof, root, input.collection, key);
    return { entry: entry === null ? null : toHex(entry) };
  },
  record_bundle(input) {
    const rows = head.decodeProvedRecords(parseBytes(input.data));
    return { rows: rows.map((row) => [toHex(row.head.memberId), row.collection, toHex(row.key), row.value !== null]) };
  },
  head_decode(input) {
    const { id, epoch, rev, stateRoot } = head.decodeHead(parseBytes(input.data));
    return { id: toHex(id), epoch, rev, root: toHex(stateRoot) };
  },
  async head_verify(input) {
    const result = head.decodeHead(parseBytes(input.data));
    await head.verifyHead(
      result,
      parseBytes(input.coop),
      identity.resolveIdentity(await decodeIdentityLog(input.log), result.memberId),
    );
  },
  head_supersedes: (input) =>
    head.checkHeadSupersedes(head.decodeHead(parseBytes(input.new)), head.decodeHead(parseBytes(input.current))),
  head_tie(input) {
    const [first, second] = [input.one, input.other].map((text) => head.decodeHead(parseBytes(text)));
    return { winner: toHex(head.breakTie(first, second).id) };
  },
  head_time: (input) => head.checkNotFuture(head.decodeHead(parseBytes(input.data)), input.now_ms),
  async genesis(input) {
    const result = await blocks.verifyGenesis(parseBytes(input.bundle), parseBytes(input.coop));
    const rows = blocks.buildGenesisEntries(result);
    return {
      name: result.name,
      founders: result.founders.map(toHex),
      rows: rows.map((row) => row.map(toHex)),
      state: toHex(blocks.computeFullStateHash(rows)),
    };
  },
  async state_proof(input) {
    const result = await stateProofs.verifyStateProof(parseBytes(input.data), parseBytes(input.coop));
    const lines = [...result.entries].map(([key, value]) => [key, value === null ? null : toHex(value)]);
    return { name: result.name, slot: result.slot, time_ms: result.timeMs, lines: lines.sort() };
  },
};

/** Return why a vector does not apply to the verifier, or null if it does. */
function getSkipReason({ op, name, in: input }) {
  if (!Object.hasOwn(OPERATIONS, op)) return op;
  if (op !== "statement_decode") return null;
  return SUPPORTED_KINDS.test(new TextDecoder().decode(parseBytes(input.data)))
    ? null
    : `${op} of another kind: ${name}`;
}

/** Serialize a result for comparison. Large integers become strings, as in `parseVectorFile`. */
function serializeResult(result) {
  const isLong = (value) => typeof value === "bigint" || (typeof value === "number" && Math.abs(value) >= 1e15);
  return JSON.stringify(result, (_, value) => (isLong(value) ? String(value) : value));
}

const parseVectorFile = (text) =>
  JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"|-?\d{16,}/g, (token) => (token[0] === '"' ? token : `"${token}"`)));

async function runVector(vector) {
  try {
    const result = (await OPERATIONS[vector.op](vector.in)) ?? {};
    const mismatch = Object.entries(vector.out ?? {}).find(
      ([name, expected]) => name in result && serializeResult(result[name]) !== serializeResult(expected),
    );
    return mismatch ? `${mismatch[0]}: ${serializeResult(result[mismatch[0]])}` : "ok";
  } catch (error) {
    if (error instanceof bytes.ProtocolError) return error.reason;
    throw new Error(`${vector.name}: ${error.stack}`);
  }
}

/** Run the vectors in a JSON text. Returns counts per operation, failures, and whether WebCrypto was used. */
export async function runVectorFile(text) {
  const { vectors, shared = {} } = parseVectorFile(text);
  const resolved = JSON.parse(JSON.stringify(vectors), (_, value) =>
    typeof value === "string" && value.startsWith("@") && value.slice(1) in shared ? shared[value.slice(1)] : value,
  );
  const failed = [];
  const ops = {};
  for (const vector of resolved) {
    if (getSkipReason(vector) !== null) continue;
    ops[vector.op] = (ops[vector.op] ?? 0) + 1;
    const result = await runVector(vector);
    if (result !== vector.expect) failed.push(`${vector.name}: ${result}, not ${vector.expect}`);
  }
  return { ops, failed, native: await keys.hasWebCryptoEd25519() };
}
