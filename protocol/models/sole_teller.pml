/* A sole teller counts a poll, although its node can start from an old disk image unnoticed and its clock can jump.
 *
 * After each start, the teller signs only once it has caught up with a member. It waits while no member's clock has
 * confirmed a jump of its own. Until it counts, it admits late ballots that are dated in time. -DOFF=n changes one rule:
 *   1  The teller signs before it has caught up.
 *   2  It trusts its clock.
 *   3  It refuses ballots that arrive after the deadline.
 *
 * Members can be away for any length of time. Two assumptions can be dropped:
 *   -DOUTDATED  The member whom a rolled-back teller meets first may lack something that another member has.
 *   -DGIVE_UP   The teller's member may go on alone (`coop continue`) despite a rollback or a wrong clock.
 *
 * Safety: no two nodes hold conflicting chains, and no count is early or omits a ballot that the teller ever received.
 * Progress: a teller with a correct clock that has met any one member counts the poll.
 */
#ifndef OFF
#define OFF 0
#endif
#ifndef MEMBERS
#define MEMBERS 3
#endif
#ifndef ROLLBACKS
#define ROLLBACKS 1
#endif
#define TELLER 0
#define MAX_BLOCKS 3

/* Sets, as bits: blocks in the order of signing, and ballots by voter. */
byte chain[MEMBERS], ballots[MEMBERS], image_chain, image_ballots, counts;
byte block_count, rollback_count, ever_received;
bool is_closed, is_clock_ahead, has_caught_up, has_given_up, has_forgotten;

#define CONTAINS(set, subset) (((subset) & ~(set)) == 0)
#define LAST (MEMBERS - 1)
#define IS_UP_TO_DATE(member) \
	(CONTAINS(chain[member], chain[1] | chain[LAST]) && CONTAINS(ballots[member], ballots[1] | ballots[LAST]))
#define HAS_COUNTED ((chain[TELLER] & counts) != 0)
#define MAY_SIGN (has_given_up || ((has_caught_up || OFF == 1) && (!is_clock_ahead || OFF == 2)))
#define MAY_COUNT (MAY_SIGN && (is_closed || is_clock_ahead) && !HAS_COUNTED)

#ifdef OUTDATED
#define MAY_MEET(member) true
#else
#define MAY_MEET(member) (!has_forgotten || IS_UP_TO_DATE(member))
#endif
#ifdef GIVE_UP
#define MAY_GIVE_UP true
#define MAY_JUMP true
#else
#define MAY_GIVE_UP (!is_clock_ahead && !has_forgotten)
#define MAY_JUMP (!has_given_up)
#endif

inline start() {
	has_caught_up = false;
	has_given_up = false
}

inline sign_block() {
	chain[TELLER] = chain[TELLER] | 1 << block_count;
	block_count++
}

inline sync_chains(first, second) {
	assert(CONTAINS(chain[first], chain[second]) || CONTAINS(chain[second], chain[first]));
	chain[first] = chain[first] | chain[second];
	chain[second] = chain[first]
}

active proctype Teller() {
end:
	do
	:: d_step { MAY_SIGN && block_count < MAX_BLOCKS -> sign_block() }
	:: d_step {
		MAY_COUNT ->
		assert(is_closed && CONTAINS(ballots[TELLER], ever_received));
		counts = counts | 1 << block_count;
		sign_block()
	   }
	:: d_step { !has_given_up && MAY_GIVE_UP -> has_given_up = true }
	:: d_step { start() }
	:: d_step { image_chain = chain[TELLER]; image_ballots = ballots[TELLER] }
	:: d_step {
		rollback_count < ROLLBACKS ->
		rollback_count++;
		chain[TELLER] = image_chain;
		ballots[TELLER] = image_ballots;
		has_forgotten = true;
		start()
	   }
	:: d_step { !is_closed && MAY_JUMP -> is_clock_ahead = !is_clock_ahead }
	:: d_step { !is_closed -> is_closed = true; is_clock_ahead = false }
	od
}

active [MEMBERS - 1] proctype Member() {
end:
	do
	:: d_step { !is_closed -> ballots[_pid] = ballots[_pid] | 1 << _pid }
	:: d_step {
		_pid != LAST ->
		sync_chains(_pid, LAST);
		ballots[_pid] = ballots[_pid] | ballots[LAST];
		ballots[LAST] = ballots[_pid]
	   }
	:: d_step {
		MAY_MEET(_pid) ->
		sync_chains(_pid, TELLER);
		if
		:: !HAS_COUNTED && !(is_closed && OFF == 3) -> ballots[TELLER] = ballots[TELLER] | ballots[_pid]
		:: else
		fi;
		ballots[_pid] = ballots[_pid] | ballots[TELLER];
		ever_received = ever_received | ballots[TELLER];
		has_caught_up = true;
		has_forgotten = false;
		assert(!is_closed || HAS_COUNTED || MAY_COUNT)
	   }
	od
}
