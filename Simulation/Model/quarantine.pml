// A quarantine that is shorter than the TTL, with clock drift and deposed primaries. `.ci/model` checks this rule:
//
//  1. A node that may have lost locks grants nothing for QUARANTINE. Holders reclaim their keys meanwhile.
//  2. Until RECOVERY has passed, its grant counts only if all nodes grant. For a REQUEST, all nodes that answer are enough.
//     Renewals count normally.
//  3. An attempt that takes longer than QUARANTINE less drift fails.
//
// A vote counts only if its round began within CONFIRMATION after the server was last known not to be replaced. The limit of
// an attempt counts from that confirmation too. This assumes that the server lists the replica that replaces it. Otherwise a probe
// confirms a deposed primary too, which is the variant NO_CONFIRMATION.
//
// Exclusion fails when an attempt is won during another lease. So the model follows one lease, the HOLDER's, with any number of
// renewals, and one attempt, the RIVAL's. Either may begin first. The keys of other attempts could only cause refusals, which are
// the same as lost commands. A command runs once on each node, at any time in its round, or never.
// redlock.pml has releases, fencing and commands that outlive their round, and says how to read a trace.

// ---- Bounds ----
//
// `.ci/model` sets TTL, QUARANTINE, CONFIRMATION and DRIFT, in ticks of the clients' clocks. A node may end each of its times
// DRIFT early. There are NODES nodes, which may lose data RESTARTS times in all.
// With DEPOSES, each loss is a failover, and the old primary may go on answering.

#define RECOVERY (TTL + CONFIRMATION + DRIFT)
#define VALIDITY (TTL - DRIFT)
#define QUORUM (NODES / 2 + 1)

// ---- The rules, each beside its broken variants ----

#ifdef GRANT_DURING_QUARANTINE
#define MAY_GRANT true
#else
#define MAY_GRANT !in_quarantine(s)
#endif

#ifdef RECOVERING_GRANT_COUNTS
#define IS_RECOVERING false
#else
#define IS_RECOVERING (here.recovery > DRIFT)
#endif

// A node that is unreachable, failing or quarantined has no veto over a request. `silent` stands for all three.
// One silent node is enough, because the rival needs the other two. Clock jumps are not modelled.
// The holder's attempt need not wait for anybody, which includes all such cases.
#if defined(REQUEST) || defined(JOB_SPARES_SILENT_NODES)
#define MAY_BE_SILENT true
#else
#define MAY_BE_SILENT false
#endif

#if defined(SLOW_ATTEMPT_COUNTS)
#define ATTEMPT_LIMIT VALIDITY
#elif defined(ATTEMPT_IGNORES_DRIFT)
#define ATTEMPT_LIMIT QUARANTINE
#else
#define ATTEMPT_LIMIT (QUARANTINE - DRIFT)
#endif

// Otherwise a successor's quarantine that began before the attempt would end before the attempt must, and both servers would grant.
#ifdef LATE_GRANT_COUNTS
#define LIMIT_HERE ATTEMPT_LIMIT
#else
#define LIMIT_HERE (ATTEMPT_LIMIT - here.age)
#endif

#ifdef NO_CONFIRMATION
#define IS_CONFIRMED(s) true
#else
#define IS_CONFIRMED(s) (servers[s].age <= CONFIRMATION)
#endif

// ---- Gaps ----
//
// The rule is enough only if a deposed primary renews and does not grant, as when a server is confirmed after its grant. The model
// assumes that by default. DEPOSED_GRANTS is the rule as it stands above, and has two holders outside the exception.
// AMENDED adds a condition. That is enough for one failover, but not for two in a row.
#if defined(DEPOSED_GRANTS) || defined(AMENDED)
#define GRANT_COUNTS true
#else
#define GRANT_COUNTS !here.deposed
#endif

// The holder renews on the successor, while its key expires on the old primary, which then grants. No data need be lost.
// The amendment renews and reclaims in a quarantine only if the key that the node had confirmed would outlast that quarantine.
#if defined(AMENDED) && !defined(GAP_OLD_KEY_EXPIRES)
#define HAS_MARGIN (!in_quarantine(s) || node.due >= here.recovery - (RECOVERY - QUARANTINE))
#else
#define HAS_MARGIN true
#endif

// ---- State ----

#define HOLDER 0
#define RIVAL 1

mtype = { IDLE, ASKING, HOLDING };

// The timers are the ticks left of the round, of the validity that the round would give, and of the lease.
typedef Client { mtype phase = IDLE; byte limit; byte round; byte valid };

