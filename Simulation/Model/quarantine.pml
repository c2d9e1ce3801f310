// The quarantine, with clock drift, long TTLs and deposed primaries. `.ci/checks/model` checks that these rules give one holder, whether
// or not the holder ever reclaims its key:
//
//  1. A node that may have lost locks grants nothing for QUARANTINE, which outlasts a lease of COVERED ticks.
//  2. A holder relies on a grant or a renewal for at most COVERED ticks, whatever the TTL of its key.
//  3. A vote counts only if its round began within CONFIRMATION after the server was last known to be the primary.
//  4. In the quarantine, a holder may reclaim a key that the node had confirmed, and that would not have expired yet.
//  5. An attempt takes at most ATTEMPT ticks, and a repair waits that long after a loss.
//  6. A durable node keeps its key in a restart, so it needs no new quarantine. One that is running goes on.
//
// Exclusion fails when an attempt is won during another lease. So the model follows one lease, the HOLDER's, with any number of
// renewals, and one attempt, the RIVAL's. Either may begin first. The keys of other attempts could only cause refusals, which are
// the same as lost commands. A command runs once on each node, at any time in its round, or never.
// redlock.pml has releases, fencing and commands that outlive their round, and says how to read a trace.

// ---- Bounds ----
//
// `.ci/checks/model` sets TTL, COVERED, CONFIRMATION, ATTEMPT and DRIFT, in ticks of the clients' clocks. A key or a quarantine may end
// DRIFT early. ATTEMPT + DRIFT <= COVERED <= TTL. There are NODES nodes, which may lose data RESTARTS times in all.
// With DURABLE, nodes also restart with their data, any number of times. With DEPOSES, each loss is a failover, and the old primary may go on answering.

#define QUORUM (NODES / 2 + 1)

// ---- The rules, each beside its broken variants ----

#if defined(QUARANTINE_TOO_SHORT)
#define QUARANTINE (COVERED - 1)
#elif defined(QUARANTINE_IGNORES_FAILOVER)
#define QUARANTINE COVERED
#else
#define QUARANTINE (COVERED + CONFIRMATION + DRIFT)
#endif

#ifdef GRANT_DURING_QUARANTINE
#define MAY_GRANT(c) true
#else
#define MAY_GRANT(c) (!in_quarantine && (c == HOLDER || !here.barred))
#endif

#ifdef RELIANCE_IGNORED
#define VALIDITY (TTL - DRIFT)
#else
#define VALIDITY (COVERED - DRIFT)
#endif

// A server that hides the replica that replaces it has the same effect, because a probe then confirms a deposed primary too.
#ifdef NO_CONFIRMATION
#define IS_CONFIRMED(s) true
#else
#define IS_CONFIRMED(s) (servers[s].age <= CONFIRMATION)
#endif

// The node may have granted the expired key to the rival, and forgotten that.
#ifdef LATE_RECLAIM
#define MAY_RECLAIM in_quarantine
#else
#define MAY_RECLAIM (in_quarantine && node.due > DRIFT)
#endif

// The brief pause after a durable restart is left out, because safety must not depend on it.
#ifdef RESTART_ENDS_QUARANTINE
#define AFTER_DURABLE_RESTART 0
#else
#define AFTER_DURABLE_RESTART (here.quarantine > DRIFT -> QUARANTINE : here.quarantine)
#endif

// ---- Gaps ----
//
// Without rule 5, a repair can replace a lost key of the rival, whose vote still counts.
#ifdef SLOW_ATTEMPT_COUNTS
#define ATTEMPT_LIMIT VALIDITY
#else
#define ATTEMPT_LIMIT ATTEMPT
#endif

// The model also assumes that a deposed primary grants nothing to the rival. Otherwise the holder renews on the successor, while its
// key expires on the old primary, which then grants. No data need be lost.
#ifdef DEPOSED_GRANTS
#define GRANT_COUNTS(c) true
#else
#define GRANT_COUNTS(c) (c == HOLDER || !here.deposed)
#endif

// ---- State ----

#define HOLDER 0
#define RIVAL 1

mtype = { IDLE, ASKING, HOLDING };

// The timers are the ticks left of the round, of the validity that the round would give, and of the lease.
typedef Client { mtype phase = IDLE; byte limit; byte round; byte valid };

// A set of clients is a byte with a bit for each client.
typedef Server {
    byte key;        // This set has the owner of the key, if there is one.
    byte left;       // The holder's key expires after these ticks. The rival's key outlasts its attempt.
    byte quarantine; // The quarantine ends after these ticks.
    bool barred;     // The rival's attempt began in the quarantine, so it ignores even a later grant.
    bool claimed;    // The holder may have sent a reclaim in this round.
    bool deposed;    // The server is an old primary that still answers.
    byte age;        // It was deposed this many ticks ago.
    byte counted     // These clients began their round while it was still confirmed.
};

