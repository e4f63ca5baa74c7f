//! Lua scripts for steps that must be atomic in Redis: storing a value unless a newer one exists, and recording
//! changes.

use redis::Script;

/// Lua function that compares the headers (timeline, version, seq) of two cached values, up to byte `last`. Positive if
/// `a` is newer. The numbers are big-endian, so they can be compared byte by byte. That avoids Lua's `struct` library,
/// which Upstash doesn't document.
const COMPARE: &str = r"
local function compare(a, b, last)
  for i = 3, last do
    local difference = string.byte(a, i) - string.byte(b, i)
    if difference ~= 0 then return difference end
  end
  return 0
end
";

/// Stores values, except where Redis has a newer value. Returns how many were stored, or -1 if the node's bookmark (a
/// counter) is too low, which means that Redis has lost data.
///
/// - `KEYS`: the bookmark, then the keys of the values.
/// - `ARGV`: the bookmark's expected number, then a value and its TTL in seconds for each key.
///
/// Most keys are new, so trying `SET NX` first saves Redis about a tenth of its time.
const PUT: &str = r"
if (tonumber(redis.call('GET', KEYS[1]) or 0) or 0) < tonumber(ARGV[1]) then return -1 end
local stored = 0
for i = 2, #KEYS do
  local value, ttl = ARGV[2 * i - 2], ARGV[2 * i - 1]
  if redis.call('SET', KEYS[i], value, 'EX', ttl, 'NX') then
    stored = stored + 1
  else
    local there = redis.call('GET', KEYS[i])
    local newer = true
    if there and #there >= 22 and string.byte(there, 1) == string.byte(value, 1) then
      newer = compare(value, there, 22) >= 0
    end
    if newer then
      redis.call('SET', KEYS[i], value, 'EX', ttl)
      stored = stored + 1
    end
  end
end
return stored
";

/// Invalidates changed links: replaces each outdated value by a marker with the link's minimum version (`floor` in the
/// script). Then advances the node's bookmark (a counter). If the bookmark is too low, Redis has lost data: the script
/// leaves the bookmark unchanged and returns 0.
///
/// - `KEYS`: the bookmark, then the keys of the values.
/// - `ARGV`: the bookmark's expected and next number, the TTLs of bookmark and markers in seconds, then a marker for
///   each key.
const NOTE: &str = r"
for i = 2, #KEYS do
  local floor = ARGV[i + 3]
  local there = redis.call('GET', KEYS[i])
  local older = true
  if there and #there >= 22 and string.byte(there, 1) == string.byte(floor, 1) then
    local order = compare(floor, there, 14)
    older = order > 0 or (order == 0 and string.byte(there, 2) == 0)
  end
  if older then redis.call('SET', KEYS[i], floor, 'EX', ARGV[4]) end
end
if (tonumber(redis.call('GET', KEYS[1]) or 0) or 0) < tonumber(ARGV[1]) then return 0 end
redis.call('SET', KEYS[1], ARGV[2], 'EX', ARGV[3])
return 1
";

/// The scripts, with their digests.
#[derive(Debug)]
pub(super) struct Scripts {
    pub(super) put: Script,
    pub(super) note: Script,
}

impl Default for Scripts {
    fn default() -> Self {
        Self { put: Script::new(&[COMPARE, PUT].concat()), note: Script::new(&[COMPARE, NOTE].concat()) }
    }
}
