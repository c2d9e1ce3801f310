internal import RedlockCore

// The scripts of a ``Run``. KEYS: the names, and their lines if it looks at them. ARGV begins with all tokens in one string. The reply has one byte for each name: what
// the script for one name returns, added to ``Script/zero``.

extension Script {
    static let zero = Int64(UInt8(ascii: "1"))
    /// The byte for a name that the script has left alone.
    static let notDone = UInt8(ascii: "-")
    /// More subscribers count as this many, so that each byte is ASCII.
    static let mostSubscribers = 70

    /// ``release`` for each name. ARGV: the tokens; and the message, `?` or nothing.
    static let releaseRun = "\(values) \(releases)"

    /// The same, but names that have a line are left to ``locks``.
    static let releaseRunWithoutLines = """
        \(values) \
        local lines={unpack(KEYS,#keys+1)} \
        if redis.pcall('exists',unpack(lines))~=0 then for i=1,#keys do \
        local length=redis.pcall('zcard',lines[i]) \
        if type(length)=='number' and length>0 then values[i],codes[i]=false,\(notDone) end end end \
        \(releases)
        """

    /// ``extend`` for each name. ARGV: the tokens, and the ttl.
    static let extendRun = """
        \(values) \
        local ttl=tonumber(ARGV[2]) \
        for i=1,#keys do if \(isOurs) then \
        if redis.call('pttl',keys[i])<ttl then redis.call('pexpire',keys[i],ARGV[2]) end \
        codes[i]=\(zero + 1) else codes[i]=values[i] and \(zero - 1) or \(zero) end end \
        return string.char(unpack(codes))
        """

    /// A missing right must not fail the script: its releases would be sent again, behind later acquires of the same names.
    private static let values = """
        local keys={unpack(KEYS,1,#ARGV[1]/\(Token.digits))} \
        local tokens,sub,codes,values=ARGV[1],string.sub,{},redis.pcall('mget',unpack(keys)) \
        if values.err then for i=1,#keys do values[i]=redis.call('get',keys[i]) end end
        """

    private static let isOurs = """
        values[i] and sub(values[i],1,\(Token.digits))==sub(tokens,i*\(Token.digits)-\(Token.digits - 1),i*\(Token.digits))
        """

    private static let releases = """
        local gone,notice={},ARGV[2] \
        for i=1,#keys do if \(isOurs) then gone[#gone+1],codes[i]=keys[i],\(zero + 1) \
        else codes[i]=codes[i] or \(zero) end end \
        if gone[1] then redis.call('del',unpack(gone)) end \
        if notice~='' then for i=1,#keys do if codes[i]==\(zero + 1) then \
        local count \
        if notice=='?' then count=redis.pcall('pubsub','numsub','redlock:'..keys[i])[2] \
        else count=redis.pcall('publish','redlock:'..keys[i],notice) end \
        if count~=0 then codes[i]=type(count)=='number' and \(zero + 1)+math.min(count,\(mostSubscribers)) or \(zero - 1) end \
        end end end \
        return string.char(unpack(codes))
        """
}
