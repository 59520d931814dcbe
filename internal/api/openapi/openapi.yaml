openapi: "3.1.0"
info:
  title: weir
  version: "1"
  description: The HTTP API of the clustered rate limiter weir. Any node answers for the whole cluster. Unknown fields in requests are errors. Later versions may add fields to responses.

servers: [{url: "http://127.0.0.1:7072", description: A node with the default address.}]

# The empty requirement stands for a node with auth off, and for a client certificate.
security: [{key: []}, {}]

paths:
  /v1/check:
    post:
      operationId: check
      tags: [checks]
      summary: Decide one request
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Check"}}}}
      responses:
        "200":
          description: "The verdict, whether the request is allowed or denied."
          content: {application/json: {schema: {$ref: "#/components/schemas/Verdict"}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/check/batch:
    post:
      operationId: checkBatch
      tags: [checks]
      summary: Decide several requests
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Batch"}}}}
      responses:
        "200":
          description: "The answers to a batch, in the order of its requests."
          content: {application/json: {schema: {$ref: "#/components/schemas/BatchResult"}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/settle:
    post:
      operationId: settle
      tags: [checks]
      summary: Set the final cost of a reserved request
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Settlement"}}}}
      responses:
        "200": {description: The cost is settled., content: {application/json: {schema: {$ref: "#/components/schemas/Settled"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/release:
    post:
      operationId: release
      tags: [checks]
      summary: Give permits of concurrency limits back
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Release"}}}}
      responses:
        "200": {description: The permits are free., content: {application/json: {schema: {$ref: "#/components/schemas/Released"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/renew:
    post:
      operationId: renew
      tags: [checks]
      summary: Let up to 64 permits last for another ttl
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Release"}}}}
      responses:
        "200": {description: Whether the permits are still held., content: {application/json: {schema: {$ref: "#/components/schemas/Renewed"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/pause:
    post:
      operationId: pause
      tags: [checks]
      summary: Hold back the requests of one key of a policy, or ask for how long they are held back
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Pause"}}}}
      responses:
        "200": {description: The state of the pause., content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/rules:
    get:
      operationId: getRules
      tags: [checks]
      summary: Get the policies that a client applies while no node responds
      parameters:
        - {name: domain, in: query, schema: {type: string}, description: It may be left out if the credential has one domain.}
        - {name: tag, in: query, schema: {type: integer, format: int64, minimum: 0}, description: The tag of the rules that the client has.}
      responses:
        "200": {description: The rules., content: {application/json: {schema: {$ref: "#/components/schemas/Rules"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/loss:
    post:
      operationId: reportLoss
      tags: [checks]
      summary: Mark a domain's rows in the ledger, because a client cannot report some metered requests
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ClientLoss"}}}}
      responses:
        "200": {description: An empty object., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/keys/inspect:
    post:
      operationId: inspectKey
      tags: [keys]
      summary: Show the buckets that a request would charge
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Key"}}}}
      responses:
        "200": {description: The buckets; none if no policy applies., content: {application/json: {schema: {$ref: "#/components/schemas/Inspection"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/keys/reset:
    post:
      operationId: resetKey
      tags: [keys]
      summary: Forget what a key has used
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Key"}}}}
      responses:
        "200": {description: The limits that were reset; none if no policy applies., content: {application/json: {schema: {$ref: "#/components/schemas/Reset"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/decide:
    description: "For proxies. The query may also have header.NAME=Header or Header:REGEXP, bearer.NAME=Header, basic.NAME=Header, jwt.NAME=claim and attr.NAME=value, which set the attribute NAME."
    parameters:
      - {name: domain, in: query, required: true, schema: {type: string}}
      - {name: hits, in: query, schema: {type: integer, format: int64, minimum: 0}, description: The cost of the request; 1 if absent.}
      - {name: deny, in: query, schema: {type: integer, format: int64, minimum: 400, maximum: 599}, description: The status of denials.}
      - {name: token, in: query, schema: {type: string, enum: [required]}, description: Refuses requests without a valid token of a user.}
      - {name: legacy, in: query, schema: {type: string, enum: ["1"]}, description: Adds the X-RateLimit headers.}
      - {name: X-Forwarded-For, in: header, schema: {type: string}, description: The source of the attribute client_ip.}
      - {name: X-Forwarded-Method, in: header, schema: {type: string}, description: The source of the attribute method.}
      - {name: X-Forwarded-Uri, in: header, schema: {type: string}, description: The source of the attribute path.}
      - {name: X-Forwarded-Host, in: header, schema: {type: string}, description: The source of the attribute host.}
    get:
      operationId: decide
      tags: [checks]
      summary: Decide the request that a proxy describes
      responses:
        "200": {$ref: "#/components/responses/Passed"}
        default: {$ref: "#/components/responses/Denied"}
    post:
      operationId: decideByPost
      tags: [checks]
      summary: Decide the request that a proxy describes
      responses:
        "200": {$ref: "#/components/responses/Passed"}
        default: {$ref: "#/components/responses/Denied"}

  /json:
    post:
      operationId: envoyShouldRateLimit
      tags: [checks]
      summary: Call Envoy's rate limit service (compatible with envoyproxy/ratelimit)
      requestBody:
        required: true
        description: An envoy.service.ratelimit.v3.RateLimitRequest in the JSON form of protobuf, of at most 256 KiB.
        content: {application/json: {schema: {type: object}}}
      responses:
        "200": {description: A RateLimitResponse that says OK., content: {application/json: {schema: {type: object}}}}
        "429": {description: A RateLimitResponse that says OVER_LIMIT., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/GetRateLimits:
    post:
      operationId: gubernatorGetRateLimits
      tags: [checks]
      summary: Decide requests with inline limits (compatible with Gubernator)
      requestBody:
        required: true
        description: A pb.gubernator.GetRateLimitsReq in the JSON form of protobuf, of at most 1,000 requests and 1 MiB.
        content: {application/json: {schema: {type: object}}}
      responses:
        "200": {description: "A GetRateLimitsResp, also if requests are over their limits.", content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/GatewayError"}

  /v1/HealthCheck:
    get:
      operationId: gubernatorHealthCheck
      tags: [node]
      summary: Report whether the node is ready (compatible with Gubernator)
      security: []
      responses:
        "200": {description: A HealthCheckResp., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/GatewayError"}

  /v1/LiveCheck:
    get:
      operationId: gubernatorLiveCheck
      tags: [node]
      summary: Report whether the process answers (compatible with Gubernator)
      security: []
      responses:
        "200": {description: An empty object., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/GatewayError"}

  /v1/report:
    post:
      operationId: reportSignal
      tags: [adaptive]
      summary: Report the latency and errors of a service
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Report"}}}}
      responses:
        "200": {description: The present factor of the signal., content: {application/json: {schema: {$ref: "#/components/schemas/ReportResult"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/stats:
    get:
      operationId: getStats
      tags: [watching]
      summary: Count checks in total, over time and by policy
      parameters:
        - {name: window, in: query, schema: {type: string}, description: "1m, 10m, 1h, 24h or 7d; empty for 10m."}
        - {name: domain, in: query, schema: {type: string}, description: Only checks of this domain.}
        - {name: policy, in: query, schema: {type: string}, description: Only checks that this policy of the domain applied to.}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 0}, description: "Maximum number of policies: up to 10000, 0 for 100."}
      responses:
        "200": {description: The answer for the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Stats"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/keys/top:
    get:
      operationId: getTopKeys
      tags: [watching]
      summary: List the busiest or the most denied keys
      parameters:
        - {name: by, in: query, schema: {type: string}, description: checks or denied; empty for checks.}
        - {name: window, in: query, schema: {type: string}, description: "1m, 10m, 1h or 24h; empty for 10m."}
        - {name: domain, in: query, schema: {type: string}, description: Only keys of this domain's policies.}
        - {name: policy, in: query, schema: {type: string}, description: Only keys of policies with this name.}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 0}, description: "Maximum number of keys: up to 1000, 0 for 20."}
      responses:
        "200": {description: The answer for the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/TopKeys"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/usage:
    get:
      operationId: getUsage
      tags: [watching]
      summary: Count checks by attribute, domain, policy or hour
      parameters:
        - {name: by, in: query, schema: {type: string}, description: "One of watch_attributes, or domain, policy or hour; empty for domain."}
        - {name: window, in: query, schema: {type: string}, description: "1m, 10m, 1h or 24h, and by domain, policy or hour also 7d; empty for 10m, and by hour for 24h."}
        - {name: domain, in: query, schema: {type: string}, description: Only checks of this domain.}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 0}, description: "Maximum number of rows: up to 1000, 0 for 20. By hour, 0 is for all."}
        - {name: format, in: query, schema: {type: string, enum: [json, csv]}, description: "With csv, the field Weir-Missing names members that did not answer, and Weir-Gap and Weir-Since say which other checks are missing."}
      responses:
        "200": {description: The answer for the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/UsageRows"}}, text/csv: {}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/ledger:
    get:
      operationId: getLedger
      tags: [watching]
      summary: Read what the keys of metered policies have used
      parameters:
        - {name: domain, in: query, schema: {type: string}, description: Domain of the policies. A credential with one domain may leave it out.}
        - {name: period, in: query, schema: {type: string}, description: "A month (2027-01), a day (2027-01-31), a range of either (2027-01..2027-03), or all; closed or current for each customer's billing period. Empty is all."}
        - {name: by, in: query, schema: {type: string}, description: "day, month, or total for the whole period; empty for the unit in which period is written, or month."}
        - {name: key, in: query, schema: {type: string}, description: "Only one customer: a value of a key or a label, such as acme or client=acme. A value that fits several customers is refused."}
        - {name: policy, in: query, schema: {type: string}, description: Only this policy.}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 0}, description: "Approximate maximum number of rows per page: up to 5000, 0 for 1000."}
        - {name: cursor, in: query, schema: {type: string}, description: The next_cursor of the page before.}
        - {name: as_billed, in: query, schema: {type: boolean}, description: "Totals as a bill has them, which /v1/billing adds up."}
        - {name: with_earlier, in: query, schema: {type: boolean}, description: "With as_billed and the period closed: also the earlier periods of the last two months."}
        - {name: format, in: query, schema: {type: string, enum: [json, csv]}, description: With csv the answer holds all pages.}
      responses:
        "200": {description: The answer for the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Ledger"}}, text/csv: {}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/billing:
    get:
      operationId: getBilling
      tags: [watching]
      summary: Export what each account has used in a period
      parameters:
        - {name: domain, in: query, schema: {type: string}, description: Domain of the policies. A credential with one domain may leave it out.}
        - {name: period, in: query, schema: {type: string}, description: "closed (the default) or current for each customer's billing period, or months or days as for the ledger."}
        - {name: since, in: query, schema: {type: string}, description: "In place of period: all periods that closed after a time, a date, or an age such as 7d."}
        - {name: key, in: query, schema: {type: string}, description: "Only one customer, as for the ledger."}
        - {name: policy, in: query, schema: {type: string}, description: Only this policy.}
        - {name: account, in: query, schema: {type: string}, description: The label that names accounts; empty if each client is one.}
        - {name: labels, in: query, schema: {type: string}, description: "The labels to show, separated by commas."}
        - {name: format, in: query, schema: {type: string, enum: [json, csv]}}
      responses:
        "200": {description: "All rows. CSV has the header Weir-Lossy if keys may be missing, and Weir-Next-Since with since.", content: {application/json: {schema: {$ref: "#/components/schemas/Billing"}}, text/csv: {}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/violations:
    get:
      operationId: listViolations
      tags: [watching]
      summary: List violations, the newest first
      parameters:
        - {name: domain, in: query, schema: {type: string}, description: Only those of this domain's policies.}
        - {name: policy, in: query, schema: {type: string}, description: Only those of policies with this name.}
        - {name: attribute, in: query, schema: {type: string}, description: "NAME:VALUE: only those whose key, attributes or client's record have this value."}
        - {name: customer, in: query, schema: {type: string}, description: "Only those of one customer: the name, a label's value, the id or its hash in the records of its clients."}
        - {name: since, in: query, schema: {type: string}, description: "Only those whose last denial is of this time or later. RFC 3339, or a duration before now, such as 10m."}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 0}, description: "Maximum number of violations per page: up to 1000, 0 for 100."}
        - {name: cursor, in: query, schema: {type: string}, description: The next_cursor of the page before.}
      responses:
        "200": {description: The answer for the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Violations"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/violations/stream:
    get:
      operationId: streamViolations
      tags: [watching]
      summary: Follow violations
      description: 'Server-sent events. The data of violation, update and end is a Violation, and that of dropped is {"dropped":N}.'
      parameters:
        - {name: domain, in: query, schema: {type: string}, description: Only those of this domain's policies.}
        - {name: policy, in: query, schema: {type: string}, description: Only those of policies with this name.}
        - {name: attribute, in: query, schema: {type: string}, description: "NAME:VALUE: only those whose key, attributes or client's record have this value."}
        - {name: customer, in: query, schema: {type: string}, description: "Only those of one customer: the name, a label's value, the id or its hash in the records of its clients."}
        - {name: last_event_id, in: query, schema: {type: string}, description: "The id of the last event that was read: the stream continues after it. If empty, the stream begins now."}
        - {name: Last-Event-ID, in: header, schema: {type: string}, description: Takes precedence over last_event_id.}
      responses:
        "200": {description: The answer for the cluster., content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/keys/forget:
    post:
      operationId: forget
      tags: [watching]
      summary: Erase one value of an attribute from usage and violations
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Forget"}}}}
      responses:
        "200": {description: What was erased., content: {application/json: {schema: {$ref: "#/components/schemas/Forgotten"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/cost:
    get:
      operationId: getCost
      tags: [watching]
      summary: Show CPU time, memory and cost by domain
      parameters:
        - {name: window, in: query, schema: {type: string}, description: "1m, 10m, 1h, 24h or 7d; empty for 1h."}
        - {name: domain, in: query, schema: {type: string}, description: Only this domain.}
      responses:
        "200": {description: The answer for the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Costs"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/alerts:
    get:
      operationId: listAlerts
      tags: [watching]
      summary: List every alert with its state
      responses:
        "200": {description: The alerts of the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Alerts"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/silences:
    post:
      operationId: putSilence
      tags: [watching]
      summary: Create, replace or end the silence of an alert
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PutSilence"}}}}
      responses:
        "200": {description: The changed silence., content: {application/json: {schema: {$ref: "#/components/schemas/Silenced"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/incidents:
    get:
      operationId: listIncidents
      tags: [watching]
      summary: List attacks, the open ones first
      parameters:
        - {name: domain, in: query, schema: {type: string}, description: Only this domain.}
        - {name: id, in: query, schema: {type: string}, description: Only the incident with this id.}
        - {name: kind, in: query, schema: {type: string}, description: Only incidents of this kind.}
        - {name: open, in: query, schema: {type: boolean}, description: Only open incidents.}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 0, maximum: 1000}, description: Maximum number of incidents; 0 for 100.}
      responses:
        "200": {description: The incidents of the cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Incidents"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/incidents/stream:
    get:
      operationId: streamIncidents
      tags: [watching]
      summary: Follow attacks
      description: Sends the open incidents, and then each one as it begins, changes and ends, in events named incident.
      parameters:
        - {name: domain, in: query, schema: {type: string}, description: Only this domain.}
      responses:
        "200": {description: The incidents of the cluster., content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/incidents/{id}:
    get:
      operationId: getIncident
      tags: [watching]
      summary: Read one incident
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, description: The id of the incident.}
      responses:
        "200": {description: The incident., content: {application/json: {schema: {$ref: "#/components/schemas/Incident"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/incidents/{id}/apply:
    post:
      operationId: applyResponse
      tags: [watching]
      summary: Apply the proposed response to an open incident
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, description: The id of the incident.}
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/IncidentAnswer"}}}}
      responses:
        "200": {description: The incident as it is now., content: {application/json: {schema: {$ref: "#/components/schemas/AnsweredIncident"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/incidents/{id}/undo:
    post:
      operationId: undoResponse
      tags: [watching]
      summary: End the response to an incident at once
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, description: The id of the incident.}
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/IncidentAnswer"}}}}
      responses:
        "200": {description: The incident as it is now., content: {application/json: {schema: {$ref: "#/components/schemas/AnsweredIncident"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/incidents/{id}/dismiss:
    post:
      operationId: dismissIncident
      tags: [watching]
      summary: Mark an incident as a false alarm, and raise no alarm for its subjects for a day
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, description: The id of the incident.}
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/IncidentAnswer"}}}}
      responses:
        "200": {description: The incident as it is now., content: {application/json: {schema: {$ref: "#/components/schemas/AnsweredIncident"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/audit:
    get:
      operationId: listAudit
      tags: [audit]
      summary: List the records of the audit log
      description: The oldest come first. A page that is not the last may have fewer records than the limit, or none.
      parameters:
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
        - {name: after_index, in: query, schema: {type: integer, format: int64, minimum: 0}, description: Only records with a higher index.}
        - {name: since, in: query, schema: {type: string, format: date-time}, description: Only records of this time or later.}
        - {name: actor, in: query, schema: {type: string}, description: Only records of this actor.}
        - {name: action, in: query, schema: {type: string}, description: "Only records of this action, or of all that begin with it and a dot."}
      responses:
        "200": {description: One page of the records that this node has., content: {application/json: {schema: {$ref: "#/components/schemas/AuditRecords"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/audit/head:
    get:
      operationId: getAuditHead
      tags: [audit]
      summary: Get the end of the audit chain
      responses:
        "200": {description: The end of the chain in the replicated state., content: {application/json: {schema: {$ref: "#/components/schemas/AuditHead"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/factors:
    get:
      operationId: listFactors
      tags: [adaptive]
      summary: List the factors of adaptive limits
      parameters: [{$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200": {description: The factors of adaptive limits on this node., content: {application/json: {schema: {$ref: "#/components/schemas/Factors"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/policies:
    get:
      operationId: listPolicies
      tags: [policies]
      summary: Get the documents of all domains
      description: The answer comes in pages only if limit or cursor is sent.
      parameters: [{$ref: "#/components/parameters/version"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: The documents of all domains.
          headers: {ETag: {schema: {type: string}, description: "A policy version in quotes, for If-Match."}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Policies"}}}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: applyPolicies
      tags: [policies]
      summary: Apply several documents as one change
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Change"}}}}
      responses:
        "200": {description: The effect of a change., content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/policies/{domain}":
    parameters: [{$ref: "#/components/parameters/domain"}]
    get:
      operationId: getPolicies
      tags: [policies]
      summary: Get the document of a domain
      parameters: [{$ref: "#/components/parameters/version"}]
      responses:
        "200":
          description: The document as it was written.
          headers: {ETag: {schema: {type: string}, description: "A policy version in quotes, for If-Match."}}
          content: {application/yaml: {schema: {type: string, format: binary}}} # generated clients would parse a string as JSON
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putPolicies
      tags: [policies]
      summary: Replace the document of a domain
      parameters:
        - {$ref: "#/components/parameters/dry_run"}
        - {$ref: "#/components/parameters/if_version"}
        - {$ref: "#/components/parameters/If-Match"}
        - {$ref: "#/components/parameters/usage"}
        - {$ref: "#/components/parameters/force"}
        - {$ref: "#/components/parameters/actor"}
        - {$ref: "#/components/parameters/change_reason"}
      requestBody: {required: true, content: {application/yaml: {schema: {type: string}}}}
      responses:
        "200":
          description: The effect of a change.
          headers: {ETag: {schema: {type: string}, description: "A policy version in quotes, for If-Match."}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deletePolicies
      tags: [policies]
      summary: Remove all policies of a domain
      parameters:
        - {$ref: "#/components/parameters/dry_run"}
        - {$ref: "#/components/parameters/if_version"}
        - {$ref: "#/components/parameters/If-Match"}
        - {$ref: "#/components/parameters/usage"}
        - {$ref: "#/components/parameters/force"}
        - {$ref: "#/components/parameters/actor"}
        - {$ref: "#/components/parameters/change_reason"}
      responses:
        "200": {description: The effect of a change., content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/policies/{domain}/history":
    parameters: [{$ref: "#/components/parameters/domain"}]
    get:
      operationId: getDomainHistory
      tags: [policies]
      summary: List the changes of a domain
      parameters: [{$ref: "#/components/parameters/policy"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200": {description: "A page of changes, the newest first.", content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/policies/{domain}/diff":
    parameters: [{$ref: "#/components/parameters/domain"}]
    get:
      operationId: diffPolicies
      tags: [policies]
      summary: Compare two versions of a domain
      parameters:
        - {name: from, in: query, required: true, schema: {type: integer, format: int64, minimum: 0}}
        - {name: to, in: query, schema: {type: integer, format: int64, minimum: 0}, description: "By default, the newest version."}
      responses:
        "200": {description: The changes of a domain between two versions., content: {application/json: {schema: {$ref: "#/components/schemas/Diff"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/policies/{domain}/rollback":
    parameters: [{$ref: "#/components/parameters/domain"}]
    post:
      operationId: rollback
      tags: [policies]
      summary: Bring an earlier document back
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Rollback"}}}}
      responses:
        "200": {description: The effect of a change., content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/history:
    get:
      operationId: getHistory
      tags: [policies]
      summary: List changes of all kinds
      parameters: [{$ref: "#/components/parameters/policy"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200": {description: "A page of changes, the newest first.", content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/explain:
    post:
      operationId: explain
      tags: [policies]
      summary: Explain a request without consuming anything
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Question"}}}}
      responses:
        "200":
          description: "Which policies apply to a request, and why."
          content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/clients:
    post:
      operationId: putClients
      tags: [records]
      summary: "Write many clients, one JSON object per line, all or none"
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}]
      requestBody: {required: true, content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/Client"}}}}
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/clients/{domain}":
    parameters: [{$ref: "#/components/parameters/domain"}]
    get:
      operationId: listClients
      tags: [records]
      summary: List the clients of a domain
      parameters:
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
        - {name: tier, in: query, schema: {type: string}}
        - {name: access, in: query, schema: {$ref: "#/components/schemas/Access"}}
      responses:
        "200":
          description: "A page of clients, in the order of their ids."
          content: {application/json: {schema: {$ref: "#/components/schemas/Clients"}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/clients/{domain}/{id}":
    parameters: [{$ref: "#/components/parameters/domain"}, {$ref: "#/components/parameters/id"}]
    get:
      operationId: getClient
      tags: [records]
      summary: Get a client
      responses:
        "200": {description: The record of a client., content: {application/json: {schema: {$ref: "#/components/schemas/Client"}}}}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClient
      tags: [records]
      summary: Create or replace a client
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}, {$ref: "#/components/parameters/recordIfMatch"}, {$ref: "#/components/parameters/If-None-Match"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Client"}}}}
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}
    patch:
      operationId: patchClient
      tags: [records]
      summary: Change some fields of a client, or create it
      description: "The body is a JSON merge patch of the record: objects are merged, and null removes a field. It may be repeated."
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}, {$ref: "#/components/parameters/recordIfMatch"}, {$ref: "#/components/parameters/If-None-Match"}]
      requestBody: {required: true, content: {application/json: {schema: {type: object}}}}
      responses:
        "200": {description: The policy version and what has changed., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClient
      tags: [records]
      summary: Remove a client
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}, {$ref: "#/components/parameters/recordIfMatch"}, {$ref: "#/components/parameters/If-None-Match"}]
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/lists/{domain}":
    parameters: [{$ref: "#/components/parameters/domain"}]
    get:
      operationId: listLists
      tags: [records]
      summary: List the lists of a domain
      parameters: [{$ref: "#/components/parameters/prefix"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: "A page of lists, in the order of their names."
          content: {application/json: {schema: {$ref: "#/components/schemas/Lists"}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/lists/{domain}/{name}":
    parameters: [{$ref: "#/components/parameters/domain"}, {$ref: "#/components/parameters/name"}]
    get:
      operationId: getList
      tags: [records]
      summary: Get a list
      responses:
        "200": {description: Values of an attribute., content: {application/json: {schema: {$ref: "#/components/schemas/List"}}}}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putList
      tags: [records]
      summary: Create or replace a list
      description: A body without entries is refused if the list has some. An empty array empties it.
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}, {$ref: "#/components/parameters/recordIfMatch"}, {$ref: "#/components/parameters/If-None-Match"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/List"}}}}
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteList
      tags: [records]
      summary: Remove a list
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}, {$ref: "#/components/parameters/recordIfMatch"}, {$ref: "#/components/parameters/If-None-Match"}]
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/lists/{domain}/{name}/entries":
    parameters: [{$ref: "#/components/parameters/domain"}, {$ref: "#/components/parameters/name"}]
    post:
      operationId: changeEntries
      tags: [records]
      summary: Add and remove entries of a list
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}, {$ref: "#/components/parameters/recordIfMatch"}, {$ref: "#/components/parameters/If-None-Match"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/EntriesChange"}}}}
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/rollouts:
    get:
      operationId: listRollouts
      tags: [rollouts]
      summary: List rollouts with their comparisons
      parameters: [{name: domain, in: query, schema: {type: string}, description: Only the rollout of this domain.}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200": {description: The newest rollout of each domain., content: {application/json: {schema: {$ref: "#/components/schemas/Rollouts"}}}}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: startRollout
      tags: [rollouts]
      summary: Start a rollout
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/RolloutStart"}}}}
      responses:
        "200": {description: The effect of a change., content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/rollouts/{domain}/step":
    parameters: [{$ref: "#/components/parameters/domain"}]
    post:
      operationId: stepRollout
      tags: [rollouts]
      summary: Advance a rollout to its next stage
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}]
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/Origin"}}}}
      responses:
        "200": {description: The rollout after the change., content: {application/json: {schema: {$ref: "#/components/schemas/Move"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/rollouts/{domain}/promote":
    parameters: [{$ref: "#/components/parameters/domain"}]
    post:
      operationId: promoteRollout
      tags: [rollouts]
      summary: Put the candidate in force for all keys
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}]
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/Origin"}}}}
      responses:
        "200": {description: The rollout after the change., content: {application/json: {schema: {$ref: "#/components/schemas/Move"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/rollouts/{domain}/abort":
    parameters: [{$ref: "#/components/parameters/domain"}]
    post:
      operationId: abortRollout
      tags: [rollouts]
      summary: End a rollout and keep the current document
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}]
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/Origin"}}}}
      responses:
        "200": {description: The rollout after the change., content: {application/json: {schema: {$ref: "#/components/schemas/Move"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/emergencies:
    get:
      operationId: listEmergencies
      tags: [emergencies]
      summary: List emergencies
      parameters: [{$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200": {description: The emergencies that have not ended., content: {application/json: {schema: {$ref: "#/components/schemas/Emergencies"}}}}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: startEmergency
      tags: [emergencies]
      summary: Start an emergency
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/EmergencyStart"}}}}
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/emergencies/{name}":
    parameters: [{$ref: "#/components/parameters/name"}]
    delete:
      operationId: endEmergency
      tags: [emergencies]
      summary: End an emergency early
      parameters: [{$ref: "#/components/parameters/actor"}, {$ref: "#/components/parameters/change_reason"}]
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Written"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/warm:
    post:
      operationId: warm
      tags: [cluster]
      summary: End the cold state of a domain or of all
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Warm"}}}}
      responses:
        "200": {description: The policy version that the change created., content: {application/json: {schema: {$ref: "#/components/schemas/Warmed"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/members:
    get:
      operationId: listMembers
      tags: [cluster]
      summary: List the nodes of the cluster
      responses:
        "200": {description: The cluster as this node sees it., content: {application/json: {schema: {$ref: "#/components/schemas/Members"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/regions:
    get:
      operationId: listRegions
      tags: [cluster]
      summary: List the other regions
      responses:
        "200": {description: Each region as seen by the member with the worst connection to it., content: {application/json: {schema: {$ref: "#/components/schemas/Regions"}}}}
        default: {$ref: "#/components/responses/Problem"}

  "/v1/members/{node}/drain":
    parameters: [{name: node, in: path, required: true, schema: {type: string}, description: The id of the node.}]
    post:
      operationId: drainMember
      tags: [cluster]
      summary: Move all partitions of a node to others
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/Drain"}}}}
      responses:
        "200": {description: The drain has begun or is undone., content: {application/json: {schema: {$ref: "#/components/schemas/Drained"}}}}
        default: {$ref: "#/components/responses/Problem"}

  /healthz:
    get:
      operationId: health
      security: []
      tags: [node]
      summary: Ask whether the process is alive
      responses:
        "200": {description: The process is alive., content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Problem"}

  /readyz:
    get:
      operationId: readiness
      security: []
      tags: [node]
      summary: Ask whether the node decides checks
      parameters:
        - name: settled
          in: query
          allowEmptyValue: true
          schema: {type: string}
          description: With any value, answer 503 after a start until partitions have settled, and then 200 while checks are answered.
        - name: rebalance
          in: query
          allowEmptyValue: true
          schema: {type: string}
          description: With any value, also answer 503 while the node is overloaded or has no lease. Clients ask this before they move to the node.
      responses:
        "200": {description: The node is ready., content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Problem"}
        "503": {description: The node is not ready; the text says why., content: {text/plain: {schema: {type: string}}}}

  /healthcheck:
    get:
      operationId: envoyHealth
      security: []
      tags: [node]
      summary: Ask whether the node decides checks, at the path of envoyproxy/ratelimit
      responses:
        "200": {description: The node is ready; the text is OK., content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Problem"}
        "503": {description: The node is not ready; the text says why., content: {text/plain: {schema: {type: string}}}}

  /metrics:
    get:
      operationId: metrics
      tags: [node]
      summary: Get the metrics
      responses:
        "200": {description: The metrics in the text format of Prometheus., content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Problem"}

  /v1/openapi.json:
    get:
      operationId: describe
      security: []
      tags: [node]
      summary: Get this description
      responses:
        "200": {description: The description., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Problem"}

components:
  securitySchemes:
    key:
      type: http
      scheme: bearer
      description: An API key or an OIDC token. A missing or bad one gets 401, and one without the role or the domain 403.
  parameters:
    domain: {name: domain, in: path, required: true, schema: {type: string}, description: "A domain, or * for the one that all domains see."}
    id: {name: id, in: path, required: true, schema: {type: string}, description: The id of the client.}
    name: {name: name, in: path, required: true, schema: {type: string}, description: The name of the list or emergency.}
    version: {name: version, in: query, schema: {type: integer, format: int64, minimum: 0}, description: An earlier policy version.}
    force: {name: force, in: query, schema: {type: boolean}, description: Make the change even if it moves counts to another limit or refills a quota or changes what is left of prepaid balances.}
    dry_run: {name: dry_run, in: query, schema: {type: boolean}, description: Only plan the change.}
    if_version:
      name: if_version
      in: query
      schema: {type: integer, format: int64, minimum: 0}
      description: Refuse the change if the domain has changed after this version.
    If-Match: {name: If-Match, in: header, schema: {type: string}, description: An ETag; it means the same as if_version.}
    recordIfMatch: {name: If-Match, in: header, schema: {type: string}, description: "The ETag of the record's GET. The answer is 412 if it has changed since."}
    If-None-Match: {name: If-None-Match, in: header, schema: {type: string, enum: ["*"]}, description: The answer is 412 if the record exists.}
    usage: {name: usage, in: query, schema: {$ref: "#/components/schemas/Usage"}}
    actor: {name: actor, in: query, schema: {type: string}, description: "Author of the change, for the history."}
    change_reason: {name: change_reason, in: query, schema: {type: string}, description: "Reason for the change, for the history."}
    limit: {name: limit, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 1000}, description: Size of the page; 100 if absent.}
    cursor: {name: cursor, in: query, schema: {type: string}, description: The next_cursor of the previous page.}
    policy: {name: policy, in: query, schema: {type: string}, description: Only changes of this policy.}
    prefix: {name: prefix, in: query, schema: {type: string}, description: Only records whose id or name begins with this text.}
  responses:
    GatewayError:
      description: An error with the code of gRPC, as Gubernator writes it. A refused credential is a problem document.
      content:
        application/json:
          schema: {type: object, properties: {code: {type: integer, format: int64}, message: {type: string}, details: {type: array, items: {}}}}
        application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}
    Problem:
      description: "400: invalid. 404: no such thing. 409: in conflict with another change. 413: too large. 503: ask again, or ask another node. 504: the deadline passed and the outcome is not known."
      headers: {Retry-After: {schema: {type: integer, format: int64, minimum: 0}, description: "Seconds to wait, if waiting helps."}}
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Passed:
      description: The request may pass.
      headers:
        RateLimit: {schema: {type: string}, description: The remaining quota.}
        RateLimit-Policy: {schema: {type: string}, description: The limits that apply.}
    Denied:
      description: "429, or the status that deny or the policy names: denied, with the body of the policy if it has one. 400: invalid. 503: not decided."
      headers:
        RateLimit: {schema: {type: string}, description: The remaining quota.}
        RateLimit-Policy: {schema: {type: string}, description: The limits that apply.}
        Retry-After: {schema: {type: integer, format: int64, minimum: 0}, description: "Seconds to wait, if waiting helps."}
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}, "*/*": {}}
  schemas:
    Algorithm: {type: string, enum: [token_bucket, leaky_bucket, fixed_window, sliding_window, sliding_log, concurrency]}
    Reason: {type: string, enum: [ok, limited, no_policy, blocked, exempt, unavailable]}
    Access: {type: string, enum: [none, allow, block]}
    Usage: {type: string, enum: [additive, proportional, as_is, reset], default: additive, description: How counts are carried over to changed limits.}
    ClientLimits:
      type: object
      additionalProperties: {type: object, additionalProperties: {type: object, additionalProperties: {anyOf: [{type: string}, {type: number}]}}}
      description: "Changed fields, by policy, limit and field."
    Check:
      description: "A request to decide. At most one of peek, report, refund and reserve is set, except that peek and reserve go together."
      examples: [{domain: demo, attributes: {user: ann, path: /login}}]
      type: object
      additionalProperties: false
      required: [domain]
      properties:
        domain: {type: string}
        attributes: {type: object, additionalProperties: {type: string}, description: "At most 32 names with their values. A node also takes numbers and booleans, and null as absent."}
        hits: {type: integer, format: int64, minimum: 0, maximum: 4294967295, description: The cost of the request; 1 if absent.}
        free: {type: boolean, description: "Make the hits 0. Fixed costs and those of attributes still count."}
        peek: {type: boolean, description: Consume nothing.}
        report: {type: boolean, description: Count the hits even if they exceed the limit.}
        refund: {type: boolean, description: Give the hits back.}
        reserve: {type: boolean, description: "Return a reservation for /v1/settle. With peek, it has taken nothing, and comes with a denial too."}
        idempotency_key: {type: string, maxLength: 255, description: A further report or refund with this key changes nothing.}
        reservation_id: {type: string, maxLength: 255, description: "A new name for each reservation. The same request with refund cancels it."}
        describe: {type: boolean, description: Return a description of the policies that applied.}
        age: {type: number, minimum: 0, maximum: 604800, description: "Report hits that happened so many seconds ago, or with refund give them back. It needs an idempotency_key."}
        requests: {type: integer, format: int64, minimum: 0, maximum: 4294967295, description: "For how many requests a report or refund stands; hits is their sum."}
        quiet: {type: boolean, description: "With age: send no notice for the shares of quotas that these hits reach."}
        imported: {type: boolean, description: "With an idempotency_key: report what one client has used in its period before weir counted."}
        max_wait: {type: number, minimum: 0, description: "Seconds that the caller would wait for a turn; more than 600 count as 600."}
        check_id: {type: string, pattern: "^[0-9a-fA-F]{16}$", description: "Random, and the same in all attempts of one check and in its late report, which then count once. With other hits or attributes, it is another check."}
        check_age: {type: number, minimum: 0, description: "With check_id, in a repeat: the seconds since the first attempt was sent."}
        limit: {$ref: "#/components/schemas/InlineLimit"}
    InlineLimit:
      description: A limit that applies in place of policies. It needs the setting inline_limits.
      type: object
      additionalProperties: false
      properties:
        name: {type: string}
        key: {type: string}
        algorithm: {$ref: "#/components/schemas/Algorithm"}
        count: {type: integer, format: int64, minimum: 0}
        period: {type: number, description: Seconds.}
        burst: {type: integer, format: int64, minimum: 0}
        anchor: {type: string, description: "With first_hit, a fixed window begins with the key's first hit."}
    Verdict:
      description: The answer to a check. The fields from policy to window are absent if no limit decided.
      examples: [{allowed: false, reason: limited, policy: login, limit_name: tries, algorithm: sliding_window, limit: 5, remaining: 0, reset: 58.2, retry_after: 57.9, wait: 0, window: 60, degraded: false, policy_version: 1, others: []}]
      type: object
      required: [allowed, reason, degraded, policy_version, others]
      properties: &verdictFields
        allowed: {type: boolean}
        reason: {$ref: "#/components/schemas/Reason"}
        policy: {type: string}
        limit_name: {type: string}
        algorithm: {$ref: "#/components/schemas/Algorithm"}
        limit: {type: integer, format: int64, minimum: 0, description: The most hits that are available at once.}
        remaining: {type: integer, format: int64, minimum: 0}
        reset: {type: number, description: Seconds until the whole limit is available again.}
        retry_after: {type: number, description: Seconds until the hits would be allowed; -1 if they never would.}
        wait: {type: number, description: "Seconds until the turn that was booked, or that in a leaky bucket."}
        window: {type: number, description: Seconds in which the whole limit is replenished.}
        degraded_reason: {type: string, enum: [unleased, replica, own_right, open, closed, memory, cold, region]}
        permit: {type: string, contentEncoding: base64, description: Identifies the permits that were taken from a concurrency limit.}
        degraded: {type: boolean, description: "The owner of the key did not decide in the normal way, or assumes a count that was lost."}
        policy_version: {type: integer, format: int64, minimum: 0}
        others: {type: array, items: {$ref: "#/components/schemas/LimitStatus"}}
        reservation: {type: string, contentEncoding: base64}
        estimated: {type: boolean, description: "The request was allowed without waiting for its owners, so remaining and reset may be off."}
        borrowed: {type: boolean, description: A cap had room for a request beyond its own limit.}
        repeated: {type: boolean, description: "A limit knew the idempotency_key or reservation_id, so the call had no effect on it."}
        metered: {type: boolean, description: The ledger shows the hits of the reservation as unsettled until it is settled.}
        path_readings: {type: boolean, description: The request was counted under each reading of its attribute weir.raw_path.}
        turn: {type: string, contentEncoding: base64, description: Settle it with 0 hits to give back a turn that is not used.}
        by: {type: string, description: "client, list:NAME or emergency:NAME, if one of them decided."}
        response: {$ref: "#/components/schemas/Denial"}
        description: {$ref: "#/components/schemas/Description"}
    Description:
      description: What a client needs in order to go on counting by itself.
      type: object
      required: [policies]
      properties:
        policies: {type: array, items: {$ref: "#/components/schemas/AppliedPolicy"}}
        rules: {type: integer, format: int64, minimum: 1, description: "The tag of the domain's rules. If the header Weir-Rules lists it, only what they lack is described."}
        client_attribute: {type: string, description: As in the rules.}
        tier: {type: string, description: "The tier that the client's record gives, if a policy matches tiers. It is empty if that tier has ended."}
    Rules:
      description: The policies of a domain, in the form that a client applies while no node responds.
      type: object
      required: [domain, tag]
      properties:
        domain: {type: string}
        tag: {type: integer, format: int64, minimum: 1, description: "A hash of the content, below 2^53."}
        unchanged: {type: boolean, description: "The request has this tag, so the other fields are left out."}
        policies: {type: array, items: {$ref: "#/components/schemas/AppliedPolicy"}}
        client_attribute: {type: string, description: "The attribute that names a client's record, if a policy matches tiers."}
        sources: {type: object, additionalProperties: {type: string}, description: For each derived attribute of a key the one that counts if it is not sent.}
        report_by: {type: array, items: {type: string}, description: Requests may share a late report only if these attributes are equal.}
        omitted: {type: integer, format: int64, minimum: 0, description: The number of policies beyond the bounds of rules.}
    ClientLoss:
      description: When a client admitted metered requests that it will not report.
      type: object
      properties:
        domain: {type: string}
        first_age: {type: number, minimum: 0, description: Seconds since the first of them.}
        last_age: {type: number, minimum: 0, description: Seconds since the last of them.}
    AppliedPolicy:
      description: "A policy of rules or of a verdict, or the record or list that decided. Only rules have the fields from response on."
      type: object
      required: [name]
      properties:
        name: {type: string}
        group: {type: string, description: DOMAIN/GROUP.}
        rank: {type: integer, format: int64, minimum: 0, description: "Of the policies of a group that match, the lowest rank applies."}
        key: {type: array, items: {type: string}, description: The attributes of the key.}
        normalized: {type: boolean, description: Different values of the key may share a count.}
        match: {type: object, additionalProperties: {type: string}, description: Regular expressions for the whole values of attributes.}
        partial: {type: boolean, description: The policy has further conditions that only nodes can evaluate.}
        depends_on: {type: array, items: {type: string}, description: The attributes that those conditions read.}
        access: {type: string, enum: [allow, block]}
        limits: {type: array, items: {$ref: "#/components/schemas/AppliedLimit"}}
        steps: {type: object, additionalProperties: {type: string}, description: The steps that normalise attributes of the key.}
        routes:
          type: array
          items: {$ref: "#/components/schemas/AppliedRoute"}
          description: A request must also match one of them. The first that it matches gives the policy its rank.
        exact: {type: boolean, description: A client that evaluates routes ignores partial.}
        fail_mode: {type: string, enum: [open, closed], description: "While no node responds, a client admits or denies. Without it, the client counts."}
        response:
          type: object
          description: The HTTP response to its denials.
          properties:
            status: {type: integer, description: It is absent for 429.}
            content_type: {type: string}
            body: {type: string}
            headers: {type: object, additionalProperties: {type: string}}
        assume: {type: boolean, description: A partial policy applies to a caller of whom no verdict has shown whether it does.}
        assume_if: {type: object, additionalProperties: {type: boolean}, description: The attributes that such a request must have or lack.}
        preference: {type: integer, format: int64, minimum: 0, description: A caller whose tier is not known gets the highest of a group.}
        from: {type: integer, format: int64, description: The policy applies from this Unix time on.}
        until: {type: integer, format: int64, description: The policy applies only before this Unix time.}
        shadow: {type: boolean, description: The policy denies nothing.}
        templates: {type: object, additionalProperties: {type: string}, description: For attributes of the key a regular expression with one group for each template.}
    AppliedRoute:
      description: The routes of a described policy that share a method and a rank.
      type: object
      required: [path]
      properties:
        method: {type: string, description: It is absent for every method.}
        path: {type: string, description: A regular expression for the whole path.}
        rank: {type: integer, format: int64, minimum: 0, description: It replaces the rank of the policy.}
    AppliedLimit:
      description: "A limit of a described policy, with the numbers of a client without overrides or grants."
      type: object
      required: [place, limit, window]
      properties:
        place: {type: integer, format: int64, minimum: 0, description: "0 is the deciding limit, and 1 the first of others."}
        limit: {type: integer, format: int64, minimum: 0}
        window: {type: number}
        prepaid: {type: boolean}
        metered: {type: boolean}
        fixed_cost: {type: integer, format: int64, minimum: 0}
        weights: {type: object, additionalProperties: {type: number}, description: The price of each attribute of the cost.}
        name: {type: string, description: Only in rules.}
        algorithm: {type: string, description: Only in rules.}
        ttl: {type: number, description: "Only in rules: the seconds for which a permit lasts."}
    LimitStatus:
      description: The answer of a limit other than the deciding one.
      type: object
      required: [allowed, policy, limit_name, algorithm, limit, remaining, reset, retry_after, wait, window, mode]
      properties:
        allowed: {type: boolean}
        policy: {type: string}
        limit_name: {type: string}
        algorithm: {$ref: "#/components/schemas/Algorithm"}
        limit: {type: integer, format: int64, minimum: 0, description: The most hits that are available at once.}
        remaining: {type: integer, format: int64, minimum: 0}
        reset: {type: number, description: Seconds until the whole limit is available again.}
        retry_after: {type: number, description: Seconds until the hits would be allowed; -1 if they never would.}
        wait: {type: number, description: Seconds until the turn of the request in a leaky bucket.}
        window: {type: number, description: Seconds in which the whole limit is replenished.}
        degraded_reason: {type: string, enum: [unleased, replica, own_right, open, closed, memory, cold, region]}
        permit: {type: string, contentEncoding: base64, description: Identifies the permits that were taken from a concurrency limit.}
        degraded: {type: boolean}
        mode: {type: string, enum: [enforce, shadow]}
    Denial:
      description: The HTTP response that the policy wants for a denied request.
      type: object
      required: [status]
      properties:
        status: {type: integer, format: int64, minimum: 400, maximum: 599}
        content_type: {type: string}
        body: {type: string}
        headers: {type: object, additionalProperties: {type: string}}
    Batch:
      description: "Up to 10,000 checks."
      examples: [{requests: [{domain: demo, attributes: {user: ann}}, {domain: demo, attributes: {user: bob}, hits: 3}]}]
      type: object
      additionalProperties: false
      required: [requests]
      properties:
        requests: {type: array, items: {$ref: "#/components/schemas/Check"}}
        together: {type: boolean, description: Take the hits of all requests or of none.}
    BatchResult:
      description: "The answers to a batch, in the order of its requests."
      type: object
      required: [responses]
      properties:
        responses:
          type: array
          items: {$ref: "#/components/schemas/BatchItem"}
    BatchItem: # one schema, because generated clients read an error as the first of two alternatives
      description: The fields of a verdict, or only error if the request could not be decided.
      type: object
      if: {not: {required: [error]}}
      then: {required: [allowed, reason, degraded, policy_version, others]}
      properties:
        <<: *verdictFields
        error: {$ref: "#/components/schemas/ItemError"}
    ItemError:
      description: Why a request could not be decided.
      type: object
      required: [code, message]
      properties:
        code: {type: integer, format: int64, minimum: 0, description: A status code of gRPC.}
        message: {type: string}
        field: {type: string}
        reason: {type: string, description: "A stable word for programs: overloaded or upgrade_pending."}
    Settlement:
      description: The final cost of a reserved request.
      examples: [{reservation: AQIDBA==, hits: 400}]
      type: object
      additionalProperties: false
      required: [reservation]
      anyOf: [{required: [hits]}, {required: [costs]}]
      properties:
        reservation: {type: string, contentEncoding: base64}
        hits: {type: number, minimum: 0, maximum: 4294967295, description: "The final cost. If costs is set too, this applies only to the limits that count hits."}
        costs:
          description: "The values of cost attributes; * stands for all others. A cost that is not named stays as it was reserved. The name = alone, with 0, keeps all costs."
          type: object
          maxProperties: 32
          additionalProperties: {type: number, minimum: 0, maximum: 4294967295}
        revision: {type: integer, format: int64, minimum: 0, maximum: 4294967295, description: "The number of a correction, from 1 on. Each has its effect once."}
        previous:
          description: The hits and costs of the settlement that a correction replaces.
          type: object
          additionalProperties: false
          properties:
            hits: {type: number}
            costs: {type: object, additionalProperties: {type: number}}
        repeat: {type: boolean, description: "Has no effect. Any settlement may be sent again, and counts once."}
    Settled:
      description: What is left after a settlement.
      examples: [{limits: [{policy: plan, limit_name: budget, limit: 1000, remaining: 600, reset: 86400, degraded: false}]}]
      type: object
      required: [limits]
      properties:
        limits: {type: array, items: {$ref: "#/components/schemas/SettledLimit"}}
    SettledLimit:
      description: One limit after a settlement. An inline limit has no names.
      type: object
      required: [policy, limit_name, limit, remaining, reset, degraded]
      properties:
        policy: {type: string}
        limit_name: {type: string}
        limit: {type: integer, format: int64, minimum: 0}
        remaining: {type: integer, format: int64, minimum: 0}
        reset: {type: number, description: Seconds until remaining equals limit.}
        degraded: {type: boolean, description: remaining is an estimate.}
    Release:
      examples: [{permits: [AQIDBA==]}]
      type: object
      additionalProperties: false
      required: [permits]
      properties:
        permits: {type: array, maxItems: 10000, items: {type: string, contentEncoding: base64}}
    Released:
      type: object
      required: [released]
      properties:
        released: {type: integer, format: int64, minimum: 0, description: "Permits that were held; the others had expired, were released before, or will be freed when their owner responds."}
    Renewed:
      type: object
      required: [ttl]
      properties:
        ttl: {type: number, minimum: 0, description: Seconds until the first permit expires; 0 if one has expired or was released.}
    Pause:
      type: object
      additionalProperties: false
      required: [domain]
      properties:
        domain: {type: string}
        attributes: {type: object, maxProperties: 32, additionalProperties: {type: string}}
        policy: {type: string, description: "The policy whose key pauses. Without seconds it may be left out, for those that apply."}
        seconds: {type: number, minimum: 0, maximum: 3600, description: A pause that ends later stays as it is. 0 only asks.}
    Paused:
      type: object
      required: [paused]
      properties:
        paused: {type: number, minimum: 0, description: Seconds for which the key is paused or blocked from now on.}
    Key:
      description: Names the buckets that a request would charge.
      examples: [{domain: demo, attributes: {user: ann}, policy: login}]
      type: object
      additionalProperties: false
      required: [domain]
      properties:
        domain: {type: string}
        attributes: {type: object, maxProperties: 32, additionalProperties: {type: string}}
        policy: {type: string, description: "Use this policy, whether or not it matches."}
        force: {type: boolean, description: "Only in a reset, with policy: reset its prepaid balances too."}
    Inspection:
      type: object
      required: [buckets, policy_version]
      properties:
        buckets: {type: array, items: {$ref: "#/components/schemas/Bucket"}}
        policy_version: {type: integer, format: int64, minimum: 0}
    Bucket:
      description: The state of one limit for a key and the node that counts it.
      type: object
      required: [allowed, policy, limit_name, algorithm, limit, remaining, reset, retry_after, wait, window, mode, partition, owner]
      properties:
        allowed: {type: boolean}
        policy: {type: string}
        limit_name: {type: string}
        algorithm: {$ref: "#/components/schemas/Algorithm"}
        limit: {type: integer, format: int64, minimum: 0, description: The most hits that are available at once.}
        remaining: {type: integer, format: int64, minimum: 0}
        reset: {type: number, description: Seconds until the whole limit is available again.}
        retry_after: {type: number, description: Seconds until the hits would be allowed; -1 if they never would.}
        wait: {type: number, description: Seconds until the turn of the request in a leaky bucket.}
        window: {type: number, description: Seconds in which the whole limit is replenished.}
        degraded_reason: {type: string, enum: [unleased, replica, own_right, open, closed, memory, cold, region]}
        degraded: {type: boolean}
        mode: {type: string, enum: [enforce, shadow]}
        partition: {type: integer, format: int64, minimum: 0}
        owner: {type: string}
        debt: {type: integer, format: int64, description: "The hits that the key has used beyond the limit. Absent if there are none, or if the response is degraded."}
    Reset:
      type: object
      required: [limits]
      properties:
        limits: {type: array, items: {$ref: "#/components/schemas/LimitName"}}
        unreached_regions: {type: array, items: {type: string}, description: The regions that did not confirm the reset of a global policy. Repeat it when they are back.}
    LimitName:
      type: object
      required: [policy, limit_name]
      properties:
        policy: {type: string}
        limit_name: {type: string}
    Regions:
      type: object
      required: [region, regions, missing]
      properties:
        region: {type: string, description: The name of this region; empty if it has none.}
        missing: {type: array, items: {type: string}, description: The members that did not answer.}
        regions:
          type: array
          items:
            type: object
            required: [name, in_sync]
            properties:
              name: {type: string}
              addresses: {type: array, items: {type: string}}
              in_sync: {type: boolean}
              lag: {description: "Seconds, like 0.150s, if they are known."}
              round_trip: {description: Like lag.}
              problem: {type: string}
              compared: {type: boolean, description: Whether the next two fields are known.}
              differing_domains: {type: array, items: {type: string}}
              unjoined_regions: {type: array, items: {type: string}}
    Members:
      type: object
      required: [cluster_id, leader, members, node_id, policy_hash, policy_version, table_epoch]
      properties:
        cluster_id: {type: string}
        leader: {type: string, description: Empty if there is none.}
        members: {type: array, items: {$ref: "#/components/schemas/Member"}}
        node_id: {type: string, description: The node that answers.}
        policy_hash: {type: string}
        policy_version: {type: integer, format: int64, minimum: 0}
        table_epoch: {type: integer, format: int64, minimum: 0}
        others: {type: array, items: {$ref: "#/components/schemas/Member"}, description: "Voters and live nodes that the table does not list."}
        quorum_warning: {type: string, description: "Why there is no leader, or that one more failure would lose the quorum."}
    Member:
      type: object
      required: [node_id, boot, state, grpc_addr, http_addr, peer_addr, owned, replicated, raft_suffrage, leader]
      properties:
        node_id: {type: string}
        boot: {type: integer, format: int64, minimum: 0}
        state: {type: string}
        grpc_addr: {type: string}
        http_addr: {type: string}
        peer_addr: {type: string}
        zone: {type: string}
        owned: {type: integer, format: int64, minimum: 0, description: Partitions that it owns.}
        replicated: {type: integer, format: int64, minimum: 0, description: Partitions whose replica it is.}
        raft_suffrage: {type: string, enum: [voter, non-voter, none]}
        leader: {type: boolean}
        version: {type: string}
        cold: {type: integer, format: int64, minimum: 0, description: Partitions in which it assumes usage because counts were lost.}
        quarantined: {type: array, items: {type: string}, description: Documents that it cannot put in force.}
        snapshot_lag_seconds: {type: integer, format: int64, minimum: 0}
        clock_skew_seconds: {type: number}
        absence: {type: string, enum: [unreachable, joining], description: Absent if the process that the table names answers.}
    Warm:
      type: object
      additionalProperties: false
      properties:
        domain: {type: string, description: Leave it out if all is set.}
        all: {type: boolean, description: All domains.}
        actor: {type: string}
        change_reason: {type: string}
    Warmed:
      type: object
      required: [policy_version, warnings]
      properties:
        policy_version: {type: integer, format: int64, minimum: 0}
        warnings: {type: array, items: {type: string}}
    Drain:
      type: object
      additionalProperties: false
      properties:
        undo: {type: boolean, description: Give the node partitions again.}
    Drained:
      type: object
      required: [node_id, undo, epoch]
      properties:
        node_id: {type: string}
        undo: {type: boolean}
        epoch: {type: integer, format: int64, minimum: 0, description: The epoch of the table that has the change.}
    Report:
      description: The latency and errors of a service since its previous report.
      type: object
      additionalProperties: false
      required: [domain, signal]
      properties:
        domain: {type: string}
        signal: {type: string}
        count: {type: integer, format: int64, minimum: 0, maximum: 4294967295, description: Requests that ended.}
        errors: {type: integer, format: int64, minimum: 0, maximum: 4294967295, description: Those of them that failed.}
        latency_sum: {type: number, description: "Their durations added up, in seconds."}
        in_flight: {type: integer, format: int64, minimum: 0, maximum: 4294967295, description: Requests that have not ended.}
    ReportResult:
      description: The present factor of the signal.
      type: object
      required: [factor]
      properties:
        factor: {type: number}
    Stats:
      description: Counts of checks in a window.
      type: object
      required: [nodes, missing, window, step, totals, series, policies]
      properties:
        nodes: {type: array, items: {type: string}, description: The members that answered.}
        missing: {type: array, items: {type: string}, description: The members that did not; their checks are missing.}
        window: {type: string, description: The window that was used.}
        step: {type: integer, format: int64, minimum: 0, description: The seconds that a point of the series covers.}
        totals: {$ref: "#/components/schemas/CheckCounts"}
        series: {type: array, items: {$ref: "#/components/schemas/CheckCounts"}, description: "A point for each step, the oldest first. The last one is still growing."}
        policies: {type: array, items: {$ref: "#/components/schemas/PolicyCounts"}, description: "The policies that applied to checks: the most denying first, then the busiest."}
        accuracy: {$ref: "#/components/schemas/Accuracy"}
        gaps: {type: array, items: {$ref: "#/components/schemas/StatsGap"}, description: The checks within the window that are missing because a node has crashed or left.}
        since: {type: string, format: date-time, description: "Set if a member without a data directory has started within the window. It has forgotten earlier checks."}
    StatsGap:
      description: A span of time of which a node has lost its counts of checks.
      type: object
      required: [node_id, to]
      properties:
        node_id: {type: string}
        from: {type: string, format: date-time, description: "When the node last saved its counts before it crashed. Absent if all its earlier counts are missing, because it has left the cluster or has lost its data directory."}
        to: {type: string, format: date-time, description: "When it started again, or left."}
    Accuracy:
      description: "The accuracy of the checks of a few sampled keys, over all domains. Only callers with the scope * get it."
      type: object
      required: [judged, over, under, left_out]
      properties:
        judged: {type: integer, format: int64, minimum: 0, description: "Checks that were evaluated, the wrong ones included."}
        over: {type: integer, format: int64, minimum: 0, description: Checks that were allowed although they exceeded the limit.}
        under: {type: integer, format: int64, minimum: 0, description: Checks that were denied although they were within the limit.}
        left_out: {type: integer, format: int64, minimum: 0, description: Checks that could not be evaluated.}
        degraded: {type: integer, format: int64, minimum: 0, description: "The degraded checks of all keys, sampled or not. None of them is evaluated."}
    CheckCounts:
      description: "The checks of a span of time. Checks are allowed, denied or errors."
      type: object
      required: [time, checks, allowed, denied, errors, degraded, shadow_denied, p50, p99]
      properties:
        time: {type: string, format: date-time, description: When the span begins.}
        checks: {type: integer, format: int64, minimum: 0, description: All checks.}
        allowed: {type: integer, format: int64, minimum: 0, description: Checks that were allowed.}
        denied: {type: integer, format: int64, minimum: 0, description: Checks that were denied.}
        errors: {type: integer, format: int64, minimum: 0, description: Checks that were not decided.}
        degraded: {type: integer, format: int64, minimum: 0, description: Checks that the owner did not decide in the normal way.}
        shadow_denied: {type: integer, format: int64, minimum: 0, description: Checks that a shadow policy would have denied.}
        p50: {type: number, description: "The median time of a call in seconds, over all domains; 0 without calls."}
        p99: {type: number, description: Its 99th percentile.}
    PolicyCounts:
      description: The checks that one policy applied to.
      type: object
      required: [domain, policy, checks, denied, shadow_denied]
      properties:
        domain: {type: string, description: The domain of the policy.}
        policy: {type: string, description: Its name.}
        checks: {type: integer, format: int64, minimum: 0, description: Checks that it applied to.}
        denied: {type: integer, format: int64, minimum: 0, description: Checks that it denied.}
        shadow_denied: {type: integer, format: int64, minimum: 0, description: "Checks that it would have denied in shadow mode."}
    TopKeys:
      description: "The top keys, the highest first."
      type: object
      required: [nodes, missing, looked_at, keys]
      properties:
        nodes: {type: array, items: {type: string}, description: The members that answered.}
        missing: {type: array, items: {type: string}, description: The members that did not; their checks are missing.}
        looked_at: {type: number, description: "The share of checks that was looked at. Below 1, counts are scaled up from a sample."}
        keys: {type: array, items: {$ref: "#/components/schemas/TopKey"}, description: The keys.}
        since: {type: string, format: date-time, description: Set if a member has started within the window. It has forgotten the keys and values of earlier checks.}
        gaps: {type: array, items: {$ref: "#/components/schemas/StatsGap"}, description: The checks within the window that are missing because a node has crashed or left.}
    TopKey:
      description: One key of one policy.
      type: object
      required: [domain, policy, key, checks, denied, error, mode, customer]
      properties:
        domain: {type: string, description: The domain of the policy.}
        policy: {type: string, description: Its name.}
        key: {type: object, additionalProperties: {type: string}, description: The attributes of the key. Secret values are hashes.}
        checks: {type: integer, format: int64, minimum: 0, description: Its checks.}
        denied: {type: integer, format: int64, minimum: 0, description: "Those that the policy denied, or would have denied in shadow mode."}
        error: {type: integer, format: int64, minimum: 0, description: How far the count that was asked for may be off.}
        mode: {type: string, description: enforce or shadow.}
        customer: {type: string, description: "The label name, or else account, in the record of the key's client."}
    Ledger:
      description: One page of metered usage.
      type: object
      required: [rows, next_cursor, lossy]
      properties:
        rows: {type: array, items: {$ref: "#/components/schemas/LedgerRow"}}
        next_cursor: {type: string, description: Empty on the last page. Other pages may have no rows.}
        lossy: {type: boolean, description: "Counts may have been lost, so keys may be missing altogether."}
        lossy_periods: {$ref: "#/components/schemas/PeriodRange"}
        closed_until: {type: string, description: "For the period closed:TIME..: the time up to which the answer has the periods that closed."}
        losses: {type: array, items: {$ref: "#/components/schemas/Loss"}, description: When and why keys may be missing.}
    PeriodRange:
      description: The periods in which keys may be missing.
      type: [object, "null"]
      properties: {first: {type: string}, last: {type: string}}
    Loss:
      description: A span of time of which the ledger may lack hits, settlements or refunds.
      type: object
      required: [cause, from, to, seconds]
      properties:
        cause: {type: string, description: "failover, restore, crash, recovery, removal, memory, no-copy or unknown. Outside rows also unnamed, pending, expired and regional."}
        from: {type: string, description: "When it began at the earliest, in RFC 3339; empty if that is not known."}
        to: {type: string, description: When it ended at the latest; empty if a node of an earlier release does not tell.}
        seconds: {type: integer, format: int64, minimum: 0, description: Its length; 0 if from is empty.}
        periods: {$ref: "#/components/schemas/PeriodRange"}
        accepted: {type: boolean, description: An operator has accepted it. Rows leave it out.}
    Billing:
      description: What accounts have used.
      type: object
      required: [rows, lossy]
      properties:
        rows:
          type: array
          items:
            description: What the keys of one account have used of one limit, from the first day of a period to its last.
            type: object
            required: [account, policy, limit_name, from, to, used, unit, denied, unsettled, marks, labels]
            properties:
              account: {type: string}
              policy: {type: string}
              limit_name: {type: string}
              from: {type: string}
              to: {type: string}
              used: {type: integer, format: int64}
              unit: {type: string}
              denied: {type: integer, format: int64, minimum: 0}
              unsettled: {type: integer, format: int64}
              marks: {type: array, items: {type: string}, description: The row is exact if this is empty and unsettled is 0.}
              losses: {type: array, items: {$ref: "#/components/schemas/Loss"}, description: The losses for which the row is marked lost.}
              labels: {type: object, additionalProperties: {type: string}}
              row_id: {type: string, description: "Identifies the row in every export. Empty while the period is open, and once its key was forgotten."}
              closed_at: {type: string, description: When the row became final. Empty while the period is open.}
              adjusted: {type: integer, format: int64, description: The part of used that corrects earlier periods.}
              tiers: {type: array, items: {$ref: "#/components/schemas/TierDays"}}
        next_since: {type: string, description: "With since: that of the next export."}
        lossy: {type: boolean, description: "Counts may have been lost, so keys may be missing altogether."}
        lossy_periods: {$ref: "#/components/schemas/PeriodRange"}
        losses: {type: array, items: {$ref: "#/components/schemas/Loss"}, description: When and why keys may be missing.}
    TierDays:
      description: The days on which a client had a tier.
      type: object
      properties: {tier: {type: string}, from: {type: string}, to: {type: string}}
    LedgerRow:
      description: What one key has used of one limit in one day or month.
      type: object
      required: [period, policy, limit_name, key, client, used, unit, denied, mark, id]
      properties:
        period: {type: string}
        policy: {type: string}
        limit_name: {type: string}
        key: {type: object, additionalProperties: {type: string}, description: Secret values are hashed.}
        client: {type: object, additionalProperties: {type: string}, description: The tier and the labels of the client's record.}
        used: {type: integer, format: int64, description: "The sum of admitted costs, after settlements and refunds."}
        unit: {type: string}
        denied: {type: integer, format: int64, minimum: 0}
        mark: {type: string, enum: ["", lost, expired, pending, unnamed, partial, regional, degraded], description: "The first of its marks. The row is exact if this is empty and unsettled is 0."}
        marks: {type: array, items: {type: string}, description: "All reasons why the row may not be exact, the gravest first."}
        losses: {type: array, items: {$ref: "#/components/schemas/Loss"}, description: The losses for which the row is marked lost.}
        unsettled: {type: integer, format: int64, description: The part of used that is the estimate of reservations which are not settled.}
        keyed: {type: boolean, description: "The cluster has other regions, and the row has a call with an idempotency key."}
        id: {type: string, description: Identifies the key and limit in all periods.}
        global: {type: boolean, description: "It was counted by a global policy, so the key has this id in all regions."}
        superseded: {type: boolean, description: "The key has another id by now, because global was switched or a global limit began anew. Add up both rows."}
        client_id: {type: string, description: The value in key of the attribute that names clients.}
        billed:
          description: Set with as_billed.
          type: [object, "null"]
          properties:
            name: {type: string, description: The same for all keys that have the period.}
            closed_at: {type: string}
            adjusted: {type: integer, format: int64}
            tiers: {type: array, items: {$ref: "#/components/schemas/TierDays"}}
            earlier: {type: boolean, description: The row is there only because of with_earlier.}
            forgotten: {type: boolean, description: The key was erased.}
    UsageRows:
      description: "Usage: the busiest value first, or the oldest hour."
      type: object
      required: [nodes, missing, looked_at, rows, distinct]
      properties:
        nodes: {type: array, items: {type: string}, description: The members that answered.}
        missing: {type: array, items: {type: string}, description: The members that did not; their checks are missing.}
        looked_at: {type: number, description: "The share of checks that was looked at. Below 1, counts are scaled up from a sample."}
        rows: {type: array, items: {$ref: "#/components/schemas/UsageRow"}, description: The rows.}
        distinct: {type: integer, format: int64, minimum: 0, description: How many different values there were; an estimate for attributes.}
        since: {type: string, format: date-time, description: "Set if a member has started within the window, and has forgotten earlier checks. By domain, policy or hour, only a member without a data directory does."}
        gaps: {type: array, items: {$ref: "#/components/schemas/StatsGap"}, description: The checks within the window that are missing because a node has crashed or left.}
    UsageRow:
      description: The checks with one value.
      type: object
      required: [value, checks, denied, error]
      properties:
        value: {type: string, description: "The attribute's value, a domain, DOMAIN/POLICY, or the start of an hour in RFC 3339."}
        checks: {type: integer, format: int64, minimum: 0, description: Its checks.}
        denied: {type: integer, format: int64, minimum: 0, description: Those that were denied.}
        error: {type: integer, format: int64, minimum: 0, description: How far checks may be off.}
    Violations:
      description: One page of violations.
      type: object
      required: [nodes, missing, violations, next_cursor]
      properties:
        nodes: {type: array, items: {type: string}, description: The members that answered.}
        missing: {type: array, items: {type: string}, description: The members that did not; their denials are missing.}
        violations: {type: array, items: {$ref: "#/components/schemas/Violation"}, description: The newest first.}
        next_cursor: {type: string, description: "The cursor of the next page, empty after the last."}
        since: {type: string, format: date-time, description: "Set if a member has started within the last 24h, and after the request's since. It has forgotten earlier denials."}
        gaps: {type: array, items: {$ref: "#/components/schemas/StatsGap"}, description: The denials of that time that are missing because a node has left.}
    Violation:
      description: "An episode: a key that a policy denies, or would deny in shadow mode, from its first denial until a minute passes without one."
      type: object
      required: [id, since, last, ended, domain, policy, limit_name, key, denied, hits, limit, retry_after, reason, mode, nodes, owner, policy_version, attributes, customer]
      properties:
        id: {type: string, description: Names the episode.}
        since: {type: string, format: date-time, description: Its first denial.}
        last: {type: string, format: date-time, description: Its latest denial.}
        ended: {type: boolean, description: Whether it is over.}
        domain: {type: string, description: The domain of the policy.}
        policy: {type: string, description: Its name.}
        limit_name: {type: string, description: The limit that refused last.}
        key: {type: object, additionalProperties: {type: string}, description: The attributes of the key. Secret values are hashes.}
        denied: {type: integer, format: int64, minimum: 0, description: The checks that were denied.}
        hits: {type: integer, format: int64, minimum: 0, description: The hits that they asked for.}
        limit: {type: integer, format: int64, minimum: 0, description: The count of the limit.}
        retry_after: {type: number, description: Seconds from the latest denial until its hits would be allowed; -1 for never.}
        reason: {type: string, description: "limited, blocked or unavailable."}
        mode: {type: string, description: enforce or shadow.}
        nodes: {type: array, items: {type: string}, description: The nodes that were asked.}
        owner: {type: string, description: The node that owns the key.}
        policy_version: {type: integer, format: int64, minimum: 0, description: The version of the policies at the latest denial.}
        attributes: {type: object, additionalProperties: {type: string}, description: The watch_attributes of a denied request.}
        customer: {type: string, description: "The label name, or else account, in the record of the key's client."}
    Forget:
      description: "Names one value of an attribute, such as user 7."
      type: object
      additionalProperties: false
      required: [attribute, value]
      properties:
        attribute: {type: string, description: The attribute.}
        value: {type: string, description: Its value.}
        domain: {type: string, description: Only in this domain; empty for all of the caller's.}
    Forgotten:
      description: What was erased.
      type: object
      required: [nodes, missing, erased]
      properties:
        nodes: {type: array, items: {type: string}, description: The members that have erased it.}
        missing: {type: array, items: {type: string}, description: "The members that did not answer: ask again."}
        erased: {type: integer, format: int64, minimum: 0, description: How many entries they had.}
        bills: {type: object, additionalProperties: {$ref: "#/components/schemas/Billing"}, description: "By domain, the rows that had the value in the open and the last closed period. Later exports have them without a payer."}
        unread_domains: {type: array, items: {type: string}, description: The metered domains whose rows could not be read.}
    Costs:
      description: "What the nodes have used in a window, by domain."
      type: object
      required: [nodes, missing, window, priced, totals, domains, never_matched, never_denied, unsure]
      properties:
        nodes: {type: array, items: {type: string}, description: The members that answered.}
        missing: {type: array, items: {type: string}, description: The members that did not; their costs are missing.}
        window: {type: string, description: The window that was used.}
        priced: {type: boolean, description: Whether the node has prices. Without them all money is 0.}
        totals: {$ref: "#/components/schemas/DomainCost"}
        domains: {type: array, items: {$ref: "#/components/schemas/DomainCost"}, description: The most CPU time first. _node is the usage that no domain caused.}
        never_matched: {type: array, items: {type: string}, description: "Policies that matched no check in the window, as DOMAIN/POLICY; at most 1000."}
        never_denied: {type: array, items: {type: string}, description: "Policies that matched checks and denied none, not even in shadow mode; at most 1000."}
        unsure: {type: boolean, description: "Set if some checks were not counted by policy, so that those lists may name too many."}
        since: {type: string, format: date-time, description: "Set if a member has started within the window. It has forgotten its earlier costs."}
        gaps: {type: array, items: {$ref: "#/components/schemas/StatsGap"}, description: The checks within the window that are missing because a node has crashed or left.}
    DomainCost:
      description: What one domain has used.
      type: object
      required: [domain, evaluations, cpu_seconds, memory_bytes, money, money_per_million]
      properties:
        domain: {type: string, description: Its name; empty in the totals.}
        evaluations: {type: integer, format: int64, minimum: 0, description: "The requests that were evaluated, with peeks, reports and refunds."}
        cpu_seconds: {type: number, description: Its part of the processes' CPU time.}
        memory_bytes: {type: integer, format: int64, minimum: 0, description: The memory of its buckets and their copies now.}
        money: {type: number, description: "CPU time and memory over the window, at the prices."}
        money_per_million: {type: number, description: That money for a million evaluations; 0 without any.}
    Alerts:
      description: The alerts of the cluster. A caller that is limited to domains gets those of its domains, and no receivers.
      type: object
      required: [judge, alerts, receivers]
      properties:
        judge: {type: string, description: "The node that evaluates them: the leader, or another while there is none."}
        judged: {type: string, format: date-time, description: When it last evaluated them; absent before the first time.}
        alerts:
          type: array
          items: {$ref: "#/components/schemas/Alert"}
          description: "Every alert: once for each instance that is pending or fires, and otherwise once as inactive. Firing ones come first."
        receivers: {type: array, items: {$ref: "#/components/schemas/AlertReceiver"}, description: The receivers of notifications at the node that evaluates the alerts.}
        silences: {type: array, items: {$ref: "#/components/schemas/Silence"}, description: The silences in force.}
    PutSilence:
      description: A change of the silence with this alert and these labels.
      type: object
      additionalProperties: false
      required: [alert]
      properties:
        alert: {type: string, description: The name of the alert.}
        labels: {type: object, additionalProperties: {type: string}, description: Only instances with all these labels are silenced.}
        until: {type: string, format: date-time, description: At most 30 days from now. Required unless end is set.}
        reason: {type: string, maxLength: 256, description: Why it is set.}
        end: {type: boolean, description: Ends the silence now.}
    Silenced:
      description: The result of a change of a silence.
      type: object
      required: [silence, missing]
      properties:
        silence: {$ref: "#/components/schemas/Silence"}
        missing: {type: array, items: {type: string}, description: The members that did not confirm it.}
    Silence:
      description: A silence of an alert or of some of its instances.
      type: object
      required: [alert, labels, until, reason, actor, changed]
      properties:
        alert: {type: string, description: The name of the alert.}
        labels: {type: object, additionalProperties: {type: string}, description: Only instances with all these labels are silenced.}
        until: {type: string, format: date-time, description: When it ends.}
        reason: {type: string, description: Why it was set.}
        actor: {type: string, description: The principal that set it; empty if auth is off.}
        changed: {type: string, format: date-time, description: When it was last changed.}
    Alert:
      description: "One alert, or one instance of it."
      type: object
      required: [name, severity, state, labels, summary, description, runbook_url]
      properties:
        name: {type: string, description: "As in deploy/prometheus, like WeirNodeDown."}
        severity: {type: string, enum: [critical, warning, info]}
        state: {type: string, enum: [inactive, pending, firing]}
        labels: {type: object, additionalProperties: {type: string}, description: They distinguish its instances.}
        since: {type: string, format: date-time, description: Since when it is in this state; absent if it is inactive.}
        summary: {type: string, description: "What is happening. For an inactive alert, the condition under which it fires."}
        description: {type: string, description: "What it means, and what to do first."}
        runbook_url: {type: string, description: Its section of the runbooks.}
        silenced_until: {type: string, format: date-time, description: Until when it is silenced; absent if it is not.}
    AlertReceiver:
      description: One receiver of notifications.
      type: object
      required: [name, type, waiting, failure]
      properties:
        name: {type: string, description: Its name in the file of notify.}
        type: {type: string, enum: [webhook, slack, pagerduty, alertmanager]}
        waiting: {type: integer, format: int64, minimum: 0, description: The messages that wait to be delivered to it.}
        failure: {type: string, description: Why the latest attempt failed; empty if it did not.}
    AuditRecords:
      type: object
      required: [records]
      properties:
        records: {type: array, items: {$ref: "#/components/schemas/AuditRecord"}}
        next_cursor: {type: string, description: The cursor of the next page; absent after the last.}
    AuditRecord:
      type: object
      required: [index, time, actor, credential, address, action, object, before, after, reason, outcome, prev, hash]
      properties:
        index: {type: integer, format: int64, minimum: 0, description: Its place in the replicated log.}
        time: {type: string, format: date-time}
        actor: {type: string, description: "The principal. Without a credential it is what the client claimed, or a node."}
        credential: {type: string}
        address: {type: string}
        action: {type: string}
        object: {type: string}
        before: {type: string}
        after: {type: string}
        reason: {type: string}
        outcome: {type: string, enum: [ok, refused, accepted, failed]}
        prev: {type: string, description: The hash of the record before it.}
        hash: {type: string, description: SHA-256 of its line in audit.jsonl up to this field.}
    AuditHead:
      type: object
      required: [index, hash, records]
      properties:
        index: {type: integer, format: int64, minimum: 0, description: Of the newest record; 0 if there is none.}
        hash: {type: string, description: Of the newest record; 64 zeros if there is none.}
        records: {type: integer, format: int64, minimum: 0, description: How many records the chain has had since it began.}
    Factors:
      description: The factors of adaptive limits on this node.
      type: object
      required: [round, factors]
      properties:
        next_cursor: {type: string, description: Absent on the last page.}
        round: {type: integer, format: int64, minimum: 0, description: Number of the latest round of the leader that the node has heard of.}
        factors: {type: array, items: {$ref: "#/components/schemas/Factor"}}
    Factor:
      description: "The factor of one signal, with its latest measurements."
      type: object
      required: [domain, signal, control, factor, state, latency, errors, cpu]
      properties:
        domain: {type: string}
        signal: {type: string}
        control: {type: string, enum: [aimd, gradient]}
        factor: {type: number, description: "1 leaves the limits as written."}
        state: {type: string, enum: [healthy, overloaded, at_min, silent]}
        latency: {type: number, description: Seconds.}
        errors: {type: number, description: A fraction.}
        cpu: {type: number, description: A fraction.}
    Source:
      description: A policy document.
      type: object
      additionalProperties: false
      required: [text]
      properties:
        text: {type: string, description: The document in YAML.}
        file: {type: string, description: A name for error messages.}
    Change:
      description: Documents of several domains that are applied as one change.
      type: object
      additionalProperties: false
      required: [documents]
      properties:
        documents: {type: array, items: {$ref: "#/components/schemas/Source"}}
        dry_run: {type: boolean, description: Only plan the change.}
        if_version: {type: integer, format: int64, minimum: 0, description: Refuse the change if one of its domains has changed after this version.}
        usage: {$ref: "#/components/schemas/Usage"}
        force: {type: boolean, description: Make the change even if it moves counts to another limit or refills a quota or changes what is left of prepaid balances.}
        actor: {type: string, description: "Author of the change, for the history."}
        change_reason: {type: string, description: "Reason for the change, for the history."}
    Rollback:
      description: A return to an earlier document.
      type: object
      additionalProperties: false
      properties:
        to: {type: integer, format: int64, minimum: 0, description: "The policy version whose document becomes the newest. Default: the domain's previous document."}
        dry_run: {type: boolean, description: Only plan the change.}
        if_version: {type: integer, format: int64, minimum: 0, description: Refuse the change if one of its domains has changed after this version.}
        usage: {$ref: "#/components/schemas/Usage"}
        force: {type: boolean, description: Make the change even if it moves counts to another limit or refills a quota or changes what is left of prepaid balances.}
        actor: {type: string, description: "Author of the change, for the history."}
        change_reason: {type: string, description: "Reason for the change, for the history. Required unless dry_run is set."}
    Plan:
      description: The effect of a change.
      type: object
      required: [policy_version, applied, plan, warnings]
      properties:
        policy_version: {type: integer, format: int64, minimum: 0}
        applied: {type: boolean, description: False for a dry run and if nothing changes.}
        plan: {type: array, items: {$ref: "#/components/schemas/PlanEntry"}}
        warnings: {type: array, items: {type: string}}
    PlanEntry:
      description: The effect of a change on one policy.
      type: object
      required: [domain, policy, action]
      properties:
        domain: {type: string}
        policy: {type: string}
        action: {type: string, enum: [add, change, remove]}
        changes: {type: array, items: {type: string}}
        fresh_keys: {type: string, description: "Why its keys lose their counts, if they do."}
    Diff:
      description: The changes of a domain between two versions.
      type: object
      required: [from, to, plan]
      properties:
        from: {type: integer, format: int64, minimum: 0}
        to: {type: integer, format: int64, minimum: 0}
        plan: {type: array, items: {$ref: "#/components/schemas/PlanEntry"}}
    Policies:
      description: The documents of all domains.
      type: object
      required: [documents, policy_version, policy_hash, quarantined]
      properties:
        next_cursor: {type: string, description: Absent on the last page.}
        documents: {type: array, items: {$ref: "#/components/schemas/Document"}}
        policy_version: {type: integer, format: int64, minimum: 0}
        policy_hash: {type: string}
        quarantined: {type: array, items: {$ref: "#/components/schemas/Quarantined"}}
    Document:
      description: "A document as it was written, and the change that brought it."
      type: object
      required: [domain, version, actor, change_reason, text]
      properties:
        domain: {type: string}
        version: {type: integer, format: int64, minimum: 0}
        actor: {type: string}
        change_reason: {type: string}
        time: {type: string, format: date-time}
        file: {type: string}
        text: {type: string}
    Quarantined:
      description: A document that this node cannot put in force.
      type: object
      required: [domain, version, reason]
      properties:
        domain: {type: string}
        version: {type: integer, format: int64, minimum: 0}
        reason: {type: string}
    History:
      description: "A page of changes, the newest first."
      type: object
      required: [changes]
      properties:
        changes: {type: array, items: {$ref: "#/components/schemas/Revision"}}
        next_cursor: {type: integer, format: int64, minimum: 0, description: Absent on the last page.}
    Revision:
      description: One change.
      type: object
      required: [version, kind, actor, change_reason, domains, plan, text_kept]
      properties:
        version: {type: integer, format: int64, minimum: 0}
        kind: {type: string, description: "policies, rollback, clients, lists, emergency, rollout or warm; empty if the node does not know it."}
        actor: {type: string}
        change_reason: {type: string}
        time: {type: string, format: date-time}
        domains: {type: array, items: {type: string}}
        plan: {type: array, items: {type: string}}
        text_kept: {type: boolean, description: Its documents can still be shown and brought back.}
        rollback_to: {type: integer, format: int64, minimum: 0}
    Written:
      description: The policy version that the change created.
      type: object
      required: [policy_version]
      properties:
        policy_version: {type: integer, format: int64, minimum: 0}
        created: {type: boolean, description: "Only from PATCH, as are the next four: the client had no record."}
        changes: {type: array, items: {type: string}, description: "A line for each field that was added (+), changed (~) or removed (-)."}
        warnings: {type: array, items: {type: string}, description: "What is valid and probably not meant, such as a tier that no policy names."}
        period: {type: string, description: "The billing period of a client with a month of its own, as 2027-01-17..2027-02-16."}
        available: {type: object, additionalProperties: {type: integer, format: int64}, description: "After a grant: what the client can now use, by POLICY/LIMIT."}
    Grant:
      description: Credit for one limit of a client.
      examples: [{limit: plan/budget, amount: 2000000}]
      type: object
      required: [limit, amount]
      properties:
        limit: {type: string, description: "POLICY/LIMIT, by the policy's name or id."}
        amount: {type: integer, format: int64, description: A negative amount withdraws credit.}
        until: {type: string, format: date-time, description: By default the end of the client's period. A prepaid balance has none.}
        of_period: {type: boolean, description: The grant ends with the period; set by the cluster.}
        given: {type: string, format: date-time, description: Set by the cluster.}
    Client:
      description: The record of a client. A PUT may leave out domain and id.
      x-go-name: ClientRecord # generators for Go call their own type Client
      examples: [{domain: api, id: acme, tier: pro, month: {day: 17, zone: Europe/Berlin}, labels: {name: Acme}}]
      type: object
      properties:
        domain: {type: string}
        id: {type: string, description: At most 256 bytes.}
        tier: {type: string}
        tier_until: {type: string, format: date-time, description: When the tier ends. A PATCH also takes the words period and previous.}
        next_tier: {type: string, description: The tier from then on.}
        next_access: {type: string, enum: [block], description: Blocks the client from then on.}
        start: {type: string, format: date-time, description: When the subscription began. A later time begins a new period. A PATCH also takes the word now.}
        imported: {type: string, format: date-time, description: When the client's earlier use was imported. A PUT and a removal keep it.}
        access: {$ref: "#/components/schemas/Access"}
        access_until: {type: string, format: date-time}
        limits: {$ref: "#/components/schemas/ClientLimits"}
        overrides: {$ref: "#/components/schemas/ClientLimits", description: "They apply on top of limits. Each has the field until, which is when it ends."}
        month:
          description: When the client's monthly quotas begin.
          type: object
          properties: {day: {type: integer, format: int64, minimum: 1, maximum: 31}, zone: {type: string}}
        moves: {type: object, additionalProperties: {type: integer, format: int64}, description: "The dates on which the day was moved, with the day before; set by the cluster."}
        grants: {type: object, additionalProperties: {$ref: "#/components/schemas/Grant"}, description: By their ids. A PUT keeps those that it does not name.}
        labels: {type: object, additionalProperties: {type: string}}
        expires: {type: string, format: date-time, description: From then on the record counts as absent.}
        note: {type: string}
        version: {type: integer, format: int64, minimum: 0, description: Policy version of the latest change; set by the cluster.}
        updated: {type: string, format: date-time, description: Time of that change; set by the cluster.}
    Clients:
      description: "A page of clients, in the order of their ids."
      type: object
      required: [clients, policy_version]
      properties:
        clients: {type: array, items: {$ref: "#/components/schemas/Client"}}
        policy_version: {type: integer, format: int64, minimum: 0}
        next_cursor: {type: string, description: Absent on the last page.}
    List:
      description: Values of an attribute. A PUT may leave out domain and name.
      examples: [{attribute: client_ip, action: block, entries: [{value: 198.51.100.0/24}]}]
      type: object
      required: [attribute]
      properties:
        domain: {type: string}
        name: {type: string}
        attribute: {type: string}
        action: {$ref: "#/components/schemas/Access"}
        entries: {type: array, items: {$ref: "#/components/schemas/Entry"}}
        version: {type: integer, format: int64, minimum: 0, description: Policy version of the latest change; set by the cluster.}
        updated: {type: string, format: date-time, description: Time of that change; set by the cluster.}
    Entry:
      description: One value of a list.
      type: object
      required: [value]
      properties:
        value: {type: string, description: "In a list of client_ip, an address or a network."}
        except: {type: boolean, description: Takes the value out of a wider network.}
        until: {type: string, format: date-time}
        note: {type: string}
    EntriesChange:
      description: A change of a list. Values are removed first.
      type: object
      additionalProperties: false
      properties:
        add: {type: array, items: {$ref: "#/components/schemas/Entry"}}
        remove: {type: array, items: {type: string}}
    Lists:
      description: "A page of lists, in the order of their names."
      type: object
      required: [lists, policy_version]
      properties:
        lists: {type: array, items: {$ref: "#/components/schemas/List"}}
        policy_version: {type: integer, format: int64, minimum: 0}
        next_cursor: {type: string, description: Absent on the last page.}
    RolloutStart:
      description: A candidate document and the terms of its rollout.
      type: object
      additionalProperties: false
      required: [documents]
      properties:
        documents: {type: array, items: {$ref: "#/components/schemas/Source"}}
        stages: {type: array, items: {anyOf: [{type: string}, {type: integer, format: int64, minimum: 0}]}, description: The word canary and rising percentages.}
        step: {type: string, description: "Duration of a stage, such as 1m. Without it nothing advances by itself."}
        canary: {type: string, description: The node of the canary stage; by default the leader.}
        abort_if:
          anyOf: [{type: string}, {type: object}]
          description: "Bounds as \"deny_ratio=2,errors=1%,p99=20%\", or an object with these names."
        min_compared: {type: integer, format: int64, minimum: 0, description: Requests to compare before the bounds apply.}
        dry_run: {type: boolean, description: Only plan the change.}
        if_version: {type: integer, format: int64, minimum: 0, description: Refuse the change if one of its domains has changed after this version.}
        usage: {$ref: "#/components/schemas/Usage"}
        force: {type: boolean, description: Make the change even if it moves counts to another limit or refills a quota or changes what is left of prepaid balances.}
        actor: {type: string, description: "Author of the change, for the history."}
        change_reason: {type: string, description: "Reason for the change, for the history. Required unless dry_run is set."}
    Origin:
      description: The author of a change and its reason.
      type: object
      additionalProperties: false
      properties:
        actor: {type: string, description: "Author of the change, for the history."}
        change_reason: {type: string, description: "Reason for the change, for the history."}
    Move:
      description: The rollout after the change.
      type: object
      required: [policy_version, rollout]
      properties:
        policy_version: {type: integer, format: int64, minimum: 0}
        rollout: {$ref: "#/components/schemas/Rollout"}
    Rollouts:
      description: The newest rollout of each domain.
      type: object
      required: [rollouts]
      properties:
        next_cursor: {type: string, description: Absent on the last page.}
        rollouts: {type: array, items: {$ref: "#/components/schemas/Rollout"}}
    Rollout:
      description: A candidate document beside the current one of its domain.
      type: object
      required: [domain, version, base_version, state, stage, percent, since, why, compared, groups]
      properties:
        domain: {type: string}
        version: {type: integer, format: int64, minimum: 0}
        base_version: {type: integer, format: int64, minimum: 0}
        state: {type: string, enum: [running, promoted, aborted]}
        stage: {type: string}
        percent: {type: integer, format: int64, minimum: 0, maximum: 100}
        canary: {type: string}
        since: {type: string, format: date-time}
        why: {type: string}
        compared: {$ref: "#/components/schemas/Comparison"}
        groups: {type: array, items: {$ref: "#/components/schemas/GroupComparison"}}
        missing: {type: array, items: {type: string}, description: Members whose requests the comparison lacks.}
    Comparison:
      description: "The answers of both documents to the same requests, summed over all nodes."
      type: object
      required: [requests, denied_current, denied_candidate, now_denied, now_allowed, errors, p99_current, p99_candidate]
      properties:
        requests: {type: integer, format: int64, minimum: 0}
        denied_current: {type: integer, format: int64, minimum: 0}
        denied_candidate: {type: integer, format: int64, minimum: 0}
        now_denied: {type: integer, format: int64, minimum: 0, description: Requests that only the candidate denies.}
        now_allowed: {type: integer, format: int64, minimum: 0, description: Requests that only the candidate allows.}
        errors: {type: integer, format: int64, minimum: 0}
        p99_current: {type: number, description: Seconds.}
        p99_candidate: {type: number, description: Seconds.}
    GroupComparison:
      description: The answers of one group of policies.
      type: object
      required: [group, requests, denied_current, denied_candidate, now_denied, now_allowed]
      properties:
        group: {type: string}
        requests: {type: integer, format: int64, minimum: 0}
        denied_current: {type: integer, format: int64, minimum: 0}
        denied_candidate: {type: integer, format: int64, minimum: 0}
        now_denied: {type: integer, format: int64, minimum: 0, description: Requests that only the candidate denies.}
        now_allowed: {type: integer, format: int64, minimum: 0, description: Requests that only the candidate allows.}
    EmergencyStart:
      description: "An emergency, with either documents or bypass."
      type: object
      additionalProperties: false
      required: [name, for, change_reason]
      properties:
        name: {type: string}
        documents: {type: array, items: {$ref: "#/components/schemas/Source"}}
        bypass: {type: array, items: {type: string}, description: "Policies that count as off, each as DOMAIN/POLICY."}
        for: {type: string, description: A duration from 1s to 7d.}
        actor: {type: string, description: "Author of the change, for the history."}
        change_reason: {type: string, description: "Reason for the change, for the history."}
    Emergencies:
      description: The emergencies that have not ended.
      type: object
      required: [emergencies]
      properties:
        next_cursor: {type: string, description: Absent on the last page.}
        emergencies: {type: array, items: {$ref: "#/components/schemas/Emergency"}}
    Emergency:
      description: Policies that are added or switched off for a time.
      type: object
      required: [name, until, domains, version, actor, change_reason]
      properties:
        name: {type: string}
        until: {type: string, format: date-time}
        domains: {type: array, items: {type: string}}
        bypass: {type: array, items: {type: string}}
        version: {type: integer, format: int64, minimum: 0}
        actor: {type: string}
        change_reason: {type: string}
    Question:
      description: A request to explain.
      type: object
      additionalProperties: false
      required: [domain]
      properties:
        domain: {type: string}
        attributes: {type: object, additionalProperties: {type: string}}
        hits: {type: integer, format: int64, minimum: 0, maximum: 4294967295}
        at: {type: string, format: date-time, description: "By default, now."}
        version: {type: integer, format: int64, minimum: 0, description: Use the documents of this policy version.}
        documents: {type: array, items: {$ref: "#/components/schemas/Source"}}
    Explanation:
      description: "Which policies apply to a request, and why. It has a verdict only for the current time and the policies in force."
      type: object
      required: [policy_version, at, reason, derived, ignored, client, lists, groups, charges]
      properties:
        policy_version: {type: integer, format: int64, minimum: 0}
        at: {type: string, format: date-time}
        verdict: {$ref: "#/components/schemas/Verdict"}
        reason: {$ref: "#/components/schemas/Reason"}
        by: {type: string}
        problem: {type: string, description: Why a check of this request would be refused as invalid.}
        derived: {type: object, additionalProperties: {type: string}, description: Attributes that come from records and geography.}
        ignored: {type: array, items: {type: string}, description: Attributes of the request that have no effect.}
        client: {anyOf: [{$ref: "#/components/schemas/ExplainedClient"}, {type: "null"}]}
        lists: {type: array, items: {$ref: "#/components/schemas/ExplainedList"}}
        groups: {type: array, items: {$ref: "#/components/schemas/ExplainedGroup"}}
        charges: {type: array, items: {$ref: "#/components/schemas/ExplainedCharge"}}
    ExplainedClient:
      description: The record of the client that asks.
      type: object
      required: [id, access]
      properties:
        id: {type: string}
        tier: {type: string}
        access: {$ref: "#/components/schemas/Access"}
        labels: {type: object, additionalProperties: {type: string}}
        limits: {$ref: "#/components/schemas/ClientLimits"}
    ExplainedList:
      description: A list that holds a value of the request.
      type: object
      required: [list, value, action]
      properties:
        list: {type: string}
        value: {type: string}
        action: {$ref: "#/components/schemas/Access"}
    ExplainedGroup:
      description: "The policies of a group, in the order in which they win."
      type: object
      required: [domain, group, policies]
      properties:
        domain: {type: string}
        group: {type: string}
        policies: {type: array, items: {$ref: "#/components/schemas/ExplainedPolicy"}}
    ExplainedPolicy:
      description: The outcome for one policy.
      type: object
      required: [policy, outcome, why]
      properties:
        policy: {type: string}
        outcome: {type: string, enum: [wins, shadow, loses, no_match, "off"]}
        why: {type: string}
        labels: {type: object, additionalProperties: {type: string}}
    ExplainedCharge:
      description: A limit that the request is counted against.
      type: object
      required: [policy, limit_name, mode, key, cost, partition]
      properties:
        policy: {type: string}
        limit_name: {type: string}
        mode: {type: string, enum: [enforce, shadow]}
        key: {type: object, additionalProperties: {type: string}}
        cost: {type: integer, format: int64, minimum: 0}
        partition: {type: integer, format: int64, minimum: 0, maximum: 1023}
        owner: {type: string}
        global: {type: boolean, description: The hits of all regions count.}
        signal: {type: string}
        factor: {type: number}
    Problem:
      description: An error as defined by RFC 9457.
      type: object
      required: [type, title, status, detail]
      properties:
        type: {type: string}
        title: {type: string}
        status: {type: integer, format: int64, minimum: 400, maximum: 599}
        detail: {type: string}
        field: {type: string, description: The field or parameter that is wrong.}
        reason: {type: string, description: "A stable word for programs: overloaded, upgrade_pending or unknown_field."}
        problems: {type: array, items: {$ref: "#/components/schemas/TextProblem"}}
        theirs: {type: array, items: {$ref: "#/components/schemas/PlanEntry"}, description: The changes of others since if_version.}
        yours: {type: array, items: {$ref: "#/components/schemas/PlanEntry"}, description: "The refused change, against if_version."}
        error: {type: object, properties: {message: {type: string}}, description: Repeats the detail of a refusal by /v1/decide.}
        violated-policies: {type: array, items: {type: string}, description: The limits that denied a request to /v1/decide.}
    TextProblem:
      description: A mistake in a document or in a line of records.
      type: object
      required: [file, line, column, path, message]
      properties:
        file: {type: string}
        line: {type: integer, format: int64, minimum: 0}
        column: {type: integer, format: int64, minimum: 0}
        path: {type: string}
        message: {type: string}
    Incidents:
      type: object
      description: "Incidents."
      required: [incidents, missing]
      properties:
        incidents: {type: array, items: {$ref: "#/components/schemas/Incident"}, description: "The open ones first, then the newest."}
        judged: {type: string, format: date-time, description: "When requests were last evaluated; absent if they never were."}
        missing: {type: array, items: {type: string}, description: "The members whose requests were missing then."}
    Incident:
      type: object
      description: "One attack. It covers the checks between since and until that have one of its subjects and its target."
      required: [id, kind, severity, since, until, detected, subjects, target, checks, confidence, evidence, proposal, domain, state]
      properties:
        id: {type: string, description: "Identifies the incident."}
        kind: {type: string, description: "flood, distributed_flood, credential_stuffing, scraping, slow_drip, key_rotation or enumeration."}
        severity: {type: string, description: "info is only informational; warning and critical are alarms."}
        since: {type: string, format: date-time, description: "The first check."}
        until: {type: string, format: date-time, description: "The latest check."}
        detected: {type: string, format: date-time, description: "When the alarm was raised."}
        subjects: {type: array, items: {$ref: "#/components/schemas/IncidentSubject"}, description: "Who attacks: at most 2000 values of one attribute."}
        target: {$ref: "#/components/schemas/IncidentTarget", description: "What is attacked."}
        checks: {type: integer, format: int64, description: "How many checks it covers; an estimate if checks were sampled."}
        confidence: {type: number, description: "A score from 0 to 1."}
        evidence: {type: array, items: {$ref: "#/components/schemas/IncidentEvidence"}, description: "The figures that raised it."}
        proposal: {oneOf: [{$ref: "#/components/schemas/Proposal"}, {type: "null"}], description: "The response; null for severity info, and in a domain with respond: off."}
        domain: {type: string, description: "The domain of the checks."}
        state: {type: string, description: "open, ended, or false if it was dismissed as a false alarm."}
        rule: {type: string, description: "The rule that raised it; absent if a node of release v0.3.0 did."}
    IncidentSubject:
      type: object
      description: "A value of an attribute."
      required: [attribute, value]
      properties:
        attribute: {type: string, description: "client_ip, user, user_agent or path; client or api_key if checks have neither address nor user."}
        value: {type: string, description: "The value. That of client_ip is an address or a network."}
    IncidentTarget:
      type: object
      description: "What is attacked."
      properties:
        path: {type: string, description: "A path, or the start of paths and a star; absent for all paths."}
    IncidentEvidence:
      type: object
      description: "One figure beside the usual one."
      required: [what, value, baseline]
      properties:
        what: {type: string, description: "What was measured, with its unit."}
        value: {type: number, description: "The figure."}
        baseline: {type: number, description: "The usual figure; 0 if none is known."}
    Proposal:
      type: object
      description: "An emergency policy against an incident, and what it would have done to the last minutes."
      required: [action, state, summary, reason, emergency, document, seconds, attack_checks, attack_denied, other_clients, others_hit, hit]
      properties:
        action: {type: string, description: "deny refuses the subjects at the target; limit slows each client there."}
        state: {type: string, description: "proposed, refused, applied, undone or ended."}
        summary: {type: string, description: "What it does, in one sentence."}
        reason: {type: string, description: "Why it was refused, waits for an operator, or could not be applied."}
        emergency: {type: string, description: "The name of the emergency."}
        document: {type: string, description: "The emergency's document, in YAML."}
        seconds: {type: integer, format: int64, description: "How long it lasts once it is applied: an hour at most."}
        until: {type: string, format: date-time, description: "When it ends or has ended, once it was applied."}
        attack_checks: {type: integer, format: int64, description: "The simulated checks of the attack."}
        attack_denied: {type: integer, format: int64, description: "Those of them that it would have denied."}
        other_clients: {type: integer, format: int64, description: "The other clients of the domain in the simulated time."}
        others_unknown: {type: string, description: "Why it may hit more clients than others_hit says; absent if that count is complete."}
        others_hit: {type: integer, format: int64, description: "Those of them that it would have denied at least once."}
        hit: {type: array, items: {$ref: "#/components/schemas/IncidentSubject"}, description: "Up to 10 of those."}
    IncidentAnswer:
      type: object
      description: "The author and reason of an action on an incident."
      additionalProperties: false
      properties:
        actor: {type: string, description: "Who asks, for the history."}
        change_reason: {type: string, description: "Why, for the history."}
    AnsweredIncident:
      type: object
      description: "The result of an action on an incident."
      required: [incident]
      properties:
        incident: {$ref: "#/components/schemas/Incident", description: "The incident as it is now."}
