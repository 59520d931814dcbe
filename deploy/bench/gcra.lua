-- A rate limit as people write it for Redis (GCRA). ARGV has the microseconds between two hits, and the burst.
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local interval = tonumber(ARGV[1])
local full = math.max(tonumber(redis.call('GET', KEYS[1]) or 0), now) + interval
local room = interval * tonumber(ARGV[2]) - (full - now)
if room < 0 then return {0, 0, -room} end
redis.call('SET', KEYS[1], full, 'PX', math.ceil((full - now) / 1000))
return {1, math.floor(room / interval), 0}
