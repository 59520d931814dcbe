// Package integration tests single features, such as roles, the dashboard and alerts, at real nodes.
//
// These tests share one package because each test binary that contains a node takes seconds to link. A feature's own
// package keeps the tests that need no node. The nodes here run in virtual time, with the timeouts of production.
package integration
