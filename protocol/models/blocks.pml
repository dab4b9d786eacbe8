/* Safety of Simplex BFT consensus: finalized blocks never conflict.
 *
 * Tellers are the validators. Accept, skip and final are Simplex's notarize, dummy-block and finalize votes; q is the
 * quorum. -DOFF=n disables one rule:
 *   1  A teller accepts at most one block per slot,
 *   2  and none after skipping the slot.
 *   3  The block's parent has q accepts,
 *   4  and every slot between the two has q skips.
 *   5  A teller does not skip a slot after its final vote,
 *   6  and casts no final vote after skipping.
 *   7  It casts a final vote only for the block that it accepted,
 *   8  and only once that block has q accepts.
 *
 * Byzantine tellers vote for everything, so only honest votes are stored, and a quorum exists once they supply the
 * rest. Votes can be delayed arbitrarily: a teller may act on one at any later time or never, so no inboxes are
 * needed. Each slot may have two blocks, as if every leader equivocated. A block exists from its first honest accept.
 * Symmetry reduction: no rule links a teller's votes across slots, so each slot's tellers are sorted by their votes.
 *
 * Properties: of two finalized blocks, one is an ancestor of the other. No slot depends on a Byzantine vote to end:
 * one of its blocks has q accepts, or q honest tellers can still skip it.
 */

#ifndef OFF
#define OFF 0
#endif
#ifndef TELLERS
#define TELLERS 4
#endif
#ifndef SLOTS
#define SLOTS 3
#endif
#define FAULTY ((TELLERS - 1) / 3)
#ifndef BYZANTINE
#define BYZANTINE FAULTY
#endif
#define QUORUM ((TELLERS + FAULTY) / 2 + 1)
#define HONEST (TELLERS - BYZANTINE)

/* Slot s has blocks 2s and 2s + 1. Block 0 is the last finalized block before the modeled slots. */
#define SLOT(block) ((block) / 2)
#define UNPROPOSED 255

/* A teller's votes in one slot, as a bit set. */
#define ACCEPT(block) (1 << ((block) % 2))
#define FINAL(block) (4 << ((block) % 2))
#define SKIP 16

byte votes_cast[(SLOTS + 1) * HONEST]; /* HONEST entries per slot, in ascending order */
byte parent[2 * SLOTS + 2] = UNPROPOSED;
byte slot, teller, block, parent_block;   /* nondeterministic choices */

hidden byte i, cursor, low, other, votes, ok;

#define TELLER_VOTES votes_cast[slot * HONEST + teller]

/* Count the tellers that cast `vote` in `vote_slot`; set `ok` if they can form a quorum. */
inline count_votes(vote_slot, vote) {
	votes = BYZANTINE;
	for (i : 0 .. HONEST - 1) {
		votes = votes + ((votes_cast[(vote_slot) * HONEST + i] & (vote)) != 0)
	}
	ok = votes >= QUORUM
}

/* Record the teller's vote and keep the slot's tellers sorted. */
inline cast_vote(vote) {
	TELLER_VOTES = TELLER_VOTES | vote;
	do
	:: teller < HONEST - 1 && TELLER_VOTES > votes_cast[slot * HONEST + teller + 1] ->
		i = TELLER_VOTES;
		TELLER_VOTES = votes_cast[slot * HONEST + teller + 1];
		teller++;
		TELLER_VOTES = i
	:: else -> break
	od
}

inline accept() {
	ok = (OFF == 1 || !(TELLER_VOTES & (ACCEPT(0) | ACCEPT(1)))) && (OFF == 2 || !(TELLER_VOTES & SKIP)) &&
		(parent_block == 0 || parent[parent_block] != UNPROPOSED);
	if
	:: ok && OFF != 3 && parent_block > 0 -> count_votes(SLOT(parent_block), ACCEPT(parent_block))
	:: else
	fi;
	cursor = SLOT(parent_block) + 1;
	do
	:: ok && OFF != 4 && cursor < slot -> count_votes(cursor, SKIP); cursor++
	:: else -> break
	od;
	if
	:: ok -> parent[block] = parent_block; cast_vote(ACCEPT(block))
	:: else
	fi
}

inline finalize() {
	ok = parent[block] != UNPROPOSED && (OFF == 6 || !(TELLER_VOTES & SKIP)) && (OFF == 7 || TELLER_VOTES & ACCEPT(block));
	if
	:: ok && OFF != 8 -> count_votes(slot, ACCEPT(block))
	:: else
	fi;
	if
	:: ok -> cast_vote(FINAL(block)); check_safety(); check_progress()
	:: else
	fi
}

inline skip_slot() {
	if
	:: OFF == 5 || !(TELLER_VOTES & (FINAL(0) | FINAL(1))) -> cast_vote(SKIP)
	:: else
	fi
}

/* If the block is now finalized, check that it lies on one chain with every other finalized block. */
inline check_safety() {
	count_votes(slot, FINAL(block));
	other = (ok -> 2 : 2 * SLOTS + 2);
	do
	:: other < 2 * SLOTS + 2 ->
		count_votes(SLOT(other), FINAL(other));
		cursor = (SLOT(block) > SLOT(other) -> block : other);
		low = (SLOT(block) > SLOT(other) -> other : block);
		do
		:: ok && SLOT(cursor) > SLOT(low) -> cursor = parent[cursor]
		:: else -> break
		od;
		assert(!ok || cursor == low);
		other++
	:: else -> break
	od
}

/* A teller that cast a final vote cannot skip, so the others must still be able to end the slot. */
inline check_progress() {
	count_votes(slot, FINAL(0) | FINAL(1));
	cursor = TELLERS - votes; /* honest tellers that can still skip */
	count_votes(slot, ACCEPT(0));
	other = ok;
	count_votes(slot, ACCEPT(1));
	assert(other || ok || cursor >= QUORUM)
}

active proctype Chain() {
	do
	:: atomic {
		select(slot : 1 .. SLOTS);
		select(teller : 0 .. HONEST - 1);
		if
		:: block = 2 * slot
		:: parent[2 * slot] != UNPROPOSED -> block = 2 * slot + 1
		fi;
		if
		:: parent[block] == UNPROPOSED -> select(parent_block : 0 .. 2 * slot - 1); skip; d_step { accept() }
		:: parent[block] != UNPROPOSED -> parent_block = parent[block]; d_step { accept() }
		:: true -> d_step { finalize() }
		:: true -> d_step { skip_slot() }
		fi;
		d_step { slot = 0; teller = 0; block = 0; parent_block = 0 }
	   }
	od
}
