// Package document reads what operators write: a policy document is the YAML text of all
// policies of one domain.
//
// [Parse] reads one document strictly and reports every problem with file, line and
// remedy. [Load] reads several texts, of which each may hold several documents. [Diff]
// says what changes between two documents of a domain. Which policies apply to a request
// is the matter of package policy.
//
// The package does no I/O, reads no clock and starts no goroutine. A [Document] is safe
// for concurrent use as long as it is not modified.
package document
