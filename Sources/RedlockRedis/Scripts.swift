internal import RedlockCore

/// Lua scripts that run on the nodes.
///
/// The value of a key is the token, and after it the label of the holder if there is one. A script that compares owners
/// compares the token alone: its \(Token.digits) digits.
package enum Script {
    /// Deletes the key if it holds our token, like the script in "Distributed locks with Redis" of the Redis
    /// documentation. ARGV: the token, and optionally a message to publish on the key's channel, or `?` to count the
    /// channel's subscribers instead.
    ///
    /// Returns 0 if the key does not hold our token. Otherwise the key is deleted, and the result is 1 plus the number
    /// of subscribers that got the message or were counted, or -1 if the user may not publish or count.
    package static let release = """
        \(owner) \
        if owner~=ARGV[1] then return 0 end \
        redis.call('del',KEYS[1]) \
        if not ARGV[2] then return 1 end \
        local channel='redlock:'..KEYS[1] \
        if ARGV[2]=='?' then \
        local count=redis.pcall('pubsub','numsub',channel)[2] \
        return count and 1+count or -1 end \
        local count=redis.pcall('publish',channel,ARGV[2]) \
        if type(count)=='number' then return 1+count end \
        return -1
        """
    package static let releaseDigest = sha1(of: release)

    /// Raises the expiry if the key holds our token. Returns 1 if the key now lives at least that long, 0 if there is
    /// no key, and -1 if another lock has it.
    package static let extend = """
        \(owner) \
        if owner==ARGV[1] then \
        if redis.call('pttl',KEYS[1])<tonumber(ARGV[2]) then redis.call('pexpire',KEYS[1],ARGV[2]) end \
        return 1 end \
        if owner then return -1 else return 0 end
        """
    package static let extendDigest = sha1(of: extend)

    /// Sets the key if it is free or reserved, and raises the expiry if it holds our token. Returns 1 if the key is ours for at
    /// least that long, and -1 if another lock has it. SET NX would not do: it fails also if the key is ours, from a
    /// SET whose reply was lost. ARGV: the token with the label, and the ttl.
    package static let repair = """
        \(owner) \
        if not owner or string.find(owner,'^\(StoredValue.reservedPrefix)') \
        then redis.call('set',KEYS[1],ARGV[1],'PX',ARGV[2]) return 1 end \
        if owner~=string.sub(ARGV[1],1,\(Token.digits)) then return -1 end \
        if redis.call('pttl',KEYS[1])<tonumber(ARGV[2]) then redis.call('pexpire',KEYS[1],ARGV[2]) end \
        return 1
        """

    /// Replaces the ``NodeRecord`` if it is the expected one. ARGV: the new text, and the expected text unless none is expected.
    /// Returns 1 if it was replaced, and 0 if not.
    static let replaceRecord = """
        if redis.call('get', KEYS[1]) ~= (ARGV[2] or false) then return 0 end
        redis.call('set', KEYS[1], ARGV[1])
        return 1
        """

    /// Reads the token that the key holds into `owner`; false if there is no key.
    static let owner =
        "local owner=redis.call('get',KEYS[1]) owner=owner and string.sub(owner,1,\(Token.digits))"
}
