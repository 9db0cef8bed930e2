/* The lease, early votes and intents (docs/design/failover.md).
 *
 * Three nodes replicate one unit. A voter may see its leader's connections close at any moment,
 * whether or not the leader is alive, so a leader can be replaced without knowing it. A crashed
 * node is one that takes no more steps. A new leader never reaches the node that made an intent,
 * and `in_doubt.wait` is zero. Time passes in ticks; all timers count down.
 *
 * The rule:
 *   R1  A final dot needs a committed intent, and a lease that counts from before the proposal or
 *       read that a quorum acknowledged.
 *   R2  A node that has acknowledged a leader, or led, does not vote for ELECTION ticks, even if it
 *       learns of a higher term.
 *   R3  A voter whose leader's connections have closed may vote at once.
 *   R4  A leader settles no intent within ELECTION ticks of its election.
 *   R5  A read, such as the check for a duplicate submission, needs a quorum and not the lease.
 *
 * Asserted:
 *   A1  A dot is sent only while the intent of its attempt is open.
 *   A2  The receiver gets at most one copy more than there are attempts recorded as in doubt.
 *   A3  A read sees everything that is committed.
 *
 * Mutations, each of which must be caught:
 *   SETTLE_AT_ONCE     without R4
 *   LEASE_FROM_ANSWER  the lease counts from when the leader learns of the commit
 *   READ_BY_LEASE      a leader with a lease reads without a quorum
 */

#define ELECTION 2
#define LEASE 2
#define TERMS 4
#define NOBODY 3

mtype = { idle, committed, ready, sent, over };

byte term[3] = 1;
bool leads[3];
bool stale[3];       /* Another leader has committed something since this one was elected. */
byte withholds[3];
byte lease[3];
byte waits[3];
mtype attempt[3] = idle;  /* Each node makes one. */

byte intent = NOBODY;     /* The committed state of the unit. */
bool delivered;
byte doubts;
byte copies;

#define QUORUM(n, m) (leads[n] && term[m] <= term[n])
#define DOWN(timer) timer = (timer > 0 -> timer - 1 : 0)

inline follow(n, new_term) {
  if
  :: leads[n] -> withholds[n] = ELECTION
  :: else
  fi;
  if
  :: attempt[n] == committed || attempt[n] == ready -> attempt[n] = over
  :: else
  fi;
  term[n] = new_term; leads[n] = false; stale[n] = false; lease[n] = 0; waits[n] = 0
}

inline acknowledge(n, m) { follow(m, term[n]); withholds[m] = ELECTION }

inline commit(n, m) { acknowledge(n, m); stale[3 - n - m] = leads[3 - n - m] }

/* The steps of node n that involve node m. */
proctype pair(byte n; byte m) {
end:
  do
  :: d_step { !leads[n] && !leads[m] && withholds[n] == 0 && withholds[m] == 0 &&
              term[m] <= term[n] && term[n] < TERMS ->
       term[n]++; term[m] = term[n]; leads[n] = true;
#ifndef SETTLE_AT_ONCE
       waits[n] = ELECTION
#endif
     }
  :: d_step { term[m] > term[n] ->  /* Any message tells of a higher term. */
       follow(n, term[m])
     }
  :: d_step { QUORUM(n, m) -> acknowledge(n, m); lease[n] = LEASE; assert(!stale[n]) }  /* A3 */
  :: d_step { QUORUM(n, m) && attempt[n] == idle && intent == NOBODY && !delivered ->
       commit(n, m); intent = n; attempt[n] = committed; lease[n] = LEASE }
  :: d_step { QUORUM(n, m) && intent != NOBODY && attempt[intent] == sent ->
       commit(n, m); attempt[intent] = over; intent = NOBODY; delivered = true }
  :: d_step { QUORUM(n, m) && intent != NOBODY && waits[n] == 0 &&
              (intent != n || attempt[n] == over) ->
       commit(n, m); intent = NOBODY; doubts++ }
  od
}

proctype node(byte n) {
end:
  do
  :: d_step { !leads[n] -> withholds[n] = 0 }
  :: d_step { !leads[n] && term[n] < TERMS -> term[n]++ }  /* It leaves the term. */
  :: d_step { attempt[n] == committed ->
       attempt[n] = ready;
#ifdef LEASE_FROM_ANSWER
       lease[n] = LEASE
#endif
     }
  :: d_step { attempt[n] == ready && lease[n] > 0 ->
       attempt[n] = sent; copies++;
       assert(intent == n);          /* A1 */
       assert(copies <= 1 + doubts)  /* A2 */
     }
#ifdef READ_BY_LEASE
  :: d_step { lease[n] > 0 -> assert(!stale[n]) }
#endif
  od
}

init {
  atomic {
    leads[0] = true;
    run node(0); run node(1); run node(2);
    run pair(0, 1); run pair(0, 2); run pair(1, 0); run pair(1, 2); run pair(2, 0); run pair(2, 1)
  }
  do
  :: d_step {
       DOWN(withholds[0]); DOWN(withholds[1]); DOWN(withholds[2]);
       DOWN(lease[0]); DOWN(lease[1]); DOWN(lease[2]);
       DOWN(waits[0]); DOWN(waits[1]); DOWN(waits[2])
     }
  od
}
