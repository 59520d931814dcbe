package access

import (
	"slices"

	"github.com/weir-io/weir/internal/security/auth"
)

// A Scope says which domains a call needs of its caller.
type Scope string

// The scopes.
const (
	Open    Scope = "open"    // no credential is needed
	Any     Scope = "any"     // the call is about no domain
	Domain  Scope = "domain"  // those that the request names; lists leave the others out
	Cluster Scope = "cluster" // scope *
)

// A Rule says who may make a call.
type Rule struct {
	// Method is a gRPC call as /SERVICE/METHOD, an HTTP route as METHOD PATH, or RESP and a Redis command.
	Method string
	Roles  auth.Roles // one of them is enough
	Scope  Scope
	// Reveals is set if the answer shows keys, or who is behind them. Such a call goes to the access log.
	Reveals bool
	// Lasts is set for a stream that may be silent for long. Its handler calls [Recheck].
	Lasts bool
}

// Calls that the guard treats in their own way.
const (
	bootstrap = "/weir.v1.Auth/Bootstrap" // open on loopback until the cluster has its first admin
	metrics   = "GET /metrics"            // open with metrics_open
)

const (
	checking = auth.Limiter | auth.Admin
	reading  = auth.Reader | auth.Operator | auth.Admin
	changing = auth.Operator | auth.Admin
	auditing = auth.Auditor | auth.Admin

	limiterService  = "/weir.v1.Limiter/"
	adminService    = "/weir.v1.Admin/"
	authService     = "/weir.v1.Auth/"
	watchService    = "/weir.v1.Watch/"
	securityService = "/weir.v1.Security/"
)

