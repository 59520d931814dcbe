//go:build !race

package suite

// Slowdown divides the rate of a load under the race detector.
const Slowdown = 1
