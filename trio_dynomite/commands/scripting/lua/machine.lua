-- Compile, run, watch and stop scripts. Python calls the functions in `box` from this file and from
-- library.lua.

local box = ...

local error, getinfo, getmetatable, loadstring, pcall, select, setfenv, sethook, tostring, type, xpcall =
  error, debug.getinfo, getmetatable, loadstring, pcall, select, setfenv, debug.sethook, tostring, type, xpcall
local dump, format, huge, match, sub = string.dump, string.format, math.huge, string.match, string.sub
local encode, error_handler, error_reply = box.encode, box.error_handler, box.error_reply
local globals = box.globals

local WATCH_EVERY = 2000  -- instructions
local NO_MEMORY = '-ERR Error running script, not enough memory\r\n'

---- watching

local time_max = huge  -- seconds that this run may take
local too_slow         -- the error when it takes longer
local stopped          -- the error that ends it, once it has been stopped
local watched          -- the function whose own instructions are never interrupted

-- Raises an error at every instruction of a stopped script, so that its own pcall cannot keep it running.
local function end_it()
  if getinfo(2, 'f').func ~= watched then
    error(stopped, 0)
  end
end

local function stop(text)
  stopped = stopped or {err = text}
  sethook(end_it, '', 1)
end

-- Only `watched` ends a stop. Outside it, as while arguments are split, the clock is read just for its heartbeats.
local function is_late()
  return box.is_late(time_max) and time_max < huge or stopped
end

local function look()
  if is_late() and getinfo(2, 'f').func ~= watched then
    stop(too_slow)
    error(stopped, 0)
  end
end

-- Checks the clock now.
function box.check_time()
  if is_late() then
    stop(too_slow)
    error(stopped, 0)
  end
end

function box.is_stopped()
  return stopped ~= nil
end

-- Ends the run with the error `text`.
function box.stop(text)
  stop(text)
  error(stopped, 0)
end

-- Watches a coroutine, too, because a hook is valid for one thread only.
function box.watch(thread)
  sethook(thread, look, '', WATCH_EVERY)
end

sethook(look, '', WATCH_EVERY)

box.was_stopped = false  -- made now: there may be no memory for a new field when a run ends

-- Calls a function with xpcall and a time limit.
function watched(f, handler, seconds, text)
  time_max, too_slow = seconds, text
  local ok, value = xpcall(f, handler)
  box.was_stopped = stopped ~= nil
  if stopped then
    sethook(look, '', WATCH_EVERY)
    if ok then  -- it has caught the error, and had no instruction left
      ok, value = false, stopped
    end
    stopped = nil
  end
  time_max = huge
  if box.collector_was_set then
    box.reset_collector()
  end
  return ok, value
end

---- running

local function as_it_is(problem)
  return problem
end

-- Reads the fields of an error table. Its metatable may run code of the script, so this is watched, too.
function box.error_fields(problem, seconds)
  if not getmetatable(problem) then
    return problem.err, problem.source, problem.line
  end
  local ok, fields = watched(function()
    return {problem.err, problem.source, problem.line}
  end, as_it_is, seconds, box.TOO_SLOW)
  if ok then
    return fields[1], fields[2], fields[3]
  end
end

-- Encodes an error as a reply.
local function told(problem, seconds)
  if problem == 'not enough memory' then
    box.was_stopped = true
    return NO_MEMORY
  elseif type(problem) ~= 'table' then
    return error_reply('ERR Error running script, ' .. sub(tostring(problem), 1, 100))
  end
  local text, source, line = box.error_fields(problem, seconds)
  if type(text) ~= 'string' and type(text) ~= 'number' then
    text = 'ERR unknown error'
  end
  text = match(text, '^[^%z]*')
  if source and line then
    text = format('%s script: on %s:%s.', text, source, line)
  end
  return error_reply(text)
end

local compiled = {}  -- name -> function
local callee, callee_keys, callee_arguments

-- A tail call, which leaves the callee without a caller that an error could name.
local function call()
  return callee(callee_keys, callee_arguments)
end

-- Runs the script or function `name`, and returns the reply for a client with RESP version `client`.
local function run(name, client, seconds, keys, arguments)
  box.resp = 2
  callee, callee_keys, callee_arguments = compiled[name], keys, arguments
  if box.is_eval then
    globals.KEYS, globals.ARGV = keys, arguments
  end
  local ok, value = watched(call, error_handler, seconds, box.TOO_SLOW)
  callee_keys, callee_arguments = nil, nil
  if ok then
    ok, value = pcall(encode, value, box.resp, client, seconds)
  end
  if ok then
    return value
  end
  box.clean()
  return told(value, seconds)
end

-- Splits one list into the keys, which come first, and the other arguments.
local function split(count, all, total)
  local keys, arguments = {}, {}
  for i = 1, count do
    keys[i] = all[i]
  end
  for i = count + 1, total do
    arguments[i - count] = all[i]
  end
  return keys, arguments
end

-- Runs a script with few keys and arguments, which are passed one by one.
function box.run_few(name, client, seconds, count, ...)
  if count == 0 then
    return run(name, client, seconds, {}, {...})
  end
  return run(name, client, seconds, split(count, {...}, select('#', ...)))
end

-- Runs a script with many keys and arguments, which are passed in a table. The memory limit is lifted.
function box.run_many(name, client, seconds, count, all)
  box.limit()
  return run(name, client, seconds, split(count, all, #all))
end

---- compiling

-- Compiles a source to byte code. Returns nil and an error if that fails. The memory limit is lifted.
function box.compile(source, place)
  box.limit()
  local f, problem = loadstring(box.as_text(source), place)
  if not f then
    return nil, problem
  end
  return dump(f)
end

-- Stores byte code of `compile` under a name.
function box.keep(name, code, place)
  compiled[name] = setfenv(loadstring(code, place), box.environment)
end

function box.forget(name)
  compiled[name] = nil
end

box.compiled, box.watched = compiled, watched
