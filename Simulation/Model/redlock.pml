/*
 * The rules of docs/internals/algorithm.md for three nodes, two clients and one resource. `.ci/checks/model` checks them.
 *
 * Time passes in ticks, and any number of ticks may pass between two steps. So every client can be paused anywhere, and
 * every command can be late or never arrive. A node's answer is a flag that the client may read at any later time, or never.
 * Timers count down, so the length of a run has no bound; the number of commands has.
 *
 * A switch in capitals, such as QUORUM_HALF, breaks one rule. Most have the name of a mutant of the simulator.
 * To read the trace of one (UNSORTED keeps the numbers of the nodes), in an empty folder that has a copy of this file:
 *
 *     spin -DQUORUM_HALF -DIN_ORDER -DUNSORTED -run -i redlock.pml
 *     spin -DQUORUM_HALF -DIN_ORDER -DUNSORTED -t redlock.pml
 */

/* ---- Bounds ---- */

#ifndef FIRST
#define FIRST 3 /* commands that client 0 may send, each to all nodes; at most 6 */
#endif
#ifndef SECOND
#define SECOND 1 /* the same of client 1; at most 4 */
#endif
#ifndef TTL
#define TTL 2 /* ticks; at most 7 */
#endif
#ifndef DRIFT
#define DRIFT 0 /* ticks by which a key may expire early */
#endif
#ifndef NUMBERS
#define NUMBERS 0 /* fencing tokens go from 1 to this, at most 3; 0 is a lock without fencing */
#endif
#ifndef EXTENDS
#define EXTENDS 0 /* 1 if holders extend, repair and reclaim */
#endif
#ifndef RESTARTS
#define RESTARTS 0 /* how often a node may restart without its memory, in all */
#endif

/*
 * With IN_ORDER, a node runs each command of a client once at most, and never after a later one, as on one connection.
 * Without it, a node may run any command that was ever sent, at any time and repeatedly. That includes all runs of IN_ORDER,
 * and commands that wake up on a connection that the client has given up.
 */

/* ---- The rules, each beside its broken variants ---- */

#ifdef QUORUM_HALF
#define QUORUM 1
#else
#define QUORUM 2
#endif

#ifdef NO_DRIFT
#define VALIDITY TTL
#else
#define VALIDITY (TTL - DRIFT)
#endif

#ifdef VALIDITY_IGNORES_ELAPSED
#define VALIDITY_LEFT VALIDITY
#else
#define VALIDITY_LEFT me.round
#endif

#ifdef ONE_TOKEN
#define FRESH_TOKEN (first_slot(c) + 1)
#else
#define FRESH_TOKEN (next_slot(c) + 1)
#endif

#ifdef SET_WITHOUT_NX
#define NODE_SETS(s) true
#else
#define NODE_SETS(s) is_free
#endif

#ifdef DELETE_WITHOUT_CHECK
#define NODE_DELETES(s) true
#else
#define NODE_DELETES(s) is_ours(s)
#endif

#if defined(NODE_ACCEPTS_LOWER)
#define NODE_ACCEPTS (command.value != here.number)
#elif defined(NUMBER_EQUAL_IS_ACCEPTANCE)
#define NODE_ACCEPTS (command.value >= here.number)
#else
#define NODE_ACCEPTS (command.value > here.number)
#endif

#if defined(FENCING_FROM_CLOCK)
#define ACCEPTANCE_QUORUM 0
#elif defined(ONE_ACCEPTANCE_IS_ENOUGH)
#define ACCEPTANCE_QUORUM 1
#else
#define ACCEPTANCE_QUORUM QUORUM
#endif

#ifdef RAISE_KEEPS_ACCEPTANCES
#define RAISE_COUNTS_ANEW false
#else
#define RAISE_COUNTS_ANEW true
#endif

#ifdef EXTENSION_WITHOUT_QUORUM
#define EXTENSION_QUORUM 1
#else
#define EXTENSION_QUORUM QUORUM
#endif

#ifdef LAPSED_LEASE_EXTENDED
#define MAY_EXTEND true
#else
#define MAY_EXTEND (me.valid > 0)
#endif

