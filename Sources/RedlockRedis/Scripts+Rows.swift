internal import RedlockCore

extension Script {
    /// More rows of dead holders are freed in the background, if the user may. `DEL` blocks a node for 2 µs a row.
    private static let rowsDeletedAtOnce = 256

    /// Acquires, extends, repairs or releases the lock of a reader or a permit. KEYS: the name, its `ends` and `holders`, and, except for `extend`, its `line`
    /// (``Command/SideKey``). ARGV: see ``line``. Its cost does not grow with the number of holders.
    ///
    /// The key lasts as long as the last row, and only it excludes other kinds of locks. Rows without their key are left over, and
    /// are deleted, unless their keys have another type: then they are the locks of others, and the command fails. A visit drops a few rows whose time is over; of permits all, because they are to be free.
    ///
    /// The answers are those of ``locks``. If the permit is taken, acquiring returns how long the first of the holders still has
    /// it, and the permits as a text, with a `1` for each that is free.
    package static let rows = """
        \(beside) \
        \(line) \
        if not now then return time end \
        local key,ends,holders,permit=KEYS[1],KEYS[2],KEYS[3],tonumber(ARGV[5]) \
        if permit and permit>=want+0 then return {err='ERR no such permit'} end \
        local heading=permit and '\(StoredValue.permitsPrefix)'..want..' ' or '\(StoredValue.readers)' \
        local held=value(key) \
        local isRows=held and string.sub(held,1,#heading)==heading \
        local mine=isRows and tonumber(redis.call('zscore',ends,me)) \
        if mine and mine<now then mine=nil end \
        if verb=='acquire' or verb=='repair' and not mine then checkWrites(key) end \
        local none=permit and string.rep('1',want) or '' \
        local free=isRows and string.sub(held,#heading+1) or none \
        local function mark(permit,digit) free=string.sub(free,1,permit)..digit..string.sub(free,permit+2) end \
        local function drop(token) \
        local used=permit and tonumber(string.match(redis.call('hget',holders,token) or '','^%d+')) \
        if used and used<#free then mark(used,'1') end \
        redis.call('zrem',ends,token) \
        redis.call('hdel',holders,token) end \
        local function endOf(index) return tonumber(redis.call('zrange',ends,index,index,'WITHSCORES')[2]) end \
        local function unlinkMany() \
        if redis.call('zcard',ends)>\(rowsDeletedAtOnce) then redis.pcall('unlink',ends,holders) end end \
        local function save() \
        local last=endOf(-1) \
        local left=(last or 0)-now \
        if left<0 then if last then unlinkMany() end redis.call('del',key,ends,holders) held,isRows,free=false,false,none return end \
        left=math.max(left,1) \
        redis.call('set',key,heading..free,'PX',left) \
        redis.call('pexpire',ends,left) \
        redis.call('pexpire',holders,left) end \
        local over=isRows and redis.call('zrangebyscore',ends,'-inf',now-1,'LIMIT',0,permit and \(Limits.permits) or 4) \
        if over and over[1] then for _,token in ipairs(over) do drop(token) end save() end \
        local isOther=held and not isRows \
        local isTaken=permit and not mine and string.sub(free,permit+1,permit+1)~='1' \
        if verb=='release' then \
        if mine then drop(me) save() end \
        if stay==0 then leave(key) end \
        local heard=(mine or stay==0) and afterRelease(key,mine and (permit or not held),mine) \
        return not mine and 0 or heard and 1+heard or -1 end \
        if verb=='acquire' then \
        local count=permit and isOther and string.match(held,'^\(StoredValue.permitsPrefix)(%d+) ') \
        if count then return {err='PERMITS the resource has '..count..' permits'} end \
        local room=permit and select(2,string.gsub(free,'1','')) or math.huge \
        local other=blocker(key,isOther and 0 or room) \
        if other or isOther or isTaken then \
        stand(key) \
        callAloud(key) \
        other=other and blocker(key,isOther and 0 or room) \
        local left=isOther and redis.call('pttl',key) or other and room>0 and other.left or (endOf(0) or now)-now \
        return (other or isOther) and {other and \(Reply.line)+2*ahead(key)+(held and 0 or lasting(key)) or 0,left} or {left,free} end \
        elseif not mine and (isOther or isTaken or verb=='extend') then return (isOther or isTaken) and -1 or 0 end \
        if mine then redis.call('pexpire',key,math.max(endOf(-1)-now,1)) else \
        if not isRows then redis.call('hlen',holders) unlinkMany() redis.call('del',ends,holders) \
        elseif not permit and redis.call('zcount',ends,now,'+inf')>=\(Limits.readers) \
        then return {err='ERR the resource has \(Limits.readers) readers, which is the limit'} end \
        redis.call('hset',holders,me,(permit or 'r')..label) \
        if permit then mark(permit,'0') end end \
        redis.call('zadd',ends,math.max(mine or 0,now+ttl),me) \
        save() \
        if verb~='acquire' then return 1 end \
        leave(key) \
        local turn,isNew=call(key,true) \
        if isNew then tell(key,'0'..turn) \
        elseif notice and not turn and entry(key,0,'+') then \
        tell(key,string.format('%.0f',math.max(endOf(permit and 0 or -1)-now,1))) end \
        return redis.status_reply('OK')
        """
    package static let rowsDigest = sha1(of: rows)
}
