internal import NodeLinks
internal import RedlockCore

// Lua scripts for locks with a fencing token. KEYS: the lock's key, the number's key, the floor's key.
//
// A script reads the number's key before it sets anything. If that key holds an implausible number, the vote fails and
// nothing has changed. Numbers have no expiry, because they must not depend on the node's clock. If a number is
// missing, the node's floor is used. Accepted numbers are stored as
// the text that the client sent, because Lua would round them.
extension Script {
    /// Sets the lock, publishes its ttl in milliseconds on its channel, and accepts the number if it is higher than the
    /// node's. ARGV: the token with the label, the ttl, the number, and optionally any fourth argument, to publish nothing.
    ///
    /// Returns `{0, pttl}` if another lock has the key, `{1, number}` if the lock is set and the number accepted, and
    /// `{2, highest}` if the lock is set but the number is too low.
    package static let acquireFenced = """
        local left=redis.call('pttl',KEYS[1]) \
        if left~=-2 then return {0,left} end \
        local offer=tonumber(ARGV[3]) \
        \(number) \
        redis.call('set',KEYS[1],ARGV[1],'PX',ARGV[2]) \
        if not ARGV[4] then redis.pcall('publish','redlock:'..KEYS[1],ARGV[2]) end \
        if offer<=highest then return {2,highest} end \
        redis.call('set',KEYS[2],ARGV[3]) \
        return {1,offer}
        """
    package static let acquireFencedDigest = sha1(of: acquireFenced)

    /// Accepts the number if the lock is ours and the number is higher than the node's. ARGV: the token, the number.
    /// Returns the same as ``acquireFenced``, and `{0, -2}` if the lock is free.
    package static let raise = """
        \(owner) \
        if owner~=ARGV[1] then return {0,redis.call('pttl',KEYS[1])} end \
        local offer=tonumber(ARGV[2]) \
        \(number) \
        if offer<=highest then return {2,highest} end \
        redis.call('set',KEYS[2],ARGV[2]) \
        return {1,offer}
        """
    package static let raiseDigest = sha1(of: raise)

    /// Reads the node's number into `highest`, or its floor if there is no number. Returns an error with the reason if
    /// the stored number is implausible or the offered one must not be stored.
    static func number(at numberKey: String, or floorKey: String) -> String {
        """
        local place='the number' \
        local held=redis.pcall('get',\(numberKey)) \
        if not held then place='the floor ('..\(floorKey)..')' held=redis.pcall('get',\(floorKey)) end \
        if type(held)=='table' then return {err='FENCING the key of '..place..': '..held.err} end \
        local highest=0 \
        if held then highest=string.match(held,'^%d+$') and tonumber(held) end \
        if not highest or highest>=\(Limits.fencingNumber) then return {err='FENCING the key of '..place..\
        ' holds no whole number below \(Limits.fencingNumber). Mend it: redlock doctor --resource'} end \
        if offer>\(Limits.fencingNumber) then return {err='FENCING the number offered is too high'} end
        """
    }

    private static let number = number(at: "KEYS[2]", or: "KEYS[3]")

    /// Does one step of deleting old numbers: raises the floor, and deletes the given numbers that are not above the cutoff. Each
    /// step is atomic, so a number is deleted only after the floor has replaced it. A higher floor deletes nothing more, because it
    /// may be a wrong one that an operator will lower. A floor that clients may refuse is an error.
    ///
    /// KEYS: the floor's key, and the keys of numbers. ARGV: the cutoff in µs since 1970, its age in µs, and `1` for a dry run. The
    /// cutoff is limited to the node's own time minus the age. Returns the floor, and how many numbers were found, were deleted,
    /// are implausibly high, and could not be read.
    package static let forgetNumbers = """
        local time = redis.call('time')
        local cutoff = math.min(tonumber(ARGV[1]), time[1] * 1000000 + time[2] - tonumber(ARGV[2]))
        local isDry = ARGV[3] == '1'

        -- Returns nil for a missing key, and false for one that holds no number.
        local function numberAt(key)
            local text = redis.pcall('get', key)
            if not text then return nil end
            return type(text) == 'string' and tonumber(string.match(text, '^%d+$')) or false
        end

        local floor = numberAt(KEYS[1])
        if floor == false or (floor or 0) > \(FencingFloor.highest) then
            return {err = 'FENCING \(FencingFloor.refusal)'}
        end
        floor = string.format('%.0f', math.max(floor or 0, cutoff))
        if not isDry then redis.call('set', KEYS[1], floor) end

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
        return {floor, found, deleted, implausible, unreadable}
        """
}