// A set of clients is a byte with a bit for each client.
typedef Server {
    byte key;      // This set has the owner of the key, if there is one.
    byte left;     // The holder's key expires after these ticks. The rival's key outlasts its attempt.
    byte recovery; // The recovery ends after these ticks. The quarantine is its first part.
    bool claimed;  // The holder may have sent a reclaim in this round.
    bool deposed;  // The server is an old primary that still answers.
    byte age;      // It was deposed this many ticks ago.
    byte counted   // These clients began their round while it was still confirmed.
};

typedef Node {
    byte votes;      // These clients have the node's vote in their round.
    byte full_votes; // For these clients, that vote counts towards a quorum.
    byte due;        // The key that the node has confirmed to the holder should last for these ticks.
    bool silent;     // The node gives the rival no vote.
    bool protects    // Only the properties use this, and explain it.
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
#define count(set, c) (has(nodes[0].set, c) + has(nodes[1].set, c) + has(nodes[2].set, c))
#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))
#define count_down(timer) timer = max(timer, 1) - 1
#define when(condition, action) if :: condition -> action :: else fi
#define in_quarantine(s) (servers[s].recovery > RECOVERY - QUARANTINE + DRIFT)

// ---- Properties ----
//
// A node protects the holder while it keeps the holder's key, and through the quarantine that follows the loss of that key. A lease is
// exposed if a key was lost and no node protects it. That is the exception of the guarantee, and it lasts for the rest of the lease.
// A key that misses its quarantine and is reclaimed in a later one was not kept, and protects only when that later one ends.
// LATE_RECLAIM_PROTECTS shows that the guarantee cannot say more.

#define is_key_due (nodes[0].due > DRIFT || nodes[1].due > DRIFT || nodes[2].due > DRIFT)
#ifdef REQUEST
// Against a request, a minority protects the holder only if it answers.
#define vetoes(n) (nodes[n].protects && !nodes[n].silent)
#else
#define vetoes(n) nodes[n].protects
#endif
#define hides_key(n) (nodes[n].silent && has(servers[n].key, HOLDER))
#define is_minority (nodes[0].protects + nodes[1].protects + nodes[2].protects < QUORUM)
#define is_exposed (QUARANTINE < RECOVERY && is_key_due && is_minority && !vetoes(0) && !vetoes(1) && !vetoes(2))
bool was_exposed;
hidden byte one_holder, unreached;

// With GOAL=one of these, spin must find a run that reaches it.
#define EXCEPTION 1
#define UNANIMOUS_GRANT 2
#define RECLAIMED_KEY 3
#define SILENT_LAST_KEY 4
#ifndef GOAL
#define GOAL 0
#endif
#define reach(goal, condition) unreached = !(GOAL == goal && (condition)); assert(unreached)

inline check_grant() {
    one_holder = c == HOLDER || was_exposed;
    assert(one_holder);
    reach(EXCEPTION, c == RIVAL && was_exposed);
    reach(SILENT_LAST_KEY, c == RIVAL && (hides_key(0) || hides_key(1) || hides_key(2)));
    reach(UNANIMOUS_GRANT, count(full_votes, c) < QUORUM)
}

// ---- Clients ----

inline end_round() {
    me.limit = 0; me.round = 0;
    for (i : 0 .. NODES - 1) {
        remove(nodes[i].votes, c); remove(nodes[i].full_votes, c); remove(servers[i + 3].counted, c);
        when(c == HOLDER, servers[i].claimed = false; servers[i + 3].claimed = false)
    }
}

inline begin_round(ticks) {
    printf("client %d begins a round\n", c);
    end_round();
    for (i : 3 .. 5) { when(servers[i].deposed && IS_CONFIRMED(i), add(servers[i].counted, c)) }
    me.limit = min(ticks, VALIDITY); me.round = VALIDITY
}

#define agrees(n, c) (n >= NODES || has(nodes[n].votes, c) || MAY_BE_SILENT && (c == HOLDER || nodes[n].silent))
#define may_win(c) (count(full_votes, c) >= QUORUM || count(votes, c) >= QUORUM && agrees(0, c) && agrees(1, c) && agrees(2, c))
inline win() {
    printf("client %d holds for %d ticks\n", c, me.round);
    when(me.phase == ASKING, check_grant());
    me.phase = HOLDING; me.valid = me.round;
    end_round()
}

// ---- Servers ----

#define exists (s < NODES || here.deposed)
#define answers(c) (clients[c].limit > 0 && !has(node.votes, c) && (s < 3 || has(here.counted, c)))

// The holder counts the time of a key from the start of its round, however late the command runs.
inline set_key(ttl, known) {
    here.key = only(c);
    when(c == HOLDER, here.left = max(here.left, ttl); node.due = max(node.due, known + DRIFT))
}

#define may_grant(c) (clients[c].phase == ASKING && answers(c) && !here.key && MAY_GRANT && GRANT_COUNTS && LIMIT_HERE > 0)
inline grant() {
    printf("server %d grants to client %d\n", s, c);
    set_key(TTL, me.round); add(node.votes, c);
    when(c == HOLDER, node.protects = true);
    when(!IS_RECOVERING, add(node.full_votes, c));
    me.limit = min(me.limit, LIMIT_HERE)
}

// A reclaim is sent in the quarantine, but it may arrive later.
#define may_renew (holder.valid > 0 && answers(HOLDER) && HAS_MARGIN && (has(here.key, HOLDER) || !here.key && here.claimed))
inline renew() {
    printf("server %d (key %d) runs a renewal or a reclaim\n", s, here.key);
    reach(RECLAIMED_KEY, !here.key);
#ifdef LATE_RECLAIM_PROTECTS
    node.protects = true;
#endif
    set_key(TTL, me.round); add(node.votes, c); add(node.full_votes, c)
}

// A repair has the time that is left of the last round that was won, and is no vote.
#define may_repair (holder.valid > 0 && !here.key && !in_quarantine(s))

inline shorten_key(which) {
    when(servers[which].left == 1, servers[which].key = 0);
    count_down(servers[which].left)
}

// The old primary was confirmed at the last moment, and a client notices its successor at once, so the quarantine ends earliest.
inline restart() {
    printf("node %d restarts or fails over\n", s);
#ifdef DEPOSES
#define old servers[s + 3]
    old.key = here.key; old.left = here.left; old.recovery = here.recovery; old.claimed = here.claimed;
    old.deposed = true; old.age = 0; old.counted = (holder.limit > 0) * only(HOLDER) + (clients[RIVAL].limit > 0) * only(RIVAL);
#endif
    restarts++; here.recovery = RECOVERY; here.claimed = false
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
        count_down(here.recovery);
        when(here.deposed && here.age < QUARANTINE, here.age++)
    }
}

