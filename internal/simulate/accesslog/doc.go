// Package accesslog reads the access logs of web servers as input for simulation and
// replay.
//
// A [Format] turns a line into a [Record]. It knows the common and the combined format
// with what servers put before and after them, JSON lines, and the logs of AWS
// application load balancers; lines of one log may differ. The attributes of a record's
// request are those that package httpattr derives, as on a running node.
//
// A [Reader] turns text into records. A line without a time or a request is skipped,
// counted and kept with its number and the reason. A field that cannot be read is left
// out of its record, which says so. A [Merger] brings the records of one or more logs
// into the order of their timestamps, since servers write a line when a request ends and
// stamp it when the request began. A [Spreader] gives those of one second their place in
// it if a log has whole seconds only. A [Generator] makes a log whose clients and
// paths are Zipf distributed, from a seed.
//
// The package reads no clock and starts no goroutine; the only I/O is the io.Reader it
// is handed. Its types belong to one goroutine at a time.
package accesslog
