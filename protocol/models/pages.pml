/* Two official pages never contradict each other.
 *
 * -DOFF=n turns one rule off:
 *   1  a teller accepts at most one page a slot,
 *   2  and none after it has skipped the slot;
 *   3  the page's parent has q accepts,
 *   4  and every slot between the two has q skips.
 *   5  A teller does not skip a slot after its final,
 *   6  and signs no final after skipping;
 *   7  it signs a final only for the page that it has accepted,
 *   8  and only when that has q accepts.
 *
 * The dishonest tellers vote for everything, to whoever wants to hear it: there is a quorum as soon as honest tellers
 * fill the rest. So only honest votes are kept. A vote may take for ever on its way: whoever needs it may act on it at
 * any later time, or never. So nobody has an inbox. Each slot may have two pages, as if every secretary were
 * dishonest; a page exists from its first honest accept on, as nothing can tell before what it says.
 * No rule ties what a teller does in one slot to what it does in another. So the tellers of each slot are kept sorted
 * by what they have said, and states that differ in their order alone are one state.
 *
 * Holds: of two official pages one is the other's ancestor. And no slot is stuck for want of a dishonest vote: one of
 * its pages has q accepts, or q honest tellers may still skip it.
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
#ifndef DISHONEST
#define DISHONEST FAULTY
#endif
#define QUORUM ((TELLERS + FAULTY) / 2 + 1)
#define HONEST (TELLERS - DISHONEST)

/* Pages 2s and 2s + 1 are those of slot s. Page 0 is the last official one before them all. */
#define SLOT(page) ((page) / 2)
#define UNWRITTEN 255

/* What a teller has said in a slot, as a set. */
#define ACCEPT(page) (1 << ((page) % 2))
#define FINAL(page) (4 << ((page) % 2))
#define SKIP 16

byte said[(SLOTS + 1) * HONEST]; /* HONEST of them a slot, ascending */
byte parent[2 * SLOTS + 2] = UNWRITTEN;
byte slot, teller, page, from;   /* whatever was picked */

hidden byte i, one, low, other, votes, right;

#define SAID said[slot * HONEST + teller]

/* Count who has said `what` in slot `where`; `right` if that can be a quorum. */
inline count(where, what) {
	votes = DISHONEST;
	for (i : 0 .. HONEST - 1) {
		votes = votes + ((said[(where) * HONEST + i] & (what)) != 0)
	}
	right = votes >= QUORUM
}

/* Add `what` to what the teller has said, and keep the tellers of the slot in order. */
inline say(what) {
	SAID = SAID | what;
	do
	:: teller < HONEST - 1 && SAID > said[slot * HONEST + teller + 1] ->
		i = SAID;
		SAID = said[slot * HONEST + teller + 1];
		teller++;
		SAID = i
	:: else -> break
	od
}

inline accept() {
	right = (OFF == 1 || !(SAID & (ACCEPT(0) | ACCEPT(1)))) && (OFF == 2 || !(SAID & SKIP)) &&
		(from == 0 || parent[from] != UNWRITTEN);
	if
	:: right && OFF != 3 && from > 0 -> count(SLOT(from), ACCEPT(from))
	:: else
	fi;
	one = SLOT(from) + 1;
	do
	:: right && OFF != 4 && one < slot -> count(one, SKIP); one++
	:: else -> break
	od;
	if
	:: right -> parent[page] = from; say(ACCEPT(page))
	:: else
	fi
}

inline finish() {
	right = parent[page] != UNWRITTEN && (OFF == 6 || !(SAID & SKIP)) && (OFF == 7 || SAID & ACCEPT(page));
	if
	:: right && OFF != 8 -> count(slot, ACCEPT(page))
	:: else
	fi;
	if
	:: right -> say(FINAL(page)); check_official(); check_free()
	:: else
	fi
}

inline skip_slot() {
	if
	:: OFF == 5 || !(SAID & (FINAL(0) | FINAL(1))) -> say(SKIP)
	:: else
	fi
}

/* Compare the page that has got a final with every official one: from the higher a way leads up to the lower. */
inline check_official() {
	count(slot, FINAL(page));
	other = (right -> 2 : 2 * SLOTS + 2);
	do
	:: other < 2 * SLOTS + 2 ->
		count(SLOT(other), FINAL(other));
		one = (SLOT(page) > SLOT(other) -> page : other);
		low = (SLOT(page) > SLOT(other) -> other : page);
		do
		:: right && SLOT(one) > SLOT(low) -> one = parent[one]
		:: else -> break
		od;
		assert(!right || one == low);
		other++
	:: else -> break
	od
}

/* A final binds its signer to the slot: there must be another way out of it for the others. */
inline check_free() {
	count(slot, FINAL(0) | FINAL(1));
	one = TELLERS - votes; /* honest tellers that may still skip */
	count(slot, ACCEPT(0));
	other = right;
	count(slot, ACCEPT(1));
	assert(other || right || one >= QUORUM)
}

active proctype Book() {
	do
	:: atomic {
		select(slot : 1 .. SLOTS);
		select(teller : 0 .. HONEST - 1);
		if
		:: page = 2 * slot
		:: parent[2 * slot] != UNWRITTEN -> page = 2 * slot + 1
		fi;
		if
		:: parent[page] == UNWRITTEN -> select(from : 0 .. 2 * slot - 1); skip; d_step { accept() }
		:: parent[page] != UNWRITTEN -> from = parent[page]; d_step { accept() }
		:: true -> d_step { finish() }
		:: true -> d_step { skip_slot() }
		fi;
		d_step { slot = 0; teller = 0; page = 0; from = 0 }
	   }
	od
}