var table = slices.Concat(
	rules(Rule{Scope: Open},
		"/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/List", "/grpc.health.v1.Health/Watch",
		"GET /healthz", "GET /readyz", "GET /healthcheck", "GET /v1/openapi.json",
		"/pb.gubernator.V1/HealthCheck", "GET /v1/HealthCheck", "/pb.gubernator.V1/LiveCheck", "GET /v1/LiveCheck",
		"RESP AUTH", "RESP HELLO", "RESP QUIT",
	),
	rules(Rule{Roles: checking, Scope: Domain},
		limiterService+"Check", "POST /v1/check",
		limiterService+"CheckBatch", limiterService+"CheckStream", "POST /v1/check/batch",
		limiterService+"Release", "POST /v1/release",
		limiterService+"Renew", "POST /v1/renew",
		limiterService+"Pause", "POST /v1/pause",
		limiterService+"Settle", "POST /v1/settle",
		limiterService+"ReportSignal", "POST /v1/report",
		limiterService+"ReportLoss", "POST /v1/loss",
		"GET /v1/decide", "POST /v1/decide",
		"/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit", "POST /json",
		"/pb.gubernator.V1/GetRateLimits", "POST /v1/GetRateLimits",
		"RESP CL.THROTTLE", "RESP WEIR.CHECK",
	),
	rules(Rule{Roles: checking | reading, Scope: Domain},
		limiterService+"GetRules", "GET /v1/rules",
	),
	rules(Rule{Roles: checking, Scope: Any},
		"RESP MULTI", "RESP EXEC", "RESP DISCARD", "RESP PING", "RESP ECHO", "RESP INFO",
		"RESP CLIENT", "RESP SELECT", "RESP COMMAND",
	),
	rules(Rule{Roles: reading, Scope: Domain},
		adminService+"GetPolicies", "GET /v1/policies", "GET /v1/policies/{domain}",
		adminService+"GetHistory", "GET /v1/history", "GET /v1/policies/{domain}/history",
		adminService+"DiffPolicies", "GET /v1/policies/{domain}/diff",
		adminService+"ListRollouts", "GET /v1/rollouts",
		adminService+"ListEmergencies", "GET /v1/emergencies",
		adminService+"ListFactors", "GET /v1/factors",
		watchService+"GetStats", "GET /v1/stats",
		watchService+"GetCost", "GET /v1/cost",
		watchService+"ListAlerts", "GET /v1/alerts",
		"/weir.v1.Doctor/Diagnose",
	),
	rules(Rule{Roles: reading, Scope: Domain, Reveals: true},
		adminService+"GetClients", "GET /v1/clients/{domain}", "GET /v1/clients/{domain}/{name}",
		adminService+"GetLists", "GET /v1/lists/{domain}", "GET /v1/lists/{domain}/{name}",
		adminService+"InspectKey", "POST /v1/keys/inspect",
		adminService+"Explain", "POST /v1/explain",
		watchService+"GetTopKeys", "GET /v1/keys/top",
		watchService+"GetUsage", "GET /v1/usage",
		watchService+"GetLedger", "GET /v1/ledger", "GET /v1/billing",
		watchService+"ListViolations", "GET /v1/violations",
		securityService+"ListIncidents", "GET /v1/incidents", "GET /v1/incidents/{id}",
	),
	rules(Rule{Roles: reading, Scope: Domain, Reveals: true, Lasts: true},
		watchService+"StreamViolations", "GET /v1/violations/stream",
		securityService+"StreamIncidents", "GET /v1/incidents/stream",
	),
	rules(Rule{Roles: reading, Scope: Any},
		adminService+"GetTime",
		"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
		"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
	),
	rules(Rule{Roles: reading, Scope: Cluster},
		adminService+"ListMembers", "GET /v1/members", adminService+"GetTable", metrics, watchService+"ListLosses",
		"/weir.v1.Regions/ListRegions", "GET /v1/regions",
	),
	rules(Rule{Roles: changing, Scope: Domain},
		adminService+"ApplyPolicies", adminService+"ApplyPoliciesInParts",
		"POST /v1/policies", "PUT /v1/policies/{domain}", "DELETE /v1/policies/{domain}",
		adminService+"Rollback", "POST /v1/policies/{domain}/rollback",
		adminService+"StartRollout", "POST /v1/rollouts",
		adminService+"MoveRollout",
		"POST /v1/rollouts/{domain}/step", "POST /v1/rollouts/{domain}/promote", "POST /v1/rollouts/{domain}/abort",
		adminService+"ChangeRecords", "POST /v1/clients",
		"PUT /v1/clients/{domain}/{name}", "PATCH /v1/clients/{domain}/{name}", "DELETE /v1/clients/{domain}/{name}",
		"PUT /v1/lists/{domain}/{name}", "DELETE /v1/lists/{domain}/{name}", "POST /v1/lists/{domain}/{name}/entries",
		adminService+"StartEmergency", "POST /v1/emergencies",
		adminService+"EndEmergency", "DELETE /v1/emergencies/{name}",
		adminService+"Warm", "POST /v1/warm",
		limiterService+"Reset", "POST /v1/keys/reset",
		watchService+"Forget", "POST /v1/keys/forget",
		securityService+"ApplyResponse", "POST /v1/incidents/{id}/apply",
		securityService+"UndoResponse", "POST /v1/incidents/{id}/undo",
		securityService+"DismissIncident", "POST /v1/incidents/{id}/dismiss",
	),
	rules(Rule{Roles: changing, Scope: Cluster},
		adminService+"DrainMember", "POST /v1/members/{node}/drain",
		"/weir.v1.Silences/PutSilence", "POST /v1/silences",
		"/weir.v1.Doctor/GetNodeReport", watchService+"AcceptLosses",
	),
	rules(Rule{Roles: auditing, Scope: Cluster},
		"/weir.v1.Audit/List", "GET /v1/audit", "/weir.v1.Audit/Head", "GET /v1/audit/head",
	),
	rules(Rule{Roles: auth.Admin, Scope: Cluster},
		bootstrap, authService+"CreateKey", authService+"RevokeKey", authService+"RotateKey",
		authService+"PutPrincipal", authService+"DeletePrincipal", authService+"ListPrincipals",
		adminService+"RemoveMember", adminService+"RotateGossipKeys", adminService+"AddCounts", watchService+"PurgeLedger",
		"/weir.v1.Peering/InviteRegion", "/weir.v1.Peering/JoinRegion", "/weir.v1.Peering/RemoveRegion",
	),
	rules(Rule{Roles: auth.Admin, Scope: Cluster, Reveals: true}, adminService+"ExportSnapshot"),
)

// rules returns a rule for each method, which is like r.
func rules(r Rule, methods ...string) []Rule {
	all := make([]Rule, len(methods))
	for i, method := range methods {
		r.Method = method
		all[i] = r
	}
	return all
}

// Permits reports whether a caller has the role for a call, and the scope if that is about the cluster. Unlike
// [Call.Allow] it records nothing.
func Permits(caller *auth.Caller, method string) bool { return PermitsIn(caller, method, "") }

// PermitsIn is [Permits] for a call in one domain. The empty domain stands for any of the caller's.
func PermitsIn(caller *auth.Caller, method, domain string) bool {
	at := slices.IndexFunc(table, func(r Rule) bool { return r.Method == method })
	if caller == nil || at < 0 || caller.Roles&table[at].Roles == 0 {
		return false
	}
	if table[at].Scope == Cluster {
		domain = auth.AllDomains
	}
	return domain == "" || caller.ScopeOf(table[at].Roles).Covers(domain)
}

// Table returns the rules of all calls.
func Table() []Rule { return slices.Clone(table) }
