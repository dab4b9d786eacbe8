// SHA-256 and SHA-512 (FIPS 180-4) in plain JavaScript.
//
// WebCrypto needs a secure context, and its call overhead exceeds the cost of hashing these small inputs. The constants
// are derived as the standard defines them, from the roots of the first primes.

import { toBigEndian } from "./bytes.mjs";

const ROUNDS = 80;
const WORD_BITS = 64n;
const PRIMES = [2n];
for (let number = 3n; PRIMES.length < ROUNDS; number += 2n) {
  if (PRIMES.every((prime) => number % prime)) PRIMES.push(number);
}

/** Return the first 64 fractional bits of the square root (`degree` 2) or cube root (3) of `prime`. */
function fractionOfRoot(prime, degree) {
  const target = prime << (WORD_BITS * degree);
  let root = 0n;
  for (let bit = 1n << (WORD_BITS + 5n); bit; bit >>= 1n) {
    if ((root | bit) ** degree <= target) root |= bit;
  }
  return BigInt.asUintN(64, root);
}

const SHA512_K = PRIMES.map((prime) => fractionOfRoot(prime, 3n));
const SHA512_IV = PRIMES.slice(0, 8).map((prime) => fractionOfRoot(prime, 2n));
const SHA256_K = Int32Array.from(SHA512_K.slice(0, 64), (word) => Number(word >> 32n));
const SHA256_IV = Int32Array.from(SHA512_IV, (word) => Number(word >> 32n));

/** Append the SHA-2 padding and the bit length, filling the last block. */
function padMessage(data, blockBytes, lengthBytes) {
  const length = Math.ceil((data.length + 1 + lengthBytes) / blockBytes) * blockBytes;
  const padded = new Uint8Array(length);
  padded.set(data);
  padded[data.length] = 0x80;
  padded.set(toBigEndian(8 * data.length, 8), length - 8);
  return new DataView(padded.buffer);
}

const rotateRight32 = (word, bits) => (word >>> bits) | (word << (32 - bits));

export function sha256(data) {
  const blocks = padMessage(data, 64, 8);
  const state = Int32Array.from(SHA256_IV);
  const schedule = new Int32Array(64);
  for (let start = 0; start < blocks.byteLength; start += 64) {
    for (let index = 0; index < 16; index++) schedule[index] = blocks.getInt32(start + 4 * index);
    for (let index = 16; index < 64; index++) {
      const w15 = schedule[index - 15];
      const w2 = schedule[index - 2];
      const sigma0 = rotateRight32(w15, 7) ^ rotateRight32(w15, 18) ^ (w15 >>> 3);
      const sigma1 = rotateRight32(w2, 17) ^ rotateRight32(w2, 19) ^ (w2 >>> 10);
      schedule[index] = schedule[index - 16] + sigma0 + schedule[index - 7] + sigma1;
    }
    let [a, b, c, d, e, f, g, h] = state;
    for (let index = 0; index < 64; index++) {
      const sum1 = rotateRight32(e, 6) ^ rotateRight32(e, 11) ^ rotateRight32(e, 25);
      const t1 = (h + sum1 + ((e & f) ^ (~e & g)) + SHA256_K[index] + schedule[index]) | 0;
      const t2 =
        ((rotateRight32(a, 2) ^ rotateRight32(a, 13) ^ rotateRight32(a, 22)) + ((a & b) ^ (a & c) ^ (b & c))) | 0;
      [h, g, f, e, d, c, b, a] = [g, f, e, (d + t1) | 0, c, b, a, (t1 + t2) | 0];
    }
    [a, b, c, d, e, f, g, h].forEach((word, index) => (state[index] += word));
  }
  const digest = new DataView(new ArrayBuffer(32));
  state.forEach((word, index) => digest.setInt32(4 * index, word));
  return new Uint8Array(digest.buffer);
}

const rotateRight64 = (word, bits) => (word >> bits) | BigInt.asUintN(64, word << (WORD_BITS - bits));

/** Return the SHA-512 digest. Used only by the Ed25519 fallback. */
export function sha512(data) {
  const blocks = padMessage(data, 128, 16);
  const state = [...SHA512_IV];
  const schedule = [];
  for (let start = 0; start < blocks.byteLength; start += 128) {
    for (let index = 0; index < 16; index++) schedule[index] = blocks.getBigUint64(start + 8 * index);
    for (let index = 16; index < ROUNDS; index++) {
      const w15 = schedule[index - 15];
      const w2 = schedule[index - 2];
      const sigma0 = rotateRight64(w15, 1n) ^ rotateRight64(w15, 8n) ^ (w15 >> 7n);
      const sigma1 = rotateRight64(w2, 19n) ^ rotateRight64(w2, 61n) ^ (w2 >> 6n);
      schedule[index] = BigInt.asUintN(64, schedule[index - 16] + sigma0 + schedule[index - 7] + sigma1);
    }
    let [a, b, c, d, e, f, g, h] = state;
    for (let index = 0; index < ROUNDS; index++) {
      const sum1 = rotateRight64(e, 14n) ^ rotateRight64(e, 18n) ^ rotateRight64(e, 41n);
      const t1 = h + sum1 + ((e & f) ^ (~e & g)) + SHA512_K[index] + schedule[index];
      const t2 =
        (rotateRight64(a, 28n) ^ rotateRight64(a, 34n) ^ rotateRight64(a, 39n)) + ((a & b) ^ (a & c) ^ (b & c));
      [h, g, f, e, d, c, b, a] = [g, f, e, BigInt.asUintN(64, d + t1), c, b, a, BigInt.asUintN(64, t1 + t2)];
    }
    [a, b, c, d, e, f, g, h].forEach((word, index) => (state[index] = BigInt.asUintN(64, state[index] + word)));
  }
  const digest = new DataView(new ArrayBuffer(64));
  state.forEach((word, index) => digest.setBigUint64(8 * index, word));
  return new Uint8Array(digest.buffer);
}
