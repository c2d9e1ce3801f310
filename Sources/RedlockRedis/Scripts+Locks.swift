internal import RedlockCore

extension Script {
    /// Acquires, extends, repairs or releases the exclusive locks of one name or several, all or none, and heeds their lines.
    /// KEYS: the names; with a fencing token the key of each one's number, and the low-water mark; and, except for `extend`, each one's line. ARGV: see ``line``. The operation `once` is an
    /// acquire that reports a marker. A release that finds no line is the plain one.
    ///
    /// The answers are those of the plain scripts. A refusal is a code of ``Reply`` and how long it lasts; the code of a name that is
    /// taken is -1 for the first. Several names have one fencing number, which is higher than the last of each name.
    package static let locks = """
        \(beside) \
        if #ARGV<3 and #KEYS==2 and redis.pcall('zcard',KEYS[2])==0 then \(release) end \
        \(line) \
        local offer=tonumber(ARGV[5]) \
        local count=offer and (#KEYS-1)/3 or verb=='extend' and #KEYS or #KEYS/2 \
        local isTake=verb=='acquire' or verb=='once' \
        local held,gone,foreign={},false,false \
        for i=1,count do \
        held[i]=value(KEYS[i]) \
        if not held[i] then gone=true elseif string.sub(held[i],1,\(Token.digits))~=me then foreign=true end end \
        local function add(one,other) return one and other and one+other end \
        if isTake then \
        checkWrites(KEYS[1]) \
        local taken,behind \
        for i=count,1,-1 do if held[i] then taken=i end end \
        if verb=='once' and taken and string.sub(held[1],1,\(Command.markerPrefix.utf8.count))=='\(Command.markerPrefix)' \
        then return {\(Reply.done),redis.call('pttl',KEYS[1])} end \
        for i=1,taken and 0 or count do behind=behind or blocker(KEYS[i],1) and i end \
        if taken or behind then \
        for i=1,count do stand(KEYS[i]) callAloud(KEYS[i]) end \
        local key=KEYS[taken or behind] \
        local code=(count==1 or behind) and ahead(key) or 0 \
        if code>0 then code=\(Reply.line)+2*code+(taken and 0 or lasting(key)) \
        elseif count>1 then code=-(taken or behind) \
        elseif held[1]=='\(StoredValue.readers)' then code=\(Reply.readers) end \
        return {code,redis.call('pttl',key)} end \
        elseif verb=='extend' or verb=='repair' then \
        if foreign then return -1 end \
        if gone and verb=='extend' then return 0 end \
        for i=1,count do \
        if not held[i] then redis.call('set',KEYS[i],ARGV[1],'PX',ttl) \
        elseif redis.call('pttl',KEYS[i])<tonumber(ttl) then redis.call('pexpire',KEYS[i],ttl) end end \
        return 1 \
        elseif verb=='release' then \
        local deleted,heard=0,0 \
        for i=1,count do \
        local isOurs=held[i] and string.sub(held[i],1,\(Token.digits))==me \
        if isOurs then redis.call('del',KEYS[i]) deleted=deleted+1 end \
        if stay==0 then leave(KEYS[i]) end \
        if isOurs or stay==0 then heard=add(afterRelease(KEYS[i],isOurs,isOurs),heard) end end \
        if deleted==0 then return 0 end \
        return heard and 1+heard or -1 \
        elseif verb=='announce' then \
        local heard=0 \
        for i=1,count do heard=add(heard,tell(KEYS[i],notice)) end \
        return heard or {err='NOPERM this user may not publish'} \
        elseif gone or foreign then return {0,foreign and 0 or -2} end \
        local top=0 \
        if offer then for i=1,count do \
        \(number(at: "KEYS[count+i]", or: "KEYS[2*count+1]")) \
        top=math.max(top,highest) end end \
        if isTake then for i=1,count do \
        redis.call('set',KEYS[i],ARGV[1],'PX',ttl) \
        leave(KEYS[i]) \
        if notice then tell(KEYS[i],ttl) end end end \
        if not offer then return redis.status_reply('OK') end \
        if offer<=top then return {2,top} end \
        for i=1,count do redis.call('set',KEYS[count+i],ARGV[5]) end \
        return {1,offer}
        """
    package static let locksDigest = sha1(of: locks)
}
