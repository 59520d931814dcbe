-- Asks weir whether a request may pass; haproxy.cfg beside this file shows the use. HAProxy 2.6
-- or later, with Lua.
--
-- http-request lua.weir QUERY asks /v1/decide?QUERY, with the fields that its header.NAME name.
-- It answers a denied request as the node did. For others it sets, in the transaction:
--   txn.weir        "allowed", or "none" if no node answered or HAProxy's key was refused
--   txn.weir_policy, txn.weir_limit   RateLimit-Policy and RateLimit, if a limit applies

-- The nodes' --http-addr. One is enough; others stand in for one that is away.
local nodes = {
	{ host = "127.0.0.1", port = 7072 },
	{ host = "127.0.0.1", port = 7172 },
	{ host = "127.0.0.1", port = 7272 },
}
local key -- HAProxy's own; nil for nodes without credentials
--secure nodes = { { host = "127.0.0.1", port = 7080 } } -- the relay of haproxy.cfg
--secure key = assert(os.getenv("WEIR_KEY"), "give HAProxy its key in WEIR_KEY"):match("%S+")
local timeout = 0.5 -- seconds for each step of a question

local first = 0 -- node to ask first: the one that answered last
local warned = 0 -- when a refusal of the key was last logged, in seconds

-- get asks one node. It returns the status, the header fields in lower case and the body, or nil.
-- A socket is used since core.httpclient tries a node that is away again for seconds.
local function get(node, target, fields)
	local socket = core.tcp()
	socket:settimeout(timeout)
	if not socket:connect(node.host, node.port) then
		return nil
	end
	socket:send("GET " .. target .. " HTTP/1.0\r\nHost: weir\r\n" .. table.concat(fields, "\r\n") .. "\r\n\r\n")
	local line = socket:receive("*l")
	local status = line and tonumber(string.match(line, "^HTTP/1%.%d (%d%d%d)"))
	local header = {}
	while status do
		line = socket:receive("*l")
		if not line then
			status = nil -- the answer was cut off
		elseif line == "" or line == "\r" then
			break
		else
			local name, value = string.match(line, "^([^:]+):%s*(.-)%s*$")
			if name then
				header[string.lower(name)] = value
			end
		end
	end
	local body = status and status ~= 200 and socket:receive("*a")
	socket:close()
	return status, header, body or ""
end

-- describe returns the lines of the fields that tell a node what the request is.
local function describe(txn, query)
	local fields = {
		"X-Forwarded-Method: " .. txn.sf:method(),
		"X-Forwarded-Uri: " .. (txn.f:pathq() or "/"),
		"X-Forwarded-For: " .. txn.sf:src(),
	}
	local host = txn.sf:req_fhdr("host")
	if host ~= "" then -- HTTP/1.0 may have none
		fields[#fields + 1] = "X-Forwarded-Host: " .. host
	end
	local sent = txn.http:req_get_headers()
	for name in string.gmatch("&" .. query, "&header%.[^=&]*=([^&]+)") do
		name = string.lower(name)
		for _, value in pairs(sent[name] or {}) do -- all values: a node denies a field that is there twice
			fields[#fields + 1] = name .. ": " .. value
		end
		sent[name] = nil -- two attributes may name one field
	end
	if key then
		fields[#fields + 1] = "Weir-Authorization: Bearer " .. key
	end
	return fields
end

-- deny answers the request with a node's denial.
local function deny(txn, status, header, body)
	local reply = txn:reply({ status = status, body = body })
	for name, value in pairs(header) do
		if name ~= "content-length" and name ~= "connection" then
			reply:add_header(name, value)
		end
	end
	txn:done(reply)
end

core.register_action("weir", { "http-req" }, function(txn, query)
	txn:set_var("txn.weir", "none")
	local fields = describe(txn, query)
	for i = 0, #nodes - 1 do
		local n = (first + i) % #nodes
		-- With deny, no denial has a status of 500 or more, which would count as no answer.
		local status, header, body = get(nodes[n + 1], "/v1/decide?deny=429&" .. query, fields)
		if status == 401 or status == 403 then -- about HAProxy, not its client; every node would say so
			if core.now().sec - warned >= 60 then
				warned = core.now().sec
				core.Warning("weir: requests are not decided: a node refuses HAProxy's key with " .. status)
			end
			return
		elseif status and status < 500 then
			first = n
			if status ~= 200 then
				return deny(txn, status, header, body)
			end
			txn:set_var("txn.weir", "allowed")
			if header["ratelimit"] then
				txn:set_var("txn.weir_policy", header["ratelimit-policy"])
				txn:set_var("txn.weir_limit", header["ratelimit"])
			end
			return
		end
	end
end, 1)
