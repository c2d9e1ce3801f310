internal import RedlockCore

extension Script {
    /// A part of ``locks`` and ``rows``: their arguments, and the line of a key. It needs ``beside``.
    ///
    /// ARGV, of which all but the first may be missing: the token, with the label if it may be stored; the message to publish, or
    /// `?` to count subscribers; the name of the operation, or `release`; the ttl in ms; a fencing number or a permit; the ``Want``;
    /// and the members of the ``LinePlace``.
    ///
    /// A line is a sorted set whose scores are all zero, so its members are in the order of their first word. A member is
    /// `RANK END LENGTH GRACE WANT LABEL`, in ms of the node's clock; `!` follows the grace of a request that is cut off. It counts until its end, and only while that is no more than
    /// its length away: so a clock that is set back ends it too. The script ignores errors of the line, so
    /// that a user without the permission for sorted sets still gets locks, in no order.
    ///
    /// A node without free memory lets a script write after its first write. So a take begins with `checkWrites`,
    /// a `SET` without effect.
    static let line = """
        local me,label=string.sub(ARGV[1],1,\(Token.digits)),string.sub(ARGV[1],\(Token.digits + 1)) \
        local notice,verb,ttl,want=ARGV[2]~='' and ARGV[2],ARGV[3] or 'release',ARGV[4],ARGV[6] \
        local rank,stay,grace=ARGV[7] or '\(Rank.last)',tonumber(ARGV[8] or 0),ARGV[9] \
        local time=redis.pcall('time') \
        local now=time[1] and time[1]*1000+math.floor(time[2]/1000) \
        local function line(key,command,...) \
        local reply=now and redis.pcall(command,beside(key,'line'),...) \
        return not (type(reply)=='table' and reply.err) and reply end \
        local function value(key) \
        local held=redis.pcall('get',key) \
        if type(held)=='table' then return string.find(held.err,'WRONGTYPE') and '' or redis.call('get',key) end \
        local kept=held and string.match(held,'^\(StoredValue.reservedPrefix)(.*)') \
        return not kept and held,kept end \
        local function checkWrites(key) \
        redis.call('set',key,'','PX',1,redis.call('pttl',key)==-2 and 'XX' or 'NX') end \
        local function tell(key,text) \
        local heard=redis.pcall('publish','redlock:'..key,text) \
        return type(heard)=='number' and heard end \
        local function read(key,member) \
        local rank,ends,length,grace,cut,want,label=string.match(member,'^(%x+) (%d+) (%d+) (%d+)(!?) (%w+)(.*)$') \
        if rank and ends-now>=0 and ends-now<=length+0 then \
        return {member=member,rank=rank,left=ends-now,length=length+0,grace=grace+0,isCutOff=cut=='!',want=want,label=label} end \
        line(key,'zrem',member) end \
        local function entry(key,index,bound) \
        for _=0,\(Limits.line) do \
        local member=(line(key,'zrangebylex','-',bound,'LIMIT',index,1) or {})[1] \
        local found=member and read(key,member) \
        if found or not member then return found end end end \
        local function write(key,rank,length,grace,want,label) \
        line(key,'zadd',0,string.format('%s %.0f %.0f %s %s%s',rank,now+length,length,grace,want,label)) \
        if (line(key,'pttl') or length)<length then line(key,'pexpire',length+1) end end \
        local function leave(key) line(key,'zremrangebylex','['..rank,'('..rank..'z') end \
        local function stand(key) \
        leave(key) \
        if stay==0 then return end \
        for _,member in ipairs(line(key,'zrevrangebylex','('..rank,'-','LIMIT',0,2) or {}) do read(key,member) end \
        if (line(key,'zcard') or \(Limits.line))>=\(Limits.line) then return end \
        write(key,rank,stay,grace,want,label) \
        if string.sub(rank,1,2)~='ff' then tell(key,'\(Channel.wanted) '..rank) end end \
        local function blocker(key,room) \
        if ARGV[10]=='\(LinePlace.Admission.patience.rawValue)' then return end \
        for index=0,\(Limits.passedInLine) do \
        local other=entry(key,index,'('..rank) \
        if not other or (other.want~=want or index+1>=room or index==\(Limits.passedInLine)) \
        and (other.isCutOff or not ARGV[10]) then return other end end end \
        local function ahead(key) \
        return entry(key,0,'('..rank) and line(key,'zlexcount','-','('..rank) or 0 end \
        local function lasting(key) \
        local first=entry(key,0,'+') \
        return first and redis.call('pttl',key)>first.grace+1 and 1 or 0 end \
        local function call(key,aloud) \
        local first=entry(key,0,'+') \
        local held,kept=value(key) \
        if not first then if kept then redis.call('del',key) end return end \
        if held and not (first.want=='r' and held=='\(StoredValue.readers)' \
        or string.match(held,'^\(StoredValue.permitsPrefix)(%d+) 0*1')==first.want) then return end \
        local isOwn=first.rank==rank \
        aloud=aloud or first.isCutOff \
        local isNew=not isOwn and kept~=first.rank and (not held or first.length>first.grace) \
        if isNew then \
        first.left=math.min(first.left,first.grace) \
        if aloud then line(key,'zrem',first.member) \
        write(key,first.rank,first.left,first.grace..(first.isCutOff and '!' or ''),first.want,first.label) end end \
        if not held and (isNew or isOwn) then \
        redis.call('set',key,'\(StoredValue.reservedPrefix)'..first.rank,'PX',math.max(first.left,1)) end \
        return string.format(' %s %.0f',first.rank,first.left),isNew and aloud end \
        local function callAloud(key,isQuiet) \
        local turn,isNew=call(key,not isQuiet) \
        if isNew then tell(key,'0'..turn) end \
        return isNew end \
        local function afterRelease(key,isFreed,isDeleted) \
        if isDeleted and stay>0 then stand(key) end \
        if not notice or notice=='?' then callAloud(key,true) \
        if notice and isFreed then return redis.pcall('pubsub','numsub','redlock:'..key)[2] end \
        elseif isFreed then return tell(key,notice..(call(key,true) or '')) \
        else callAloud(key) end \
        return 0 end
        """

