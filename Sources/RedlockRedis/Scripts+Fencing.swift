internal import NodeLinks
internal import RedlockCore

// Lua scripts for locks with a fencing token. KEYS: the lock's key, the number's key.
//
// A script reads the number's key before it sets anything. If that key holds an implausible number, the vote fails and
// nothing has changed. Numbers have no expiry, because they must not depend on the node's clock. If a number is
// missing, the node's floor is used. The script names the floor's key itself instead of taking it from KEYS, so that a
// user needs only the right to read it, and because it is in another hash slot than the lock. Accepted numbers are stored as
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
    package static let acquireFencedDigest = "2eda13eac59b5717745a42f3410ec6e9d65a4c21"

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
    package static let raiseDigest = "ce10b336495fec1e0636288caa91e2e23dddc116"

    /// Reads the node's number into `highest`, or its floor if there is no number. Returns an error with the reason if
    /// the stored number is implausible or the offered one must not be stored.
    ///
    /// Before 0.1.0 the number was at `NAME:fencing`. If there is no number, the one at that key counts if it is higher
    /// than the floor and plausible. An implausible value there is ignored.
    static func number(at numberKey: String, of key: String) -> String {
        """
        local place='the number' \
        local held=redis.pcall('get',\(numberKey)) \
        if not held then place='the floor (\(Command.floorKey))' held=redis.pcall('get','\(Command.floorKey)') end \
        if type(held)=='table' then return {err='FENCING the key of '..place..': '..held.err} end \
        local highest=0 \
        if held then highest=string.match(held,'^%d+$') and tonumber(held) end \
        if not highest or highest>=\(Limits.fencingNumber) then return {err='FENCING the key of '..place..\
        ' holds no whole number below \(Limits.fencingNumber). Mend it: redlock doctor --resource'} end \
        if place~='the number' then local old=redis.pcall('get',\(key)..'\(Command.numberSuffix)') \
        old=type(old)=='string' and string.match(old,'^%d+$') and tonumber(old) \
        if old and old<=\(Limits.fencingProposal) and old>highest then highest=old end end \
        if offer>\(Limits.fencingNumber) then return {err='FENCING the number offered is too high'} end
        """
    }

    private static let number = number(at: "KEYS[2]", of: "KEYS[1]")

    /// Does one step of deleting old numbers: raises the floor, scans some of the keys, and deletes the numbers that
    /// are not above the cutoff. Each step is atomic, so a number is deleted only after the floor has replaced it. The
    /// numbers that stay lose the expiry that older versions gave them. A higher floor deletes nothing more, because it may be a
    /// wrong one that an operator will lower. A floor that clients may refuse is an error.
    ///
    /// KEYS: the floor's key. ARGV: the cutoff in µs since 1970, its age in µs, the cursor of SCAN, its COUNT, the
    /// prefix of the keys, and `1` for a dry run. The cutoff is limited to the node's own time minus the age. Returns
    /// the cursor, the floor, and how many numbers were found, were deleted, lost an expiry, are implausibly high, and
    /// could not be read.
    package static let forgetNumbers = """
        local time=redis.call('time') \
        local cutoff=math.min(tonumber(ARGV[1]),time[1]*1000000+time[2]-tonumber(ARGV[2])) \
        local held=redis.pcall('get',KEYS[1]) \
        if type(held)=='table' and not string.find(held.err,'WRONGTYPE') then return held end \
        local floor=0 \
        if held then floor=tonumber(string.match(tostring(held),'^%d+$')) end \
        if not floor or floor>\(FencingFloor.highest) then return {err='FENCING \(FencingFloor.refusal)'} end \
        local dry=ARGV[6]=='1' \
        if cutoff>floor then floor=cutoff \
        if not dry then redis.call('set',KEYS[1],string.format('%.0f',floor)) end end \
        local page=redis.call('scan',ARGV[3],'MATCH','*\(Command.numberSuffix)','COUNT',ARGV[4]) \
        local seen,gone,kept,bad,closed=0,0,0,0,0 \
        for _,key in ipairs(page[2]) do if string.sub(key,1,#ARGV[5])==ARGV[5] \
        or string.sub(key,1,#ARGV[5]+1)=='{'..ARGV[5] and string.find(key,'}\(Command.numberSuffix)',1,true) then \
        local text=redis.pcall('get',key) \
        if type(text)=='table' then closed=closed+1 elseif text then \
        local number=string.match(text,'^%d+$') and tonumber(text) \
        if not number then closed=closed+1 else \
        seen=seen+1 \
        if number>\(Limits.fencingProposal) then bad=bad+1 \
        elseif number<=cutoff then gone=gone+1 if not dry then redis.call('del',key) end \
        elseif redis.call('pttl',key)~=-1 then kept=kept+1 if not dry then redis.call('set',key,text) end end \
        end end end end \
        return {page[1],string.format('%.0f',floor),seen,gone,kept,bad,closed}
        """
}
