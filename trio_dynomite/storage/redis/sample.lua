-- List the next keys that may be evicted. ARGV: the cursor of SCAN, how many are wanted, and the policy.
-- The result is the next cursor, and for each key its name, its worth and its bytes.
-- Cells without a key have 0 bytes: most are tombstones, which no eviction frees.

local wanted, policy = 3 * tonumber(ARGV[2]), ARGV[3]
local only_volatile = policy:sub(1, 8) == 'volatile'

local function worth(name)
  if policy == 'volatile-ttl' then
    return redis.call('PTTL', name)
  elseif policy:sub(-3) == 'lfu' then
    return redis.call('OBJECT', 'FREQ', name)
  end
  return -redis.call('OBJECT', 'IDLETIME', name)
end

-- A module's value may be in the node's own key. So may leftovers, if the server has evicted by itself.
local function key_of(name)
  if name:byte() ~= 1 then
    return name
  elseif name:find('^\1[cg]:') and redis.call('EXISTS', name:sub(4)) == 0 then
    return name:sub(4)
  end
end

local cursor, found = ARGV[1], {}
for _ = 1, 40 do
  local page = redis.call('SCAN', cursor, 'COUNT', 100)
  cursor = page[1]
  for _, name in ipairs(page[2]) do
    local key = key_of(name)
    if key and (not only_volatile or redis.call('PTTL', name) >= 0) then
      local cells = key == name and redis.call('MEMORY', 'USAGE', '\1c:' .. key) or 0
      found[#found + 1] = key
      found[#found + 1] = worth(name)
      found[#found + 1] = name == '\1c:' .. key and 0 or redis.call('MEMORY', 'USAGE', name) + cells
    end
  end
  if cursor == '0' or #found >= wanted then
    break
  end
end
return {cursor, found}
