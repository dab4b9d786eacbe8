/* Nodes that call to reconvene by themselves never split the co-op, however long the network is partitioned.
 *
 * The old tellers may finalize a block while other members, who hear nothing of it, reconvene after its parent.
 *   1  A node calls unprompted only if every majority shares a member with every quorum.
 *   2  A member who has confirmed a group signs nothing further for the old tellers.
 *   3  A member who has signed `final` has seen the block notarized, and does not confirm.
 *   4  A node calls unprompted only if f is 0.
 *   5  A node joins only the calls of more than f members.
 *   6  To go on without a wait, every old teller must confirm, even one whom the parent block removes.
 *
 * There is no time: any wait can pass during a partition, and any node can find any other silent. Members 0 to
 * TELLERS - 1 are the tellers, and member 0 is the senior. The last f tellers are Byzantine: they call, sign and
 * confirm everything. Two groups compete for the confirmations.
 *
 * Properties: the block is never finalized if a group may start. Only one group may start, unless a person has called
 * and the wait has passed (see reconvene.pml for that case).
 *
 * -DOFF=n                      disable that rule
 * -DMEMBERS=n, -DTELLERS=n     the sizes of the electorate and of the teller set
 * -DLEASE                      instead of rules 1 and 4, the tellers stop once they miss the majority, before anyone calls
 * -DHUMAN                      honest people call during the partition
 * -DNO_WAIT                    no wait has passed, so a group needs everyone's confirmation instead of a majority's
 * -DREMOVED=n                  the parent block, which is not final yet, removes the first n tellers from the electorate
 */

#ifndef OFF
#define OFF 0
#endif
#ifndef MEMBERS
#define MEMBERS 5
#endif
#ifndef TELLERS
#define TELLERS MEMBERS
#endif
#ifndef REMOVED
#define REMOVED 0
#endif
#define FAULTY ((TELLERS - 1) / 3)
#define QUORUM (TELLERS <= 3 -> TELLERS : (TELLERS + FAULTY) / 2 + 1)
#define SHARED (QUORUM + (MEMBERS + 1) / 2 - MEMBERS)
#define IS_BYZANTINE(member) (member >= TELLERS - FAULTY && member < TELLERS)
#define JOIN_THRESHOLD (OFF == 5 -> 1 : FAULTY + 1)
#define WEIGHT(member) (member == 0 -> 3 : 2)    /* 2 per member, and 1 more for the senior */
#define IS_NEEDED(member) (OFF != 6 || member >= REMOVED)

#ifdef NO_WAIT
#define MAY_START(group) (confirmers[group] == MEMBERS - (OFF == 6 -> REMOVED : 0))
#else
#define MAY_START(group) (weight[group] > MEMBERS)
#endif

#if defined(HUMAN)
#define MAY_CALL_UNPROMPTED true
#elif defined(LEASE)
#define MAY_CALL_UNPROMPTED has_lease_ended
#else
#define MAY_CALL_UNPROMPTED ((OFF == 1 || SHARED > FAULTY) && (OFF == 4 || FAULTY == 0))
#endif

bool has_lease_ended;
bool has_called[MEMBERS];
bool has_signed[MEMBERS];
bool has_confirmed[MEMBERS];
byte calls;
byte finals;
byte weight[2];    /* of each group's confirmations */
byte confirmers[2];

inline check_properties() {
	assert(finals < QUORUM || !(MAY_START(0) || MAY_START(1)));
#if defined(NO_WAIT) || (!defined(HUMAN) && !defined(LEASE))
	assert(!(MAY_START(0) && MAY_START(1)))
#endif
}

inline count_confirmation(group) {
	weight[group] = weight[group] + WEIGHT(_pid);
	confirmers[group] = confirmers[group] + IS_NEEDED(_pid)
}

inline confirm(group) {
	d_step {
		has_called[_pid] && !has_confirmed[_pid] && (IS_BYZANTINE(_pid) || OFF == 3 || !has_signed[_pid]) ->
		has_confirmed[_pid] = true;
		count_confirmation(group);
		if
		:: IS_BYZANTINE(_pid) -> count_confirmation(1 - group)
		:: else
		fi;
		check_properties()
	}
}

active [MEMBERS] proctype Member() {
end:
	do
	:: d_step {
		!has_called[_pid] && (IS_BYZANTINE(_pid) || MAY_CALL_UNPROMPTED || calls >= JOIN_THRESHOLD) ->
		has_called[_pid] = true;
		calls++
	   }
#ifdef LEASE
	:: d_step { !has_lease_ended -> has_lease_ended = true }
#endif
	:: d_step {
		_pid < TELLERS && !has_signed[_pid] &&
		(IS_BYZANTINE(_pid) || (!has_lease_ended && (OFF == 2 || !has_confirmed[_pid]))) ->
		has_signed[_pid] = true;
		finals++;
		check_properties()
	   }
	:: confirm(0)
	:: confirm(1)
	od
}
