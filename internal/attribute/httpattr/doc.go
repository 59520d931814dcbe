// Package httpattr says what an HTTP request is for a policy: which attributes it
// has, and how each of their values is spelled.
//
// Servers, proxies, the client's middleware and the reader of access logs all take
// their attributes from here, so that the same request meets the same limits however
// it comes. A client chooses most of what it sends. Therefore:
//
//   - One resource has one path ([Path]), whatever the escapes, dots and slashes.
//   - The client's address ([Client]) comes from the connection, or from the part of
//     X-Forwarded-For that trusted proxies wrote.
//   - [Value] accepts any bytes. Text that a check would refuse becomes a valid
//     value of its own, the same each time. [Ends] keeps what globs need of it.
//
// All functions are pure and safe for concurrent use.
package httpattr
