// Runs the vectors of protocol/vectors that concern the verifier, under Node.js or in a browser.
//
// Never knows more than their README says: an operation, what it is given, and what it must find.

const HERE = new URL("../../../coopnode/web/verifier/static/", import.meta.url);
const load = (name) => import(new URL(`${name}.mjs`, HERE));
const [bytes, encoding, keys, identity, records, trie, head, minutes, extract] = await Promise.all(
  ["bytes", "encoding", "keys", "identity", "records", "trie", "head", "minutes", "extract"].map(load),
);
const { fromHex, hex, join, need, same } = bytes;

/** Read hex with parts, of which some are repeated: "81a1 00*3". */
function data(text) {
  const parts = text.split(" ").map((part) => {
    const [once, times] = part.split("*");
    return fromHex(once.repeat(Number(times ?? 1)));
  });
  return join(...parts);
}

const inAscii = (text) => text.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** Write a value as the vectors do: nil, true, 12, "text", h'00', [..], {..}. */
function notation(value) {
  if (value === null) return "nil";
  if (value instanceof Uint8Array) return `h'${hex(value)}'`;
  if (typeof value === "string") return inAscii(JSON.stringify(value));
  if (Array.isArray(value)) return `[${value.map(notation).join(", ")}]`;
  if (value instanceof Map)
    return `{${[...value].map(([key, said]) => `${notation(key)}: ${notation(said)}`).join(", ")}}`;
  return String(value);
}

const readLog = async (log) => Promise.all(log.map((one) => identity.readIdentity(data(one))));
const pairs = (rows) => rows.map(([key, value]) => [data(key), data(value)]);

const KNOWN_KIND = /kind.(page|final|reconvene)/s;

const OPERATIONS = {
  decode: (given) => ({ value: notation(encoding.decode(data(given.data), given.max_bytes)) }),
  async verify(given) {
    await keys.verify(data(given.public), data(given.signature), data(given.message));
  },
  async signed(given) {
    const { signature, body, id } = keys.openSigned(data(given.data), given.max_body);
    const covered = keys.covered(given.kind, data(given.coop), body);
    await keys.verify(data(given.public), signature, covered);
    return { id: hex(id), covered: hex(covered) };
  },
  async identity_read(given) {
    const { id, seq, epoch } = await identity.readIdentity(data(given.data));
    return { id: hex(id), seq, epoch };
  },
  async identity_follows(given) {
    const [later, earlier] = await readLog([given.new, given.before]);
    return { priority: identity.priority(later, earlier) };
  },
  async identity_fold(given) {
    const [member, settled] = [given.member, given.settled].map((text) => (text ? data(text) : null));
    const found = identity.fold(await readLog(given.log), member, settled);
    return { member: hex(found.memberId), log: found.log.map((one) => hex(one.id)), frozen: found.isFrozen };
  },
  statement_read(given) {
    const found = minutes.readStatement(data(given.data));
    return { kind: found.kind, id: hex(found.id), member: hex(found.member) };
  },
  record(given) {
    records.readRecord(given.collection, data(given.key), data(given.value));
    return { value: notation(encoding.decode(data(given.value), 16384)) };
  },
  trie(given) {
    const { count, size, hash } = trie.trieOf(pairs(given.records));
    return { count, size, hash: hex(hash) };
  },
  state(given) {
    const rows = Object.entries(given.collections)
      .map(([name, found]) => [name, trie.trieOf(pairs(found))])
      .filter(([, { count }]) => count)
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([name, { count, size, hash }]) => [name, count, size, hash]);
    const body = encoding.encode(rows);
    return { body: hex(body), root: hex(trie.stateRoot(body)) };
  },
  proof(given) {
    const [proof, key] = [data(given.proof), data(given.key)];
    const root = head.readHead(data(given.head)).stateRoot;
    if (given.value !== undefined) trie.checkRecord(proof, root, given.collection, key, data(given.value));
    const entry = trie.checkProof(proof, root, given.collection, key);
    return { entry: entry === null ? null : hex(entry) };
  },
  proved(given) {
    const rows = head.readProved(data(given.data));
    return { rows: rows.map((row) => [hex(row.head.memberId), row.collection, hex(row.key), row.value !== null]) };
  },
  head_read(given) {
    const { id, epoch, rev, stateRoot } = head.readHead(data(given.data));
    return { id: hex(id), epoch, rev, root: hex(stateRoot) };
  },
  async head_verify(given) {
    const found = head.readHead(data(given.data));
    await head.verifyHead(found, data(given.coop), identity.fold(await readLog(given.log), found.memberId));
  },
  head_replaces: (given) => head.needReplaces(head.readHead(data(given.new)), head.readHead(data(given.current))),
  head_tie(given) {
    const [one, other] = [given.one, given.other].map((text) => head.readHead(data(text)));
    return { holds: hex(head.holding(one, other).id) };
  },
  head_now: (given) => head.needNotFuture(head.readHead(data(given.data)), given.now_ms),
  async genesis(given) {
    const found = await minutes.readGenesis(data(given.bundle), data(given.coop));
    const rows = minutes.firstRows(found);
    return {
      name: found.name,
      founders: found.founders.map(hex),
      rows: rows.map((row) => row.map(hex)),
      state: hex(minutes.stateHash(rows)),
    };
  },
  async extract(given) {
    const found = await extract.readExtract(data(given.data), data(given.coop));
    const lines = [...found.lines].map(([key, value]) => [key, value === null ? null : hex(value)]);
    // Who judges no acts knows no lines yet when members have just reconvened.
    const shown = lines.length ? { lines: lines.sort() } : {};
    return { name: found.name, slot: found.slot, time_ms: found.timeMs, ...shown };
  },
};