#ifdef EXTEND_WITHOUT_CHECK
#define NODE_EXTENDS(s) (!is_free)
#else
#define NODE_EXTENDS(s) is_ours(s)
#endif

#ifdef REPAIR_WINS_EXTENSION
#define MAY_REPAIR (me.valid > 0)
#define REPAIR_IS_VOTE true
#else
#define MAY_REPAIR (me.valid > 0 && me.phase == HOLDING)
#define REPAIR_IS_VOTE false
#endif

#ifdef REPAIR_REPLACES
#define NODE_REPAIRS(s) true
#else
#define NODE_REPAIRS(s) (is_free || is_ours(s))
#endif

#ifdef RECLAIM_ANYWHERE
#define MAY_RECLAIM(n) (nodes[n].quarantined > 0)
#else
#define MAY_RECLAIM(n) (nodes[n].lost_key == me.token)
#endif

#ifdef REPAIR_IN_QUARANTINE
#define IS_SENT_IN_QUARANTINE(s) (!is(s, SET))
#else
#define IS_SENT_IN_QUARANTINE(s) (is(s, EXTEND) || is(s, RECLAIM) || is(s, RELEASE))
#endif

#if defined(QUARANTINE_OFF)
#define QUARANTINE 0
#elif defined(QUARANTINE_TOO_SHORT)
#define QUARANTINE (TTL / 2)
#else
#define QUARANTINE TTL
#endif

/* ---- State ---- */

mtype = { SET, RAISE, EXTEND, REPAIR, RECLAIM, RELEASE, IDLE, ASKING, HOLDING, EXTENDING };

typedef Command {
    mtype kind;
    byte token;
    byte value /* the fencing number of SET and RAISE; the ttl of REPAIR */
};

typedef Client {
    mtype phase = IDLE; /* it stays EXTENDING after an extension that failed */
    byte sent;
    byte token;
    byte number; /* the fencing number that it proposes */
    byte since; /* the slot of the command that began the attempt or extension under way */
    byte round; /* ticks of validity that this attempt or extension would give now */
    byte valid; /* ticks for which it believes in its lease */
    bool lapsed /* only for the properties */
};

typedef Node {
    byte key; /* a token, or 0 */
    byte left; /* ticks until the key expires */
    byte number;
    byte quarantined; /* ticks of quarantine */
    byte lost_key;    /* the token of a key that it has lost, until that key would have expired */
    byte lost_left;
    byte claim[2];    /* the token with which each client has sent it a reclaim, on the present connection */
    bool granted[2]; /* its answers to the attempt or extension that each client has under way */
    bool accepted[2];
    byte passed[2] /* IN_ORDER: how many commands of each client it has run or lost */
};

Command commands[FIRST + SECOND]; /* the network: all that was sent, in slots, first those of client 0 */
Client clients[2];
Node nodes[3];
byte restarts;

#define first_slot(c) ((c) * FIRST)
#define next_slot(c) (first_slot(c) + clients[c].sent)
#define sender(slot) ((slot) >= FIRST)
#define count(answer) (nodes[0].answer[c] + nodes[1].answer[c] + nodes[2].answer[c])
#define max(a, b) ((a) > (b) -> (a) : (b))
#define count_down(timer) timer = max(timer, 1) - 1
#define me clients[c]

hidden byte i, spare;

/* ---- Properties ---- */

byte last_number; /* the fencing token of the last grant */
byte lost_number; /* the highest number that a node has lost */
hidden byte one_holder, stays_lapsed, tokens_rise, unreached;

/* A model in which nothing happens has all properties. So with GOAL=one of these, spin must find a run that reaches it. */
#define BOTH_GRANTED 1
#define RAISED_GRANT 2
#define EXTENSION 3
#define REPAIRED_KEY 4
#define GRANT_IN_QUARANTINE 5
#define LOST_NUMBERS 6
#define RECLAIMED_KEY 7
#ifndef GOAL
#define GOAL 0
#endif
#define reach(goal, condition) unreached = !(GOAL == goal && (condition)); assert(unreached)
bool was_granted[2]; /* only for BOTH_GRANTED */

