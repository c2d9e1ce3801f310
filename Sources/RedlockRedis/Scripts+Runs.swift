internal import RedlockCore

// The scripts of a ``Run``. KEYS: the names. ARGV begins with all tokens in one string. The reply has one byte for each name: what
// the script for one name returns, added to ``Script/zero``.

extension Script {
    static let zero = Int64(UInt8(ascii: "1"))
    /// The byte for a name that the script has left alone.
    static let notDone = UInt8(ascii: "-")
    /// More subscribers count as this many, so that each byte is ASCII.
    static let mostSubscribers = 70

    /// ``release`` for each name. ARGV: the tokens; the message, `?` or nothing; and one more word if names that have a line are to
    /// be left to ``locks``.
    static let releaseRun = """
        \(owners) \
        if ARGV[3] then \
        \(beside) \
        local lines={} \
        for i,key in ipairs(KEYS) do lines[i]=beside(key,'line') end \
        if redis.call('exists',unpack(lines))>0 then for i,line in ipairs(lines) do \
        if redis.call('exists',line)>0 then codes[i]=\(notDone) end end end end \
        local gone={} \
        for i,key in ipairs(KEYS) do if not codes[i] and isOurs(i) then gone[#gone+1]=key \
        else codes[i]=codes[i] or \(zero) end end \
        if gone[1] then redis.call('del',unpack(gone)) end \
        for i,key in ipairs(KEYS) do if not codes[i] then \
        local count=0 \
        if ARGV[2]=='?' then count=redis.pcall('pubsub','numsub','redlock:'..key)[2] \
        elseif ARGV[2]~='' then count=redis.pcall('publish','redlock:'..key,ARGV[2]) end \
        codes[i]=\(zero)+(type(count)=='number' and 1+math.min(count,\(mostSubscribers)) or -1) end end \
        return string.char(unpack(codes))
        """

    /// ``extend`` for each name. ARGV: the tokens, and the ttl.
    static let extendRun = """
        \(owners) \
        local ttl=tonumber(ARGV[2]) \
        for i,key in ipairs(KEYS) do if isOurs(i) then \
        if redis.call('pttl',key)<ttl then redis.call('pexpire',key,ARGV[2]) end \
        codes[i]=\(zero + 1) else codes[i]=values[i] and \(zero - 1) or \(zero) end end \
        return string.char(unpack(codes))
        """

    private static let owners = """
        local values,codes,sub=redis.call('mget',unpack(KEYS)),{},string.sub \
        local function isOurs(i) return values[i] \
        and sub(values[i],1,\(Token.digits))==sub(ARGV[1],i*\(Token.digits)-\(Token.digits - 1),i*\(Token.digits)) end
        """
}