/** Return why a vector is none of the verifier's business, or null. */
function spared({ op, name, in: given }) {
  if (!Object.hasOwn(OPERATIONS, op)) return op;
  if (op !== "statement_read") return null;
  return KNOWN_KIND.test(new TextDecoder().decode(data(given.data))) ? null : `${op} of another kind: ${name}`;
}

/** Write what was found. Numbers that JSON's readers round are texts in `parse` below, so they are here. */
function written(found) {
  const isLong = (value) => typeof value === "bigint" || (typeof value === "number" && Math.abs(value) >= 1e15);
  return JSON.stringify(found, (_, value) => (isLong(value) ? String(value) : value));
}

const parse = (text) =>
  JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"|-?\d{16,}/g, (found) => (found[0] === '"' ? found : `"${found}"`)));

async function verdict(vector) {
  try {
    const found = (await OPERATIONS[vector.op](vector.in)) ?? {};
    const wrong = Object.entries(vector.out ?? {}).find(
      ([name, wanted]) => name in found && written(found[name]) !== written(wanted),
    );
    return wrong ? `${wrong[0]}: ${written(found[wrong[0]])}` : "ok";
  } catch (error) {
    if (error instanceof bytes.Refused) return error.reason;
    throw new Error(`${vector.name}: ${error.stack}`);
  }
}

/** Judge the vectors of a file, given as text. Returns how many were run, and those whose verdict is another one. */
export async function judge(text) {
  const { vectors, shared = {} } = parse(text);
  const filled = JSON.parse(JSON.stringify(vectors), (_, value) =>
    typeof value === "string" && value.startsWith("@") && value.slice(1) in shared ? shared[value.slice(1)] : value,
  );
  const failed = [];
  const ops = {};
  for (const vector of filled) {
    if (spared(vector) !== null) continue;
    ops[vector.op] = (ops[vector.op] ?? 0) + 1;
    const found = await verdict(vector);
    if (found !== vector.expect) failed.push(`${vector.name}: ${found}, not ${vector.expect}`);
  }
  return { ops, failed, native: await keys.browserChecks() };
}
