// Package policycmd implements weir policy: validating, testing, applying and reading policies, their
// history, rollouts and emergencies.
package policycmd
