/** Run the test vectors of the core. With --verbose, list each skipped vector and the reason; with --list, the others. */
import fs from "node:fs";
import { hex } from "./protocol/bytes.mjs";
import { attempt } from "./protocol/errors.mjs";
import { OPERATIONS } from "./vectors/operations.mjs";
import { skipReason } from "./vectors/scope.mjs";

const DIRECTORY = new URL("../../protocol/vectors/", import.meta.url);

/** Replace `@name` by the shared value, and write out hex with repeated parts. */
function expand(value, shared) {
  if (Array.isArray(value)) return value.map((element) => expand(element, shared));
  if (value && typeof value === "object") {
    return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, expand(field, shared)]));
  }
  if (typeof value !== "string") return value;
  if (value.startsWith("@")) return expand(shared[value.slice(1)], shared);
  if (!/^[0-9a-f *]+$/.test(value)) return value;
  const parts = value.split(" ").map((part) => part.split("*"));
  return parts.map(([digits, count = 1]) => digits.repeat(count)).join("");
}

function toJson(value) {
  if (Buffer.isBuffer(value)) return hex(value);
  if (Array.isArray(value)) return value.map(toJson);
  return typeof value === "bigint" ? Number(value) : value;
}

/** Describe how the result differs from the vector, or return null. */
function findMismatch(vector) {
  const { value = {}, reason = "ok" } = attempt(() => OPERATIONS[vector.op](vector.in));
  if (reason !== vector.expect) return `expected ${vector.expect}, got ${reason}`;
  // The last counter, `invoiced`, belongs to an extension.
  const outputs = { ...vector.out, quantities: vector.out?.quantities?.map((counters) => counters.slice(0, -1)) };
  for (const [name, output] of Object.entries(value)) {
    const actual = JSON.stringify(toJson(output));
    const expected = JSON.stringify(outputs[name]);
    if (output !== undefined && actual !== expected) return `${name}: expected ${expected}, got ${actual}`;
  }
  return null;
}

const counts = { passed: 0, failed: 0, skipped: 0 };
for (const file of fs.readdirSync(DIRECTORY).filter((name) => name.endsWith(".json"))) {
  const { vectors = [], shared } = JSON.parse(fs.readFileSync(new URL(file, DIRECTORY)));
  for (const vector of expand(vectors.filter(({ op }) => op in OPERATIONS), shared)) {
    const label = `${file}, ${vector.op}, ${vector.name}`;
    const reason = skipReason(vector);
    if (reason) {
      if (process.argv.includes("--verbose")) console.log(`SKIP ${label}: ${reason}`);
      counts.skipped += 1;
      continue;
    }
    if (process.argv.includes("--list")) console.log(`${file}\t${vector.name}`);
    const mismatch = findMismatch(vector);
    if (mismatch) console.log(`FAIL ${label}: ${mismatch}`);
    counts[mismatch ? "failed" : "passed"] += 1;
  }
}
console.error(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped because they need an extension`);
process.exitCode = counts.failed > 0 || counts.passed === 0 ? 1 : 0;
