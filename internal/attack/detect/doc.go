// Package detect finds attacks in the requests of one domain.
//
// A [Detector] is handed requests in the order of their times, and judges them every [Round]. It compares the
// domain and each of its paths with a baseline, and follows the pace, regularity and variety of each client. A
// model of half-space trees says how unusual a round is. Rules for one source (single.go) and for groups (group.go)
// make findings, which track.go joins into incidents.
//
// The package is pure: it starts no goroutine, reads no clock, and gives the same incidents for the same
// requests. Its memory has a bound. A Detector belongs to one goroutine at a time.
package detect
