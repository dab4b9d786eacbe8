// Ed25519 verification with BigInt (RFC 8032), for pages without WebCrypto, such as those served over plain HTTP.
//
// Not constant-time, which is safe because it handles no secrets. Implements rule 3 of core.md §2.3; the
// caller must check the earlier rules.

import { bytesEqual, concatBytes, fromLittleEndian } from "./bytes.mjs";
import { sha512 } from "./sha2.mjs";

export const FIELD_PRIME = 2n ** 255n - 19n;
export const GROUP_ORDER = 2n ** 252n + 27742317777372353535851937790883648493n;

const modPrime = (number) => {
  const remainder = number % FIELD_PRIME;
  return remainder < 0n ? remainder + FIELD_PRIME : remainder;
};

function modPow(base, exponent) {
  let result = 1n;
  for (let rest = exponent, square = base; rest; rest >>= 1n, square = (square * square) % FIELD_PRIME) {
    if (rest & 1n) result = (result * square) % FIELD_PRIME;
  }
  return result;
}

const modInverse = (number) => modPow(number, FIELD_PRIME - 2n);
const CURVE_D = modPrime(-121665n * modInverse(121666n));
const SQRT_MINUS_ONE = modPow(2n, (FIELD_PRIME - 1n) / 4n);

// Points use extended coordinates [X, Y, Z, T], with x = X / Z, y = Y / Z and x * y = T / Z.
const NEUTRAL_POINT = [0n, 1n, 1n, 0n];

function addPoints([x1, y1, z1, t1], [x2, y2, z2, t2]) {
  const a = ((y1 - x1) * (y2 - x2)) % FIELD_PRIME;
  const b = ((y1 + x1) * (y2 + x2)) % FIELD_PRIME;
  const c = (((2n * t1 * t2) % FIELD_PRIME) * CURVE_D) % FIELD_PRIME;
  const d = (2n * z1 * z2) % FIELD_PRIME;
  const [e, f, g, h] = [b - a, d - c, d + c, b + a];
  return [(e * f) % FIELD_PRIME, (g * h) % FIELD_PRIME, (f * g) % FIELD_PRIME, (e * h) % FIELD_PRIME];
}

function doublePoint([x, y, z]) {
  const a = (x * x) % FIELD_PRIME;
  const b = (y * y) % FIELD_PRIME;
  const h = a + b;
  const e = h - (((x + y) * (x + y)) % FIELD_PRIME);
  const g = a - b;
  const f = ((2n * z * z) % FIELD_PRIME) + g;
  return [(e * f) % FIELD_PRIME, (g * h) % FIELD_PRIME, (f * g) % FIELD_PRIME, (e * h) % FIELD_PRIME];
}

/** Decompress a 32-byte point, or return null if it is not on the curve. */
function decodePoint(bytes) {
  const number = fromLittleEndian(bytes);
  const y = BigInt.asUintN(255, number);
  const numerator = modPrime(y * y - 1n);
  const denominator = modPrime(CURVE_D * y * y + 1n);
  // x^2 = numerator / denominator. This yields a square root of either that value or its negation.
  let x =
    (numerator * denominator ** 3n * modPow((numerator * denominator ** 7n) % FIELD_PRIME, (FIELD_PRIME - 5n) / 8n)) %
    FIELD_PRIME;
  const square = (denominator * x * x) % FIELD_PRIME;
  if (square === modPrime(-numerator)) x = (x * SQRT_MINUS_ONE) % FIELD_PRIME;
  else if (square !== numerator) return null;
  const isOdd = number >> 255n;
  if (x === 0n && isOdd) return null;
  if ((x & 1n) !== isOdd) x = FIELD_PRIME - x;
  return [x, y, 1n, (x * y) % FIELD_PRIME];
}

/** Return 0 to 15 times `point`, for 4-bit windowed multiplication. */
function computeMultiples(point) {
  const table = [NEUTRAL_POINT, point];
  while (table.length < 16) table.push(addPoints(table.at(-1), point));
  return table;
}

const BASE_MULTIPLES = computeMultiples(
  decodePoint(Uint8Array.from({ length: 32 }, (_, index) => (index ? 0x66 : 0x58))),
);

/** Return whether R equals the encoding of [S]B - [h]A (cofactorless verification). */
export function verifyEd25519(key, signature, message) {
  const publicPoint = decodePoint(key);
  if (publicPoint === null) return false;
  const [x, y, z, t] = publicPoint;
  const negatedKeyMultiples = computeMultiples([FIELD_PRIME - x, y, z, FIELD_PRIME - t]);
  const r = signature.subarray(0, 32);
  const s = fromLittleEndian(signature.subarray(32));
  const h = fromLittleEndian(sha512(concatBytes(r, key, message))) % GROUP_ORDER;
  let sum = NEUTRAL_POINT;
  for (let bits = 252n; bits >= 0n; bits -= 4n) {
    if (sum !== NEUTRAL_POINT) sum = doublePoint(doublePoint(doublePoint(doublePoint(sum))));
    sum = addPoints(
      addPoints(sum, BASE_MULTIPLES[Number((s >> bits) & 15n)]),
      negatedKeyMultiples[Number((h >> bits) & 15n)],
    );
  }
  const zInverse = modInverse(modPrime(sum[2]));
  const encoded = modPrime(sum[1] * zInverse) | ((modPrime(sum[0] * zInverse) & 1n) << 255n);
  return bytesEqual(
    r,
    Uint8Array.from({ length: 32 }, (_, index) => Number((encoded >> BigInt(8 * index)) & 255n)),
  );
}
