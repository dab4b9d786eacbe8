// Persists the co-op ID and the newest head version seen for each seller in localStorage.
//
// If storage is unavailable, nothing is saved and verification still works.

const COOP_STORAGE_KEY = "coopnode.coop";

function readStorage(name) {
  try {
    return localStorage.getItem(name);
  } catch {
    return null;
  }
}

function writeStorage(name, value) {
  try {
    localStorage.setItem(name, value);
  } catch {
    // Storage is disabled or full.
  }
}

export function loadCoopId() {
  return readStorage(COOP_STORAGE_KEY) ?? "";
}

export function saveCoopId(id) {
  writeStorage(COOP_STORAGE_KEY, id);
}

const makeVersionKey = (coop, member) => `coopnode.latest.${coop}.${member}`;

/** Return the newest {epoch, rev} seen for a seller, or null. */
export function loadLatestVersion(coop, member) {
  const match = /^(\d{1,20})\.(\d{1,20})$/.exec(readStorage(makeVersionKey(coop, member)) ?? "");
  return match && { epoch: Number(match[1]), rev: BigInt(match[2]) };
}

export function saveLatestVersion(coop, member, { epoch, rev }) {
  writeStorage(makeVersionKey(coop, member), `${epoch}.${rev}`);
}
