// Package cost measures the processor time of a check through each interface, with default settings, beside the last release
// and beside what a user would pick instead. `make bench NAME=defaults` runs it, on Linux with two cores or more.
// `make bench NAME=watch` measures what watching adds.
//
// A workload is a policy with its traffic, and is a row of the table. An interface is a column.
package cost
