/* A node rebuilds its store and keeps its id.
 *
 * One Raft group, in which node 0 is rebuilt. Its old and its new directory are two processes with
 * one id, and both may run at any time. All other nodes are witnesses. The control log is reliable,
 * and nodes apply it late. No step is compulsory, so any node may be unreachable at any time.
 *
 * Raft is as in etcd: a configuration takes effect when it is applied, one change is pending at
 * most, and a voter ignores its own configuration. The applied configuration is not synced. So a
 * node that campaigns may just have crashed, and uses either of the last two in its log.
 *
 * The rule:
 *   R1  BEGIN raises the node's rebuild count.
 *   R2  A witness that has applied BEGIN refuses older counts, also after a crash, and commits
 *       FENCED. Until then it wants the node as a voter.
 *   R3  When all witnesses are FENCED, leaders remove the node.
 *   R4  Each witness then takes a read index and applies it. If its configuration lists neither the
 *       node nor a removed one, it forgets the node's acknowledgements and commits CLEARED.
 *   R5  When all are CLEARED, the node renames its store, starts empty with the new count, and
 *       becomes a learner, then a voter.
 *   R6  A removed witness is not waited for, and its removal makes all others repeat R4.
 *   R7  The rebuilt node refuses removed nodes.
 *
 * Asserted (RAFT_ONLY leaves out A3 to A5):
 *   A1  one_leader   No term has two leaders.
 *   A2  entry_kept   A leader has all entries that are committed in earlier terms.
 *   A3  fence_holds  A FENCED witness counts no message of the old directory.
 *   A4  not_accused  No hello carries an acknowledgement that the new store lacks.
 *   A5  begun        A store is renamed only after BEGIN is committed.
 * VOTES_AGAIN adds never_votes, which must fail: the node is promoted and votes for a leader.
 *
 * Mutations:
 *   QUORUM_CLEARED        R5 with a quorum
 *   NO_FENCE              R2 refuses nothing
 *   FENCE_NOT_SYNCED      a crash undoes R2 until BEGIN is applied again
 *   ACKS_KEPT             R4 forgets nothing
 *   RENAME_WITHOUT_BEGIN  R5 checks only that no witness is waited for
 *   NO_READ_INDEX         R4 checks whatever configuration the witness has
 *   REMOVED_ACCEPTED      without R7
 *   EARLY_REMOVAL         R3 does not wait until the other witnesses are FENCED
 *   EARLY_READ            the same for R4; these two are caught only together
 */

#ifndef NODES
#define NODES 3 /* or 5 */
#endif
#ifndef TERMS
#define TERMS 3
#endif
#ifndef CHANGES
#define CHANGES 3 /* proposed changes of the configuration */
#endif
#ifndef WRITES
#define WRITES 0 /* other entries, besides the first of each term */
#endif
#ifndef BEHIND
#define BEHIND 2 /* of five nodes: how many configurations the log of node 2 lacks */
#endif
#ifndef REMOVE
#define REMOVE 0 /* the witness that may be removed from the cluster; 0: none */
#endif

#define OLD 0
#define NEW NODES
#define LAGGING 2
#define HISTORY (NODES / 5 * 4 + 1) /* entries at the start */
#define ENTRIES (HISTORY + TERMS + CHANGES + WRITES)

/* A set of nodes has a bit for each id. A configuration is its voters, and LEARNER for node 0. */
#define BIT(i) (1 << (i))
#define ID(p) BIT((p) % NODES)
#define ALL (BIT(NODES) - 1)
#define VOTER 1
#define LEARNER 32
#define LISTED (VOTER | LEARNER)
#define WITNESSES (ALL & ~VOTER & ~removed)
#define SIZE(s) size_of[(s)&ALL]
#define QUORUM(s, of) (2 * SIZE((s) & (of)) > SIZE(of))

/* Entries are numbered from 1 as they are proposed. A log is named by its last entry. */
short prefix[ENTRIES];      /* the set of entries in that log */
byte entry_term[ENTRIES];
byte newest[ENTRIES];       /* the last configuration entry in that log */
byte previous[ENTRIES];     /* and the one before it */
byte members[ENTRIES];      /* of a configuration entry */
byte entries, changes, writes;
#define HAS(log, e) ((prefix[log] & BIT(e)) != 0)

mtype = { follower, candidate, leader };

/* Of each process. The first four are synced. */
byte term[NODES + 1];
bool voted[NODES + 1];
byte last[NODES + 1];
byte count[NODES + 1];      /* node 0's rebuild count, as far as it knows */
mtype role[NODES + 1] = follower;
byte applied[NODES + 1];    /* the configuration entry of a candidate or leader */
byte match[NODES + 1];      /* what node 0 has acknowledged to this leader */
byte remembered[NODES + 1]; /* the same in AckMemory, which outlasts the leadership */
byte read_index[NODES + 1];
bool renamed;

