// node run_vectors.mjs browser|own FOLDER: judge all vectors in a folder, and print the verdicts as JSON.

import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

const [, , way, folder] = process.argv;
if (way === "own") Object.defineProperty(globalThis, "crypto", { value: undefined });
const { judge } = await import("./judge.mjs");

const found = {};
for (const name of readdirSync(folder).filter((one) => one.endsWith(".json"))) {
  found[name.slice(0, -5)] = await judge(readFileSync(join(folder, name), "utf8"));
}
console.log(JSON.stringify(found));
