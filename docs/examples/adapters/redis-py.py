#!/usr/bin/env python3
"""The lock of redis-py, on one server: redlock-sim live --nodes 1 --client ./redis-py.py"""
import contextlib, json, os, sys, threading, time
from redis import Redis
from redis.exceptions import LockNotOwnedError, RedisError
from urllib.parse import urlparse

if "," in os.environ["REDLOCK_NODES"]:
    sys.exit("redis-py locks on one server: use --nodes 1")
url = urlparse(os.environ["REDLOCK_NODES"])
server = Redis(url.hostname, url.port)  # As in its README. Unlike from_url, this retries after connection errors.
released = {}


def say(event, **fields):
    # One write for each line, so that the lines of two threads do not mix.
    os.write(1, json.dumps({"event": event, **fields}).encode() + b"\n")


def end(start, ttl_ms):
    return int(start * 1000 + ttl_ms * 0.99)


def hold(op, id, key, ttl_ms, wait_ms, renew):
    lock = server.lock(key, timeout=ttl_ms / 1000)
    try:
        if not lock.acquire(blocking=wait_ms > 0, blocking_timeout=wait_ms / 1000):
            return say("busy", id=id)
        start, left = time.time(), server.pttl(key)
        # redis-py ignores how long a reply took, so the key may have expired already.
        if not lock.owned():
            return say("failed", id=id)
        say("granted", id=id, valid_until_ms=end(start, left))
    except RedisError:
        return say("failed", id=id)
    while not released[id].wait(ttl_ms / 3000 if renew else None):
        try:
            start = time.time()
            lock.reacquire()
            if time.time() * 1000 > end(start, ttl_ms):
                return say("lost", id=id)
            say("renewed", id=id, valid_until_ms=end(start, ttl_ms))
        except LockNotOwnedError:
            return say("lost", id=id)
        except RedisError:
            pass  # The lease lasts until the next try.
    with contextlib.suppress(RedisError):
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
