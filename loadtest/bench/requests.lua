-- The requests that wrk sends for `loadtest/bench/run`. REQUESTS selects them, and the other variables are their parameters.

local kind, files, key, round = os.getenv("REQUESTS"), os.getenv("FILES"), os.getenv("KEY"), os.getenv("ROUND")
local limit, first = tonumber(os.getenv("LIMIT")) or math.huge, tonumber(os.getenv("FIRST")) or 0
local count = 0

-- The first lines of a file. wrk calls `init` before it measures.
local function load_lines(name)
  function init()
    lines = {}
    for line in io.lines(files .. "/" .. name) do
      if #lines >= limit then break end
      lines[#lines + 1] = line
    end
  end
end

local function post(path, content_type, body)
  return "POST " .. path .. " HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Api-Key: " .. key .. "\r\nContent-Type: "
    .. content_type .. "\r\nContent-Length: " .. #body .. "\r\n\r\n" .. body
end

-- A request for a link to a new URL. ROUND differs in each run.
local function new_link()
  count = count + 1
  return '{"url":' .. lines[count % #lines + 1] .. "/-" .. round .. "-" .. count .. '"}'
end

local function follow(index, headers)
  return "GET /" .. lines[index] .. " HTTP/1.1\r\nHost: 127.0.0.1\r\n" .. (headers or "") .. "\r\n"
end

-- The headers of one of 65,000 visitors, who comes from one of 500 sites.
local function visitor()
  return string.format("User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:145.0) Gecko/20100101 Firefox/145.0\r\n"
    .. "Accept-Language: en\r\nReferer: https://site-%d.example/\r\nX-Forwarded-For: 198.18.%d.%d\r\n",
    math.random(500), math.random(255), math.random(255))
end

-- A number from 1 to n. Low ones are more frequent, about as in Zipf's law.
local function popular(n) return math.floor((n + 1) ^ math.random()) end

local browsers = {
  "(Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 Safari/537.36",
  "(Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 Mobile Safari/537.36",
  "(iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/26.0 Mobile/15E148 Safari/604.1",
  "(X11; Linux x86_64; rv:145.0) Gecko/20100101 Firefox/145.0",
}
local languages = { "en-US,en;q=0.9", "de-DE,de;q=0.9", "es", "fr", "pt-BR", "ja" }

-- Each kind defines `request`. Without it, wrk repeats one request, which costs it less.
if kind == "create" then
  load_lines("urls")
  function request() return post("/api/v1/links", "application/json", new_link()) end
elseif kind == "bulk" then
  load_lines("urls")
  function request()
    local rows = {}
    for row = 1, 1000 do rows[row] = new_link() end
    return post("/api/v1/links/bulk", "application/x-ndjson", table.concat(rows, "\n"))
  end
elseif kind == "follow" then
  load_lines("codes")
  function request() return follow(math.random(#lines)) end
elseif kind == "head" then
  -- Lookups without clicks.
  load_lines("codes")
  function request() return "HEAD" .. follow(math.random(#lines)):sub(4) end
elseif kind == "edit" then
  load_lines("codes")
  math.randomseed(tonumber(round))
  function request()
    local body = '{"url":"https://example.com/' .. math.random(1e9) .. '"}'
    return "PATCH" .. post("/api/v1/links/" .. lines[math.random(#lines)], "application/json", body):sub(5)
  end
elseif kind == "popular" then
  -- A few links get most of the clicks.
  load_lines("codes")
  function request() return follow(math.floor(#lines * math.random() ^ 3) + 1, visitor()) end
elseif kind == "visitors" then
  -- The traffic of the load tester's scenario `visitors`.
  load_lines("codes")
  math.randomseed(tonumber(round))
  function request()
    return follow(popular(#lines), string.format("User-Agent: Mozilla/5.0 %s\r\nAccept-Language: %s\r\n"
      .. "Referer: https://site-%d.example/\r\nX-Forwarded-For: 198.18.%d.%d\r\n",
      browsers[math.random(4)], languages[popular(6)], popular(200), math.random(255), math.random(255)))
  end
elseif kind == "in-order" then
  load_lines("codes")
  function request()
    count = count + 1
    return follow((first + count - 1) % #lines + 1)
  end
elseif kind == "id" then
  wrk.method, wrk.body = "POST", os.getenv("BODY") or '{"namespace":"bench"}'
  wrk.headers["Content-Type"], wrk.headers["X-Api-Key"] = "application/json", key
elseif kind == "next" then
  wrk.method, wrk.headers["X-Api-Key"] = "POST", key
end

-- With RATE, requests follow a timetable of so many a second. A connection waits for the next free place in it, to the
-- millisecond. Requests that are late go out at once.
local rate = tonumber(os.getenv("RATE"))
if rate then
  local ffi = require("ffi")
  ffi.cdef("typedef struct { long s, ns; } moment; int clock_gettime(int clock, moment *now);")
  local now, began, planned = ffi.new("moment"), nil, 0
  function delay()
    ffi.C.clock_gettime(1, now)
    local ms = tonumber(now.s) * 1e3 + tonumber(now.ns) / 1e6
    began, planned = began or ms, planned + 1
    return math.max(0, math.floor(began + planned * 1000 / rate - ms))
  end
end

function done(summary)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  io.write(string.format("RESULT %d %d %d\n", failed, summary.requests, summary.duration))
end
