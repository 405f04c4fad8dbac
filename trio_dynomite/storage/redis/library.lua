#!lua name=trio_dynomite_4

-- The functions that a trio-dynomite node calls on its server, for changes that must be atomic. KEYS: a
-- client's key, the heads of its slot and, if needed, its cells and its groups. ARGV has a list of commands.
-- Each has the number of its arguments, a name, the index of its key, and the arguments.

-- Store a module's value. If the server does not have the module, or has an older version, the payload is
-- stored in the node's own key.
local function put_opaque(keys, base, payload)
  local reply = redis.pcall('RESTORE', keys[base + 1], 0, payload, 'REPLACE')
  if type(reply) == 'table' and reply.err then
    if not (string.find(reply.err, 'Bad data format', 1, true) or string.find(reply.err, 'version', 1, true)) then
      return reply
    end
    redis.call('SET', keys[base + 4], payload)
  end
end

local function run(keys, base, args, at, final)
  while at <= final do
    local last = at + 2 + tonumber(args[at])
    local name = args[at + 1]
    local reply
    if name == 'OPAQUE' then
      reply = put_opaque(keys, base, args[at + 3])
    else
      reply = redis.pcall(name, keys[base + tonumber(args[at + 2])], unpack(args, at + 3, last))
    end
    -- The head has the counters of a stream, so it does no harm if XSETID fails.
    if type(reply) == 'table' and reply.err and name ~= 'XSETID' then
      return reply
    end
    at = last + 1
  end
end

local function set_head(keys, head)
  if head == '' then
    redis.call('HDEL', keys[2], keys[1])
  else
    redis.call('HSET', keys[2], keys[1], head)
  end
end