    /// Defines the function `beside`, which does what ``Command/SideKey/beside(_:)`` does.
    static let beside = """
        local function beside(key,name) \
        return (string.find(key,'}',1,true) and key..'/' or key..'{'..key..'}:')..'redlock-'..name end
        """

    /// Reads what is beside a key, and changes nothing. KEYS: the name and its side keys. Returns the number of rows, the last-ending rows as lines of
    /// `TOKEN LABEL`, and the first requests of the line as lines of `RANK WANT LABEL`.
    package static let report = """
        local time=redis.call('time') \
        local now=time[1]*1000+math.floor(time[2]/1000) \
        \(beside) \
        local function read(command,name,...) \
        local reply=redis.pcall(command,beside(KEYS[1],name),...) \
        return not (type(reply)=='table' and reply.err) and reply end \
        local function cut(text) return (string.gsub(string.sub(text,1,\(Limits.labelBytes + Token.digits + 2)),'\\n',' ')) end \
        local rows,line={},{} \
        for _,token in ipairs(read('zrevrangebyscore','ends','+inf',now,'LIMIT',0,\(Limits.reportedRows)) or {}) do \
        rows[#rows+1]=cut(token..(string.match(read('hget','holders',token) or '',' .*') or '')) end \
        for _,member in ipairs(read('zrange','line',0,\(Limits.reportedLine - 1)) or {}) do \
        local rank,ends,length,rest=string.match(member,'^(%x+) (%d+) (%d+) %d+!?( .*)$') \
        if rank and ends-now>=0 and ends-now<=length+0 then line[#line+1]=cut(rank..rest) end end \
        return {read('zcount','ends',now,'+inf') or 0,table.concat(rows,'\\n'),table.concat(line,'\\n')}
        """
}
