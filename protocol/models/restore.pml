/* One slot of consensus under restores, a key recovery and a wrong clock.
 *
 * A restored teller forgets its votes. It repeats a vote that every teller which was not restored has cast, and only
 * if those are fewer than a quorum. The first teller's key may be overridden by a recovery. The last honest teller's
 * clock may be wrong, so that it never accepts the block. -DOFF=n changes one rule:
 *   1  A restored teller votes freely.
 *   2  It repeats the vote of any one teller.
 *   3  It always abstains.
 *   4  Votes signed with an overridden key are discarded.
 *
 * Byzantine tellers vote for everything, and keep every vote that was forgotten.
 *
 * Safety: the slot is never both finalized and skipped. Progress, without Byzantine tellers: once nobody can vote any
 * more, the slot has ended.
 */
#ifndef OFF
#define OFF 0
#endif
#ifndef TELLERS
#define TELLERS 4
#endif
#ifndef BYZANTINE
#define BYZANTINE 0
#endif
#ifndef RESTORED
#define RESTORED 2
#endif
#define QUORUM ((TELLERS + (TELLERS - 1) / 3) / 2 + 1)
#define HONEST (TELLERS - BYZANTINE)
#define ACCEPT 0
#define FINAL 1
#define SKIP 2

/* Sets of honest tellers, as bits. */
byte cast[3], remembered[3], restored, overridden;
bool is_clock_wrong;

#define ME (1 << _pid)
#define INTACT (((1 << HONEST) - 1) & ~restored)
#define SIZE(set) (BYZANTINE + ((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1) + ((set) >> 4 & 1))
#define VALID(vote) (cast[vote] & ~(OFF == 4 -> overridden : 0))
#define HAS_QUORUM(vote) (SIZE(VALID(vote)) >= QUORUM)
#define HAS_NOT(first, second) (!((remembered[first] | remembered[second]) & ME))
#define IS_WITNESSED(vote) (OFF == 2 -> (cast[vote] & INTACT) != 0 : (cast[vote] & INTACT) == INTACT)
#define MAY_REPEAT(vote) (OFF != 3 && SIZE(INTACT) < QUORUM && IS_WITNESSED(vote))
#define MAY(vote) (!(restored & ME) || OFF == 1 || MAY_REPEAT(vote))

inline sign(vote) {
	cast[vote] = cast[vote] | ME;
	remembered[vote] = remembered[vote] | ME;
	assert(SIZE(cast[FINAL]) < QUORUM || SIZE(cast[SKIP]) < QUORUM)
}

active [HONEST] proctype Teller() {
end:
	do
	:: d_step { HAS_NOT(ACCEPT, SKIP) && MAY(ACCEPT) && !(is_clock_wrong && _pid == HONEST - 1) -> sign(ACCEPT) }
	:: d_step { HAS_NOT(FINAL, SKIP) && MAY(FINAL) && HAS_QUORUM(ACCEPT) -> sign(FINAL) }
	:: d_step { HAS_NOT(FINAL, SKIP) && MAY(SKIP) -> sign(SKIP) }
	:: d_step {
		_pid < RESTORED && !(restored & ME) ->
		restored = restored | ME;
		remembered[ACCEPT] = remembered[ACCEPT] & ~ME;
		remembered[FINAL] = remembered[FINAL] & ~ME;
		remembered[SKIP] = remembered[SKIP] & ~ME
	   }
	od
}

active proctype Accidents() {
	do
	:: !overridden -> overridden = 1
	:: !is_clock_wrong -> is_clock_wrong = true
	:: break
	od;
	timeout -> assert(BYZANTINE > 0 || HAS_QUORUM(ACCEPT) || HAS_QUORUM(SKIP))
}
