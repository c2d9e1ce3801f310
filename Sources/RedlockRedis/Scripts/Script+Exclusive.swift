internal import RedlockCore

extension Script {
    /// Acquires the exclusive locks on one or more resources, all or none, unless a waiter is ahead in a wait queue.
    ///
    /// - KEYS: the lock keys; their wait queues; with a fencing token, also the keys of ``fencingHelpers``.
    /// - ARGV: 1 to 5 as in ``queueHelpers``; the TTL in ms; optionally the proposed fencing token.
    /// - Returns `OK`, or `{'low', highest}` if the locks were set but the fencing token is too low.
    /// - Otherwise returns a refusal with the reason `held` or `waiter`. For several resources, `name` replaces `held`,
    ///   and the refusal gives the index of the resource.
    package static let acquire = Script(
        """
        \(keyHelpers)
        \(queueHelpers)
        \(fencingHelpers)
        local ttl, proposal = ARGV[6], ARGV[7]
        local count = proposal and (#KEYS - 2) / 3 or #KEYS / 2

        local function refuse(reason, index, value, ...)
            for name = 1, count do
                if name ~= index then
                    leave(KEYS[count + name])
                else
                    join(KEYS[count + name])
                end
                serveHead(KEYS[name], KEYS[count + name], false)
            end
            return {reason, redis.call('PTTL', KEYS[index]), ownerOf(value), countAhead(KEYS[count + index]), ...}
        end

        checkMemory(KEYS[1])
        for index = 1, count do
            local value = readKey(KEYS[index])
            if value and count > 1 then
                return refuse('name', index, value, index - 1)
            elseif value then
                return refuse('held', index, value)
            end
        end
        for index = 1, count do
            if waiterAt(KEYS[count + index], 0, beforeRequest) then
                return refuse('waiter', index, '', count > 1 and index - 1 or nil)
            end
        end

        local highest, mark
        if proposal then
            highest, mark = highestCounter(2 * count, count, proposal)
        end
        if type(highest) == 'table' then
            return highest
        end
        for index = 1, count do
            redis.call('SET', KEYS[index], ARGV[1], 'PX', ttl)
            leave(KEYS[count + index])
        end
        return proposal and propose(2 * count, count, proposal, highest, mark) or redis.status_reply('OK')
        """)

    /// Deletes the lock keys that have our owner ID, like the script in the Redis documentation ("Distributed locks
    /// with Redis"). Then reserves each free key for its first waiter, and notifies that waiter. The followers of an
    /// ``Announcement`` are notified too.
    ///
    /// - KEYS: the lock keys; their wait queues.
    /// - ARGV: 1 to 5 as in ``queueHelpers``.
    /// - Returns 1 if a key was deleted, and 0 if not.
    package static let release = Script(
        """
        -- Fast path for a lock without waiters. It precedes the helpers, because defining them costs time on each call.
        local nobodyWaits = #KEYS == 2 and ARGV[4] == '0' and redis.pcall('ZCARD', KEYS[2]) == 0
        if nobodyWaits and redis.pcall('GET', KEYS[1]) == ARGV[1] then
            return redis.call('DEL', KEYS[1])
        end

        \(keyHelpers)
        local count = #KEYS / 2
        local deleted = {}
        for index = 1, count do
            local value = readKey(KEYS[index])
            if value and ownerOf(value) == ownerOf(ARGV[1]) then
                redis.call('DEL', KEYS[index])
                deleted[index] = true
                if string.find(value, '\\t', 1, true) then
                    \(notifyFollowers(of: "KEYS[index]"))
                end
            end
        end
        local result = next(deleted) and 1 or 0
        if nobodyWaits then
            return result
        end

        \(queueHelpers)
        for index = 1, count do
            afterRelease(KEYS[index], KEYS[count + index], deleted[index])
        end
        return result
        """)

