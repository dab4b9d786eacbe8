// Usage: node run_vectors.mjs webcrypto|fallback DIRECTORY
//
// Runs all vector files in a directory and prints the results as JSON.

import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

const [, , backend, directory] = process.argv;
if (backend === "fallback") Object.defineProperty(globalThis, "crypto", { value: undefined });
const { runVectorFile } = await import("./vector_runner.mjs");

const results = {};
for (const name of readdirSync(directory).filter((file) => file.endsWith(".json"))) {
  results[name.slice(0, -5)] = await runVectorFile(readFileSync(join(directory, name), "utf8"));
}
console.log(JSON.stringify(results));
