// Ed25519 in whole numbers, for browsers that do not check signatures here: on plain http they will not.
//
// Only verifies, so nothing secret passes through and time may tell what it likes. Specification, section 3.1, rules 7
// and 8; whoever calls has judged the bytes by the rules before them.

import { join, littleEndian, same } from "./bytes.mjs";
import { sha512 } from "./hashing.mjs";

export const PRIME = 2n ** 255n - 19n;
export const ORDER = 2n ** 252n + 27742317777372353535851937790883648493n;

const field = (number) => {
  const rest = number % PRIME;
  return rest < 0n ? rest + PRIME : rest;
};

function power(base, exponent) {
  let found = 1n;
  for (let rest = exponent, square = base; rest; rest >>= 1n, square = (square * square) % PRIME) {
    if (rest & 1n) found = (found * square) % PRIME;
  }
  return found;
}

const inverse = (number) => power(number, PRIME - 2n);
const D = field(-121665n * inverse(121666n));
const ROOT_OF_MINUS_ONE = power(2n, (PRIME - 1n) / 4n);

// A point is [X, Y, Z, T] with x = X / Z, y = Y / Z and x y = T / Z.
const NOTHING = [0n, 1n, 1n, 0n];

function add([x1, y1, z1, t1], [x2, y2, z2, t2]) {
  const a = ((y1 - x1) * (y2 - x2)) % PRIME;
  const b = ((y1 + x1) * (y2 + x2)) % PRIME;
  const c = (((2n * t1 * t2) % PRIME) * D) % PRIME;
  const d = (2n * z1 * z2) % PRIME;
  const [e, f, g, h] = [b - a, d - c, d + c, b + a];
  return [(e * f) % PRIME, (g * h) % PRIME, (f * g) % PRIME, (e * h) % PRIME];
}

function double([x, y, z]) {
  const a = (x * x) % PRIME;
  const b = (y * y) % PRIME;
  const h = a + b;
  const e = h - (((x + y) * (x + y)) % PRIME);
  const g = a - b;
  const f = ((2n * z * z) % PRIME) + g;
  return [(e * f) % PRIME, (g * h) % PRIME, (f * g) % PRIME, (e * h) % PRIME];
}

/** Return the point that 32 bytes name, or null if the curve has none there. */
function pointOf(bytes) {
  const number = littleEndian(bytes);
  const y = BigInt.asUintN(255, number);
  const above = field(y * y - 1n);
  const below = field(D * y * y + 1n);
  // x^2 = above / below; this power gives a root of it, or one of its negative.
  let x = (above * below ** 3n * power((above * below ** 7n) % PRIME, (PRIME - 5n) / 8n)) % PRIME;
  const square = (below * x * x) % PRIME;
  if (square === field(-above)) x = (x * ROOT_OF_MINUS_ONE) % PRIME;
  else if (square !== above) return null;
  const isOdd = number >> 255n;
  if (x === 0n && isOdd) return null;
  if ((x & 1n) !== isOdd) x = PRIME - x;
  return [x, y, 1n, (x * y) % PRIME];
}

/** Return 0 to 15 times a point. */
function multiples(point) {
  const found = [NOTHING, point];
  while (found.length < 16) found.push(add(found.at(-1), point));
  return found;
}

const BASE = multiples(pointOf(Uint8Array.from({ length: 32 }, (_, at) => (at ? 0x66 : 0x58))));

/** Whether R equals [S]B - [h]A, byte for byte. */
export function isSignature(key, signature, message) {
  const author = pointOf(key);
  if (author === null) return false;
  const [x, y, z, t] = author;
  const minus = multiples([PRIME - x, y, z, PRIME - t]);
  const r = signature.subarray(0, 32);
  const s = littleEndian(signature.subarray(32));
  const h = littleEndian(sha512(join(r, key, message))) % ORDER;
  let sum = NOTHING;
  for (let bits = 252n; bits >= 0n; bits -= 4n) {
    if (sum !== NOTHING) sum = double(double(double(double(sum))));
    sum = add(add(sum, BASE[Number((s >> bits) & 15n)]), minus[Number((h >> bits) & 15n)]);
  }
  const upright = inverse(field(sum[2]));
  const written = field(sum[1] * upright) | ((field(sum[0] * upright) & 1n) << 255n);
  return same(
    r,
    Uint8Array.from({ length: 32 }, (_, at) => Number((written >> BigInt(8 * at)) & 255n)),
  );
}
