internal import RedlockCore

extension Script {
    /// Releases many locks, but skips those with waiters. This is the ``BatchScript`` version of ``release``.
    ///
    /// - KEYS: all lock keys, followed by the keys of their wait queues.
    /// - ARGV: all owner IDs in one string.
    /// - Returns, for each lock key: 1 if it was deleted, 2 if it was skipped because it has waiters, and otherwise 0.
    package static let releaseBatch = Script(
        """
        \(batchHelpers)
        local hasWaiters = redis.pcall('EXISTS', unpack(KEYS, count + 1)) ~= 0
        local ours = {}
        for index = 1, count do
            local waiters = hasWaiters and redis.pcall('ZCARD', KEYS[count + index])
            if type(waiters) == 'number' and waiters > 0 then
                results[index] = 2
            elseif isOurs(index) then
                ours[#ours + 1] = KEYS[index]
                results[index] = 1
            else
                results[index] = 0
            end
        end
        if ours[1] then
            redis.call('DEL', unpack(ours))
        end
        return results
        """)

    /// Extends many exclusive locks by the same TTL: the ``BatchScript`` version of ``extend``.
    ///
    /// - KEYS: the lock keys.
    /// - ARGV: all owner IDs in one string; the TTL in ms.
    /// - Returns, for each lock key, the same result as ``extend``.
    package static let extendBatch = Script(
        """
        \(batchHelpers)
        for index = 1, count do
            local value = values[index]
            if isOurs(index) then
                if redis.call('PTTL', KEYS[index]) < tonumber(ARGV[2]) then
                    redis.call('PEXPIRE', KEYS[index], ARGV[2])
                end
                results[index] = 1
            else
                results[index] = value and not string.find(value, '^\(StoredValue.reservedPrefix)') and -1 or 0
            end
        end
        return results
        """)

    /// Runs many calls of ``extend`` and ``extendShared``, for a ``BatchScript`` that ``extendBatch`` cannot express.
    ///
    /// - KEYS: the keys of all calls.
    /// - ARGV: for each call, 1 for ``extend`` or 2 for ``extendShared``; its numbers of keys and of arguments; its
    ///   arguments.
    /// - Returns the result of each call.
    package static let extendMixedBatch = Script(
        """
        local scripts = {
            function(KEYS, ARGV) \(extend.source) end,
            function(KEYS, ARGV) \(extendShared.source) end,
        }
        local results, key, word = {}, 0, 0
        while word < #ARGV do
            local script, keys, words = scripts[tonumber(ARGV[word + 1])], ARGV[word + 2], ARGV[word + 3]
            results[#results + 1] = script({unpack(KEYS, key + 1, key + keys)}, {unpack(ARGV, word + 4, word + 3 + words)})
            key, word = key + keys, word + 3 + words
        end
        return results
        """)

    /// Lua code that reads the values of all lock keys, with `GET` as a fallback if `MGET` is not permitted.
    ///
    /// Without the fallback, the batch would fail, and the client would resend its releases one by one. Those releases
    /// could arrive after newer acquires of the same keys.
    static let batchHelpers = """
        local count = #ARGV[1] / \(OwnerID.digits)
        local results = {}
        local values = redis.pcall('MGET', unpack(KEYS, 1, count))
        for index = 1, values.err and count or 0 do
            values[index] = redis.call('GET', KEYS[index])
        end

        local function isOurs(index)
            local owner = string.sub(ARGV[1], (index - 1) * \(OwnerID.digits) + 1, index * \(OwnerID.digits))
            return values[index] and string.sub(values[index], 1, \(OwnerID.digits)) == owner
        end
        """
}
