-- Has wrk send checks for random keys, and print how many succeeded. The argument is the number of keys.
local requests = {}

function init(args)
  for i = 1, tonumber(args[1]) do
    if wrk.path == '/v1/check' then
      wrk.headers['Content-Type'] = 'application/json'
      requests[i] = wrk.format('POST', nil, nil, '{"domain":"bench","attributes":{"key":"k' .. i .. '"}}')
    else
      wrk.headers['X-Key'] = 'k' .. i
      requests[i] = wrk.format('GET')
    end
  end
end

function request() return requests[math.random(#requests)] end

function done(summary) print(summary.errors.status == 0 and summary.requests or 0) end
