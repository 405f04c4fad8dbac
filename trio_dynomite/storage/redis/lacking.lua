-- List the keys that lack their value or some cells. KEYS: the heads of slots. The result has each key's name
-- and head, and whether anything is in the place of a module's value.

local SIZES = {hash = 'HLEN', set = 'SCARD', zset = 'ZCARD'}
local TOMBSTONE = 13

local function is_whole(key)
  local kind = redis.call('TYPE', key).ok
  if SIZES[kind] then
    return redis.call('HLEN', '\1c:' .. key) >= redis.call(SIZES[kind], key)
  end
  return kind ~= 'none'
end

local found = {}
for _, heads in ipairs(KEYS) do
  local all = redis.call('HGETALL', heads)
  for at = 1, #all, 2 do
    local key, head = all[at], all[at + 1]
    if #head ~= TOMBSTONE and not is_whole(key) then
      found[#found + 1] = {key, head, redis.call('EXISTS', '\1g:' .. key)}
    end
  end
end
return found
