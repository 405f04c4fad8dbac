-- Weigh the tombstones of some keys. KEYS: the heads of slots. ARGV: for how many slots each stands; 0 if it has
-- no deleted elements, since counting a key's elements is a use of it. The result is the number of deleted keys
-- that were drawn, the bytes of their names, and about those of all deleted elements.

local SIZES = {hash = 'HLEN', set = 'SCARD', zset = 'ZCARD'}
local DRAWN = 64

local deleted, names, elements = 0, 0, 0
for at, heads in ipairs(KEYS) do
  local keys = redis.call('HRANDFIELD', heads, DRAWN)
  local weight = ARGV[at] * redis.call('HLEN', heads) / #keys
  for _, key in ipairs(keys) do
    local kind = redis.call('TYPE', key).ok
    if kind == 'none' then
      deleted, names = deleted + 1, names + #key
    end
    local cells = weight > 0 and redis.call('HLEN', '\1c:' .. key) or 0
    local dead = cells - (cells > 0 and SIZES[kind] and redis.call(SIZES[kind], key) or 0)
    if dead > 0 then
      elements = elements + weight * redis.call('MEMORY', 'USAGE', '\1c:' .. key) * dead / cells
    end
  end
end
return {deleted, names, elements}
