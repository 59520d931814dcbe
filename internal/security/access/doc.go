// Package access decides who may make which call.
//
// table.go has the rule of every gRPC call, HTTP route and Redis command. A front end asks its [Guard] for
// the [Call] of each thing that it serves, and has every request admitted by it before reading the request.
// The guard checks credentials, roles, and the scope of calls about the whole cluster. Whoever reads a
// domain from a request checks it with [auth.Caller.Confine].
//
// # Concurrency
//
// A Guard is safe for concurrent use once all calls are looked up. It starts no goroutine. A [Pass] belongs
// to one call, stream or connection, and is not safe for concurrent use.
package access
