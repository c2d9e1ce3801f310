#!/usr/bin/env python3
"""The Redlock of pottery: redlock-sim live --client ./pottery-redlock.py"""
import contextlib, json, logging, os, sys, threading, time
from pottery import ExtendUnlockedLock, PrimitiveError, QuorumIsImpossible, Redlock
from redis import Redis

logging.disable()
# As in its README, but with the timeout that Redlock needs.
servers = {Redis.from_url(url, socket_timeout=0.5) for url in os.environ["REDLOCK_NODES"].split(",")}
released = {}


def say(event, **fields):
    # One write for each line, so that the lines of two threads do not mix.
    os.write(1, json.dumps({"event": event, **fields}).encode() + b"\n")


def end(start, ttl_ms):
    return int(start * 1000 + ttl_ms * 0.99)


def hold(op, id, key, ttl_ms, wait_ms, renew):
    # pottery allows only three extensions by default.
    lock = Redlock(key=key, masters=servers, auto_release_time=ttl_ms / 1000,
                   num_extensions=sys.maxsize, raise_on_redis_errors=True)
    try:
        if not (lock.acquire(timeout=wait_ms / 1000) if wait_ms else lock.acquire(blocking=False)):
            return say("busy", id=id)
        say("granted", id=id, valid_until_ms=end(time.time(), lock.locked() * 1000))
    except QuorumIsImpossible:
        return say("failed", id=id)
    while not released[id].wait(ttl_ms / 3000 if renew else None):
        try:
            start = time.time()
            lock.extend()
            say("renewed", id=id, valid_until_ms=end(start, ttl_ms))
        except ExtendUnlockedLock:
            say("lost", id=id)
            break
        except QuorumIsImpossible:
            pass  # The lease lasts until the next try.
    with contextlib.suppress(PrimitiveError):
        lock.release()


for line in sys.stdin:
    message = json.loads(line)
    if message["op"] == "ping":
        say("pong")
    elif message["op"] == "acquire":
        released[message["id"]] = threading.Event()
        threading.Thread(target=hold, kwargs=message, daemon=True).start()
    elif message["op"] == "release":
        released[message["id"]].set()
