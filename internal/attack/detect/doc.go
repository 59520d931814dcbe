// Package detect finds attacks in the requests of one domain.
//
// A [Detector] is handed requests in the order of their times, and judges them every [Round]. It compares the
// domain and each of its paths with a baseline. It picks suspects, which are single sources (single.go) and groups
// (group.go), measures their requests (finding.go), and applies the rules of package rules. track.go joins the
// findings into incidents, which are alarms or remarks.
//
// The package is pure: it starts no goroutine, reads no clock, and gives the same incidents for the same
// requests. Its memory has a bound. A Detector belongs to one goroutine at a time.
package detect
