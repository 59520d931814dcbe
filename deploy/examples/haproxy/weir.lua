-- Asks weir whether a request may pass; haproxy.cfg beside this file shows the use. HAProxy 2.6
-- or later, with Lua. Load it with lua-load-per-thread, since only one thread can use a connection.
--
-- http-request lua.weir QUERY asks /v1/decide?QUERY, with the fields that its header.NAME and bearer.NAME name,
-- and with Authorization if it has jwt.NAME or token. It removes aliases of those fields, such as X_Api_Key.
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
--secure timeout = 4 * timeout -- the relay asks up to three nodes

local first = 0 -- node to ask first: the one that answered last
local warned = 0 -- when a refusal of the key was last logged, in seconds

-- readBody reads the body of a response. It returns nil if the body is cut off.
local function readBody(socket, header)
	local chunked, parts = header["transfer-encoding"], {}
	repeat
		local size = tonumber(header["content-length"] or 0)
		if chunked then
			size = tonumber(socket:receive("*l") or "", 16)
		end
		local part = size == 0 and "" or size and socket:receive(size)
		if not part or #part < size or (chunked and not socket:receive("*l")) then
			return nil
		end
		parts[#parts + 1] = part
	until not chunked or size == 0
	return table.concat(parts)
end

-- exchange sends a request. It returns the status, the header fields in lower case and the body, or nil.
local function exchange(socket, request)
	socket:send(request)
	local status = tonumber(string.match(socket:receive("*l") or "", "^HTTP/1%.%d (%d%d%d)"))
	local header = {}
	while status do
		local line = socket:receive("*l")
		if not line then
			return nil -- the response was cut off
		elseif line == "" or line == "\r" then
			local body = readBody(socket, header)
			return body and status, header, body
		end
		local name, value = string.match(line, "^([^:]+): *([^\r]*)")
		if name then
			header[string.lower(name)] = value
		end
	end
end

-- now returns the time in seconds.
local function now()
	local time = core.now()
	return time.sec + time.usec / 1e6
end

-- get asks one node, and returns what exchange does. It uses an idle connection if there is one, and a new one if the
-- node has closed that. A socket is used since core.httpclient tries a node that is away again for seconds.
local function get(node, request)
	node.idle = node.idle or {}
	local began, last, keep = now(), table.remove(node.idle), true
	local socket, status, header, body
	-- A socket that was idle for its timeout still sends, but no longer receives. settimeout fails if it is closed.
	if last and began - last.used < 0.8 * timeout and pcall(last.socket.settimeout, last.socket, timeout) then
		socket = last.socket
		status, header, body = exchange(socket, request)
	end
	if not status and now() - began < 0.8 * timeout then -- a node that is slow is not asked again
		node.idle, socket = {}, core.tcp() -- the other idle connections are older
		socket:settimeout(timeout)
		if socket:connect(node.host, node.port) then
			status, header, body = exchange(socket, request)
		end
		-- HAProxy collects all garbage after a request that leaves a new socket open. With a large heap that is too slow.
		keep = collectgarbage("count") < 2048 -- KiB
	end
	if status and keep and header["connection"] ~= "close" then
		table.insert(node.idle, { socket = socket, used = began })
	elseif socket then
		socket:close()
	end
	return status, header, body
end

-- fieldOf returns the name of the client's field that a parameter of the query needs, in lower case, or nil.
local function fieldOf(parameter, argument)
	if string.find(parameter, "^header%.") then
		return string.lower(argument)
	elseif string.find(parameter, "^jwt%.") or parameter == "token" then
		return "authorization"
	end
end

-- removeAliases removes the fields whose names differ only in punctuation from one that the query needs.
-- PHP and Rack read X_Api_Key as X-Api-Key, so the service would get a key that was not counted.
local function removeAliases(txn, query, sent)
	local needed, hyphenated = {}, {}
	for parameter, argument in string.gmatch(query, "([^=&]+)=([^&]+)") do
		local name = fieldOf(parameter, argument)
		if name then
			needed[name], hyphenated[string.gsub(name, "%W", "-")] = true, true
		end
	end
	for name in pairs(sent) do
		if not needed[name] and hyphenated[string.gsub(name, "%W", "-")] then
			txn.http:req_del_header(name)
		end
	end
end

-- mayBePreflight reports whether a request has no cookie and no body, like a CORS preflight.
local function mayBePreflight(txn, sent)
	local length = sent["content-length"]
	local hasBody = sent["transfer-encoding"] or (length and length[0] ~= "0") or (txn.f:req_body_len() or 0) > 0
	return not (sent["cookie"] or sent["content-type"] or hasBody)
end

-- describe returns the lines of the fields that tell a node what the request is.
local function describe(txn, query, sent)
	local fields = {
		"X-Forwarded-Method: " .. txn.sf:method(),
		"X-Forwarded-Uri: " .. txn.sf:url(), -- the service gets the whole target, and may find another path in it than pathq
		"X-Forwarded-For: " .. txn.sf:src(),
		"Weir-Check-Id: " .. txn.sf:uuid(4), -- a repeated check counts once
	}
	local host = txn.sf:req_fhdr("host")
	if host ~= "" then -- HTTP/1.0 may have none
		fields[#fields + 1] = "X-Forwarded-Host: " .. host
	end
	-- With these fields, a node knows a CORS preflight, and lets a page of another origin read a refusal.
	local asked = query .. "&header.a=Origin" .. (mayBePreflight(txn, sent) and "&header.b=Access-Control-Request-Method" or "")
	for parameter, argument in string.gmatch(asked, "([^=&]+)=([^&]+)") do
		local name = fieldOf(parameter, argument)
		if name and sent[name] then
			for _, value in pairs(sent[name]) do -- all values: a node denies a field that is there twice
				fields[#fields + 1] = name .. ": " .. value
			end
			sent[name] = nil -- two parameters may need one field
		end
	end
	if key then
		fields[#fields + 1] = "Weir-Authorization: Bearer " .. key
	end
	return fields
end

-- deny answers the request with a node's denial.
local function deny(txn, status, header, body)
	if header["www-authenticate"] then -- the query has token=required, and the token is not valid
		status, body = 401, string.gsub(body, '"status":429', '"status":401')
	elseif header["weir-refusal"] then -- the request is ambiguous
		status, body = 400, string.gsub(body, '"status":429', '"status":400')
	end
	local reply = txn:reply({ status = status, body = body })
	for name, value in pairs(header) do
		if name ~= "content-length" and name ~= "connection" and name ~= "transfer-encoding" then
			reply:add_header(name, value)
		end
	end
	txn:done(reply)
end

core.register_action("weir", { "http-req" }, function(txn, query)
	txn:set_var("txn.weir", "none")
	local sent = txn.http:req_get_headers()
	local needs = string.gsub(query, "bearer%.[^=&]+=([^&]+)", function(names) -- one parameter for each field of a list
		return "header.key=" .. string.gsub(string.gsub(names, "%%2[Cc]", ","), ",", "&header.key=")
	end)
	removeAliases(txn, needs, sent)
	-- With deny, no denial has a status of 500 or more, which would count as no answer.
	local request = "GET /v1/decide?deny=429&header.weir.check_id=Weir-Check-Id&" .. query .. " HTTP/1.1\r\nHost: weir\r\n"
		.. table.concat(describe(txn, needs, sent), "\r\n") .. "\r\n\r\n"
	local start = first -- other requests change first while this one waits for a node
	for i = 0, #nodes - 1 do
		local n = (start + i) % #nodes
		local status, header, body = get(nodes[n + 1], request)
		if status == 401 or status == 403 then -- about HAProxy, not its client; every node would say so
			if now() - warned >= 60 then
				warned = now()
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
