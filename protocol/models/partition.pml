/* Nodes that call to reconvene by themselves never split the co-op, however long the network is partitioned.
 *
 * The old tellers may finalize a block while other members, who hear nothing of it, reconvene after its parent.
 *   1  A node makes the first call by itself only if every majority shares more than f members with every quorum.
 *      Otherwise it only joins a call that a person has made.
 *   2  A member who has confirmed a group signs nothing further for the old tellers.
 *   3  A member who has signed `final` has seen the block notarized, and does not confirm.
 *
 * There is no time: any wait can pass during a partition, and any node can find any other silent. Members 0 to
 * TELLERS - 1 are the tellers, and member 0 is the senior. The last f tellers are Byzantine: they sign and confirm
 * everything, but make no first call (see HUMAN).
 *
 * Property: the block is never finalized if a majority has confirmed.
 *
 * -DOFF=n                      disable that rule
 * -DMEMBERS=n, -DTELLERS=n     the sizes of the electorate and of the teller set
 * -DANY_OVERLAP                in rule 1, one shared member suffices
 * -DLEASE                      instead of rule 1, the tellers stop once they miss the majority, before anyone calls
 * -DHUMAN                      a person makes the first call during the partition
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

#if defined(HUMAN) || OFF == 1
#define MAY_CALL_FIRST true
#elif defined(LEASE)
#define MAY_CALL_FIRST has_lease_ended
#elif defined(ANY_OVERLAP)
#define MAY_CALL_FIRST (SHARED > 0)
#else
#define MAY_CALL_FIRST (SHARED > FAULTY)
#endif

bool is_called;
bool has_lease_ended;
bool has_signed[MEMBERS];
bool has_confirmed[MEMBERS];
byte finals;
byte weight;    /* of the confirmations: 2 per member, and 1 more for the senior */

active [MEMBERS] proctype Member() {
end:
	do
	:: d_step { !is_called && MAY_CALL_FIRST -> is_called = true }
#ifdef LEASE
	:: d_step { !has_lease_ended -> has_lease_ended = true }
#endif
	:: d_step {
		_pid < TELLERS && !has_signed[_pid] &&
		(IS_BYZANTINE(_pid) || (!has_lease_ended && (OFF == 2 || !has_confirmed[_pid]))) ->
		has_signed[_pid] = true;
		finals++;
		assert(finals < QUORUM || weight <= MEMBERS)
	   }
	:: d_step {
		is_called && !has_confirmed[_pid] && (IS_BYZANTINE(_pid) || OFF == 3 || !has_signed[_pid]) ->
		has_confirmed[_pid] = true;
		weight = weight + (_pid == 0 -> 3 : 2);
		assert(finals < QUORUM || weight <= MEMBERS)
	   }
	od
}
