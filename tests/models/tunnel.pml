/* The final dot through a tunnel (node/outbound/pools/tunnel_client.h, tunnel_server.h).
 *
 * One unit is attempted twice at most. Each attempt has a tunnel of its own through a holder to the
 * receiver. A call may be refused, lost, delayed without bound, or lose its answer. The holder may
 * crash or close a silent tunnel at any moment, and the leader may crash.
 *
 * The rule:
 *   R1  The content is written first, and counts as sent only when the holder's kernel has sent it.
 *   R2  The dot is written only after the intent is committed.
 *   R3  If the call with the dot may have reached the holder and no reply follows, the attempt is
 *       in doubt. Only a call that certainly did not reach the tunnel means "not sent".
 *   R4  A holder refuses a write on a tunnel that was silent for too long.
 *
 * Asserted:
 *   A1  The receiver takes only the message of an attempt that had a committed intent.
 *   A2  It never takes the message of an attempt that is recorded as not sent.
 *   A3  It takes the message at most once more than there are attempts in doubt.
 *   A4  The dot never waits in the holder's kernel behind content.
 *   A5  The holder writes no dot after the tunnel was silent for too long.
 *
 * Mutations, each of which must be caught:
 *   CONTENT_WITH_DOT   the leader trusts its own room on the wire, and sends both in one write
 *   SENT_WHEN_TAKEN    the holder answers a write when its kernel has accepted the bytes
 *   NO_INTENT          the dot does not wait for the intent
 *   LOST_IS_NOT_SENT   a failed call with the dot counts as a failed write
 *   LATE_WRITE         the holder ignores how long a tunnel was silent
 */

#define ATTEMPTS 2

mtype = { none, content, dot, both, done, refused, not_sent, in_doubt, delivered };

mtype call[ATTEMPTS] = none;     /* On its way to the holder. */
mtype answer[ATTEMPTS] = none;   /* On its way back. */
mtype outcome[ATTEMPTS] = none;  /* In the log. */
bool intent[ATTEMPTS];
bool open[ATTEMPTS] = true;      /* The holder has the tunnel. */
bool silent[ATTEMPTS];           /* For longer than the holder allows. */
bool content_queued[ATTEMPTS];   /* In the holder's kernel, which sends it also after a crash. */
bool dot_queued[ATTEMPTS];
bool owes_answer[ATTEMPTS];
bool took[ATTEMPTS];
bool replied[ATTEMPTS];          /* The 250 is on its way to the leader. */

inline check() {
  assert(!(took[0] && outcome[0] == not_sent) && !(took[1] && outcome[1] == not_sent));  /* A2 */
  assert(!(took[0] && took[1]) || outcome[0] == in_doubt)                                /* A3 */
}

/* A crashed leader's successor sees only whether an intent is open. */
inline crash(a) {
  outcome[a] = (intent[a] -> in_doubt : not_sent)
}

active proctype leader() {
  byte a = 0;
  do
  :: a == ATTEMPTS || (a > 0 && outcome[a - 1] == delivered) -> break
  :: else ->
#ifndef CONTENT_WITH_DOT
    call[a] = content;
    if
    :: atomic { answer[a] == done -> answer[a] = none }
    :: atomic { outcome[a] = not_sent; goto next }  /* Refused, timed out, or crashed. */
    fi;
#endif
#ifndef NO_INTENT
    intent[a] = true;
#endif
    if
    :: atomic { crash(a); goto next }
    :: atomic { outcome[a] = not_sent; goto next }  /* No connection to the holder. */
#ifdef CONTENT_WITH_DOT
    :: call[a] = both
#else
    :: call[a] = dot
#endif
    fi;
    if
    :: atomic { answer[a] == refused -> outcome[a] = not_sent }
    :: atomic { replied[a] -> outcome[a] = delivered }
    :: crash(a)
#ifdef LOST_IS_NOT_SENT
    :: atomic { answer[a] == none -> outcome[a] = not_sent }
#endif
    :: outcome[a] = in_doubt  /* A call failed or timed out. */
    fi;
next:
    atomic { check(); a++ }
  od
}

active [ATTEMPTS] proctype holder() {
  byte a = _pid - 1;
end:
  do
  :: atomic { call[a] != none -> call[a] = none }  /* Lost. */
  :: atomic { open[a] -> open[a] = false; owes_answer[a] = false }
  :: atomic { !silent[a] -> silent[a] = true }
  :: atomic {
       call[a] != none ->
       if
#ifdef LATE_WRITE
       :: !open[a] -> answer[a] = refused
#else
       :: !open[a] || silent[a] -> answer[a] = refused; open[a] = false
#endif
       :: else ->
         if
         :: call[a] != dot -> content_queued[a] = true
         :: else
         fi;
         if
         :: call[a] != content ->
           assert(!content_queued[a]);  /* A4 */
           assert(!silent[a]);          /* A5 */
           dot_queued[a] = true
         :: else
         fi;
         owes_answer[a] = true
       fi;
       call[a] = none
     }
#ifdef SENT_WHEN_TAKEN
  :: atomic { owes_answer[a] -> owes_answer[a] = false; answer[a] = done }
#else
  :: atomic {
       owes_answer[a] && !content_queued[a] && !dot_queued[a] ->
       owes_answer[a] = false; answer[a] = done
     }
#endif
  :: atomic { content_queued[a] -> content_queued[a] = false }
  :: atomic {
       dot_queued[a] && !content_queued[a] ->
       dot_queued[a] = false;
       assert(intent[a]);  /* A1 */
       took[a] = true;
       replied[a] = open[a];
       check()
     }
  od
}
