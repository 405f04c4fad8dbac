-- Read-only tables, and the base functions that must know of them.
--
-- Redis patches read-only tables into Lua. Stock Lua 5.1 has none: here a script gets an empty stand-in, whose
-- metatable reads from the table behind it and refuses to write. The base functions that go past metatables
-- (rawset, next, setmetatable, table.insert...) look at `box.behind` first.

local box = ...

local error, getmetatable, next, pairs, pcall, rawget, rawset, select, setmetatable =
  error, getmetatable, next, pairs, pcall, rawget, rawset, select, setmetatable
local tonumber, tostring, type, unpack = tonumber, tostring, type, unpack
local find, floor, format, gsub, match, rep =
  string.find, math.floor, string.format, string.gsub, string.match, string.rep
local foreach, insert, remove, sort = table.foreach, table.insert, table.remove, table.sort

-- cjson.null: a null pointer in C, and a unique value here.
box.null = newproxy(true)
getmetatable(box.null).__tostring = function() return 'userdata: (nil)' end

local READONLY = 'Attempt to modify a readonly table'

local behind = {}      -- stand-in -> the table that it stands for
local advertised = {}  -- stand-in -> what getmetatable tells of it

local function refuse()
  error(READONLY, 2)
end

-- Makes a read-only table for `t`. Scripts see `metatable` as its metatable.
function box.locked(t, metatable)
  local stand_in = setmetatable({}, {__index = t, __newindex = refuse})
  behind[stand_in] = t
  advertised[stand_in] = metatable
  return stand_in
end

-- Stops the script if the end of its memory was caught. Whatever catches errors must call this.
function box.check_memory(problem)
  if problem == 'not enough memory' then
    box.stop('ERR Error running script, not enough memory')
  end
end

-- Raises an error that pcall caught. C functions do not know their name in the script, nor the line of the
-- caller. Both are added here; the line is that of the function at `level`.
local function raise_again(name, level, problem)
  box.check_memory(problem)
  if type(problem) ~= 'string' or find(problem, '^[%w_]+:%d+: ') or find(problem, '^table index is ') then
    error(problem, 0)
  end
  error(gsub(problem, "to '%?'", "to '" .. name .. "'", 1), level)
end

-- Returns the results of pcall. An error gets the line of the function that called our caller.
local function passed(name, ok, ...)
  if ok then
    return ...
  end
  raise_again(name, 4, (...))
end

-- Lua says "no value" for a missing argument and "nil" for nil. Only here are the two still different.
local function with_type(problem, count)
  local place = type(problem) == 'string' and match(problem, "^bad argument #(%d+) .* got no value%)$")
  place = place and tonumber(place)
  if place and place <= count then
    return gsub(problem, 'no value%)$', 'nil)')
  end
  return problem
end

local function passed_on(name, count, ok, ...)
  if ok then
    return ...
  end
  box.clean()
  raise_again(name, 4, with_type((...), count))
end

-- Makes the function that scripts know as `name`. Errors of `f` without a line become errors like those of C.
function box.native(name, f)
  return function(...)
    return passed_on(name, select('#', ...), pcall(f, ...))
  end
end

local function type_name(value)
  return value == nil and 'no value' or type(value)
end

-- Converts argument `i` to a number, for functions made by `native`.
function box.check_number(value, i)
  local n = value
  if type(value) ~= 'number' then
    n = type(value) == 'string' and tonumber(value)
    if not n then
      error(format("bad argument #%d to '?' (number expected, got %s)", i, type_name(value)), 0)
    end
  end
  return n
end

-- Converts argument `i` to text.
function box.check_text(value, i)
  if type(value) ~= 'string' and type(value) ~= 'number' then
    error(format("bad argument #%d to '?' (string expected, got %s)", i, type_name(value)), 0)
  end
  return tostring(value)
end

-- Removes the line ends at the end of a text. A search for '[\r\n]+$' would take quadratic time.
function box.chomp(text)
  return match(text, '^.*[^\r\n]') or ''
end

-- Drops the intermediate results of converters that failed, because they may be large.
local cleaners = {}