typedef Node {
    byte votes; // These clients have the node's vote in their round.
    byte due    // The key that the node has confirmed to the holder should last for these ticks.
};

Client clients[2];
Node nodes[3];
Server servers[6]; // Node n has the primary n and the old primary n + 3.
byte restarts;
hidden byte i, spare;

#define me clients[c]
#define holder clients[HOLDER]
#define here servers[s]
#define node nodes[s % 3]
#define only(c) (1 << (c))
#define has(set, c) ((set) >> (c) & 1)
#define add(set, c) set = set | only(c)
#define remove(set, c) set = set & ~only(c)
#define max(a, b) ((a) > (b) -> (a) : (b))
#define count_down(timer) timer = max(timer, 1) - 1
#define when(condition, action) if :: condition -> action :: else fi
#define in_quarantine (here.quarantine > DRIFT)

// ---- Properties ----

hidden byte one_holder, unreached;

// With GOAL=one of these, spin must find a run that reaches it.
#define RECLAIMED_KEY 1
#define REPAIR_IN_QUARANTINE 2
#define GRANT_AFTER_QUARANTINE 3
#ifndef GOAL
#define GOAL 0
#endif
#define reach(goal, condition) unreached = !(GOAL == goal && (condition)); assert(unreached)

// ---- Clients ----

inline end_round() {
    me.limit = 0; me.round = 0;
    for (i : 0 .. NODES - 1) {
        remove(nodes[i].votes, c); remove(servers[i + 3].counted, c);
        when(c == HOLDER, servers[i].claimed = false; servers[i + 3].claimed = false)
    }
}

inline begin_round(ticks) {
    printf("client %d begins a round\n", c);
    end_round();
    for (i : 3 .. 5) { when(servers[i].deposed && IS_CONFIRMED(i), add(servers[i].counted, c)) }
    for (s : 0 .. 5) { when(c == RIVAL, here.barred = in_quarantine) }
    me.limit = ticks; me.round = VALIDITY
}

#define may_win(c) (has(nodes[0].votes, c) + has(nodes[1].votes, c) + has(nodes[2].votes, c) >= QUORUM && clients[c].limit > 0)
inline win() {
    printf("client %d holds for %d ticks\n", c, me.round);
    one_holder = c == HOLDER;
    assert(one_holder);
    me.phase = HOLDING; me.valid = me.round;
    end_round()
}

// ---- Servers ----

#define exists (s < NODES || here.deposed)
#define answers(c) (clients[c].limit > 0 && !has(node.votes, c) && (s < 3 || has(here.counted, c)))

// The holder counts the time of a key from the start of its round, however late the command runs.
#define key_time(validity) (validity + TTL - VALIDITY)
inline set_key(ttl, validity) {
    here.key = only(c);
    when(c == HOLDER, here.left = max(here.left, ttl); node.due = max(node.due, key_time(validity)))
}

#define may_grant(c) (clients[c].phase == ASKING && answers(c) && !here.key && MAY_GRANT(c) && GRANT_COUNTS(c))
inline grant() {
    printf("server %d grants to client %d\n", s, c);
    reach(GRANT_AFTER_QUARANTINE, c == RIVAL && holder.valid > 0 && node.due > DRIFT);
    set_key(TTL, me.round); add(node.votes, c)
}

// A reclaim is sent in the quarantine, but it may arrive later.
#define may_renew (holder.valid > 0 && answers(HOLDER) && (has(here.key, HOLDER) || !here.key && here.claimed))
inline renew() {
    printf("server %d (key %d) runs a renewal or a reclaim\n", s, here.key);
    reach(RECLAIMED_KEY, !here.key);
    set_key(TTL, me.round); add(node.votes, c)
}

// A repair has the time that is left of the last round that was won, and is no vote.
#define may_repair (holder.valid > 0 && !here.key && here.quarantine <= max(QUARANTINE - ATTEMPT, 0))
inline repair() {
    printf("server %d runs a repair\n", s);
    reach(REPAIR_IN_QUARANTINE, in_quarantine);
    set_key(key_time(me.valid), me.valid)
}

inline shorten_key(which) {
    when(servers[which].left == 1, servers[which].key = 0);
    count_down(servers[which].left)
}

