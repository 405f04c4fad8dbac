-- Run commands as EXEC does. This follows the functions of library.lua. ARGV: for each command, the number of its
-- words, and the words.

local FUNCTIONS = {replace = replace, changes = changes}

local function words(first, last)
  local part = {}
  for at = first, last do
    part[#part + 1] = ARGV[at]
  end
  return part
end

local replies, at = {}, 1
while at <= #ARGV do
  local last = at + tonumber(ARGV[at])
  if ARGV[at + 1] == 'FCALL' then
    local last_key = at + 3 + tonumber(ARGV[at + 3])
    local called = FUNCTIONS[string.match(ARGV[at + 2], '%a+$')]
    replies[#replies + 1] = called(words(at + 4, last_key), words(last_key + 1, last))
  else
    replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last))
  end
  at = last + 1
end
return replies
