internal import RedlockCore
internal import RedlockText

/// A Lua script that runs on the nodes.
///
/// The value of a lock key is the owner ID of 40 digits, followed by the holder's label if there is one. A script that
/// cannot grant a lock returns a *refusal*: `{reason, milliseconds, owner, waiters ahead, details…}`. Every script
/// that locks declares all its keys in KEYS.
package struct Script: Sendable {
    package let source: String
    package let digest: String

    /// Creates a script from Lua source. Strips the comment lines, so that they are not sent with every `EVAL`.
    package init(_ text: String) {
        func isComment(_ line: Substring) -> Bool { line.drop { $0 == " " }.hasPrefix("--") }
        source = text.split(separator: "\n").filter { !isComment($0) }.joined(separator: "\n")
        digest = sha1(of: source.utf8)
    }
}

extension Script {
    /// Lua functions that read a lock key and check that the server has free memory.
    static let keyHelpers = """
        local function ownerOf(value)
            return string.sub(value, 1, \(OwnerID.digits))
        end

        -- Returns the value of a held lock, or false if the lock is free. If the key is reserved for a waiter, also
        -- returns the order of that waiter.
        local function readKey(key)
            local value = redis.pcall('GET', key)
            if type(value) == 'table' then
                -- A key that is not a string counts as a held lock. Any other error ends the script.
                return string.find(value.err, 'WRONGTYPE') and '' or redis.call('GET', key)
            end
            local reservedFor = value and string.match(value, '^\(StoredValue.reservedPrefix)(.*)')
            return not reservedFor and value, reservedFor
        end

        -- Fails if the server is out of memory, by trying a SET that has no effect. Call this before any other write,
        -- because Redis applies maxmemory only to the first write of a script.
        local function checkMemory(key)
            redis.call('SET', key, '', 'PX', 1, redis.call('PTTL', key) == -2 and 'XX' or 'NX')
        end
        """

    /// Replaces the ``DataLossMarker`` if it still has the expected value (compare-and-swap).
    ///
    /// - KEYS: the marker.
    /// - ARGV: the new value; its ``DataLossMarker/writeDeadline`` in milliseconds, or an empty string; the expected
    ///   value, omitted if the key is expected to be missing.
    /// - Returns 1 if the marker was replaced, and 0 if not.
    package static let replaceMarker = Script(
        """
        \(keyHelpers)
        checkMemory(KEYS[1])
        if redis.call('GET', KEYS[1]) ~= (ARGV[3] or false) then
            return 0
        end
        if ARGV[2] ~= '' and not ARGV[3] then
            local time = redis.pcall('TIME')
            if not time.err and time[1] * 1000 + time[2] / 1000 > tonumber(ARGV[2]) then
                return 0
            end
        end
        redis.call('SET', KEYS[1], ARGV[1])
        return 1
        """)

    /// Stores a ``VersionedValue``, unless the key already has the same or a higher version.
    ///
    /// - KEYS: the key to write.
    /// - ARGV: the version; the encoded value; optionally the TTL in ms.
    /// - Returns `OK`.
    package static let write = Script(
        """
        local version = tonumber(string.match(redis.call('GET', KEYS[1]) or '', '^%d+') or '0')
        if version >= tonumber(ARGV[1]) then
            return redis.status_reply('OK')
        elseif ARGV[3] then
            return redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])
        end
        return redis.call('SET', KEYS[1], ARGV[2])
        """)

    /// One step of `SCAN` that leaves out the keys of other programs. Without it, the client would need a command for
    /// each of them. A key that cannot be read stays in the result.
    ///
    /// - ARGV: the arguments of `SCAN`.
    /// - Returns the reply of `SCAN`.
    package static let scanOwnKeys = Script(
        """
        local page = redis.call('SCAN', unpack(ARGV))
        local function mayBeOurs(key)
            local start = redis.pcall('GETRANGE', key, 0, \(OwnerID.digits - 1))
            if type(start) == 'table' then
                return not string.find(start.err, 'WRONGTYPE')
            end
            local isOwnerID = #start == \(OwnerID.digits) and not string.find(start, '%X')
            return isOwnerID or string.sub(start, 1, 8) == 'redlock:'
        end
        local keys = {}
        for _, key in ipairs(page[2]) do
            if string.find(key, ':redlock-', 1, true) or mayBeOurs(key) then
                keys[#keys + 1] = key
            end
        end
        return {page[1], keys}
        """)

    /// Reads the shared holders and the waiters of a lock, without changing anything.
    ///
    /// - KEYS: the lock key; its wait queue; its shared holders.
    /// - Returns the number of shared holders; the holders that expire last, as lines of `OWNER LABEL`; and the first
    ///   waiters, as lines of `ORDER WANT LABEL`.
    package static let report = Script(
        """
        local time = redis.call('TIME')
        local now = time[1] * 1000 + math.floor(time[2] / 1000)

        local function read(...)
            local reply = redis.pcall(...)
            return not (type(reply) == 'table' and reply.err) and reply
        end

        local function asLine(text)
            return (string.gsub(string.sub(text, 1, \(Limits.labelBytes + OwnerID.digits + 2)), '\\n', ' '))
        end

        local holders = {}
        for _, member in ipairs(read('ZREVRANGEBYSCORE', KEYS[3], '+inf', now, 'LIMIT', 0, \(Limits.reportedHolders)) or {}) do
            holders[#holders + 1] = asLine(string.match(member, ' (.*)') or '')
        end
        local waiters = {}
        for _, member in ipairs(read('ZRANGE', KEYS[2], 0, \(Limits.reportedWaiters - 1)) or {}) do
            local order, expiry, lifetime, rest = string.match(member, '^(%x+) (%d+) (%d+) %x+( .*)')
            if order and expiry - now >= 0 and expiry - now <= tonumber(lifetime) then
                waiters[#waiters + 1] = asLine(order .. rest)
            end
        end
        local count = read('ZCOUNT', KEYS[3], now, '+inf') or 0
        return {count, table.concat(holders, '\\n'), table.concat(waiters, '\\n')}
        """)
}
