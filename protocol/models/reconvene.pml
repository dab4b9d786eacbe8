/* Members can replace lost tellers without forking the chain.
 *
 * Members sign `reconvene` calls, which name the parent block of the new chain. The calls are complete once they come
 * from a majority: more than half, or exactly half with the senior member. WAIT is the last `reconvene_ms` of the
 * waiting period; a bare majority waits longer, which only delays the model's start.
 *   1  A majority confirms the group of callers that takes over. A member confirms one group per parent block.
 *   2  The new tellers start WAIT after seeing the call complete, unless they have learned of a later block
 *      from the old tellers with a quorum of accepts (a "warning").
 *   3  An old teller continues for STOP after seeing the call complete. If it has a warning by then, it
 *      continues indefinitely, since the new chain will not start. Otherwise it stops signing.
 *   4  A teller that was offline catches up before signing. An old teller that then finds a complete call
 *      signs nothing.
 *
 * The model has four old tellers, one of them Byzantine, and one later block. It has one honest new teller, since the
 * new chain cannot finalize a block without one. Whatever an honest teller knows reaches all online tellers within
 * DELAY. Time is discrete and measured from local observations, so clocks need not agree. Byzantine tellers and
 * members can reveal their signatures selectively.
 *
 * Property if WAIT >= STOP + 2 DELAY: the new chain does not start if the later block is or can be finalized.
 * Property without any timing: if two groups with the same parent are both confirmed, some member has signed both.
 * Without Byzantine members, it therefore never happens.
 *
 * -DOFF=1, -DOFF=4                 disable that rule
 * -DBY_DATE                        rules 2 and 3 measure time from the signatures' timestamps
 * -DFINALIZED_ONLY                 in rules 2 and 3, only a finalized block is a warning
 * -DPARTITIONED                    old and new tellers cannot communicate
 * -DWAIT=n, -DSTOP=n, -DDELAY=n    durations in time steps
 * -DMEMBERS=n                      members who can call; member 0 is the senior
 * -DBYZANTINE_MEMBERS=n            how many of them, whichever they are, confirm both groups
 * -DACCOUNTABLE                    two confirmed groups are tolerated if a double signature proves who caused them
 * -DANY_HALF                       exactly half suffices without the senior member
 */

#ifndef OFF
#define OFF 0
#endif
#ifndef WAIT
#define WAIT 4
#endif
#ifndef STOP
#define STOP 2
#endif
#ifndef DELAY
#define DELAY 1
#endif
#ifndef MEMBERS
#define MEMBERS 6
#endif
#ifndef BYZANTINE_MEMBERS
#define BYZANTINE_MEMBERS 0
#endif
#define NEW 3 /* tellers 0 to 2 are the honest old tellers; 3 is the new one */

/* Saturating ages: 0 means not yet, 1 now, 2 one step ago, and so on. */
#define ELAPSED(time, steps) ((time) > (steps))
#define TICK(time, steps) time = (time == 0 || ELAPSED(time, steps) -> time : time + 1)

byte weight[2];     /* of the confirmations of two groups: 2 per member, and 1 more for the senior */
byte member;        /* the next member to decide */
byte double_signers;
byte complete;      /* age of the first honest observation of a complete call */
byte seen[4];       /* age of each teller's observation */
bool offline[4];
byte vote[3];       /* on the later block: 1 = accept, 2 = final */
byte accepts, finals;
byte warning;       /* age of the first warning known to an honest old teller */
bool warned[3];     /* whether the teller was warned before its deadline */
bool started;         /* whether the new chain has started */

#ifdef BY_DATE
byte signature_age = 1;     /* age of the signatures according to their timestamps */
#define INITIAL_AGE signature_age
#else
#define INITIAL_AGE 1
#endif

#ifdef ANY_HALF
#define CONFIRMED(group) (weight[group] >= MEMBERS)
#else
#define CONFIRMED(group) (weight[group] > MEMBERS)
#endif
#ifdef ACCOUNTABLE
#define EXCUSED (double_signers > 0)
#else
#define EXCUSED false
#endif
#define IN_TIME(teller) (!ELAPSED(seen[teller], STOP))
#define CAN_SIGN(teller) (!offline[teller] && (warned[teller] || IN_TIME(teller)))
#define CHECK assert(!started || finals + 1 < 3)

