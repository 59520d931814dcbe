// Package fleet tests clusters whose machines come and go: restarts, scaling, replacements, lost zones and deployments,
// with disks and without.
//
// The package has only tests. They take minutes, so they have the build tag slow and run with `make fleets`.
// They run in virtual time.
package fleet
