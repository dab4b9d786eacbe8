/* Which ballots count when a poll closes without a shared clock.
 *
 * There are four tellers, one of them Byzantine, and one voter, since voters do not affect each other. The voter signs
 * up to BALLOTS ballots. Each reaches any subset of the honest tellers that have not yet closed the poll. A block then
 * includes three of the four ballot lists. The Byzantine teller may list any signed ballots.
 *
 * An honest voter numbers ballots in increasing order, and each references the earlier ones. A Byzantine voter picks
 * any numbers and references, and keeps signing after all honest tellers have closed.
 *
 * Property for any voter: a ballot signed after the last honest teller closed never counts.
 * Property for an honest voter: if all honest tellers received a ballot in time, it or a later one counts.
 *
 * -DSUPPORT=1, -DSUPPORT=3   number of lists that must support a ballot, instead of f + 1 = 2
 * -DBY_NUMBER                a ballot supports all of the voter's lower-numbered ballots, referenced or not
 * -DNO_REFERENCES            ballots do not reference earlier ones
 * -DREQUIRE_RECEIVED         also assert that an honest teller received the counted ballot
 */

#ifndef BALLOTS
#define BALLOTS 3
#endif
#ifndef SUPPORT
#define SUPPORT 2
#endif
#define HONEST 3 /* tellers 0 to 2, in closing order; teller 3 is Byzantine */

#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)

bool honest;           /* whether the voter is honest */
byte ballots;          /* number of ballots signed */
byte number[BALLOTS];  /* epoch and revision combined, starting at 1 */
byte earlier[BALLOTS]; /* set of ballots that this one references */
byte late;             /* set of ballots signed after all honest tellers closed */
byte closed;           /* number of honest tellers that have closed */
byte received[HONEST];      /* set of ballots that the teller received in time */
byte list[HONEST + 1]; /* set of ballots that the teller lists */
byte choice;              /* nondeterministic choice */

hidden byte i, k, highest, supporting, listed, counted;

/* A teller lists the highest-numbered ballot that it received, or all that tie for highest. */
inline update_list(teller) {
	highest = 0;
	for (i : 0 .. BALLOTS - 1) {
		if
		:: HAS(received[teller], i) && number[i] > highest -> highest = number[i]; list[teller] = BIT(i)
		:: HAS(received[teller], i) && number[i] == highest -> list[teller] = list[teller] | BIT(i)
		:: else
		fi
	}
}

#ifdef BY_NUMBER
#define REFERENCES(ballot, other) true
#else
#define REFERENCES(ballot, other) HAS(earlier[ballot], other)
#endif
#define SUPPORTS(teller) (teller != omitted && (list[teller] & supporting))

/* The counting rule: choose the highest listed ballot that enough lists support. */
inline select_ballot(omitted) {
	listed = 0;
	for (i : 0 .. HONEST) {
		listed = (i == omitted -> listed : listed | list[i])
	}
	highest = 0;
	counted = 0;
	for (i : 0 .. BALLOTS - 1) {
		supporting = BIT(i);
		for (k : 0 .. BALLOTS - 1) {
			supporting = (number[k] > number[i] && REFERENCES(k, i) -> supporting | BIT(k) : supporting)
		}
		if
		:: HAS(listed, i) && number[i] > highest &&
		   SUPPORTS(0) + SUPPORTS(1) + SUPPORTS(2) + SUPPORTS(3) >= SUPPORT -> highest = number[i]
		:: else
		fi
	}
	for (i : 0 .. BALLOTS - 1) {
		counted = (highest && HAS(listed, i) && number[i] == highest -> counted | BIT(i) : counted)
	}
	/* If two ballots have the same number, neither counts. */
	counted = (counted & (counted - 1) -> 0 : counted)
}

inline check_properties() {
	assert(!(counted & late));
	for (i : 0 .. BALLOTS - 1) {
		assert(!honest || !HAS(received[0] & received[1] & received[2], i) || (counted && highest >= number[i]))
	}
#ifdef REQUIRE_RECEIVED
	assert(!(counted & ~(received[0] | received[1] | received[2])))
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
		:: honest -> number[ballots] = ballots + 1; earlier[ballots] = BIT(ballots) - 1
		:: else ->
			select(choice : 1 .. BALLOTS);
			number[ballots] = choice;
			select(choice : 0 .. BIT(ballots) - 1);
			earlier[ballots] = choice
		fi;
#ifdef NO_REFERENCES
		earlier[ballots] = 0;
#endif
		select(choice : 0 .. BIT(HONEST) - 1);
		d_step {
			late = (closed == HONEST -> late | BIT(ballots) : late);
			for (k : 0 .. HONEST - 1) {
				if
				:: HAS(choice, k) && k >= closed -> received[k] = received[k] | BIT(ballots); update_list(k)
				:: else
				fi
			}
			ballots++;
			choice = 0
		}
	   }
	:: closed < HONEST -> closed++
	:: closed == HONEST -> break
	od;
	atomic {
		select(choice : 0 .. BIT(ballots) - 1);
		list[HONEST] = choice;
		select(choice : 0 .. HONEST);
		d_step { select_ballot(choice); check_properties(); choice = 0; list[HONEST] = 0 }
	}
}
