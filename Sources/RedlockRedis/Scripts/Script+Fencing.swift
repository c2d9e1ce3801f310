internal import RedlockCore
internal import RedlockIO

extension Script {
    /// Defines the functions for fencing counters, which follow the key `KEYS[offset]`. The last key is the low-water mark, which stands
    /// in for a missing counter.
    ///
    /// Counters have no expiry, because they must not depend on the node's clock. They are stored as the text that the client sent,
    /// because Lua would round them. Several names have one token, which is higher than the counter of each.
    static let fencingHelpers = """
        -- Returns an error if a counter or the proposal cannot be right. Call it before anything is changed.
        local function highestCounter(offset, count, proposal)
            local highest = 0
            for index = offset + 1, offset + count do
                local name = 'the counter'
                local text = redis.pcall('GET', KEYS[index])
                if not text then
                    name = 'the low-water mark (' .. KEYS[#KEYS] .. ')'
                    text = redis.pcall('GET', KEYS[#KEYS]) or '0'
                end
                if type(text) == 'table' then
                    return {err = 'FENCING the key of ' .. name .. ': ' .. text.err}
                end
                local counter = tonumber(string.match(text, '^%d+$'))
                if not counter or counter >= \(Limits.highestFencingToken) then
                    local advice = '; see docs/operations/maintenance.md#correcting-a-fencing-counter'
                    return {err = 'FENCING the key of ' .. name .. ' holds no whole number below \(Limits.highestFencingToken)' .. advice}
                end
                highest = math.max(highest, counter)
            end
            if tonumber(proposal) > \(Limits.highestFencingToken) then
                return {err = 'FENCING the proposed token is too high'}
            end
            return highest
        end

        local function propose(offset, count, proposal, highest)
            if tonumber(proposal) <= highest then
                return {'low', highest}
            end
            for index = offset + 1, offset + count do
                redis.call('SET', KEYS[index], proposal)
            end
            return redis.status_reply('OK')
        end
        """

    /// Proposes a higher fencing token for locks that are ours.
    ///
    /// - KEYS: the names; their counters; the low-water mark.
    /// - ARGV: the owner ID; the token.
    /// - Returns `OK`; `{'low', highest}`; -1 if another lock has a key; or 0 if one is missing.
    package static let raise = Script(
        """
        \(keyHelpers)
        \(ownershipHelpers)
        \(fencingHelpers)
        local count = (#KEYS - 1) / 2
        local state = ownership(count)
        if state ~= 1 then
            return state
        end
        local highest = highestCounter(count, count, ARGV[2])
        return type(highest) == 'table' and highest or propose(count, count, ARGV[2], highest)
        """)

    /// Does one step of deleting old fencing counters: raises the low-water mark, and deletes the given counters that are not above the cutoff. Each
    /// step is atomic, so a counter is deleted only after the low-water mark has replaced it. A higher low-water mark deletes nothing more, because it
    /// may be a wrong one that an operator will lower. A low-water mark that clients may refuse is an error.
    ///
    /// KEYS: the low-water mark's key, and the keys of counters. ARGV: the cutoff in µs since 1970, its age in µs, and `1` for a dry run. The
    /// cutoff is limited to the node's own time minus the age. Returns the low-water mark, and how many counters were found, were deleted,
    /// are implausibly high, and could not be read.
    package static let forgetCounters = Script(
        """
        local time = redis.call('time')
        local cutoff = math.min(tonumber(ARGV[1]), time[1] * 1000000 + time[2] - tonumber(ARGV[2]))
        local isDry = ARGV[3] == '1'

        -- Returns nil for a missing key, and false for one that holds no number.
        local function numberAt(key)
            local text = redis.pcall('get', key)
            if not text then return nil end
            return type(text) == 'string' and tonumber(string.match(text, '^%d+$')) or false
        end

        local mark = numberAt(KEYS[1])
        if mark == false or (mark or 0) > \(LowWaterMark.highest) then
            return {err = 'FENCING \(LowWaterMark.refusal)'}
        end
        mark = string.format('%.0f', math.max(mark or 0, cutoff))
        if not isDry then redis.call('set', KEYS[1], mark) end

        local found, deleted, implausible, unreadable = 0, 0, 0, 0
        for index = 2, #KEYS do
            local number = numberAt(KEYS[index])
            if number == false then unreadable = unreadable + 1 end
            if number then found = found + 1 end
            if number and number > \(Limits.fencingProposal) then
                implausible = implausible + 1
            elseif number and number <= cutoff then
                deleted = deleted + 1
                if not isDry then redis.call('del', KEYS[index]) end
            end
        end
        return {mark, found, deleted, implausible, unreadable}
        """)
}
