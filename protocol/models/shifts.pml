/* Tellers finalize a block although some run only by day and the others only by night.
 *
 * Some member is always online and passes on all votes. Within a shift, votes arrive before any timer expires.
 *   1  A teller that has accepted a block runs no timer until somebody has voted differently.
 *   2  Where every teller is needed, the one whose `skip` ended a slot runs no timer until the next leader proposes.
 * Both rules only delay `skip` votes, which `blocks.pml` allows at any time, so they cannot affect safety.
 *
 * Every teller can be on either shift. The first HUBS of them are on both.
 *
 * Property: a block is final within SHIFTS shifts.
 *
 * -DOFF=n                      disable that rule
 * -DTELLERS=n, -DHUBS=n        the number of tellers, and of those that are always online
 */

#ifndef OFF
#define OFF 0
#endif
#ifndef TELLERS
#define TELLERS 3
#endif
#ifndef HUBS
#define HUBS 1
#endif
#define SHIFTS 12
#define SLOTS 16
#define FAULTY ((TELLERS - 1) / 3)
#define QUORUM (TELLERS <= 3 -> TELLERS : (TELLERS + FAULTY) / 2 + 1)
#define ALL ((1 << TELLERS) - 1)
#define COUNT(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1) + ((set) >> 4 & 1))
#define ME (1 << _pid)
#define IS_LEADER (slot % TELLERS == _pid)
#define IS_UNDECIDED (!is_final && (awake & ME) && !(skips[slot] & ME))
#define WAITS_FOR_ACCEPTS (OFF != 1 && (accepts & ME) && !skips[slot])
#define WAITS_FOR_LEADER (OFF != 2 && QUORUM == TELLERS && last_skipper == ME && !is_proposed)

byte awake;         /* sets of tellers have one bit each */
byte shift;
byte slot;
bool is_proposed;
byte accepts;       /* in the current slot */
byte skips[SLOTS];
byte last_skipper;  /* whose vote ended the previous slot, if that was skipped */
byte notarized;     /* the first slot whose block can still be finalized, plus 1 */
byte finals;        /* for that block */
bool is_final;
byte idle;          /* who has been found to have no timer left to expire */

inline next_slot(skipper) {
	last_skipper = skipper;
	is_proposed = false;
	accepts = 0;
	slot++;
	assert(slot < SLOTS)
}

inline vote_skip() {
	skips[slot] = skips[slot] | ME;
	idle = 0;
	if
	:: COUNT(skips[slot]) >= QUORUM -> next_slot(ME)
	:: else
	fi
}

active [TELLERS] proctype Teller() {
end:
	do
	:: d_step { IS_UNDECIDED && IS_LEADER && !is_proposed && !notarized -> is_proposed = true; idle = 0 }
	:: d_step {
		IS_UNDECIDED && is_proposed && !(accepts & ME) ->
		accepts = accepts | ME;
		idle = 0;
		if
		:: COUNT(accepts) >= QUORUM ->
			notarized = (TELLERS - COUNT(skips[slot]) >= QUORUM -> slot + 1 : 0);
			next_slot(0)
		:: else
		fi
	   }
	:: d_step {
		!is_final && (awake & ME) && notarized && !((finals | skips[notarized - 1]) & ME) ->
		finals = finals | ME;
		is_final = COUNT(finals) >= QUORUM
	   }
	:: d_step { IS_UNDECIDED && !notarized && COUNT(skips[slot]) > FAULTY && !(is_proposed && !(accepts & ME)) -> vote_skip() }
	:: atomic {
		timeout && !is_final && (awake & ~idle & ME) ->
		if
		:: IS_UNDECIDED && !notarized && !WAITS_FOR_ACCEPTS && !WAITS_FOR_LEADER -> vote_skip()
		:: else -> idle = idle | ME
		fi
	   }
	od
}

active proctype Sun() {
	byte day;
	atomic {
		select(day : 0 .. ALL);
		awake = day | ((1 << HUBS) - 1)
	}
end:
	do
	:: atomic {
		timeout && !is_final && idle == awake ->
		awake = (ALL & ~awake) | ((1 << HUBS) - 1);
		idle = 0;
		shift++;
		assert(shift < SHIFTS)
	   }
	od
}
