/*
 * Checks that runs of the library are runs of redlock.pml. `.ci/traces` starts it, in spin's simulation mode.
 *
 * `redlock-sim explore --traces` writes the file `events`: what the library's engines sent and told their callers, and what nodes did.
 * The model must allow each of these steps. It may allow more: a longer validity, or a longer repair.
 */

#define TRACES
#define UNSORTED
#define FIRST 100
#define SECOND 100
#define TTL 3
#define EXTENDS 1
#include "redlock.pml"

mtype = { BEGIN, TICK, RESTART, GRANTED, EXTENDED, OBEYS, REFUSES, END };

/* The event; a client or a node; a seed, a slot or ticks; a fencing number. */
chan events = [0] of { mtype, byte, int, byte };

inline begin_anew() {
    for (c : 0 .. 1) { end_round(IDLE); me.sent = 0; me.token = 0; me.valid = 0; me.lapsed = false }
    for (n : 0 .. 2) { delete_key(n); here.number = 0; here.barred = 0; forget_lost_key(n); end_claims(n) }
    last_number = 0; lost_number = 0
}

active proctype follower() {
    mtype event;
    byte c, n, slot, proposal;
    int argument;
    do
    :: events?event, c, argument, proposal ->
        if
        :: event == BEGIN -> printf("seed %d\n", argument); begin_anew()
        :: event == TICK -> tick()
        :: event == RESTART -> n = c; restart()
        :: event == SET -> assert(may_ask); ask()
        :: event == GRANTED -> assert(may_hold && proposal == me.number); hold(); assert(argument <= me.valid)
        /* The model forgets the votes of an attempt whose validity is over. Such an attempt cannot win. */
        :: event == RAISE -> assert(may_raise && proposal > me.number || me.round == 0); raise()
        :: event == EXTEND -> assert(may_extend); extend(argument)
        :: event == EXTENDED -> assert(may_hold_longer); hold_longer(); assert(argument <= me.valid)
        :: event == REPAIR -> assert(MAY_REPAIR && argument <= repair_ttl); send(REPAIR, argument)
        :: event == RECLAIM -> assert(me.valid > 0); reclaim(argument)
        :: event == RELEASE -> assert(may_release); release()
        :: event == OBEYS -> n = c; slot = argument; c = sender(slot); assert(can_run(slot)); run_command()
        :: event == REFUSES -> n = c; slot = argument; assert(!can_run(slot))
        :: event == END -> printf("all traces are runs of the model\n"); break
        fi
    od
}

active proctype library() {
#include "events"
    events!END,0,0,0
}
