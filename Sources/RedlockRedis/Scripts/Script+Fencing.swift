internal import RedlockCore

extension Script {
    /// The TTL of a counter's key, in milliseconds. `redlock status` shows a lock's token for this long.
    static let counterTTL = 3_600_000
    /// The number of recent counters that one script removes. That takes the server about 1 ms.
    static let countersPerExpiry = 4_000

    /// Lua functions for fencing counters. The keys of the counters start at `KEYS[offset + 1]`. The last two keys are
    /// the set of recent counters and the ``LowWaterMark``.
    ///
    /// Redis runs no script when a key expires, and a jump of its clock can expire the key at any time. So each counter
    /// is also a member of the sorted set, which has no TTL, and leaves that set when the mark reaches it. A
    /// token must exceed both that member and the key, or the mark if the key is missing.
    ///
    /// A counter is stored as the text that the client sent, because Lua rounds large numbers when it converts them to
    /// text. A lock on several resources has one token, which is higher than the counter of each resource.
    static let fencingHelpers = """
        -- Returns the number in a key; nil if the key is missing, or an error.
        local function readCounter(key, name)
            local text = redis.pcall('GET', key)
            if type(text) == 'table' then
                return {err = 'FENCING the key of ' .. name .. ': ' .. text.err}
            end
            local counter = text and tonumber(string.match(text, '^%d+$'))
            if text and (not counter or counter >= \(Limits.highestFencingToken)) then
                local advice = '; see docs/operations/maintenance.md#correcting-a-fencing-counter'
                return {err = 'FENCING the key of ' .. name .. ' holds no whole number below \(Limits.highestFencingToken)' .. advice}
            end
            return counter or nil
        end

        -- Returns the highest counter, and the low-water mark if a counter's key is missing. Returns an error if a counter
        -- or the proposed token is invalid. Call this before any write, because an error does not undo writes.
        local function highestCounter(offset, count, proposal)
            local highest, mark = 0, nil
            for index = offset + 1, offset + count do
                local counter = readCounter(KEYS[index], 'the counter')
                if not counter then
                    mark = mark or readCounter(KEYS[#KEYS], 'the low-water mark (' .. KEYS[#KEYS] .. ')') or 0
                    counter = mark
                end
                if type(counter) == 'table' then
                    return counter
                end
                highest = math.max(highest, counter, tonumber(redis.call('ZSCORE', KEYS[#KEYS - 1], KEYS[index])) or 0)
            end
            if tonumber(proposal) > \(Limits.highestFencingToken) then
                return {err = 'FENCING the proposed token is too high'}
            end
            return highest, mark
        end

        -- Raises the mark to the horizon, and removes the recent counters that it covers. Some proxies have no TIME.
        local function expireCounters(mark, token)
            if token < mark + \(LowWaterMark.lag + LowWaterMark.step) then
                return
            end
            local time = redis.pcall('TIME')
            local now = math.min(token, time.err and token or time[1] * 1000000 + time[2], \(LowWaterMark.highest))
            local horizon = now - \(LowWaterMark.lag) - now % \(LowWaterMark.step)
            if horizon <= mark then
                return
            end
            local last = redis.call('ZRANGE', KEYS[#KEYS - 1], \(countersPerExpiry - 1), \(countersPerExpiry - 1), 'WITHSCORES')[2]
            horizon = math.min(horizon, tonumber(last) or horizon)
            redis.call('SET', KEYS[#KEYS], string.format('%.0f', math.max(mark, horizon)))
            redis.call('ZREMRANGEBYSCORE', KEYS[#KEYS - 1], '-inf', string.format('%.0f', horizon))
        end

        local function propose(offset, count, proposal, highest, mark)
            if tonumber(proposal) <= highest then
                return {'low', highest}
            end
            for index = offset + 1, offset + count do
                if tonumber(proposal) > \(LowWaterMark.highest) then
                    -- The mark never gets this far, and an operator may have to find and correct the key.
                    redis.call('SET', KEYS[index], proposal)
                else
                    redis.call('ZADD', KEYS[#KEYS - 1], proposal, KEYS[index])
                    redis.call('SET', KEYS[index], proposal, 'PX', '\(counterTTL)')
                end
            end
            -- Names with a key add at most one member each, so it is enough to clean up for the others.
            if mark then
                expireCounters(mark, tonumber(proposal))
            end
            return redis.status_reply('OK')
        end
        """

    /// Proposes a higher fencing token for locks that we already hold.
    ///
    /// - KEYS: the lock keys; the keys of ``fencingHelpers``.
    /// - ARGV: the owner ID; the token.
    /// - Returns `OK`; `{'low', highest}` if the token is too low; -1 if a key has another owner; or 0 if a key is
    ///   missing.
    package static let raise = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        \(fencingHelpers)
        local count = (#KEYS - 2) / 2
        local state = ownership(count)
        if state ~= 1 then
            return state
        end
        local highest, mark = highestCounter(count, count, ARGV[2])
        return type(highest) == 'table' and highest or propose(count, count, ARGV[2], highest, mark)
        """)
}