    /// Extends the TTL of the lock keys if all have our owner ID. Never shortens a TTL.
    ///
    /// - KEYS: the lock keys.
    /// - ARGV: the owner ID; the TTL in ms.
    /// - Returns 1 if all keys now have at least that TTL, -1 if a key has another owner, and 0 if a key is missing.
    package static let extend = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        local state = ownership(#KEYS)
        for index = 1, state == 1 and #KEYS or 0 do
            prolong(KEYS[index], ARGV[2])
        end
        return state
        """)

    /// Restores a held lock on a node that may be missing its keys. Sets each key that is free or reserved for a
    /// waiter, and extends each key that has our owner ID. `SET NX` is not enough, because it fails even if the key is
    /// already ours, for example after a lost reply.
    ///
    /// - KEYS: the lock keys.
    /// - ARGV: the value of the lock; the TTL in ms.
    /// - Returns 1 if all keys were already ours, 2 if a key had to be set, and -1 if a key has another owner. After 1
    ///   or 2, all keys have at least the given TTL.
    package static let repair = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        local state = ownership(#KEYS)
        if state == -1 then
            return -1
        end
        for _, key in ipairs(KEYS) do
            if readKey(key) then
                prolong(key, ARGV[2])
            else
                redis.call('SET', key, ARGV[1], 'PX', ARGV[2])
            end
        end
        return state == 1 and 1 or 2
        """)

    /// Renews a leader's lock as ``extend`` or ``repair`` does, and writes its ``Announcement`` unless the key has it.
    ///
    /// - KEYS: the lock key.
    /// - ARGV: the value of the lock, with the announcement; the TTL in ms; `repair`, or an empty string.
    /// - Returns the result of ``extend`` or ``repair``.
    package static let announce = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        local state = ownership(1)
        if state == -1 or state == 0 and ARGV[3] == '' then
            return state
        elseif state == 0 then
            redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
            \(notifyFollowers(of: "KEYS[1]"))
            return 2
        end
        -- PEXPIRE comes first, because a server that is out of memory refuses a SET only as the first write of a script.
        local left = math.max(redis.call('PTTL', KEYS[1]), tonumber(ARGV[2]))
        redis.call('PEXPIRE', KEYS[1], left)
        if string.match(redis.call('GET', KEYS[1]), '\\t.*') ~= string.match(ARGV[1], '\\t.*') then
            redis.call('SET', KEYS[1], ARGV[1], 'PX', left)
            \(notifyFollowers(of: "KEYS[1]"))
        end
        return 1
        """)

    /// Returns a Lua statement that notifies the followers of a lock. If it is denied, they poll.
    private static func notifyFollowers(of key: String) -> String {
        let message = String(decoding: Channel.Message.leaderChanged.payload, as: UTF8.self)
        return "redis.pcall('PUBLISH', '\(Channel.prefix)' .. \(key) .. ' \(KeySpace.leaderChannel)', '\(message)')"
    }

    /// Releases a lock before its minimum hold time has passed. Instead of deleting the key, sets its TTL to the rest
    /// of the minimum hold time.
    ///
    /// - KEYS: the lock key.
    /// - ARGV: the owner ID; the remaining time in ms.
    /// - Returns 1 if the TTL was set, -1 if the key has another owner, and 0 if the key is missing.
    package static let leave = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        local state = ownership(1)
        return state == 1 and redis.call('PEXPIRE', KEYS[1], ARGV[2]) or state
        """)

    /// Passes the lock key from a ticket to its adopter, or back, and extends it as ``extend`` does.
    ///
    /// - KEYS: the lock key.
    /// - ARGV: the new value of the lock; the owner ID that it replaces; the TTL in ms, or 0 to keep the expiry.
    /// - Returns 1 if the key has the new owner, and 0 if it is missing. For another owner, returns a list of its ID.
    package static let pass = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        local value = readKey(KEYS[1])
        if not value then
            return 0
        elseif ownerOf(value) == ARGV[2] then
            redis.call('SET', KEYS[1], ARGV[1], 'PX', math.max(redis.call('PTTL', KEYS[1]), 1))
        elseif ownerOf(value) ~= ownerOf(ARGV[1]) then
            return {ownerOf(value)}
        end
        prolong(KEYS[1], ARGV[3])
        return 1
        """)

    /// Lua functions that check the owner of lock keys and extend their TTL. Requires ``keyHelpers``, and the owner ID
    /// in `ARGV[1]`.
    static let ownershipHelpers = """
        -- Checks the first `count` keys. Returns 1 if the caller owns them all, -1 if any has another owner, and
        -- otherwise 0: a key is missing.
        local function ownership(count)
            local state = 1
            for index = 1, count do
                local value = readKey(KEYS[index])
                if not value then
                    state = 0
                elseif ownerOf(value) ~= ownerOf(ARGV[1]) then
                    return -1
                end
            end
            return state
        end

        local function prolong(key, ttl)
            if redis.call('PTTL', key) < tonumber(ttl) then
                redis.call('PEXPIRE', key, ttl)
            end
        end
        """
}