// The old primary was confirmed at the last moment, and a client notices its successor at once, so the quarantine ends earliest.
inline restart() {
    printf("node %d restarts or fails over\n", s);
#ifdef DEPOSES
#define old servers[s + 3]
    old.key = here.key; old.left = here.left; old.quarantine = here.quarantine; old.barred = here.barred; old.claimed = here.claimed;
    old.deposed = true; old.age = 0; old.counted = (holder.limit > 0) * only(HOLDER) + (clients[RIVAL].limit > 0) * only(RIVAL);
#endif
    restarts++; here.quarantine = QUARANTINE; here.claimed = false
}

// ---- Time ----

// A run ends with the lease, or with an attempt that fails.
#define is_ending(c) (clients[c].valid == 1 || clients[c].phase == ASKING && clients[c].limit == 1)
inline tick() {
    printf("tick\n");
    for (c : 0 .. 1) { count_down(me.valid); count_down(me.round); count_down(me.limit) }
    for (s : 0 .. 5) {
        shorten_key(s);
        when(s < 3, count_down(node.due));
        count_down(here.quarantine);
        when(here.deposed && here.age <= CONFIRMATION, here.age++)
    }
}

// ---- After each step ----

#define rank(n) ((((((servers[n].quarantine * 8 + servers[n].left) * 4 + servers[n].key) * 8 + nodes[n].due) * 4 \
    + nodes[n].votes) * 8 + servers[n + 3].left) * 8 + servers[n + 3].age + servers[n + 3].deposed)
#define swap(all, n, field) spare = all[n].field; all[n].field = all[n + 1].field; all[n + 1].field = spare
#define swap_servers(field) swap(servers, i, field); swap(servers, i + 3, field)

inline settle() {
    for (s : 0 .. NODES - 1) { when(holder.valid > 0 && holder.limit > 0 && MAY_RECLAIM, here.claimed = true) }

    // To save states, old primaries that cannot vote again are forgotten, and the nodes are sorted.
    for (s : 3 .. 5) {
        when(!IS_CONFIRMED(s) && !here.counted,
            here.key = 0; here.left = 0; here.quarantine = 0; here.barred = false; here.claimed = false;
            here.deposed = false; here.age = 0)
    }
#ifndef UNSORTED
    i = 0;
    do
    :: i < NODES - 1 && rank(i) > rank(i + 1) ->
        swap(nodes, i, votes); swap(nodes, i, due);
        swap_servers(key); swap_servers(left); swap_servers(quarantine); swap_servers(barred); swap_servers(claimed);
        swap_servers(deposed); swap_servers(age); swap_servers(counted);
        i = 0
    :: i < NODES - 1 && rank(i) <= rank(i + 1) -> i++
    :: else -> break
    od;
#endif
    c = HOLDER; s = _pid
}

// ---- All runs ----

active [6] proctype server() {
    byte s = _pid, c;
end:
    do
    :: atomic {
        if
        :: d_step { exists && may_grant(HOLDER) -> grant() }
        :: d_step { exists && may_grant(RIVAL) -> c = RIVAL; grant() }
        :: d_step { exists && may_renew -> renew() }
        :: d_step { exists && may_repair -> repair() }
        :: d_step { here.left > 0 && here.left <= DRIFT -> printf("server %d is a tick ahead\n", s); shorten_key(s) }
#ifdef DURABLE
        :: d_step { s < NODES -> printf("node %d restarts with its data\n", s); here.quarantine = AFTER_DURABLE_RESTART }
#endif
        :: s < NODES && restarts < RESTARTS ->
            d_step { restart() }
            // The successor may lack the key or some renewals.
            do
            :: here.left > 1 -> printf("it lacks a tick of the key\n"); here.left--
            :: here.key -> printf("it lacks the key\n"); here.key = 0; here.left = 0
            :: break
            od;
            skip
        fi;
        d_step { settle() }
    }
    od
}

active proctype clients_and_time() {
    byte s = _pid, c;
end:
    do
    :: atomic {
        if
        :: d_step { holder.phase == IDLE -> me.phase = ASKING; begin_round(ATTEMPT_LIMIT) }
        :: d_step { clients[RIVAL].phase == IDLE -> c = RIVAL; me.phase = ASKING; begin_round(ATTEMPT_LIMIT) }
        :: d_step { holder.valid > 0 -> begin_round(VALIDITY) }
        :: d_step { may_win(HOLDER) -> win(); skip }
        :: d_step { may_win(RIVAL) && holder.valid > 0 -> c = RIVAL; win(); skip }
        :: d_step { !is_ending(HOLDER) && !is_ending(RIVAL) -> tick(); skip }
        fi;
        d_step { settle() }
    }
    od
}
