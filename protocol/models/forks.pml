/* Members repair the forks of a sole teller that forgets what it has signed.
 *
 * The teller never waits, so it forks whenever it can. A second member may sign some of its blocks, as after a
 * reconvening. Nodes that meet compare their chains, and the one whose branch does not prevail is offered the other.
 * Its member accepts at any later time, when the offer may be stale. The node then submits again what its branch had
 * included. There is one statement, such as a ballot, which a node prunes once its chain includes it.
 * -DOFF=n changes one rule:
 *   1  Only the number of signers decides, so that neither branch may prevail.
 *   2  The longer branch prevails.
 *   3  The statements of a discarded branch are not submitted again.
 *
 * Safety: the statement is never lost, and no member loses a block from before the first rollback, unless more members
 * have signed another branch. Progress: once nothing more can happen, all nodes hold the same chain.
 */
#ifndef OFF
#define OFF 0
#endif
#ifndef MEMBERS
#define MEMBERS 3
#endif
#ifndef ROLLBACKS
#define ROLLBACKS 1
#endif
#ifndef MAX_BLOCKS
#define MAX_BLOCKS 4
#endif
#define TELLER 0
#define LAST (MEMBERS - 1)

/* Sets of blocks, as bits in the order of signing. */
byte chain[MEMBERS], offer[MEMBERS], image, original, cosigned, including;
byte block_count, rollback_count;
bool is_pending[MEMBERS], is_submitted;

#define CONTAINS(set, subset) (((subset) & ~(set)) == 0)
#define SIZE(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1) + ((set) >> 4 & 1))
#define FIRST(set) ((set) & -(set))
#define SIGNERS(branch) (((branch) & cosigned) != 0 -> 2 : 1)
#define WINS_TIE(ours, theirs) (OFF != 1 && FIRST(ours) < FIRST(theirs))
#define OUTRANKS(ours, theirs) \
	(OFF == 2 && SIZE(ours) != SIZE(theirs) -> SIZE(ours) > SIZE(theirs) : \
	(SIGNERS(ours) > SIGNERS(theirs) || (SIGNERS(ours) == SIGNERS(theirs) && WINS_TIE(ours, theirs))))
#define BRANCH(node, other) (chain[node] & ~chain[other])
#define PREVAILS(node, other) OUTRANKS(BRANCH(node, other), BRANCH(other, node))
#define IS_INCLUDED(node) ((chain[node] & including) != 0)
#define HOLDS(node) (is_pending[node] || IS_INCLUDED(node))

inline prune(node) {
	is_pending[node] = is_pending[node] && !IS_INCLUDED(node)
}

inline sign_block() {
	if
	:: is_pending[TELLER] -> including = including | 1 << block_count
	:: else
	fi;
	chain[TELLER] = chain[TELLER] | 1 << block_count;
	original = (rollback_count == 0 -> chain[TELLER] : original);
	block_count++;
	prune(TELLER)
}

/* Every step changes something, so that the model comes to rest. */
inline hear_from(other) {
	if
	:: d_step {
		chain[other] != chain[_pid] && CONTAINS(chain[other], chain[_pid]) ->
		chain[_pid] = chain[other];
		prune(_pid)
	   }
	:: d_step {
		BRANCH(other, _pid) && BRANCH(_pid, other) && PREVAILS(other, _pid) && offer[_pid] == 0 ->
		offer[_pid] = chain[other]
	   }
	:: d_step { is_pending[other] && !HOLDS(_pid) -> is_pending[_pid] = true }
	fi
}

active [MEMBERS] proctype Node() {
end:
	do
	:: hear_from((_pid + 1) % MEMBERS)
	:: hear_from((_pid + LAST) % MEMBERS)
	:: d_step {
		offer[_pid] != 0 ->
		assert(_pid == TELLER || cosigned != 0 || CONTAINS(offer[_pid], chain[_pid] & original));
		is_pending[_pid] = is_pending[_pid] || (IS_INCLUDED(_pid) && OFF != 3);
		chain[_pid] = offer[_pid];
		offer[_pid] = 0;
		prune(_pid);
		assert(!is_submitted || HOLDS(LAST))
	   }
	od
}

active proctype Events() {
	do
	:: d_step { !is_submitted -> is_submitted = true; is_pending[LAST] = true }
	:: d_step { block_count < MAX_BLOCKS -> sign_block() }
	:: d_step { block_count < MAX_BLOCKS && cosigned == 0 -> cosigned = 1 << block_count; sign_block() }
	:: d_step { rollback_count < ROLLBACKS && image != chain[TELLER] -> image = chain[TELLER] }
	:: d_step {
		rollback_count < ROLLBACKS ->
		rollback_count++;
		chain[TELLER] = image;
		offer[TELLER] = 0;
		is_pending[TELLER] = false
	   }
	:: break
	od;
	timeout -> assert(chain[TELLER] == chain[1] && chain[1] == chain[LAST] && (!is_submitted || HOLDS(TELLER)))
}
