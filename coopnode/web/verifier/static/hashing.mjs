// SHA-256 and SHA-512 (FIPS 180-4), without asking the browser.
//
// A browser hashes for pages with a padlock only, and takes longer over asking than this takes over the few hundred
// bytes of a proof. The constants are what the standard says they are: fractions of the roots of the first primes.

import { bigEndian } from "./bytes.mjs";

const ROUNDS = 80;
const WORD = 64n;
const PRIMES = [2n];
for (let number = 3n; PRIMES.length < ROUNDS; number += 2n) {
  if (PRIMES.every((prime) => number % prime)) PRIMES.push(number);
}

/** Return the first 64 bits behind the point of a root: *degree* 2 or 3. */
function fractionOfRoot(prime, degree) {
  const target = prime << (WORD * degree);
  let root = 0n;
  for (let bit = 1n << (WORD + 5n); bit; bit >>= 1n) {
    if ((root | bit) ** degree <= target) root |= bit;
  }
  return BigInt.asUintN(64, root);
}

const CUBES = PRIMES.map((prime) => fractionOfRoot(prime, 3n));
const SQUARES = PRIMES.slice(0, 8).map((prime) => fractionOfRoot(prime, 2n));
const CUBES_32 = Int32Array.from(CUBES.slice(0, 64), (word) => Number(word >> 32n));
const SQUARES_32 = Int32Array.from(SQUARES, (word) => Number(word >> 32n));

/** Return *data* with its end marked and its length behind it, in whole blocks. */
function padded(data, blockBytes, lengthBytes) {
  const length = Math.ceil((data.length + 1 + lengthBytes) / blockBytes) * blockBytes;
  const whole = new Uint8Array(length);
  whole.set(data);
  whole[data.length] = 0x80;
  whole.set(bigEndian(8 * data.length, 8), length - 8);
  return new DataView(whole.buffer);
}

const turned = (word, bits) => (word >>> bits) | (word << (32 - bits));

export function sha256(data) {
  const blocks = padded(data, 64, 8);
  const state = Int32Array.from(SQUARES_32);
  const words = new Int32Array(64);
  for (let start = 0; start < blocks.byteLength; start += 64) {
    for (let at = 0; at < 16; at++) words[at] = blocks.getInt32(start + 4 * at);
    for (let at = 16; at < 64; at++) {
      const early = words[at - 15];
      const late = words[at - 2];
      const small = turned(early, 7) ^ turned(early, 18) ^ (early >>> 3);
      const large = turned(late, 17) ^ turned(late, 19) ^ (late >>> 10);
      words[at] = words[at - 16] + small + words[at - 7] + large;
    }
    let [a, b, c, d, e, f, g, h] = state;
    for (let at = 0; at < 64; at++) {
      const mixed = turned(e, 6) ^ turned(e, 11) ^ turned(e, 25);
      const one = (h + mixed + ((e & f) ^ (~e & g)) + CUBES_32[at] + words[at]) | 0;
      const two = ((turned(a, 2) ^ turned(a, 13) ^ turned(a, 22)) + ((a & b) ^ (a & c) ^ (b & c))) | 0;
      [h, g, f, e, d, c, b, a] = [g, f, e, (d + one) | 0, c, b, a, (one + two) | 0];
    }
    [a, b, c, d, e, f, g, h].forEach((word, at) => (state[at] += word));
  }
  const found = new DataView(new ArrayBuffer(32));
  state.forEach((word, at) => found.setInt32(4 * at, word));
  return new Uint8Array(found.buffer);
}

const turnedLong = (word, bits) => (word >> bits) | BigInt.asUintN(64, word << (WORD - bits));

/** SHA-512: needed where the browser does not check signatures. */
export function sha512(data) {
  const blocks = padded(data, 128, 16);
  const state = [...SQUARES];
  const words = [];
  for (let start = 0; start < blocks.byteLength; start += 128) {
    for (let at = 0; at < 16; at++) words[at] = blocks.getBigUint64(start + 8 * at);
    for (let at = 16; at < ROUNDS; at++) {
      const early = words[at - 15];
      const late = words[at - 2];
      const small = turnedLong(early, 1n) ^ turnedLong(early, 8n) ^ (early >> 7n);
      const large = turnedLong(late, 19n) ^ turnedLong(late, 61n) ^ (late >> 6n);
      words[at] = BigInt.asUintN(64, words[at - 16] + small + words[at - 7] + large);
    }
    let [a, b, c, d, e, f, g, h] = state;
    for (let at = 0; at < ROUNDS; at++) {
      const mixed = turnedLong(e, 14n) ^ turnedLong(e, 18n) ^ turnedLong(e, 41n);
      const one = h + mixed + ((e & f) ^ (~e & g)) + CUBES[at] + words[at];
      const two = (turnedLong(a, 28n) ^ turnedLong(a, 34n) ^ turnedLong(a, 39n)) + ((a & b) ^ (a & c) ^ (b & c));
      [h, g, f, e, d, c, b, a] = [g, f, e, BigInt.asUintN(64, d + one), c, b, a, BigInt.asUintN(64, one + two)];
    }
    [a, b, c, d, e, f, g, h].forEach((word, at) => (state[at] = BigInt.asUintN(64, state[at] + word)));
  }
  const found = new DataView(new ArrayBuffer(64));
  state.forEach((word, at) => found.setBigUint64(8 * at, word));
  return new Uint8Array(found.buffer);
}
