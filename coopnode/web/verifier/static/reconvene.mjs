// Reconvening: how members replace tellers that have been lost. Spec section 10.10.

import { countTellerSeats } from "./blocks.mjs";
import { bytesEqual, compareBytes, ensure, toHex } from "./bytes.mjs";

const RECONVENE_EPOCH_GAP = 1000;

/** Verify reconvene calls and return the new {tellers, tellerEpoch}. `state` must hold all entries. */
export async function applyReconvene(state, calls) {
  const active = state.listMembers().filter((member) => member.status === "active" && member.suspendedUntilMs === 0);
  const callers = new Map();
  for (const call of calls) {
    ensure(bytesEqual(call.parent, state.blockId), "wrong_parent", "call does not name the last verified block");
    const caller = active.find((member) => bytesEqual(member.id, call.member));
    ensure(caller !== undefined, "not_entitled");
    ensure(await state.isSignedByAuthor(call), "bad_signature");
    callers.set(toHex(caller.id), caller);
  }
  const isEnough = active.length === 3 ? callers.size >= 2 : 3 * callers.size > 2 * active.length;
  ensure(isEnough, "not_enough_finals", `${callers.size} of ${active.length} members`);

  const ranked = [...callers.values()].sort(
    (a, b) => a.faultSlot - b.faultSlot || a.sinceMs - b.sinceMs || compareBytes(a.id, b.id),
  );
  const tellers = ranked.slice(0, countTellerSeats(ranked.length, state.getPolicyValue("teller_seats")));
  return {
    tellers: tellers.map((member) => member.id).sort(compareBytes),
    tellerEpoch: state.tellerEpoch + RECONVENE_EPOCH_GAP,
  };
}
