// How the members go on when their tellers are lost. Specification, section 10.10.
//
// This page judges no acts, so it follows calls that name the page shown before, and no others.

import { compare, hex, need, same } from "./bytes.mjs";
import { tellerSeats } from "./minutes.mjs";

const RECONVENED_EPOCHS = 1000;

/** Return {tellers, tellerEpoch} after enough active members have called. *trail* has shown the whole state before. */
export async function reconvened(trail, calls) {
  const active = trail.members().filter((one) => one.status === "active" && one.suspendedUntilMs === 0);
  const callers = new Map();
  for (const call of calls) {
    need(same(call.parent, trail.pageId), "wrong_parent", "calls for a page that this reader cannot judge");
    const caller = active.find((one) => same(one.id, call.member));
    need(caller !== undefined, "not_entitled");
    need(await trail.hasSigned(call), "bad_signature");
    callers.set(hex(caller.id), caller);
  }
  const isEnough = active.length === 3 ? callers.size >= 2 : 3 * callers.size > 2 * active.length;
  need(isEnough, "not_enough_finals", `${callers.size} of ${active.length} members`);

  const inOrder = [...callers.values()].sort(
    (one, other) => one.faultSlot - other.faultSlot || one.sinceMs - other.sinceMs || compare(one.id, other.id),
  );
  const tellers = inOrder.slice(0, tellerSeats(inOrder.length, trail.standing("teller_seats")));
  return { tellers: tellers.map((one) => one.id).sort(compare), tellerEpoch: trail.tellerEpoch + RECONVENED_EPOCHS };
}