function box.when_failed(cleaner)
  cleaners[#cleaners + 1] = cleaner
end

function box.clean()
  for i = 1, #cleaners do
    cleaners[i]()
  end
end

local base = {}

function base.rawset(...)
  local t = ...
  if behind[t] then
    error(READONLY, 0)
  elseif type(t) == 'table' and select('#', ...) == 3 then
    return rawset(...)
  end
  return passed('rawset', pcall(rawset, ...))
end

function base.rawget(t, ...)
  if type(t) == 'table' and select('#', ...) == 1 then
    return rawget(behind[t] or t, ...)
  end
  return passed('rawget', pcall(rawget, t, ...))
end

function base.setmetatable(...)
  local t, metatable = ...
  if type(t) == 'table' and (type(metatable) == 'table' or metatable == nil) and behind[t] then
    error(READONLY, 0)
  end
  return passed('setmetatable', pcall(setmetatable, ...))
end

function base.getmetatable(...)
  local value = ...
  if type(value) == 'string' then
    return box.string_metatable
  elseif behind[value] or value == box.null then
    return advertised[value]
  end
  return passed('getmetatable', pcall(getmetatable, ...))
end

function base.next(...)
  local t, key = ...
  if type(t) == 'table' then
    return next(behind[t] or t, key)
  end
  return passed('next', pcall(next, ...))
end

function base.pairs(...)
  local t = ...
  if type(t) == 'table' then
    return behind[t] and base.next or next, t, nil
  end
  return passed('pairs', pcall(pairs, ...))
end

---- Functions that are unsafe in standard Lua 5.1

-- C's conversion of a double to a 32-bit integer.
local function int(n)
  n = (n < 0 and -floor(-n) or floor(n)) % 2 ^ 32
  return n < 2 ^ 31 and n or n - 2 ^ 32
end

local RESULTS_MAX = 8000

-- Lua's own function writes beyond its stack if the number of results overflows (CVE-2025-46817).
function base.unpack(...)
  local t, first, last = ...
  if type(t) == 'table' and (first ~= nil or last ~= nil) then
    local low, high = tonumber(first or 1), tonumber(last or #t)
    if low and high and int(high) - int(low) >= RESULTS_MAX then
      error('too many results to unpack', 2)
    end
  end
  return passed('unpack', pcall(unpack, ...))
end

local REPEATED_SLOWLY = 512  -- bytes

--- Lua's own function copies byte by byte, and would need seconds to fill the memory.
local function repeated(text, count)
  if count == 0 or #text * count <= REPEATED_SLOWLY then
    return rep(text, count)
  end
  local part, rest = repeated(text, floor(count / 4)), count % 4
  return part .. part .. part .. part .. (rest > 0 and text or '') .. (rest > 1 and text or '')
    .. (rest > 2 and text or '')
end

-- A method, as in text:rep(3), is found through the metatable of strings. It must be guarded, too.
box.string, box.methods = {}, {}
for name, value in pairs(string) do
  box.string[name], box.methods[name] = value, value
end
getmetatable('').__index = box.methods

-- Like `passed`. The errors of a method do not count its string as an argument.
local function passed_method(name, ok, ...)
  if ok then
    return ...
  end
  local problem = ...
  if type(problem) == 'string' then
    problem = gsub(problem, '^(bad argument #)([2-9])', function(words, place) return words .. place - 1 end)
  end
  raise_again(name, 4, problem)
end

-- Replaces a function of strings in both forms. `make` gets what returns the results of pcall.
function box.guard_string(name, make)
  box.string[name], box.methods[name] = make(passed), make(passed_method)
end

local LONG_TEXT = 2 ^ 20  -- bytes

-- Checks the clock for work on a long text. The hook would let hundreds of such calls pass.
function box.check_long(text)
  if type(text) == 'string' and #text > LONG_TEXT then
    box.check_time()
  end
  return text
end

-- Lua's own function would copy nothing two billion times, without a check of the clock.
box.guard_string('rep', function(passed)
  return function(...)
    local text, count = ...
    if text == '' and tonumber(count) then
      return ''
    end
    if type(text) == 'string' and type(count) == 'number' and count >= 1 and count < 2 ^ 31 then
      return box.check_long(repeated(text, floor(count)))
    end
    return passed('rep', pcall(rep, ...))
  end
end)

for _, name in pairs {'lower', 'upper', 'reverse'} do
  local own = string[name]
  box.guard_string(name, function(passed)
    return function(...)
      if type((...)) == 'string' then
        return own(box.check_long((...)))
      end
      return passed(name, pcall(own, ...))
    end
  end)
end

box.int = int

---- Other functions

-- Redis's own pcall. For an error table, it returns only the text.

-- It also checks the clock after an error. The hook cannot do that while C's stack is full, so a script that
-- repeatedly catches such errors would never end.
local function caught(ok, ...)
  if not ok then
    local problem = ...
    box.check_memory(problem)
    box.check_time()
    if type(problem) == 'table' then
      local text = problem.err
      if type(text) == 'string' or type(text) == 'number' then
        return false, text
      end
      return false, problem, text
    end
  end
  return ok, ...
end

function base.pcall(...)
  if select('#', ...) == 0 then
    return false
  end
  return caught(pcall(...))
end

local SHIFTS_MAX = 100000  -- elements that C may move without a check of the clock

-- Whether so many elements come after `position` in `t` that Lua must move them, where the clock is checked.
local function is_far(t, position)
  position = type(t) == 'table' and tonumber(position)
  return position and #t - int(position) > SHIFTS_MAX
end

local function table_insert(...)
  local t, position, value = ...
  local count = select('#', ...)
  if type(t) == 'table' and not behind[t] and count == 2 then
    return insert(...)
  elseif behind[t] then
    error(READONLY, 0)
  elseif count == 3 and is_far(t, position) then
    position = int(tonumber(position))
    for i = #t + 1, position + 1, -1 do
      rawset(t, i, rawget(t, i - 1))
    end
    rawset(t, position, value)
    return
  end
  return passed('insert', pcall(insert, ...))
end

local function table_remove(...)
  local t, position = ...
  if not is_far(t, position) then
    return passed('remove', pcall(remove, ...))
  end
  position = int(tonumber(position))
  local size = #t
  if position < 1 then
    return
  end
  local value = rawget(t, position)
  for i = position, size do
    rawset(t, i, rawget(t, i + 1))
  end
  return value
end

local function table_sort(...)
  local t, before = ...
  if type(t) ~= 'table' or (before ~= nil and type(before) ~= 'function') then
    return passed('sort', pcall(sort, ...))
  elseif not behind[t] then
    sort(t, before)
  end
end

local function table_foreach(...)
  local t, visit = ...
  if type(t) ~= 'table' or type(visit) ~= 'function' then
    return passed('foreach', pcall(foreach, ...))
  end
  for key, value in next, behind[t] or t do
    local result = visit(key, value)
    if result ~= nil then
      return result
    end
  end
end

box.table = {}
for name, value in pairs(table) do
  box.table[name] = value
end
box.table.insert, box.table.remove, box.table.sort, box.table.foreach =
  table_insert, table_remove, table_sort, table_foreach

box.base, box.behind, box.passed = base, behind, passed
