/* When the tellers are lost the members may name new ones, and then there must not be two minute books.
 *
 * More than two thirds of the active members sign a `reconvene`: it names the page that the new book follows, and the
 * new tellers.
 *   1  A member signs one reconvene for one page to follow.
 *   2  The new tellers begin WAIT after they have seen it complete, unless they know by then of a later page of the
 *      old tellers that has a quorum of accepts.
 *   3  An old teller that has seen it complete goes on for STOP. If it knows of such a page by then it goes on for
 *      good, since nobody will begin; else it signs nothing more.
 *   4  Whoever comes back from an absence hears the others out before it signs. An old teller that finds a complete
 *      reconvene then signs nothing.
 *
 * Four old tellers, one of them dishonest, and one later page of theirs. Of the new tellers one honest one is looked
 * at: without any, no page of the new book is official. What an honest teller knows, all know DELAY later that are not
 * away. Time goes in steps, and everybody measures it from what it has seen itself: nobody's clock need be right. What
 * dishonest tellers and members sign is there for whomever they want to see it.
 *
 * Holds if WAIT >= STOP + 2 DELAY: the new book does not begin if the later page is official or can still become so.
 * Holds always: two reconvenes that follow one page are not both complete.
 *
 * -DOFF=1, -DOFF=4                  without this rule
 * -DBY_DATE                         in rules 2 and 3 time runs from the dates of the signatures, not from seeing enough
 * -DOFFICIAL_ONLY                   in rules 2 and 3 only an official page counts
 * -DPARTED                          old tellers and new ones do not hear each other
 * -DWAIT=n, -DSTOP=n, -DDELAY=n     in steps
 * -DMEMBERS=n, -DFALSE_MEMBERS=n, -DNEEDED=n   active members, dishonest ones, signatures that make it complete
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
#define MEMBERS 7
#endif
#ifndef FALSE_MEMBERS
#define FALSE_MEMBERS ((MEMBERS - 1) / 3)
#endif
#ifndef NEEDED
#define NEEDED (2 * MEMBERS / 3 + 1)
#endif
#define NEW 3 /* tellers 0 to 2 are the honest old ones, number 3 is the new one */

/* Times: 0 is not yet, 1 is now, 2 a step ago and so on, until it makes no difference. */
#define SINCE(time, steps) ((time) > (steps))
#define OLDER(time, steps) time = (time == 0 || SINCE(time, steps) -> time : time + 1)

byte signatures[2]; /* of honest members, under two reconvenes that follow one page */
byte complete;      /* since when an honest teller has seen one complete */
byte seen[4];       /* since when each of them has */
bool away[4];
byte said[3];       /* about the later page: 1 accepted, 2 signed its final */
byte accepts, finals;
byte warning;       /* since when an honest old teller knows what stops the new book */
bool warned[3];     /* which of them knew it before its time was up */
bool begun;         /* the new book */

#ifdef BY_DATE
byte dated = 1;     /* how long ago the signatures were made, or say so */
#define FROM dated
#else
#define FROM 1
#endif

#define COMPLETE(which) (signatures[which] + FALSE_MEMBERS >= NEEDED)
#define IN_TIME(teller) (!SINCE(seen[teller], STOP))
#define MAY_SIGN(teller) (!away[teller] && (warned[teller] || IN_TIME(teller)))
#define CHECK assert(!begun || finals + 1 < 3)

/* What stops the new book: the dishonest teller may show it to one alone (CAN_BE), or all honest ones know it (IS). */
#ifdef OFFICIAL_ONLY
#define CAN_BE (finals + 1 >= 3)
#define IS (finals == 3)
#else
#define CAN_BE (accepts + 1 >= 3)
#define IS (accepts == 3 || finals > 0) /* whoever signs a final has seen the accepts, and passes them on */
#endif

/* Whether a teller knows what it must know by now. The new one never gets over a warning: then all is well for good,
   and time stands still. */
#ifdef PARTED
#define UP_TO_DATE(teller) true
#else
#define UP_TO_DATE(teller) (away[teller] || (!SINCE(complete, DELAY) || seen[teller]) && \
	(!SINCE(warning, DELAY) || (teller != NEW && (warned[teller] || !IN_TIME(teller)))))
#endif

inline sign(which) {
	d_step {
		signatures[which] + (OFF == 1 -> 0 : signatures[1 - which]) < MEMBERS - FALSE_MEMBERS ->
		signatures[which]++;
		assert(!COMPLETE(0) || !COMPLETE(1))
	}
}

inline see_complete(teller) {
	d_step {
		!away[teller] && !seen[teller] ->
		seen[teller] = FROM;
		complete = (complete -> complete : 1)
	}
}

inline be_warned(teller) {
	d_step {
		!away[teller] && !warned[teller] && CAN_BE && IN_TIME(teller) ->
		warned[teller] = true;
		warning = (warning -> warning : 1)
	}
}

/* The tellers are named in the order in which they accept: other names would give the same run again. */
inline accept(teller) {
	d_step {
		MAY_SIGN(teller) && said[teller] == 0 && (teller == 0 || said[teller - 1]) ->
		said[teller] = 1;
		accepts++;
		warning = (IS && !warning -> 1 : warning)
	}
}

inline finish(teller) {
	d_step {
		MAY_SIGN(teller) && said[teller] == 1 && accepts + 1 >= 3 ->
		said[teller] = 2;
		finals++;
		warning = (IS && !warning -> 1 : warning);
		CHECK
	}
}

inline leave(teller) {
	d_step { !away[teller] -> away[teller] = true }
}

inline come_back(teller) {
	d_step {
		away[teller] ->
		away[teller] = false;
		if
		:: OFF != 4 && SINCE(complete, DELAY) && !seen[teller] -> seen[teller] = STOP + 1
		:: else
		fi;
		warned[teller] = warned[teller] || (OFF != 4 && SINCE(warning, DELAY) && IN_TIME(teller))
	}
}

#define OLD_TELLER(teller) \
	:: see_complete(teller) \
	:: be_warned(teller) \
	:: accept(teller) \
	:: finish(teller) \
	:: leave(teller) \
	:: come_back(teller)

active proctype Co_op() {
	/* Who signs does not depend on anything below, so it may as well come first. */
	do
	:: sign(0)
	:: sign(1)
	:: COMPLETE(0) || COMPLETE(1) -> break
	od;
	signatures[0] = 0;
	signatures[1] = 0;
	do
	OLD_TELLER(0)
	OLD_TELLER(1)
	OLD_TELLER(2)
	:: see_complete(NEW)
	:: leave(NEW)
	:: d_step { away[NEW] && (OFF == 4 || !SINCE(warning, DELAY)) -> away[NEW] = false }
	:: d_step { !away[NEW] && SINCE(seen[NEW], WAIT) -> begun = true; CHECK }
	:: d_step {
		UP_TO_DATE(0) && UP_TO_DATE(1) && UP_TO_DATE(2) && UP_TO_DATE(NEW) ->
#ifdef BY_DATE
		OLDER(dated, WAIT);
#endif
		OLDER(complete, DELAY);
		OLDER(warning, DELAY);
		OLDER(seen[0], STOP);
		OLDER(seen[1], STOP);
		OLDER(seen[2], STOP);
		OLDER(seen[NEW], WAIT)
	   }
	od
}