/* The committed state of the control group. */
byte rebuilds, fenced, uncleared, removed;

/* What is true, whoever knows it. */
byte commit[TERMS + 1];     /* by the leader of that term */
byte chosen;                /* the committed log */
byte led;                   /* the terms that have had a leader */

/* Used within one step. */
byte peer, config, new_term, willing, votes;
hidden byte i, e, set, size_of[32];
hidden byte one_leader, entry_kept, fence_holds, not_accused, begun, never_votes;

#define CHECK(name, condition) name = (condition); assert(name)
#ifdef RAFT_ONLY
#define CHECK_REBUILD(name, condition) skip
#else
#define CHECK_REBUILD(name, condition) CHECK(name, condition)
#endif

#ifdef NO_FENCE
#define OUTDATED(p, q) false
#else
#define OUTDATED(p, q) (count[p] < count[q])
#endif
#ifdef REMOVED_ACCEPTED
#define REFUSED 0
#else
#define REFUSED removed
#endif
#define BLOCKED(p, q) \
  (ID(p) == VOTER && OUTDATED(p, q) || p == NEW && (!renamed || (REFUSED & ID(q))))
#define CONNECTED(p, q) (ID(p) != ID(q) && !BLOCKED(p, q) && !BLOCKED(q, p))

#define ALL_FENCED ((WITNESSES & ~fenced) == 0)
#ifdef EARLY_REMOVAL
#define MAY_REMOVE (ID(n) != VOTER && count[n] > 0)
#else
#define MAY_REMOVE (ID(n) != VOTER && count[n] > 0 && ALL_FENCED)
#endif
#ifdef EARLY_READ
#define CLEARING ((uncleared & ID(n)) && count[n] > 0)
#else
#define CLEARING ((uncleared & ID(n)) && count[n] > 0 && ALL_FENCED)
#endif
#ifdef QUORUM_CLEARED
#define NONE_AWAITED (uncleared == 0 || QUORUM(WITNESSES & ~uncleared, ALL & ~removed))
#else
#define NONE_AWAITED (uncleared == 0)
#endif
#define ENDED (rebuilds > 0 && NONE_AWAITED)

#define n _pid
#define MINE members[applied[n]]
#define WANTED (count[n] == 0 || ENDED)
#define IS_CLEAR(c) ((members[c] & (LISTED | removed)) == 0)
#define RANK(p) (entry_term[last[p]] * 16 + last[p])
#define FOLLOWS(p, q) (role[p] == follower && term[p] == term[q])
#define MAY_SEND(p) \
  (role[n] == leader && term[p] <= term[n] && (MINE & (ID(p) == VOTER -> LISTED : ID(p))) && \
   CONNECTED(n, p))
#define MAY_APPEND(p) (last[p] != last[n] && MAY_SEND(p))
/* Heartbeats matter only where they confirm a read. */
#define MAY_CONFIRM(p) ((uncleared & fenced) && commit[term[n]] && !FOLLOWS(p, n) && MAY_SEND(p))
#define MAY_READ(p) \
  (role[p] == leader && CLEARING && read_index[n] == 0 && commit[term[p]] != 0 && \
   term[n] <= term[p] && (p == n || CONNECTED(n, p)))
#define MAY_CHANGE (role[n] == leader && changes < CHANGES && applied[n] == newest[last[n]])

#define OPTION(may, p) :: may(p) -> peer = p
#if NODES == 3
#define PICK(may) if OPTION(may, 0) OPTION(may, 1) OPTION(may, 2) OPTION(may, 3) fi
#else
#define PICK(may) \
  if OPTION(may, 0) OPTION(may, 1) OPTION(may, 2) OPTION(may, 3) OPTION(may, 4) OPTION(may, 5) fi
#endif
#define WHEN(condition, action) if :: condition -> action :: else fi

inline receive(p, sender) { CHECK_REBUILD(fence_holds, sender != OLD || !(fenced & ID(p))) }

inline follow(p, t) {
  voted[p] = voted[p] && term[p] == t;
  term[p] = t; role[p] = follower; applied[p] = 0; match[p] = 0
}

/* Appends an entry to the log of p. It changes the configuration unless `nodes` is 0. */
inline propose(p, nodes) {
  entries++;
  members[entries] = nodes;
  printf("%d proposes entry %d, members %d\n", p, entries, nodes);
  prefix[entries] = prefix[last[p]] | BIT(entries);
  entry_term[entries] = term[p];
  newest[entries] = (nodes -> entries : newest[last[p]]);
  previous[entries] = (nodes -> newest[last[p]] : previous[last[p]]);
  last[p] = entries
}

inline pick_configuration() {
  if
  :: HAS(chosen, newest[last[n]]) -> config = newest[last[n]]
  :: previous[last[n]] != 0 -> config = previous[last[n]]
  fi
}

