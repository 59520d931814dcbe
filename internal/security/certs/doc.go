// Package certs is weir's use of X.509: the identity in a certificate, a small certificate authority, and
// the TLS of a node.
//
// A certificate names its holder in one URI SAN, weir://node/NODE_ID or weir://client/NAME. An [Authority]
// issues such certificates into a directory. A [Store] holds those of a running node, follows their files,
// and makes the node's TLS connections. A [Site] does the same for the certificate of a public server.
//
// Everything is safe for concurrent use. The date is an argument or comes from a clock.Clock.
package certs