/* A warning is POSSIBLE if the Byzantine teller can reveal it to one teller, CERTAIN if all honest ones learn it. */
#ifdef FINALIZED_ONLY
#define WARNING_POSSIBLE (finals + 1 >= 3)
#define WARNING_CERTAIN (finals == 3)
#else
#define WARNING_POSSIBLE (accepts + 1 >= 3)
#define WARNING_CERTAIN (accepts == 3 || finals > 0) /* a final voter has seen the accepts and relays them */
#endif

/* Whether a teller has received everything due by now. Once the new teller is warned, the chain can no longer fork, so
 * time stops.
 */
#ifdef PARTITIONED
#define UP_TO_DATE(teller) true
#else
#define UP_TO_DATE(teller) (offline[teller] || (!ELAPSED(complete, DELAY) || seen[teller]) && \
	(!ELAPSED(warning, DELAY) || (teller != NEW && (warned[teller] || !IN_TIME(teller)))))
#endif

inline confirm(group) {
	weight[group] = weight[group] + (member == 0 -> 3 : 2)
}

inline see_complete(teller) {
	d_step {
		!offline[teller] && !seen[teller] ->
		seen[teller] = INITIAL_AGE;
		complete = (complete -> complete : 1)
	}
}

inline receive_warning(teller) {
	d_step {
		!offline[teller] && !warned[teller] && WARNING_POSSIBLE && IN_TIME(teller) ->
		warned[teller] = true;
		warning = (warning -> warning : 1)
	}
}

/* Symmetry reduction: tellers are numbered in the order in which they accept. */
inline accept(teller) {
	d_step {
		CAN_SIGN(teller) && vote[teller] == 0 && (teller == 0 || vote[teller - 1]) ->
		vote[teller] = 1;
		accepts++;
		warning = (WARNING_CERTAIN && !warning -> 1 : warning)
	}
}

inline finalize(teller) {
	d_step {
		CAN_SIGN(teller) && vote[teller] == 1 && accepts + 1 >= 3 ->
		vote[teller] = 2;
		finals++;
		warning = (WARNING_CERTAIN && !warning -> 1 : warning);
		CHECK
	}
}

inline go_offline(teller) {
	d_step { !offline[teller] -> offline[teller] = true }
}

inline go_online(teller) {
	d_step {
		offline[teller] ->
		offline[teller] = false;
		if
		:: OFF != 4 && ELAPSED(complete, DELAY) && !seen[teller] -> seen[teller] = STOP + 1
		:: else
		fi;
		warned[teller] = warned[teller] || (OFF != 4 && ELAPSED(warning, DELAY) && IN_TIME(teller))
	}
}

#define OLD_TELLER(teller) \
	:: see_complete(teller) \
	:: receive_warning(teller) \
	:: accept(teller) \
	:: finalize(teller) \
	:: go_offline(teller) \
	:: go_online(teller)

active proctype Coop() {
	/* Who confirms which group is independent of everything below, so it can be decided first. */
	do
	:: member < MEMBERS ->
		if
		:: confirm(0)
		:: confirm(1)
		:: OFF == 1 || double_signers < BYZANTINE_MEMBERS -> confirm(0); confirm(1); double_signers++
		:: skip
		fi;
		member++
	:: else -> break
	od;
	assert(!CONFIRMED(0) || !CONFIRMED(1) || EXCUSED);
	d_step { weight[0] = 0; weight[1] = 0; double_signers = 0 };
	do
	OLD_TELLER(0)
	OLD_TELLER(1)
	OLD_TELLER(2)
	:: see_complete(NEW)
	:: go_offline(NEW)
	:: d_step { offline[NEW] && (OFF == 4 || !ELAPSED(warning, DELAY)) -> offline[NEW] = false }
	:: d_step { !offline[NEW] && ELAPSED(seen[NEW], WAIT) -> started = true; CHECK }
	:: d_step {
		UP_TO_DATE(0) && UP_TO_DATE(1) && UP_TO_DATE(2) && UP_TO_DATE(NEW) ->
#ifdef BY_DATE
		TICK(signature_age, WAIT);
#endif
		TICK(complete, DELAY);
		TICK(warning, DELAY);
		TICK(seen[0], STOP);
		TICK(seen[1], STOP);
		TICK(seen[2], STOP);
		TICK(seen[NEW], WAIT)
	   }
	od
}
