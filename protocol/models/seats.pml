/* A member who lost their seat by absence cannot stall the others by returning, and any majority can still go on.
 *
 * Nodes start and stop at will. While a quorum of tellers is online, blocks record silence, readiness and declining.
 * Otherwise a majority of the electorate can reconvene.
 *   1  A member who is found silent or is left out of a reconvening goes on standby.
 *   2  Members on standby are tellers only as far as the regular candidates are a quorum without them.
 *   3  A standby that has been served ends only if there are then at least four regular candidates.
 *   4  The electorate includes the ready members who have no seat.
 *
 * Properties:
 *   - While there are regular candidates and all of them are online, so is a quorum. Members who have been absent
 *     count as regular again once they have served their standby or helped to reconvene.
 *   - When a standby has been served, one teller can be offline.
 *   - A majority of the ready members that is online can decide or reconvene.
 *
 * There are at most six members, so no seat is contested. Spares are seated in order of their number.
 *
 * -DOFF=n          disable that rule
 * -DONE_SPARE      in rule 2, it suffices that one teller can be offline
 * -DMEMBERS=n      the number of members; the lowest number is the senior
 */

#ifndef OFF
#define OFF 0
#endif
#ifndef MEMBERS
#define MEMBERS 5
#endif
#define ALL ((1 << MEMBERS) - 1)
#define COUNT(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1) + ((set) >> 4 & 1) + ((set) >> 5 & 1))
#define LOWEST(set) ((set) & -(set))
#define QUORUM(size) ((size) <= 3 -> (size) : ((size) + ((size) - 1) / 3) / 2 + 1)
#define CAN_DECIDE(present) (COUNT(tellers & (present)) >= QUORUM(COUNT(tellers)))
#define IS_MAJORITY(part, whole) (2 * COUNT((part) & (whole)) + (((part) & LOWEST(whole)) != 0) > COUNT(whole))
#define ELECTORATE (OFF == 4 -> tellers : ready)
#define REGULAR (ready & ~standby & ~declined)

#ifdef ONE_SPARE
#define FITS(size) ((size) >= 4)
#else
#define FITS(size) (OFF == 2 || QUORUM(size) <= COUNT(first))
#endif

/* Sets of members, one bit each. */
byte ready = ALL;
byte tellers = ALL;
byte standby, declined;
byte absentees;     /* who should be on standby; differs from `standby` only if rule 1 is disabled */

inline seat_tellers() {
	first = REGULAR;
	first = (first -> first : ready & ~declined);
	first = (first -> first : ready);
	tellers = first;
	spares = ready & ~declined & ~first;
	do
	:: spares && FITS(COUNT(tellers) + 1) -> tellers = tellers | LOWEST(spares); spares = spares & ~tellers
	:: else -> break
	od;
	first = ready & ~absentees & ~declined;
	assert(!first || CAN_DECIDE(first));
	first = 0;
	spares = 0
}

inline send_away(members) {
	standby = (OFF == 1 -> 0 : standby | (members));
	absentees = absentees | (members);
	ready = ready & ~(members)
}

active proctype Coop() {
	byte online, member, first, spares, number;
	do
	:: atomic {
		/* Who is online is independent of the past, so it is chosen again for each step. */
		select(number : 0 .. ALL);
		online = number;
		select(number : 0 .. MEMBERS - 1);
		member = 1 << number;
		assert(!IS_MAJORITY(online, ready) || CAN_DECIDE(online) || IS_MAJORITY(online, ELECTORATE));
		if
		:: CAN_DECIDE(online) && (ready & ~online & member) && ready != member -> send_away(member)
		:: CAN_DECIDE(online) && (online & member) -> ready = ready | member
		:: CAN_DECIDE(online) && (online & member) -> declined = declined ^ member
		:: CAN_DECIDE(online) && (online & ready & standby & ~declined & member) && (OFF == 3 || COUNT(REGULAR) >= 3) ->
			standby = standby & ~member;
			absentees = absentees & ~member;
			assert(QUORUM(COUNT(REGULAR)) < COUNT(REGULAR))
		:: !CAN_DECIDE(online) && IS_MAJORITY(online, ELECTORATE) ->
			send_away(ready & ~online);
			standby = standby & ~ready;
			absentees = absentees & ~ready;
			declined = declined & ~ready
		:: else
		fi;
		d_step { seat_tellers(); online = 0; member = 0; number = 0 }
	   }
	od
}