// ---- After each step ----

#define rank(n) (((((((servers[n].recovery * 8 + servers[n].left) * 4 + servers[n].key) * 8 + nodes[n].due) * 4 \
    + nodes[n].votes) * 4 + nodes[n].protects) * 8 + servers[n + 3].left) * 8 + servers[n + 3].age + servers[n + 3].deposed)
#define swap(all, n, field) spare = all[n].field; all[n].field = all[n + 1].field; all[n + 1].field = spare
#define swap_servers(field) swap(servers, i, field); swap(servers, i + 3, field)

inline settle() {
    for (s : 0 .. NODES - 1) {
        when(!in_quarantine(s), node.protects = has(here.key, HOLDER));
        when(holder.valid > 0 && holder.limit > 0 && node.due > DRIFT && in_quarantine(s), here.claimed = true)
    }
    was_exposed = was_exposed || holder.valid > 0 && is_exposed;

    // To save states, old primaries that cannot vote again are forgotten, and the nodes are sorted.
    for (s : 3 .. 5) {
        when(!IS_CONFIRMED(s) && !here.counted,
            here.key = 0; here.left = 0; here.recovery = 0; here.claimed = false; here.deposed = false; here.age = 0)
    }
#ifndef UNSORTED
    i = 0;
    do
    :: i < NODES - 1 && rank(i) > rank(i + 1) ->
        swap(nodes, i, votes); swap(nodes, i, full_votes); swap(nodes, i, due); swap(nodes, i, protects); swap(nodes, i, silent);
        swap_servers(key); swap_servers(left); swap_servers(recovery); swap_servers(claimed);
        swap_servers(deposed); swap_servers(age); swap_servers(counted);
        i = 0
    :: i < NODES - 1 && rank(i) <= rank(i + 1) -> i++
    :: else -> break
    od;
#endif
    c = HOLDER; s = _pid
}

// ---- All runs ----

#define is_running (clients[RIVAL].phase != HOLDING && (!was_exposed || GOAL == EXCEPTION || GOAL == SILENT_LAST_KEY))

active [6] proctype server() provided (is_running) {
    byte s = _pid, c;
end:
    do
    :: atomic {
        if
        :: d_step { exists && may_grant(HOLDER) -> grant() }
        :: d_step { exists && may_grant(RIVAL) -> c = RIVAL; grant() }
        :: d_step { MAY_BE_SILENT && s < NODES && clients[RIVAL].phase == ASKING && !nodes[0].silent && !nodes[1].silent && !nodes[2].silent ->
            printf("node %d is silent\n", s); node.silent = true }
        :: d_step { exists && may_renew -> renew() }
        :: d_step { exists && may_repair -> printf("server %d runs a repair\n", s); set_key(me.valid + DRIFT, me.valid) }
        :: d_step { here.left > 0 && here.left <= DRIFT -> printf("server %d is a tick ahead\n", s); shorten_key(s) }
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

active proctype clients_and_time() provided (is_running) {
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
