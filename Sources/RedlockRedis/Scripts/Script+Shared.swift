internal import RedlockCore

extension Script {
    /// The Lua function `isKind`, which checks that a request matches the kind of an existing lock: both are for
    /// readers, or both are for a semaphore. The number of permits is not compared, because clients may be configured
    /// differently.
    static let kindHelper = """
        local function isKind(value, want)
            if want == 'r' then
                return value == '\(StoredValue.readers)'
            end
            return value and tonumber(want) and string.find(value, '^\(StoredValue.permitsPrefix)')
        end
        """

    /// Lua functions for the holders of a shared lock or a semaphore. Requires ``keyHelpers`` and the variables `now`
    /// and `permit`.
    ///
    /// The lock key stores only the kind of lock, and expires with the last holder. The holders are stored in a
    /// separate sorted set, scored by expiry. A member is `PERMIT OWNER LABEL`, where PERMIT is `r` for a reader. The
    /// cost of a call does not grow with the number of readers.
    static let holderHelpers = """
        local key, holders, want = KEYS[1], KEYS[2], ARGV[2]
        local member = permit .. ' ' .. ARGV[1]
        local kind = want == 'r' and '\(StoredValue.readers)' or '\(StoredValue.permitsPrefix)' .. want
        \(kindHelper)
        local value = readKey(key)
        -- If the set of holders was evicted, the lock key blocks all requests until it expires or is repaired.
        local isOurKind = isKind(value, want) and redis.call('ZCARD', holders) > 0

        local function expiryOf(name)
            local expiry = isOurKind and tonumber(redis.call('ZSCORE', holders, name))
            return expiry and expiry >= now and expiry
        end

        -- Returns the owner of each taken permit, and the earliest expiry of those permits.
        local function takenPermits()
            local owners = {}
            local rows = isOurKind and want ~= 'r' and redis.call('ZRANGEBYSCORE', holders, now, '+inf', 'WITHSCORES') or {}
            for index = 1, #rows, 2 do
                local taken, rest = string.match(rows[index], '^(%w*) ?(.*)')
                owners[taken] = ownerOf(rest)
            end
            return owners, tonumber(rows[2])
        end

        local function deleteHolders()
            -- Prefer UNLINK for a large set, because DEL blocks the server for 2 microseconds per member.
            if redis.call('ZCARD', holders) <= 256 or type(redis.pcall('UNLINK', holders)) == 'table' then
                redis.call('DEL', holders)
            end
        end

        -- Makes the lock key expire with the last holder, or deletes the key if no holder is left.
        local function updateKey()
            local last = tonumber(redis.call('ZRANGE', holders, -1, -1, 'WITHSCORES')[2])
            if last and last >= now then
                redis.call('SET', key, kind, 'PX', math.max(last - now, 1))
                redis.call('PEXPIRE', holders, last - now + 1000)
            else
                deleteHolders()
                redis.call('DEL', key)
            end
        end

        -- Adds the caller to the holders. Returns an error if there are too many readers.
        local function addHolder(ttl)
            if not isOurKind then
                deleteHolders()
            elseif redis.call('ZCOUNT', holders, now, '+inf') >= \(Limits.readers) then
                return {err = 'ERR the resource has \(Limits.readers) readers, which is the limit'}
            end
            local expired = redis.call('ZCOUNT', holders, '-inf', now - 1)
            if expired > 0 then
                redis.call('ZREMRANGEBYRANK', holders, 0, math.min(expired, 64) - 1)
            end
            redis.call('ZADD', holders, now + ttl, member)
            updateKey()
        end
        """

