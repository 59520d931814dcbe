//go:build slow

package main

// Run lets the swarm call the commands. The swarm is in package main_test, which keeps its names apart from the commands'.
var Run = run
