internal import RedlockCore

// The Lua script for minimum holds, and work that is done once.

extension Script {
    /// Releases the lock, and leaves the key for a time. ARGV: the token, the time in ms, and optionally any third
    /// argument, to leave a marker that the work is done in place of the lock. The marker is also set if the key is
    /// missing. A time of 0 deletes the marker with this token.
    ///
    /// Returns 1 if the key now is what is left of our lock, 0 if there is no key, and -1 if it is another client's.
    package static let leave = """
        local marker=ARGV[3] and '\(Command.markerPrefix)'..string.reverse(ARGV[1]) \
        local held=redis.call('get',KEYS[1]) \
        if held and string.find(held,'^\(StoredValue.reservedPrefix)') then held=false end \
        local marked=held and marker and string.sub(held,1,#marker)==marker \
        if ARGV[2]=='0' then return marked and redis.call('del',KEYS[1]) or 0 end \
        if held and string.sub(held,1,\(Token.digits))~=ARGV[1] then return marked and 1 or -1 end \
        if not marker then return held and redis.call('pexpire',KEYS[1],ARGV[2]) or 0 end \
        redis.call('set',KEYS[1],marker..string.sub(held or '',\(Token.digits + 1)),'PX',ARGV[2]) \
        return 1
        """
    package static let leaveDigest = sha1(of: leave)
}
