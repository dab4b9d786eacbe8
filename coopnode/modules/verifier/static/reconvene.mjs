// Reconvening: how members replace tellers that have been lost. See core.md §5.5.

import { countTellerSeats } from "./blocks.mjs";
import { bytesEqual, compareBytes, ensure, toHex } from "./bytes.mjs";
import { encode } from "./encoding.mjs";
import { sha256 } from "./sha2.mjs";

const RECONVENE_EPOCH_GAP = 1000;

/** Verify reconvene calls and return the new {tellers, tellerEpoch}. `state` must hold all entries. */
export async function applyReconvene(state, calls) {
  const active = state.listMembers().filter((member) => member.status === "active" && member.suspendedUntilMs === 0);
  const ready = active.filter((member) => member.readyMs !== null);
  const electorate = (ready.length ? ready : active).sort(
    (a, b) => a.faultSlot - b.faultSlot || a.sinceMs - b.sinceMs || compareBytes(a.id, b.id),
  );
  ensure(
    calls.every((call) => bytesEqual(call.parent, state.blockId)),
    "wrong_parent",
    "a call does not name the last verified block",
  );
  const callers = new Map(calls.map((call) => [toHex(call.member), call.member]));
  const group = sha256(encode([state.blockId, [...callers.values()].sort(compareBytes)]));
  const ranked = electorate.filter((member) => callers.has(toHex(member.id)));
  const entitled = new Set(ranked.map((member) => toHex(member.id)));
  const confirmations = calls.filter((call) => entitled.has(toHex(call.member)) && bytesEqual(call.group, group));
  const isSigned = await Promise.all(confirmations.map((call) => state.isSignedByAuthor(call)));
  const confirmers = new Set(confirmations.filter((_, index) => isSigned[index]).map((call) => toHex(call.member)));
  // At exactly half, the longest-standing member breaks the tie.
  const isMajority = 2 * confirmers.size + Number(confirmers.has(toHex(electorate[0].id))) > electorate.length;
  ensure(isMajority, "not_enough_finals", `${confirmers.size} of ${electorate.length} members confirmed`);

  const tellers = ranked.slice(0, countTellerSeats(ranked.length, state.getPolicyValue("teller_seats")));
  return {
    tellers: tellers.map((member) => member.id).sort(compareBytes),
    tellerEpoch: state.tellerEpoch + RECONVENE_EPOCH_GAP,
  };
}
