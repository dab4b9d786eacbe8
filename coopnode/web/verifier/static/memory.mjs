// What this device remembers: the co-op's number, and the latest word of each shop that it has seen.
//
// Browsers may forbid it; then nothing is remembered and everything else works.

const COOP = "coopnode.coop";

function get(name) {
  try {
    return localStorage.getItem(name);
  } catch {
    return null;
  }
}

function set(name, value) {
  try {
    localStorage.setItem(name, value);
  } catch {
    // not allowed, or full
  }
}

export function rememberedCoop() {
  return get(COOP) ?? "";
}

export function rememberCoop(id) {
  set(COOP, id);
}

const placeOf = (coop, member) => `coopnode.latest.${coop}.${member}`;

/** Return the latest {epoch, rev} of a shop, or null. */
export function latestOf(coop, member) {
  const found = /^(\d{1,20})\.(\d{1,20})$/.exec(get(placeOf(coop, member)) ?? "");
  return found && { epoch: Number(found[1]), rev: BigInt(found[2]) };
}

export function rememberLatest(coop, member, { epoch, rev }) {
  set(placeOf(coop, member), `${epoch}.${rev}`);
}
