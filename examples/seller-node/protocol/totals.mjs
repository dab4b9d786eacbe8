/** Exact order totals (§11.3). */
const FULL_RATE = 1000000n; // 100 %, in hundredths of a basis point

/** A decimal (§1.3) times 10^places, as a BigInt. */
function scale(decimal, places) {
  const [whole, fraction = ""] = String(decimal).split(".");
  return BigInt(whole + fraction.padEnd(places, "0"));
}

const divideHalfUp = (dividend, divisor) => (2n * dividend + divisor) / (2n * divisor);

export const toMilli = (quantity) => Number(scale(quantity, 3));

/** The total of quoted lines with a shipping method, in minor units, as a BigInt (§11.3.1). */
export function computeTotal(lines, method) {
  let total = BigInt(method?.fee_minor ?? 0);
  const netByRate = new Map();
  for (const line of lines) {
    const amount = divideHalfUp(scale(line.unit_price_minor, 8) * scale(line.quantity, 3), 10n ** 11n);
    const rate = scale(line.tax_bp ?? 0, 2);
    if (line.tax_included ?? true) total += amount;
    else netByRate.set(rate, (netByRate.get(rate) ?? 0n) + amount);
  }
  for (const [rate, net] of netByRate) total += divideHalfUp(net * (FULL_RATE + rate), FULL_RATE);
  return total;
}
