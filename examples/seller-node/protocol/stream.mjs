/** A catalog's tries (§9.5) and its heads (§8.2). */
import { deflateSync } from "node:zlib";
import { hex, same, ZERO_HASH } from "./bytes.mjs";
import { sha256 } from "./crypto.mjs";
import { encode } from "./encoding.mjs";
import { check } from "./errors.mjs";
import { decodeSigned, signObject } from "./signed.mjs";
import { nextRevision } from "./statements.mjs";
import { MAX_LEAF_ENTRIES, summarize, summarizeChildren, trieEntry } from "./trie.mjs";
import * as t from "./types.mjs";

const MAX_HEAD_BYTES = 512;
const MAX_CLOCK_SKEW_MS = 300000;
const MAX_RESPONSE_BYTES = 1048576;
const NO_DELTA = [0, ZERO_HASH, 0, 0];
const HEAD = t.row({
  v: t.format,
  member: t.memberId,
  stream: t.int(0, 15),
  epoch: t.serial,
  revision: t.u64,
  instance: t.bin(8),
  prev: t.hash,
  root: t.hash,
  records: t.u64,
  bytes: t.u64,
  sinceRevision: t.u64,
  deltaRoot: t.hash,
  deltaCount: t.int(0, 1000),
  deltaBytes: t.int(0, 1048576),
  flags: t.int(0, 0),
});

const entriesOf = (records) => records.map((record) => record.entry);
const summaryRow = ({ count, size, hash }) => [count, size, hash];

/** One state of a catalog. */
export class Snapshot {
  #records;

  /** @param {{collection: string, key: Buffer, value: Buffer}[]} records */
  constructor(records) {
    this.#records = records.map((record) => ({ ...record, entry: trieEntry(record.key, record.value) }));
    this.#records.sort((left, right) => left.entry.compare(right.entry));
    const names = [...new Set(records.map((record) => record.collection))].sort();
    const summaryOf = (name) => summarize(entriesOf(this.#select(name, "")));
    this.body = encode(names.map((name) => [name, ...summaryRow(summaryOf(name))]));
    this.root = sha256([4], this.body);
    this.count = records.length;
    this.size = records.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  }

  /** §9.5.3 */
  subtrees(collection, prefixes) {
    const subtrees = [];
    let bytes = 0;
    for (const prefix of new Set(prefixes)) {
      subtrees.push(this.#subtree(collection, prefix));
      bytes += encode(subtrees.at(-1)).length;
      if (bytes > MAX_RESPONSE_BYTES) break;
    }
    return subtrees;
  }

  /** §9.5.4, §9.5.5 */
  #subtree(collection, prefix) {
    const records = this.#select(collection, prefix);
    if (records.length > MAX_LEAF_ENTRIES) {
      return [prefix, 0, summarizeChildren(entriesOf(records), prefix.length).map(summaryRow)];
    }
    return [prefix, 1, deflateSync(encode(records.flatMap(({ key, value }) => [key, value])))];
  }

  #select(collection, prefix) {
    return this.#records.filter((record) => record.collection === collection && hex(record.entry).startsWith(prefix));
  }
}

/** §2.1.5, §8.2.2 */
function parseHead(row) {
  t.format(t.array(row)[0]);
  const head = HEAD(row);
  check(head.sinceRevision < head.revision, "out_of_range");
  check((head.sinceRevision === 0) === (head.deltaCount === 0), "out_of_range");
  if (head.deltaCount === 0) check(same(head.deltaRoot, ZERO_HASH) && head.deltaBytes === 0, "out_of_range");
  return head;
}

export const decodeHead = (data) => decodeSigned(data, parseHead, MAX_HEAD_BYTES);

/** §8.2.4 */
export const isFuture = (head, nowMs) => BigInt(head.revision) / 1000n > nowMs + MAX_CLOCK_SKEW_MS;

/** Sign the head after `previous` (§8.2.1), in a new epoch if the clock has run ahead (§8.2.4). */
export function signHead({ keyPair, coopId, member, instance }, { root, count, size }, previous, nowMs) {
  let version = [previous?.epoch ?? 0, nextRevision(previous, nowMs)];
  if (previous && isFuture(previous, nowMs)) version = [previous.epoch + 1, nextRevision(null, nowMs)];
  const prev = previous?.id ?? ZERO_HASH;
  const row = [1, member, 0, ...version, instance, prev, root, count, size, ...NO_DELTA, 0];
  return decodeHead(signObject(keyPair, "head", coopId, row));
}
