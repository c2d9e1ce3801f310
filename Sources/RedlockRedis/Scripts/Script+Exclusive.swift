internal import RedlockCore

extension Script {
    /// Acquires the exclusive locks of one name or several, all or none, unless a waiter comes first.
    ///
    /// - KEYS: the names; their wait queues; with a fencing token, their counters and the low-water mark.
    /// - ARGV: 1 to 5 of ``queueHelpers``; the TTL in ms; optionally the fencing token that is proposed.
    /// - Returns `OK`; `{'low', highest}` if the locks are set but the fencing token is too low; or a refusal. Its reason is `held`,
    ///   `waiter`, or for several names `name`, with the position of the first held one.
    package static let acquire = Script(
        """
        \(keyHelpers)
        \(queueHelpers)
        \(fencingHelpers)
        local ttl, proposal = ARGV[6], ARGV[7]
        local count = proposal and (#KEYS - 1) / 3 or #KEYS / 2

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
                return refuse('waiter', index, '')
            end
        end

        local highest = proposal and highestCounter(2 * count, count, proposal)
        if type(highest) == 'table' then
            return highest
        end
        for index = 1, count do
            redis.call('SET', KEYS[index], ARGV[1], 'PX', ttl)
            leave(KEYS[count + index])
        end
        return proposal and propose(2 * count, count, proposal, highest) or redis.status_reply('OK')
        """)

    /// Deletes the keys that have our owner ID, as the script in "Distributed locks with Redis" of the Redis documentation does, and
    /// serves their wait queues.
    ///
    /// - KEYS: the names; their wait queues.
    /// - ARGV: 1 to 5 of ``queueHelpers``.
    /// - Returns 1 if a key was deleted, and 0 if not.
    package static let release = Script(
        """
        -- Most locks have no waiter. Their release comes first, because each call defines the helpers again.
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

    /// Raises the expiry of our keys, and never lowers it.
    ///
    /// - KEYS: the names.
    /// - ARGV: the owner ID; the TTL in ms.
    /// - Returns 1 if all keys last that long now, -1 if another lock has one, and 0 if one is missing.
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

    /// Sets the keys that are free or reserved, and extends ours. `SET NX` would not do: it also fails for a key of ours, from a command
    /// whose reply was lost.
    ///
    /// - KEYS: the names.
    /// - ARGV: the value of the lock; the TTL in ms.
    /// - Returns 1 if all keys are ours for that long now, 2 if one had to be set for that, and -1 if another lock has one.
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

    /// Releases a lock, and leaves its key for the rest of a minimum hold.
    ///
    /// - KEYS: the name.
    /// - ARGV: the owner ID; the time in ms.
    /// - Returns 1 if the key is what our lock leaves, -1 if it is another client's, and 0 if there is none.
    package static let leave = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        local state = ownership(1)
        return state == 1 and redis.call('PEXPIRE', KEYS[1], ARGV[2]) or state
        """)

    /// Defines the functions for keys that are to be ours. It needs ``keyHelpers``, and the owner ID in `ARGV[1]`.
    static let ownershipHelpers = """
        -- For the first keys: 1 if all are ours, -1 if another lock has one, and 0 if one is missing.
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