inline check_beliefs() {
    one_holder = clients[0].valid == 0 || clients[1].valid == 0;
    assert(one_holder);
    stays_lapsed = !me.lapsed;
    assert(stays_lapsed)
}

/* The one exception (docs/guarantees.md#fencing-tokens-rise): a node lost a number, and the client's clock is behind it. */
inline check_token() {
    tokens_rise = NUMBERS == 0 || me.number > last_number || me.number <= lost_number;
    assert(tokens_rise);
    reach(LOST_NUMBERS, me.number < last_number);
    last_number = max(last_number, me.number)
}

/* ---- Symmetry: nodes differ only by their state, so sorting them saves up to five of six states ---- */

#define answers(n, c) (nodes[n].passed[c] * 4 + nodes[n].granted[c] * 2 + nodes[n].accepted[c])
#define memory(n) (((nodes[n].key * 8 + nodes[n].left) * 8 + nodes[n].quarantined) * 4 + nodes[n].number)
#define rank(n) ((memory(n) * 32 + answers(n, 0)) * 32 + answers(n, 1))
#define swap(field) spare = nodes[i].field; nodes[i].field = nodes[i + 1].field; nodes[i + 1].field = spare

inline sort_nodes() {
#ifndef UNSORTED
    i = 0;
    do
    :: i < 2 && rank(i) > rank(i + 1) ->
        swap(key); swap(left); swap(number); swap(quarantined); swap(lost_key); swap(lost_left); swap(claim[0]); swap(claim[1]);
        swap(granted[0]); swap(accepted[0]); swap(passed[0]);
        swap(granted[1]); swap(accepted[1]); swap(passed[1]);
        i = 0
    :: i < 2 && rank(i) <= rank(i + 1) -> i++
    :: else -> break
    od;
#endif
    skip
}

/* ---- Clients ---- */

#define may_send (me.sent < (c == 0 -> FIRST : SECOND))

inline send(what, argument) {
    printf("client %d sends %e, token %d, value %d\n", c, what, me.token, argument);
    commands[next_slot(c)].kind = what;
    commands[next_slot(c)].token = me.token;
    commands[next_slot(c)].value = argument;
    me.sent++
}

#define forget(answer) nodes[0].answer[c] = false; nodes[1].answer[c] = false; nodes[2].answer[c] = false

inline end_round(next_phase) {
    me.phase = next_phase; me.since = 0; me.round = 0; me.number = 0;
    forget(granted); forget(accepted)
}

/* Validity counts from here, before anything is sent. */
inline begin_round(next_phase) {
    end_round(next_phase);
    me.since = next_slot(c); me.round = VALIDITY
}

/* Any number above the given one. So the wall clock may show anything, and a raise may follow any report. */
inline propose_above(lowest) {
    if
    :: NUMBERS == 0
    :: lowest < 1 && NUMBERS >= 1 -> proposal = 1
    :: lowest < 2 && NUMBERS >= 2 -> proposal = 2
    :: lowest < 3 && NUMBERS >= 3 -> proposal = 3
    fi
}

/* Vote. */
#define may_ask (me.phase == IDLE)
inline ask() { begin_round(ASKING); me.token = FRESH_TOKEN; me.number = proposal; send(SET, proposal) }

#define may_hold (me.phase == ASKING && VALIDITY_LEFT > 0 && count(granted) >= QUORUM \
    && (NUMBERS == 0 || count(accepted) >= ACCEPTANCE_QUORUM))
inline hold() {
    me.valid = VALIDITY_LEFT;
    printf("client %d holds for %d ticks, fencing token %d\n", c, me.valid, me.number);
    check_beliefs(); check_token();
    was_granted[c] = GOAL == BOTH_GRANTED;
    reach(BOTH_GRANTED, was_granted[0] && was_granted[1]);
    reach(RAISED_GRANT, commands[next_slot(c) - 1].kind == RAISE);
    reach(GRANT_IN_QUARANTINE, nodes[0].quarantined + nodes[1].quarantined + nodes[2].quarantined > 0);
    end_round(HOLDING)
}

