internal import RedlockCore

extension Script {
    /// Renews the queue entries of one or more requests for exclusive locks. It adds no entry, and never fails: a
    /// request that it cannot serve makes an attempt, which reports the error.
    ///
    /// - KEYS: all lock keys, followed by the keys of their wait queues.
    /// - ARGV: the end of each entry, from `CHANNEL` on; for each request, its order and the lifetime in ms.
    /// - Returns, for each request, the start of the lock's value, or 0 if the lock is not held or the entry is missing.
    package static let keepPlaces = Script(
        """
        local count = #KEYS / 2
        local time = redis.pcall('TIME')
        local values = redis.pcall('MGET', unpack(KEYS, 1, count))
        local results = {}
        for index = 1, count do
            local queue, order, lifetime = KEYS[count + index], ARGV[2 * index], ARGV[2 * index + 1]
            local value = values.err and redis.pcall('GET', KEYS[index]) or values[index]
            results[index] = 0
            if time[1] and redis.pcall('ZREMRANGEBYLEX', queue, '[' .. order, '(' .. order .. 'z') == 1 then
                local expiry = time[1] * 1000 + math.floor(time[2] / 1000) + lifetime
                redis.pcall('ZADD', queue, 0, string.format('%s %.0f %s %s', order, expiry, lifetime, ARGV[1]))
                redis.pcall('PEXPIRE', queue, lifetime + 1)
                if type(value) == 'string' and not string.find(value, '^\(StoredValue.reservedPrefix)') then
                    results[index] = string.sub(value, 1, \(OwnerID.digits))
                end
            end
        end
        return results
        """)

    /// Lua code that defines the table `request` and the functions for a ``WaitQueue``. Requires ``keyHelpers``.
    ///
    /// - ARGV 1: The value of the lock.
    /// - ARGV 2: The ``Want``.
    /// - ARGV 3: The request's sort key in the queue (`ORDER`).
    /// - ARGV 4: The lifetime of the request's queue entry in ms, or 0 to leave the queue.
    /// - ARGV 5: The ID of the client's notification channel.
    ///
    /// A queue is a sorted set whose scores are all zero, so its members are sorted by their first word. A member is
    /// `ORDER EXPIRY LIFETIME CHANNEL WANT LABEL`, with times in ms of the node's clock.
    static let queueHelpers = """
        local request = {want = ARGV[2], order = ARGV[3], lifetime = tonumber(ARGV[4]), channel = ARGV[5]}
        local beforeRequest = '(' .. request.order
        local time = redis.pcall('TIME')
        local now = time[1] and time[1] * 1000 + math.floor(time[2] / 1000)

        -- Runs a command on the queue, and returns false on an error. A Redis user without permission for the queue
        -- still gets locks, but not in arrival order.
        local function onQueue(command, queue, ...)
            local reply = now and redis.pcall(command, queue, ...)
            return not (type(reply) == 'table' and reply.err) and reply
        end

        -- Parses a queue entry. Removes the entry and returns nil if it is malformed, has expired, or expires too far
        -- ahead because the clock was set back.
        local function readWaiter(queue, member)
            local order, expiry, lifetime, channel, want = string.match(member, '^(%x+) (%d+) (%d+) (%x+) (%w+)')
            local left = order and expiry - now
            if left and left >= 0 and left <= tonumber(lifetime) then
                return {order = order, left = left, channel = channel, want = want}
            end
            onQueue('ZREM', queue, member)
        end

        -- Returns the waiter at this index of the queue, if its order is below `bound`.
        local function waiterAt(queue, index, bound)
            for _ = 0, \(Limits.waiters) do
                local member = (onQueue('ZRANGEBYLEX', queue, '-', bound, 'LIMIT', index, 1) or {})[1]
                local waiter = member and readWaiter(queue, member)
                if waiter or not member then
                    return waiter
                end
            end
        end

        local function countAhead(queue)
            return waiterAt(queue, 0, beforeRequest) and onQueue('ZLEXCOUNT', queue, '-', beforeRequest) or 0
        end

        local function leave(queue)
            onQueue('ZREMRANGEBYLEX', queue, '[' .. request.order, beforeRequest .. 'z')
        end

        -- Adds or renews the entry of the request, or removes it if its lifetime is zero.
        local function join(queue)
            leave(queue)
            if request.lifetime == 0 then
                return
            end
            -- Remove the two preceding entries if they have expired. Otherwise, dead waiters could fill the queue while
            -- its first waiter is alive.
            for _, member in ipairs(onQueue('ZREVRANGEBYLEX', queue, beforeRequest, '-', 'LIMIT', 0, 2) or {}) do
                readWaiter(queue, member)
            end
            if (onQueue('ZCARD', queue) or \(Limits.waiters)) >= \(Limits.waiters) then
                return
            end
            local times = string.format(' %.0f %.0f ', now + request.lifetime, request.lifetime)
            local label = string.sub(ARGV[1], \(OwnerID.digits + 1))
            onQueue('ZADD', queue, 0, request.order .. times .. request.channel .. ' ' .. request.want .. label)
            if (onQueue('PTTL', queue) or math.huge) <= request.lifetime then
                onQueue('PEXPIRE', queue, request.lifetime + 1)
            end
        end

        \(kindHelper)

        -- Notifies the first waiter when the lock becomes available to that waiter. Also reserves a free key, so that a
        -- plain SET NX from another client fails.
        -- mayShare: whether a held lock may have room for another reader or permit holder.
        local function serveHead(key, queue, mayShare)
            local head = waiterAt(queue, 0, '+')
            local value, reservedFor = readKey(key)
            if not head then
                return reservedFor and redis.call('DEL', key)
            end
            local isNews = not value and reservedFor ~= head.order or mayShare and isKind(value, head.want)
            if isNews and head.order ~= request.order then
                local reply = redis.pcall('PUBLISH', '\(Channel.prefix)' .. key .. ' ' .. head.channel, head.order)
                -- If this Redis user may not publish, delete the queue: a key that is reserved for a sleeping waiter
                -- would stay unused. The waiters join again with their next attempt.
                -- Readers and permit holders keep the queue, or new ones would overtake the waiters forever.
                if type(reply) == 'table' and request.want == '\(Want.whole)' then
                    onQueue('DEL', queue)
                    return reservedFor and redis.call('DEL', key)
                end
            end
            if not value then
                redis.call('SET', key, '\(StoredValue.reservedPrefix)' .. head.order, 'PX', math.max(head.left, 1))
            end
        end

        -- Updates the queue after a release. A request that releases a partial grant and keeps waiting rejoins the
        -- queue, but only if this call removed the grant. A late release therefore cannot restore an old entry.
        local function afterRelease(key, queue, isDeleted)
            if isDeleted or request.lifetime == 0 then
                join(queue)
                serveHead(key, queue, true)
            end
        end
        """
}
