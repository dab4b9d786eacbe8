/* Which ballots count when a poll closes and there is no common clock.
 *
 * Four tellers, one of them dishonest, and one voter: no voter changes what counts of another. The voter signs up to
 * BALLOTS ballots. Each of them reaches any of the honest tellers whose clocks have not passed the closing time.
 * Then a page names three of the four lists. The dishonest teller lists whatever it likes of all that was signed.
 *
 * An honest voter numbers its ballots upwards, and each names the earlier ones. A dishonest voter numbers them as it
 * likes, lets them name any that are signed already, and goes on signing after all honest tellers have closed.
 *
 * Holds for any voter: no ballot counts that was signed after the last honest teller had closed.
 * Holds for an honest one: if all honest tellers held a ballot in time, it counts, or a later one of this voter.
 *
 * -DSUPPORT=1, -DSUPPORT=3   so many lists must support a ballot, instead of f + 1 = 2
 * -DBY_NUMBER                a ballot supports all of its voter that have a lower number, named or not
 * -DNAMELESS                 ballots name no earlier ones
 * -DHELD                     asks for more: that an honest teller has held what counts
 */

#ifndef BALLOTS
#define BALLOTS 3
#endif
#ifndef SUPPORT
#define SUPPORT 2
#endif
#define HONEST 3 /* tellers 0 to 2, in the order in which they close; number 3 is the dishonest one */

#define ONLY(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)

bool honest;           /* the voter */
byte ballots;          /* so many are signed */
byte number[BALLOTS];  /* epoch and revision in one, from 1 */
byte earlier[BALLOTS]; /* set of ballots that this one names */
byte late;             /* set of those that were signed after all had closed */
byte closed;           /* so many honest tellers have closed */
byte had[HONEST];      /* set of ballots that the teller held in time */
byte list[HONEST + 1]; /* set of ballots that the teller lists */
byte any;              /* whatever was picked */

hidden byte i, k, highest, supporting, named, counted;

/* Of the ballots that reached it the teller lists the one with the highest number, or both if there are two. */
inline hold(teller) {
	highest = 0;
	for (i : 0 .. BALLOTS - 1) {
		if
		:: HAS(had[teller], i) && number[i] > highest -> highest = number[i]; list[teller] = ONLY(i)
		:: HAS(had[teller], i) && number[i] == highest -> list[teller] = list[teller] | ONLY(i)
		:: else
		fi
	}
}

#ifdef BY_NUMBER
#define NAMES(one, other) true
#else
#define NAMES(one, other) HAS(earlier[one], other)
#endif
#define SUPPORTS(teller) (teller != left_out && (list[teller] & supporting))

/* The rule: of the ballots that the lists name, the highest one that enough lists support. */
inline choose(left_out) {
	named = 0;
	for (i : 0 .. HONEST) {
		named = (i == left_out -> named : named | list[i])
	}
	highest = 0;
	counted = 0;
	for (i : 0 .. BALLOTS - 1) {
		supporting = ONLY(i);
		for (k : 0 .. BALLOTS - 1) {
			supporting = (number[k] > number[i] && NAMES(k, i) -> supporting | ONLY(k) : supporting)
		}
		if
		:: HAS(named, i) && number[i] > highest &&
		   SUPPORTS(0) + SUPPORTS(1) + SUPPORTS(2) + SUPPORTS(3) >= SUPPORT -> highest = number[i]
		:: else
		fi
	}
	for (i : 0 .. BALLOTS - 1) {
		counted = (highest && HAS(named, i) && number[i] == highest -> counted | ONLY(i) : counted)
	}
	/* Two ballots of one number: neither counts. */
	counted = (counted & (counted - 1) -> 0 : counted)
}

inline check() {
	assert(!(counted & late));
	for (i : 0 .. BALLOTS - 1) {
		assert(!honest || !HAS(had[0] & had[1] & had[2], i) || (counted && highest >= number[i]))
	}
#ifdef HELD
	assert(!(counted & ~(had[0] | had[1] | had[2])))
#endif
}

active proctype Poll() {
	if
	:: honest = true
	:: honest = false
	fi;
	do
	:: atomic {
		ballots < BALLOTS ->
		if
		:: honest -> number[ballots] = ballots + 1; earlier[ballots] = ONLY(ballots) - 1
		:: else ->
			select(any : 1 .. BALLOTS);
			number[ballots] = any;
			select(any : 0 .. ONLY(ballots) - 1);
			earlier[ballots] = any
		fi;
#ifdef NAMELESS
		earlier[ballots] = 0;
#endif
		select(any : 0 .. ONLY(HONEST) - 1);
		d_step {
			late = (closed == HONEST -> late | ONLY(ballots) : late);
			for (k : 0 .. HONEST - 1) {
				if
				:: HAS(any, k) && k >= closed -> had[k] = had[k] | ONLY(ballots); hold(k)
				:: else
				fi
			}
			ballots++;
			any = 0
		}
	   }
	:: closed < HONEST -> closed++
	:: closed == HONEST -> break
	od;
	atomic {
		select(any : 0 .. ONLY(ballots) - 1);
		list[HONEST] = any;
		select(any : 0 .. HONEST);
		d_step { choose(any); check(); any = 0; list[HONEST] = 0 }
	}
}
