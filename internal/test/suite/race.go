//go:build race

package suite

// Slowdown divides the rate of a load that must leave processor time free. At the full rate, the race detector makes a
// cluster take more than one core, and its nodes then rightly give degraded answers.
const Slowdown = 3