-- Replace a key completely. ARGV: the head, commands.
local function replace(keys, args)
  redis.call('UNLINK', keys[1], keys[3], keys[4])
  local mistake = run(keys, 0, args, 2, #args)
  if mistake then
    redis.call('HDEL', keys[2], keys[1])
    return mistake
  end
  set_head(keys, args[1])
  return 1
end

local function change(keys, base, args, at, last)
  local key, heads = keys[base + 1], keys[base + 2]
  if redis.call('HGET', heads, key) ~= args[at + 1] then
    return 0
  end
  local needed = args[at + 2]
  if needed ~= '0' and redis.call('EXISTS', key) == 0 then
    if needed ~= '2' or redis.call('EXISTS', keys[base + 4]) == 0 then
      return 0
    end
  end
  if run(keys, base, args, at + 4, last) then
    return 0
  end
  redis.call('HSET', heads, key, args[at + 3])
  return 1
end

-- Change parts of several keys. KEYS: four for each. ARGV, for each key: the number of arguments of its
-- commands, the expected head, where the value must exist (0: nowhere, 1: the key, 2: the key or the node's
-- own key for a module's value), the new head, commands. The result for each key is 0 if its state was not
-- the expected one.
local function changes(keys, args)
  local results, at = {}, 1
  for base = 0, #keys - 4, 4 do
    local last = at + 3 + tonumber(args[at])
    results[#results + 1] = change(keys, base, args, at, last)
    at = last + 1
  end
  return results
end

local LENGTH = {hash = 'HLEN', set = 'SCARD', zset = 'ZCARD', list = 'LLEN', stream = 'XLEN'}

-- Return the number of a collection's elements and cells, or of its hundreds of bytes if that is larger. What the
-- user may not ask for counts as 0.
local function size(keys, kind)
  local elements = LENGTH[kind] and redis.pcall(LENGTH[kind], keys[1])
  local count = (tonumber(elements) or 0) + (tonumber(redis.pcall('HLEN', keys[3])) or 0)
  local bytes = tonumber(redis.pcall('MEMORY', 'USAGE', keys[1], 'SAMPLES', 100)) or 0
  return math.max(count, math.floor(bytes / 100))
end

local function native(key, kind)
  if kind == 'hash' then
    return kind, redis.call('HGETALL', key)
  elseif kind == 'set' then
    return kind, redis.call('SMEMBERS', key)
  elseif kind == 'zset' then
    return kind, redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
  elseif kind == 'list' then
    return kind, redis.call('LRANGE', key, 0, -1)
  elseif kind == 'stream' then
    return kind, redis.call('XRANGE', key, '-', '+')
  end
  local value = redis.pcall('DUMP', key)
  return kind, type(value) == 'string' and value
end

-- Read a key: its head, its type, its value and, for collections, cells and groups. Without a head, the
-- value is followed by its expiry time. ARGV may have a size; of a larger collection, only the size is returned.
local function read(keys, args)
  local head = redis.call('HGET', keys[2], keys[1])
  local text = redis.pcall('GET', keys[1])
  local kind, value = 'string', text
  if type(text) ~= 'string' then
    kind = redis.call('TYPE', keys[1]).ok
    local count = args[1] and size(keys, kind)
    if count and count > tonumber(args[1]) then
      return count
    end
    kind, value = native(keys[1], kind)
  end
  if not head and value then
    return {head, kind, value, redis.call('PEXPIRETIME', keys[1])}
  elseif head and kind ~= 'string' and #head ~= 12 and #head ~= 13 then
    return {head, kind, value, redis.call('HGETALL', keys[3]), redis.call('GET', keys[4])}
  end
  return {head, kind, value}
end

-- Return the type, expiry time and payload of a key, and a short text that identifies all three.
local function state(key)
  local kind, date = redis.call('TYPE', key).ok, redis.call('PEXPIRETIME', key)
  local payload = redis.pcall('DUMP', key)
  payload = type(payload) == 'string' and payload or ''
  return kind, date, payload, kind .. ':' .. string.format('%.0f', date) .. ':' .. redis.sha1hex(payload)
end

-- Move a module's value from the node's own key to the client's key, if the server can read it now.
local function wake(keys)
  local payload = redis.call('EXISTS', keys[1]) == 0 and redis.call('GET', keys[4])
  if payload then
    local date = redis.call('PEXPIRETIME', keys[4])
    local reply = redis.pcall('RESTORE', keys[1], math.max(date, 0), payload, 'ABSTTL')
    if not reply.err then
      redis.call('UNLINK', keys[4])
    end
  end
end

-- Prepare a module's command. ARGV: the expected head, and whether the key should exist. The result is 0 if
-- the server has another state.
local function before(keys, args)
  local good = (redis.call('HGET', keys[2], keys[1]) or '') == args[1]
  if args[2] == '1' then
    wake(keys)
    good = good and redis.call('EXISTS', keys[1]) == 1
  else
    redis.call('UNLINK', keys[1], keys[4])
  end
  local _, _, _, text = state(keys[1])
  redis.call('SET', '\1d:' .. keys[1], text)
  return good and 1 or 0
end

local OWN = {none = true, string = true, hash = true, set = true, zset = true, list = true, stream = true}

-- Report the result of a module's command. ARGV: the timestamp of the command. The result is empty if the key
-- has not changed. Otherwise it is the type, expiry time, payload and head. A value of one of the node's own
-- types gets no head here, because the node writes it again. This function also runs on a full server,
-- because the old head must not stay with a changed value.
local function after(keys, args)
  local kind, date, payload, text = state(keys[1])
  local noted = redis.call('GETDEL', '\1d:' .. keys[1])
  if noted == text then
    return {}
  end
  local head = ''
  redis.call('UNLINK', keys[3], keys[4])
  if not OWN[kind] and payload ~= '' then
    head = 'm' .. args[1] .. string.format('%.0f', math.max(date, 0)) .. ':' .. kind
  end
  set_head(keys, head)
  return {kind, string.format('%.0f', date), payload, head}
end

-- Return 1 if the module's value is in the node's own key.
local function beside(keys)
  local head = redis.call('HGET', keys[2], keys[1])
  if not head or #head == 12 or #head == 13 or redis.call('EXISTS', keys[1]) == 1 then
    return 0
  end
  return redis.call('EXISTS', keys[4])
end

-- Delete all keys of a slot, also on a full server. KEYS: its heads.
local function wipe(keys)
  for _, key in ipairs(redis.call('HKEYS', keys[1])) do
    redis.call('UNLINK', key, '\1c:' .. key, '\1g:' .. key)
  end
  redis.call('UNLINK', keys[1])
  return 1
end

redis.register_function('trio_dynomite_4_replace', replace)
redis.register_function('trio_dynomite_4_changes', changes)
redis.register_function{function_name='trio_dynomite_4_wipe', callback=wipe, flags={'allow-oom'}}
redis.register_function('trio_dynomite_4_before', before)
redis.register_function{function_name='trio_dynomite_4_after', callback=after, flags={'allow-oom'}}
redis.register_function{function_name='trio_dynomite_4_read', callback=read, flags={'no-writes'}}
redis.register_function{function_name='trio_dynomite_4_beside', callback=beside, flags={'no-writes'}}
