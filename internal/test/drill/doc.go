// Package drill rehearses what operators fear, with the weir binary: total stops, moves to other
// machines, floods of keys, and disks that hang or are full. Its benchmarks measure what snapshots cost.
//
// The package has only tests. They take minutes, so they have the build tag slow and run with `make drills`.
// They judge counts and messages, and log the times.
package drill
