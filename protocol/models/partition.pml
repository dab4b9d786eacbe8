/* Nodes that call to reconvene by themselves never split the co-op, however long the network is partitioned.
 *
 * The old tellers may finalize a block while other members, who hear nothing of it, reconvene after its parent.
 *   1  A node calls unprompted only if every majority shares a member with every quorum.
 *   2  A member who has confirmed a group signs nothing further for the old tellers.
 *   3  A member who has signed `final` has seen the block notarized, and does not confirm.
 *   4  A node calls unprompted only if f is 0.
 *   5  A node joins only the calls of more than f members.
 *
 * There is no time: any wait can pass during a partition, and any node can find any other silent. Members 0 to
 * TELLERS - 1 are the tellers, and member 0 is the senior. The last f tellers are Byzantine: they call, sign and
 * confirm everything. Two groups compete for the confirmations.
 *
 * Properties: the block is never finalized if a majority has confirmed. Unless a person has called, only one group
 * gets a majority (see reconvene.pml for the other case).
 *
 * -DOFF=n                      disable that rule
 * -DMEMBERS=n, -DTELLERS=n     the sizes of the electorate and of the teller set
 * -DLEASE                      instead of rules 1 and 4, the tellers stop once they miss the majority, before anyone calls
 * -DHUMAN                      honest people call during the partition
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
#define FAULTY ((TELLERS - 1) / 3)
#define QUORUM (TELLERS <= 3 -> TELLERS : (TELLERS + FAULTY) / 2 + 1)
#define SHARED (QUORUM + (MEMBERS + 1) / 2 - MEMBERS)
#define IS_BYZANTINE(member) (member >= TELLERS - FAULTY && member < TELLERS)
#define JOIN_THRESHOLD (OFF == 5 -> 1 : FAULTY + 1)
#define WEIGHT(member) (member == 0 -> 3 : 2)    /* 2 per member, and 1 more for the senior */
#define HAS_MAJORITY(group) (weight[group] > MEMBERS)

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

inline check_properties() {
	assert(finals < QUORUM || !(HAS_MAJORITY(0) || HAS_MAJORITY(1)));
#if !defined(HUMAN) && !defined(LEASE)
	assert(!(HAS_MAJORITY(0) && HAS_MAJORITY(1)))
#endif
}

inline confirm(group) {
	d_step {
		has_called[_pid] && !has_confirmed[_pid] && (IS_BYZANTINE(_pid) || OFF == 3 || !has_signed[_pid]) ->
		has_confirmed[_pid] = true;
		weight[group] = weight[group] + WEIGHT(_pid);
		weight[1 - group] = weight[1 - group] + (IS_BYZANTINE(_pid) -> WEIGHT(_pid) : 0);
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