    /// Acquires a shared lock or a semaphore permit, unless a conflicting waiter is ahead in the wait queue.
    ///
    /// - KEYS: the lock key; its holders; its wait queue.
    /// - ARGV: the five arguments of ``queueHelpers``; the TTL in ms; the permit's number, or `r` for a reader.
    /// - Returns `OK`, or a refusal. The refusal's reason is `held`, `waiter` or `permit`. With `permit`, a string
    ///   lists the free permits: `010` means that only the second of three is free.
    package static let acquireShared = Script(
        """
        \(keyHelpers)
        \(queueHelpers)
        if not now then
            return time
        end
        local queue, ttl, permit = KEYS[3], ARGV[6], ARGV[7]
        \(holderHelpers)

        local function refuse(reason, milliseconds, owner, ...)
            join(queue)
            serveHead(key, queue, false)
            return {reason, milliseconds, owner, countAhead(queue), ...}
        end

        local owners, firstExpiry = takenPermits()
        local rooms = {r = math.huge}

        -- Returns the number of free permits for a client that is configured with `wanted` permits. Only the permits 0
        -- to `wanted` - 1 count. For readers, the result is infinite.
        local function roomFor(wanted)
            if not rooms[wanted] then
                local free = tonumber(wanted)
                for taken in pairs(owners) do
                    if (tonumber(taken) or 0) < tonumber(wanted) then
                        free = free - 1
                    end
                end
                rooms[wanted] = free
            end
            return rooms[wanted]
        end

        -- Returns the first waiter that this request must not overtake, if any. A request may overtake a limited number
        -- of waiters of its own kind, as long as the lock still has room for them too.
        local function firstNotPassed(room)
            for index = 0, \(Limits.passedWaiters) do
                local waiter = waiterAt(queue, index, beforeRequest)
                local isSameKind = waiter and (waiter.want == want or tonumber(waiter.want) and tonumber(want))
                if isSameKind and roomFor(waiter.want) > 0 then
                    room = room - 1
                end
                if not isSameKind or room == 0 or index == \(Limits.passedWaiters) then
                    return waiter
                end
            end
        end

        checkMemory(key)
        if value and not isOurKind then
            return refuse('held', redis.call('PTTL', key), ownerOf(value))
        end
        local room = roomFor(want)
        local waiter = room > 0 and firstNotPassed(room)
        if waiter then
            return refuse('waiter', waiter.left, '')
        elseif owners[permit] then
            local free = {}
            for number = 0, want - 1 do
                free[number + 1] = owners[tostring(number)] and 0 or 1
            end
            return refuse('permit', firstExpiry - now, owners[permit], table.concat(free))
        end

        local failure = addHolder(ttl)
        if failure then
            return failure
        end
        leave(queue)
        serveHead(key, queue, room > 1)
        return redis.status_reply('OK')
        """)

    /// Extends the TTL of a reader or a permit holder, and never shortens it. With the argument `repair`, also restores
    /// a holder that is missing on this node.
    ///
    /// - KEYS: the lock key; its holders.
    /// - ARGV: the value of the lock; the ``Want``; the TTL in ms; the permit's number, or `r` for a reader; optionally
    ///   the word `repair`.
    /// - Returns 1 if the holder now has at least that TTL, 2 if the holder was added, -1 if another client holds a
    ///   conflicting lock or the permit, and 0 if the holder is missing.
    package static let extendShared = Script(
        """
        \(keyHelpers)
        local time = redis.call('TIME')
        local now = time[1] * 1000 + math.floor(time[2] / 1000)
        local ttl, permit, isRepair = ARGV[3], ARGV[4], ARGV[5]
        \(holderHelpers)

        local expiry = expiryOf(member)
        if expiry then
            -- Begin with PEXPIRE, which works at maxmemory. Redis then allows the other writes of the script too.
            redis.call('PEXPIRE', holders, redis.call('PTTL', key) + 1000)
            redis.call('ZADD', holders, math.max(expiry, now + ttl), member)
            updateKey()
            return 1
        elseif isRepair then
            checkMemory(key)
        end
        if value and not isKind(value, want) or takenPermits()[permit] then
            return -1
        end
        return not isRepair and 0 or addHolder(ttl) or 2
        """)

    /// Removes a reader or a permit holder, and notifies the first waiter if it may now acquire the lock. A key that
    /// becomes free is reserved for that waiter.
    ///
    /// - KEYS: the lock key; its holders; its wait queue.
    /// - ARGV: the five arguments of ``queueHelpers``; the permit's number, or `r` for a reader, or `?` to search for
    ///   the holder by owner ID.
    /// - Returns 1 if the holder was removed, and 0 if it was not found.
    package static let releaseShared = Script(
        """
        \(keyHelpers)
        \(queueHelpers)
        if not now then
            return time
        end
        local permit = ARGV[6]
        \(holderHelpers)

        if permit == '?' and isOurKind then
            local cursor = '0'
            repeat
                local page = redis.call('ZSCAN', holders, cursor, 'MATCH', '* ' .. ownerOf(ARGV[1]) .. '*', 'COUNT', 1000)
                cursor = page[1]
                member = page[2][1] or member
            until cursor == '0' or page[2][1]
        end
        local isDeleted = expiryOf(member)
        if isDeleted then
            redis.call('ZREM', holders, member)
            updateKey()
        end
        afterRelease(key, KEYS[3], isDeleted)
        return isDeleted and 1 or 0
        """)
}