/* Raise: a quorum granted, and a node that granted did not accept. */
#define may_raise (me.phase == ASKING && count(granted) >= QUORUM && count(accepted) < count(granted))
inline raise() {
    if :: RAISE_COUNTS_ANEW -> forget(accepted) :: else fi;
    me.number = proposal; send(RAISE, proposal)
}

/* Extend. A client that begins the next extension has given up the last one. */
#define may_extend ((me.phase == HOLDING || me.phase == EXTENDING) && MAY_EXTEND)
inline extend(ttl) { begin_round(EXTENDING); me.round = me.round - (TTL - ttl); send(EXTEND, ttl) }

#define may_hold_longer (me.phase == EXTENDING && count(granted) >= EXTENSION_QUORUM && MAY_EXTEND)
inline hold_longer() {
    reach(EXTENSION, me.round > me.valid);
    me.valid = max(me.valid, me.round);
    printf("client %d has extended, and holds for %d ticks\n", c, me.valid);
    check_beliefs();
    end_round(HOLDING)
}

/* Repair, with what is left of the ttl of the last round that was won. */
#define repair_ttl (me.valid + DRIFT)

/*
 * Reclaim: the holder sets its key again for the ttl of its extension, and that is a vote. It may do so on a node that has confirmed a key which
 * would still be there. The model allows it wherever that is true; a client knows it of fewer nodes.
 */
#define may_reclaim (me.valid > 0 && (MAY_RECLAIM(0) || MAY_RECLAIM(1) || MAY_RECLAIM(2)))
inline reclaim(ttl) {
    for (i : 0 .. 2) { if :: MAY_RECLAIM(i) -> nodes[i].claim[c] = me.token :: else fi }
    send(RECLAIM, ttl)
}

/* Release a lease, or give up an attempt: at any time, so also for every timeout and refusal. */
#define may_release (me.phase != IDLE)
inline release() { send(RELEASE, 0); end_round(IDLE); me.token = 0; me.valid = 0; me.lapsed = false }

/* ---- Nodes ---- */

#define here nodes[n]
#define command commands[slot]
#define is_free (here.key == 0)
#define is_ours(s) (here.key == commands[s].token)
#define is_awaited ((me.phase == ASKING || me.phase == EXTENDING) && slot >= me.since && VALIDITY_LEFT > 0)

/* A command that a node refuses changes nothing, so it is the same as one that is lost. */
#define is(s, what) (commands[s].kind == what)
#define obeys(s) (is(s, SET) && NODE_SETS(s) || is(s, RAISE) && is_ours(s) || is(s, EXTEND) && NODE_EXTENDS(s) \
    || is(s, REPAIR) && NODE_REPAIRS(s) || is(s, RELEASE) && NODE_DELETES(s) \
    || is(s, RECLAIM) && here.claim[sender(s)] == commands[s].token && NODE_REPAIRS(s))

/* Clients send a node in quarantine only what keeps or ends a lease. */
#define can_run(s) (s < FIRST + SECOND && (here.quarantined == 0 || IS_SENT_IN_QUARANTINE(s)) && obeys(s) \
    && s >= first_slot(sender(s)) + here.passed[sender(s)])

inline set_key(ttl) {
    here.left = (is_ours(slot) -> max(here.left, ttl) : ttl);
    here.key = command.token
}

inline delete_key(which) { nodes[which].key = 0; nodes[which].left = 0 }

inline forget_lost_key(which) { nodes[which].lost_key = 0; nodes[which].lost_left = 0 }
inline end_claims(which) { nodes[which].claim[0] = 0; nodes[which].claim[1] = 0 }
inline vote() { here.granted[c] = here.granted[c] || is_awaited }

inline compare_number() {
    if
    :: NUMBERS > 0 && NODE_ACCEPTS ->
        here.number = command.value;
        here.accepted[c] = here.accepted[c] || is_awaited && command.value == me.number
    :: else
    fi
}