/* `willing` and `votes` are sets of processes. A candidate already has the vote of node 0. */
#define IDS(s) (((s) | (s) >> NEW) & ALL)
#define WINS(s) QUORUM(IDS(s) | ID(n) | (new_term == term[n]), members[config])

inline find_voters() {
  for (i : 0 .. NEW) {
    WHEN((members[config] & ID(n)) && (members[config] & ID(i)) && RANK(i) <= RANK(n) &&
         (term[i] < new_term || term[i] == new_term && !voted[i]) && CONNECTED(n, i),
         willing = willing | BIT(i))
  }
  WHEN(!WINS(willing), willing = willing & BIT(OLD))
}

inline count_votes() {
  set = WINS(votes);
  printf("%d has votes %d in term %d, members %d\n", n, votes, new_term, members[config]);
  follow(n, new_term); voted[n] = true; role[n] = candidate; applied[n] = config;
  for (i : 0 .. NEW) {
    WHEN(votes & BIT(i), receive(i, n); receive(n, i); follow(i, new_term); voted[i] = true)
  }
  if
  :: set ->
     CHECK(one_leader, !(led & BIT(new_term)));
     for (i : 1 .. new_term - 1) { CHECK(entry_kept, commit[i] == 0 || HAS(last[n], commit[i])) }
#ifdef VOTES_AGAIN
     CHECK(never_votes, !(votes & BIT(NEW)) || config <= HISTORY);
#endif
     led = led | BIT(new_term); role[n] = leader; propose(n, 0)
  :: else
  fi
}

/* The peer takes the first entry that it lacks, and drops those that conflict with it. */
inline append() {
  receive(peer, n); receive(n, peer); follow(peer, term[n]);
  e = 1;
  do
  :: HAS(last[n], e) && !HAS(last[peer], e) -> break
  :: else -> e++
  od;
  last[peer] = e;
  printf("%d sends entry %d to %d\n", n, e, peer);
  WHEN(ID(peer) == VOTER && entry_term[e] == term[n] && e > match[n],
       match[n] = e; remembered[n] = e)
}

/* Commits the next entry of the leader's term, if a quorum has it. */
inline advance_commit() {
  e = commit[term[n]] + 1;
  do
  :: entry_term[e] == term[n] -> break
  :: else -> e++
  od;
  set = ID(n) | (match[n] >= e);
  for (i : 1 .. NODES - 1) { WHEN(HAS(last[i], e) && term[i] == term[n], set = set | ID(i)) }
  if
  :: QUORUM(set, MINE) ->
     printf("%d commits entry %d\n", n, e);
     for (i : 1 .. entries) { CHECK(entry_kept, entry_term[i] <= term[n] || HAS(i, e)) }
     commit[term[n]] = e;
     WHEN(!HAS(chosen, e), chosen = e)
  :: else
  fi
}

inline clear() {
  printf("%d is CLEARED\n", n);
#ifndef ACKS_KEPT
  remembered[n] = match[n]; /* A leader notes its current progress again. */
#endif
  uncleared = uncleared & ~ID(n)
}

/* Takes a read index from the peer, if a quorum confirms its leadership. */
inline read() {
  set = ID(peer);
  for (i : 0 .. NEW) { WHEN(FOLLOWS(i, peer) && CONNECTED(peer, i), set = set | ID(i)) }
  e = commit[term[peer]];
  if
  :: !QUORUM(set, members[applied[peer]])
  :: else ->
     if
     :: NODES == 3 || n == LAGGING ->
        WHEN(peer != n, receive(n, peer); follow(n, term[peer])); read_index[n] = e
     :: else -> /* To save states, the others of five nodes do all of R4 in one step. */
        WHEN(term[n] == term[peer] && HAS(last[n], e) && IS_CLEAR(newest[e]) &&
             (peer != n || applied[n] == newest[e]), clear())
     fi
  fi
}

