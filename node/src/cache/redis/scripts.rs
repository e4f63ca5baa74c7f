//! Lua scripts for steps that must be atomic in Redis: storing a value unless a newer one exists, and recording
//! changes.

use redis::Script;

/// Stores values, except where a newer one exists. `KEYS`: the epoch's name, then the names of the values. `ARGV`: the
/// epoch that the writer trusts, then a value and its TTL in seconds for each name. Returns how many were stored, or -1
/// if Redis has another epoch. Most names are new, so trying `SET NX` first saves Redis about a tenth of its time.
const PUT: &str = r"
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return -1 end
local stored = 0
for i = 2, #KEYS do
  local value, ttl = ARGV[2 * i - 2], ARGV[2 * i - 1]
  if redis.call('SET', KEYS[i], value, 'EX', ttl, 'NX') then
    stored = stored + 1
  else
    local there = redis.call('GET', KEYS[i])
    local newer = true
    if there and #there >= 22 and string.byte(there, 1) == string.byte(value, 1) then
      local t0, v0, s0 = struct.unpack('>I4>i8>i8', there, 3)
      local t1, v1, s1 = struct.unpack('>I4>i8>i8', value, 3)
      if t0 ~= t1 then newer = t0 < t1 elseif v0 ~= v1 then newer = v0 < v1 else newer = s0 <= s1 end
    end
    if newer then
      redis.call('SET', KEYS[i], value, 'EX', ttl)
      stored = stored + 1
    end
  end
end
return stored
";

/// Replaces older values by floors. `KEYS`: the epoch's name, then the names of the values. `ARGV`: how many seconds to
/// keep a floor, then a floor for each name. Returns Redis's epoch, or nil if there is none.
const NOTE: &str = r"
for i = 2, #KEYS do
  local floor = ARGV[i]
  local there = redis.call('GET', KEYS[i])
  local older = true
  if there and #there >= 22 and string.byte(there, 1) == string.byte(floor, 1) then
    local t0, v0 = struct.unpack('>I4>i8', there, 3)
    local t1, v1 = struct.unpack('>I4>i8', floor, 3)
    if t0 ~= t1 then
      older = t0 < t1
    elseif v0 ~= v1 then
      older = v0 < v1
    else
      older = string.byte(there, 2) == 0
    end
  end
  if older then redis.call('SET', KEYS[i], floor, 'EX', ARGV[1]) end
end
return redis.call('GET', KEYS[1])
";

/// The scripts, with their digests.
#[derive(Debug)]
pub(super) struct Scripts {
    pub(super) put: Script,
    pub(super) note: Script,
}

impl Default for Scripts {
    fn default() -> Self {
        Self { put: Script::new(PUT), note: Script::new(NOTE) }
    }
}