inline run_command() {
    printf("node %d (key %d, number %d) runs %e of token %d\n", n, here.key, here.number, command.kind, command.token);
    if
    :: command.kind == SET -> set_key(TTL); vote(); compare_number()
    :: command.kind == RAISE -> compare_number()
    :: command.kind == EXTEND -> here.left = max(here.left, command.value); vote()
    :: command.kind == REPAIR ->
        reach(REPAIRED_KEY, is_free && me.valid > 0);
        set_key(command.value);
        if :: REPAIR_IS_VOTE -> vote() :: else fi
    :: command.kind == RECLAIM -> reach(RECLAIMED_KEY, is_free && is_awaited); set_key(command.value); vote()
    :: command.kind == RELEASE -> delete_key(n)
    fi
}

/* The connections of a node end. Its answers may still be on their way. */
inline lose_commands(which) {
#ifdef IN_ORDER
    nodes[which].passed[0] = clients[0].sent; nodes[which].passed[1] = clients[1].sent;
#endif
    skip
}

/* Quarantine. Clients count it from when they meet the new run, which is now at the earliest. */
inline restart() {
    printf("node %d restarts\n", n);
    lost_number = max(lost_number, here.number);
    if :: EXTENDS && !is_free -> here.lost_key = here.key; here.lost_left = here.left :: else fi;
    delete_key(n); end_claims(n); here.number = 0; here.quarantined = QUARANTINE;
    lose_commands(n)
}

/* ---- Time ---- */

inline tick() {
    printf("tick\n");
    for (c : 0 .. 1) {
        me.lapsed = me.lapsed || me.valid == 1;
        count_down(me.valid); count_down(me.round);
        /* Votes that can win nothing any more would only multiply the states. */
        if :: VALIDITY_LEFT == 0 -> end_round(me.phase) :: else fi
    }
    c = 0;
    for (i : 0 .. 2) {
        if :: nodes[i].quarantined > 0 -> lose_commands(i); nodes[i].quarantined-- :: else fi;
        if :: nodes[i].lost_left > 1 -> nodes[i].lost_left-- :: else -> forget_lost_key(i) fi;
        if :: nodes[i].left > 1 -> nodes[i].left-- :: else -> delete_key(i) fi
    }
    sort_nodes()
}

/* ---- All runs. traces.pml takes the same steps, in the order of a run of the library. ---- */

#ifndef TRACES
active [2] proctype client() {
    byte c = _pid, proposal;
end:
    do
    :: atomic {
        if
        :: may_ask && may_send -> propose_above(0); d_step { ask() }
        :: d_step { may_hold -> hold() }
        :: may_raise && may_send && me.number < NUMBERS -> propose_above(me.number); d_step { raise() }
        :: d_step { EXTENDS && may_extend && may_send -> extend(TTL) }
        :: d_step { may_hold_longer -> hold_longer() }
        :: d_step { EXTENDS && MAY_REPAIR && may_send -> send(REPAIR, repair_ttl) }
        :: d_step { EXTENDS && may_reclaim && may_send -> reclaim(TTL) }
        :: d_step { may_release && may_send -> release() }
        fi;
        d_step { proposal = 0; sort_nodes() }
    }
    od
}

active [3] proctype node() {
    byte n = _pid - 2, slot, c;
end:
    do
    :: atomic {
        if
        :: if
            :: can_run(0) -> slot = 0 :: can_run(1) -> slot = 1 :: can_run(2) -> slot = 2 :: can_run(3) -> slot = 3
            :: can_run(4) -> slot = 4 :: can_run(5) -> slot = 5 :: can_run(6) -> slot = 6 :: can_run(7) -> slot = 7
            :: can_run(8) -> slot = 8 :: can_run(9) -> slot = 9
            fi;
            d_step {
                c = sender(slot);
#ifdef IN_ORDER
                here.passed[c] = slot - first_slot(c) + 1;
#endif
                run_command()
            }
        :: d_step { !is_free && here.left <= DRIFT -> printf("node %d expires its key early\n", n); delete_key(n) }
        :: d_step { restarts < RESTARTS -> restarts++; restart() }
        fi;
        d_step { slot = 0; c = 0; sort_nodes() }
    }
    od
}

active proctype time() {
    byte c;
    do :: d_step { tick() } od
}
#endif
