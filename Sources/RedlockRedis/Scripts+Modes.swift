internal import RedlockCore

// Lua scripts for locks that are more than one holder at a time: minimum holds, and work that is done once.

extension Script {
    /// Sets the key if it is free, like ``contend``. If it holds a marker instead of a lock, returns 3 and the remaining
    /// time of the marker. ARGV: the token, the ttl, and optionally any third argument, to publish nothing.
    package static let once = """
        local done=redis.call('set',KEYS[1],ARGV[1],'NX','PX',ARGV[2]) \
        if not done then \
        local left=redis.call('pttl',KEYS[1]) \
        \(writer) \
        if type(held)=='string' and string.sub(held,1,\(Command.markerPrefix.utf8.count))=='\(Command.markerPrefix)' \
        then return {\(Reply.done),left} end \
        if left~=-2 then return left end \
        done=redis.call('set',KEYS[1],ARGV[1],'PX',ARGV[2]) end \
        if not ARGV[3] then redis.pcall('publish','redlock:'..KEYS[1],ARGV[2]) end \
        return done
        """
    package static let onceDigest = "49d146b03ddd376cfb275a37a9256f18edee40df"

    /// Releases the lock, and leaves the key for a time. ARGV: the token, the time in ms, and optionally any third
    /// argument, to leave a marker that the work is done in place of the lock. The marker is also set if the key is
    /// missing. A time of 0 deletes the marker with this token.
    ///
    /// Returns 1 if the key now is what is left of our lock, 0 if there is no key, and -1 if it is another client's.
    package static let leave = """
        local marker=ARGV[3] and '\(Command.markerPrefix)'..string.reverse(ARGV[1]) \
        local held=redis.call('get',KEYS[1]) \
        local marked=held and marker and string.sub(held,1,#marker)==marker \
        if ARGV[2]=='0' then return marked and redis.call('del',KEYS[1]) or 0 end \
        if held and string.sub(held,1,\(Token.digits))~=ARGV[1] then return marked and 1 or -1 end \
        if not marker then return redis.call('pexpire',KEYS[1],ARGV[2]) end \
        redis.call('set',KEYS[1],marker..string.sub(held or '',\(Token.digits + 1)),'PX',ARGV[2]) \
        return 1
        """
    package static let leaveDigest = "6fda1bfcbd649157fe5458f4503aced098062547"

    /// Acquires, extends, repairs or releases a lock whose key has a row for each holder; see ``Mode/heading``. It drops the
    /// rows whose time is over. ARGV: the token, with the label if the key may be set; the heading; the name of the operation;
    /// the ttl in ms; the permit, or `r` for a reader; and optionally any sixth argument, to publish nothing.
    ///
    /// The answers are those of ``contend``, ``extend``, ``repair`` and ``release``. If the permit is taken, acquiring returns how
    /// long the first of the holders still has it, and the permits as a text, with a `1` for each that is free.
    package static let rows = """
        local time=redis.call('time') \
        local now=time[1]*1000+math.floor(time[2]/1000) \
        local me,label=string.sub(ARGV[1],1,\(Token.digits)),string.sub(ARGV[1],\(Token.digits + 1)) \
        local heading,verb,permit=ARGV[2],ARGV[3],ARGV[5] \
        if permit~='r' and tonumber(permit)>=tonumber(string.match(heading,'%d+')) then return {err='ERR no such permit'} end \
        local held=redis.call('get',KEYS[1]) \
        if held and string.sub(held,1,#heading)~=heading then \
        if verb=='release' then return 0 end \
        if verb~='acquire' then return -1 end \
        local count=string.match(held,'^\(Mode.permitsHeading)(%d+)') \
        if permit~='r' and count then return {err='PERMITS the resource has '..count..' permits'} end \
        return redis.call('pttl',KEYS[1]) end \
        local rows,used,mine,writer,first,last={},{},nil,0,nil,0 \
        for row in string.gmatch(held or '','[^\\n]+') do \
        local text,token,rest,name=string.match(row,'^(%d+) (%x+) (%S+)(.*)$') \
        local ends=tonumber(text) \
        if ends and ends>=now then \
        if token==me then mine=math.max(mine or 0,ends) label=name else \
        rows[#rows+1]=row last=math.max(last,ends) \
        if rest=='w' then writer=math.max(writer,ends) \
        else used[rest]=true first=math.min(first or ends,ends) end end end end \
        if verb=='release' then \
        if not mine then return 0 end mine=nil \
        elseif verb=='acquire' then \
        if permit=='r' then if writer>0 then return writer-now end \
        elseif used[permit] then \
        local free='' for other=0,string.match(heading,'%d+')-1 do free=free..(used[tostring(other)] and '0' or '1') end \
        return {first-now,free} end \
        mine=now+ARGV[4] \
        elseif mine or verb=='repair' and (permit=='r' or not used[permit]) then mine=math.max(mine or 0,now+ARGV[4]) \
        else return permit~='r' and used[permit] and -1 or 0 end \
        if mine then rows[#rows+1]=string.format('%.0f %s %s%s',mine,me,permit,label) \
        last=math.max(last,mine) end \
        if #rows==0 then redis.call('del',KEYS[1]) \
        else redis.call('set',KEYS[1],heading..table.concat(rows,'\\n'),'PX',math.max(last-now,1)) end \
        if verb=='acquire' then return redis.status_reply('OK') end \
        if verb~='release' or ARGV[6] or permit=='r' and first then return 1 end \
        local count=redis.pcall('publish','redlock:'..KEYS[1],'0') \
        return type(count)=='number' and 1+count or -1
        """
    package static let rowsDigest = "c577e450a964ac2c005660e3e7534f6346c1d159"

    /// Checks whether readers have the key `held`, for a writer that found it taken: a part of other scripts. If all of their
    /// time is over, it sets `left` to -2, as if there were no key. Otherwise it sets `left` to the rest of that time, and adds
    /// a row for the writer, so that the node lets no new readers in for a while. ARGV: the token, the ttl.
    static func writer(of key: String) -> String {
        """
        local held=redis.pcall('get',\(key)) \
        if type(held)=='string' and string.sub(held,1,\(Mode.sharedHeading.utf8.count))=='redlock:shared\\n' then \
        local time=redis.call('time') \
        local now=time[1]*1000+math.floor(time[2]/1000) \
        local rows,reader,last={},0,now+math.min(ARGV[2],\(Limits.writerNotice.millisecondsRoundedUp)) \
        for row in string.gmatch(held,'[^\\n]+') do \
        local text,rest=string.match(row,'^(%d+) %x+ (%S+)') \
        local ends=tonumber(text) \
        if ends and ends>=now then rows[#rows+1]=row \
        if rest~='w' then reader=math.max(reader,ends) end end end \
        if reader==0 then left=-2 else left=reader-now \
        rows[#rows+1]=string.format('%.0f %s w%s',last,string.sub(ARGV[1],1,\(Token.digits)),string.sub(ARGV[1],\(Token.digits + 1))) \
        local ends=last for _,row in ipairs(rows) do ends=math.max(ends,tonumber(string.match(row,'^%d+'))) end \
        redis.call('set',\(key),'redlock:shared\\n'..table.concat(rows,'\\n'),'PX',ends-now) end end
        """
    }

    static let writer = writer(of: "KEYS[1]")
}
