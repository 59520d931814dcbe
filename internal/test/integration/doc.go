// Package integration tests single features, such as roles, the dashboard and alerts, at real nodes.
//
// These tests share one package because each test binary that contains a node takes seconds to link, and because the
// tests of one package can wait for their clusters at the same time. A feature's own package keeps the tests that need
// no node. The nodes here run with the timers of production.
package integration
