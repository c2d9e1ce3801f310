#!/usr/bin/env python3
"""An adapter with a plain Redlock inside. The arguments are a bug to plant, and a key prefix."""
import hashlib, json, os, random, socket, sys, threading, time
from concurrent.futures import ThreadPoolExecutor

BUG, PREFIX = (sys.argv[1:] + ["", ""])[:2]
PORTS = [int(url.rsplit(":", 1)[1]) for url in os.environ["REDLOCK_NODES"].split(",")]
QUORUM = (len(PORTS) + 1) // 2 if BUG == "majority" else len(PORTS) if BUG == "dead-minority" else len(PORTS) // 2 + 1
TIMEOUT = None if BUG in ("silent-minority", "late-renewal") else 0.5
IF_OWNER = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3))"
SET = "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])"
released = {}


def say(event, **fields):
    os.write(1, json.dumps({"event": event, **fields}).encode() + b"\n")


def call(port, *words):
    """Returns whether the node said yes, or None if it did not answer."""
    try:
        with socket.create_connection(("127.0.0.1", port), TIMEOUT) as node:
            node.sendall((f"*{len(words)}\r\n" + "".join(f"${len(str(word))}\r\n{word}\r\n" for word in words)).encode())
            reply = node.recv(99)
            if not reply:
                return None
            return reply in (b"+OK\r\n", b":1\r\n") or BUG == "error-reply" and reply[:1] == b"-"
    except OSError:
        return None


def on_all(action, *arguments):
    with ThreadPoolExecutor(len(PORTS)) as pool:
        return list(pool.map(lambda port: action(port, *arguments), PORTS))


def set_key(port, key, owner, ttl):
    if BUG == "exclusion":
        return not call(port, "EXISTS", key) and call(port, "SET", key, owner, "PX", ttl)
    if BUG == "after-restart":
        return call(port, "EVALSHA", hashlib.sha1(SET.encode()).hexdigest(), 1, key, owner, ttl)
    if BUG == "atomic-expiry":
        return call(port, "SETNX", key, owner) and call(port, "PEXPIRE", key, ttl)
    return call(port, "SET", key, owner, "NX", "PX", ttl)


def as_owner(port, is_checked, owner, command, key, *rest):
    if BUG == "release-script":
        return call(port, "EVALSHA", hashlib.sha1(IF_OWNER.encode()).hexdigest(), 1, key, owner, command, *rest)
    return call(port, "EVAL", IF_OWNER, 1, key, owner, command, *rest) if is_checked else call(port, command, key, *rest)


def end(start, ttl):
    return int(start * 1000 + ttl * 0.99)


def is_in_time(start, ttl):
    return time.time() * 1000 < end(start, ttl)


def extend(key, owner, ttl):
    """Returns whether the lock is renewed."""
    if BUG == "renewal-takes-again":
        on_all(set_key, key, owner, ttl)
    expire = {"after-crash": "EXPIRE", "renewal-typo": "PEXPIER", "silent-renewal-typo": "PEXPIER"}.get(BUG, "PEXPIRE")
    votes = on_all(as_owner, BUG != "renewal-owner", owner, expire, key, ttl)
    if BUG == "renewal-deletes" and None in votes:
        on_all(as_owner, True, owner, "DEL", key)
    successes = {"lost-key": (True, False), "cut-off": (True, None)}.get(BUG, (True,))
    return sum(vote in successes for vote in votes) >= (len(PORTS) if BUG == "renewal-needs-all" else QUORUM)


def acquire(key, ttl, deadline):
    if BUG == "waiter-times-out" and deadline > time.time():
        return None, None
    while True:
        start, owner = time.time(), os.getpid() if BUG == "unique-owner" else os.urandom(20).hex()
        votes = on_all(set_key, key, owner, -ttl if BUG == "never-grants" else ttl)
        if votes.count(True) >= QUORUM and (is_in_time(start, ttl) or BUG == "late-grant"):
            return owner, end(time.time() if BUG == "validity" else start, ttl)
        skipped = {"cleanup": (True, None), "cleanup-skips-lost-reply": (None,)}.get(BUG, ())
        on_all(lambda port: votes[PORTS.index(port)] in skipped or as_owner(port, True, owner, "DEL", key))
        if time.time() >= deadline:
            return None, None
        time.sleep(random.uniform(0.05, 0.15))


def hold(op, id, key, ttl_ms, wait_ms, renew):
    if PREFIX:  # Shorter keys beside the lock, as a fencing counter and the mark of a waiter may be.
        for name, life in ("n:", 3600000), ("w:", 200):
            threading.Thread(target=on_all, args=(call, "SET", name + key, 1, "PX", life), daemon=True).start()
    key = hashlib.sha1(key.encode()).hexdigest() if BUG == "hashed-keys" else PREFIX + key
    owner, valid_until = acquire(key, ttl_ms, time.time() + wait_ms / 1000)
    if not owner:
        return say("busy", id=id)
    say("granted", id=id, valid_until_ms=valid_until)
    while not released[id].wait(ttl_ms / 3000 if renew and BUG != "no-renewal" else None):
        start = time.time()
        if extend(key, owner, ttl_ms) and (is_in_time(start, ttl_ms) or BUG == "late-renewal"):
            say("renewed", id=id, valid_until_ms=end(start, ttl_ms * 1.02 if BUG == "lease-end" else ttl_ms))
        elif BUG != "silent-renewal-typo":
            say("lost", id=id)
            break
    if BUG != "release":
        on_all(as_owner, BUG != "release-owner", owner, "DEL", key)


for script in SET, IF_OWNER:
    on_all(call, "SCRIPT", "LOAD", script)
for line in sys.stdin:
    message = json.loads(line)
    if message["op"] == "ping":
        say("pong")
    elif message["op"] == "acquire":
        released[message["id"]] = threading.Event()
        threading.Thread(target=hold, kwargs=message, daemon=True).start()
    else:
        released[message["id"]].set()