active [NODES + 1] proctype process() {
end:
  do
  /* An election is one step, but the old directory's vote may be counted long before the rest. */
  :: atomic {
       if
       :: role[n] == candidate -> new_term = term[n]; config = applied[n]
       :: last[n] != 0 && term[n] < TERMS ->
          new_term = term[n] + 1;
          do
          :: new_term < TERMS && BIT(new_term) <= led -> new_term++
          :: break
          od;
          pick_configuration()
       fi;
       d_step { find_voters() }
       do
       :: d_step { willing != 0 && !WINS(votes) ->
            votes = votes | (willing & -willing); willing = willing & (willing - 1) }
       :: d_step { willing != 0 && !WINS(votes) -> willing = willing & (willing - 1) }
       :: else -> break
       od;
       d_step {
         WHEN(WINS(votes) || votes == BIT(OLD), count_votes());
         new_term = 0; config = 0; willing = 0; votes = 0
       }
     }
  :: atomic { PICK(MAY_APPEND); d_step { append(); peer = 0 } }
  :: atomic { PICK(MAY_CONFIRM); d_step { receive(peer, n); follow(peer, term[n]); peer = 0 } }
  :: d_step { role[n] == leader && commit[term[n]] != last[n] -> advance_commit() }
  :: d_step { role[n] == leader && applied[n] != newest[last[n]] && HAS(chosen, newest[last[n]]) ->
       applied[n] = newest[last[n]];
       WHEN(!(MINE & LISTED), match[n] = 0);
       WHEN(!(MINE & ID(n)), follow(n, term[n]))
     }
  :: d_step { role[n] == leader && writes < WRITES -> writes++; propose(n, 0) }
  :: atomic { MAY_CHANGE ->
       if /* A leader that applies the last CLEARED late may remove the rebuilt node again. */
       :: MAY_REMOVE && (MINE & LISTED) -> config = MINE & ~LISTED /* R3 */
       :: WANTED && !(MINE & LISTED) -> config = MINE | LEARNER
       :: WANTED && (MINE & LEARNER) && match[n] != 0 -> config = MINE ^ LISTED
       :: MINE & removed & ~ID(n) -> config = MINE & ~removed
       :: else
       fi;
       d_step { WHEN(config != 0, changes++; propose(n, config)); config = 0 }
     }
  :: d_step { ID(n) != VOTER && count[n] < rebuilds -> /* R2 */
       count[n] = rebuilds; fenced = fenced | ID(n);
       printf("%d is FENCED\n", n);
#if !defined(NO_FENCE) && !defined(FENCE_NOT_SYNCED)
       /* To save states: a process that all nodes refuse has no further effect. */
       WHEN((fenced | VOTER) == ALL, follow(OLD, 0); last[OLD] = 0)
#endif
     }
#ifdef FENCE_NOT_SYNCED
  :: d_step { fenced & ID(n) ->
       follow(n, term[n]); count[n] = 0; remembered[n] = 0; read_index[n] = 0 }
#endif
#ifdef NO_READ_INDEX
  :: d_step { CLEARING -> read_index[n] = 1 }
#else
  :: atomic { PICK(MAY_READ); d_step { read(); peer = 0 } }
#endif
  :: atomic { HAS(last[n], read_index[n]) -> /* R4 */
       if
       :: role[n] == follower -> pick_configuration()
       :: else -> config = applied[n]
       fi;
       d_step {
         WHEN(config >= newest[read_index[n]] && IS_CLEAR(config), clear());
         read_index[n] = 0; config = 0
       }
     }
  :: d_step { remembered[n] != 0 && CONNECTED(n, NEW) -> /* A hello: CheckAcknowledged(). */
       e = remembered[n];
       CHECK_REBUILD(not_accused,
                     term[NEW] > entry_term[e] || term[NEW] == entry_term[e] && HAS(last[NEW], e))
     }
  od
}

init {
  atomic {
    if /* The first leader. */
    :: peer = 1
    :: peer = OLD
    fi;
    d_step {
      for (i : 1 .. 31) { size_of[i] = size_of[i / 2] + i % 2 }
      term[1] = 1;
#if NODES == 5
      /* The cluster has grown from node 1 to the nodes 0 to 2, then to four and to five. */
      propose(1, BIT(1)); propose(1, (BIT(1) | LEARNER)); propose(1, 7); propose(1, 15);
#endif
      propose(1, ALL);
      for (i : 0 .. NODES - 1) { term[i] = 1; voted[i] = true; last[i] = HISTORY }
      WHEN(NODES == 5, last[LAGGING] = HISTORY - BEHIND);
      WHEN(peer != OLD, match[peer] = HISTORY; remembered[peer] = HISTORY);
      role[peer] = leader; applied[peer] = HISTORY;
      commit[1] = HISTORY; chosen = HISTORY; led = BIT(1); peer = 0
    }
  }
end:
  do
  :: d_step { rebuilds == 0 -> rebuilds++; uncleared = WITNESSES } /* R1 */
  :: d_step { REMOVE != 0 && removed == 0 && !ENDED -> /* R6 */
       removed = BIT(REMOVE);
       printf("%d is removed\n", REMOVE);
       for (i : 1 .. NODES - 1) { read_index[i] = 0 }
       WHEN(rebuilds > 0, uncleared = WITNESSES)
     }
  :: d_step { /* R5 */
#ifdef RENAME_WITHOUT_BEGIN
       !renamed && NONE_AWAITED ->
#else
       !renamed && ENDED ->
#endif
       renamed = true; count[NEW] = rebuilds;
       CHECK_REBUILD(begun, count[NEW] > count[OLD])
     }
  od
}
