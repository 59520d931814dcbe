// Package client asks a cluster of weir whether requests may pass.
//
// [Dial] takes the gRPC addresses of one or more nodes. Any node answers for the whole
// cluster, so addresses are alternatives, not shards: a call goes to the node that answered
// last and, if that one cannot be reached, says UNAVAILABLE or says nothing, to the next, each
// once, all within the caller's deadline. A node that was silent is passed over until it
// answers a probe. If a node's verdicts say that it is cut off from the cluster, its calls go
// to a node that answers exactly, until it has healed. [WithAskOwner] sends each check to the node
// that decides it.
//
// [Client.Check] returns the [Verdict] on one request, [Client.Allow] only its yes or no,
// [Client.CheckBatch] many verdicts for one round trip, [Client.CheckTogether] all or none. A
// denied request is a verdict, never an error; an error means that no node decided the request.
// Calls that promise more than a verdict fail on a denial, with [ErrDenied]: [Client.Wait] for
// room, [Client.Reserve] for a cost that is known later, [Client.Acquire] for a place.
// [Client.Report] and [Client.Refund] correct what was counted. An [Async] answers without waiting
// for a node while a key is far from its limits. With [FailLocal], limits go on while no node answers.
//
// [Client.Limit] and [LimitMiddleware] need only a rate, such as "10/m", and no policy.
// [Middleware] puts an http.Handler behind limits, [UnaryServerInterceptor] and the other
// interceptors a gRPC server or client.
//
// gRPC adds /debug/requests to [net/http.DefaultServeMux], where the pattern "GET /" then panics. Use [net/http.NewServeMux], or
// the build tag grpcnotrace.
//
// # TLS and credentials
//
// [WithTLS] encrypts, and [WithKey] or a client certificate says who calls. A node that refuses the
// credential is not passed over, since all nodes would say the same: the call fails with
// UNAUTHENTICATED or PERMISSION_DENIED. The middleware and the interceptors report that to OnError
// and follow their [FailMode]. Their own callers never see these codes.
//
// # At most once, or at least once
//
// A node that fails in the middle of a check may already have counted it. The client repeats
// the check at the next node with the same id, so the key's owner counts it once and returns the
// same permit. A repeat can still count twice if the owner has forgotten the id, or if all its
// limits are unmetered and last at most a minute. docs/billing.md lists the exceptions.
//
// [Client.Reserve] never sends its request twice. [Client.Report] and [Client.Refund] do so only
// if it has an IdempotencyKey: see [ErrUnknownOutcome].
//
// # Concurrency
//
// A [Client] is safe for concurrent use. Checks of all callers share the frames of one stream
// to a node, which costs a fraction of a call each. The client's goroutines have ended when
// [Client.Close] returns. The time comes from the runtime; a test under testing/synctest sees
// its fake clock.
package client
