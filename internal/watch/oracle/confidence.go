package oracle

import "math"

// UpperBound returns the greatest share of wrong answers, from 0 to 1, that is compatible with so many wrong
// ones among all: the one-sided 95 % bound of Clopper and Pearson (Biometrika 26, 1934).
func UpperBound(wrong, all int) float64 {
	if wrong >= all {
		return 1
	}
	low, high := 0.0, 1.0
	for range 50 {
		if share := (low + high) / 2; atMost(wrong, all, share) > 0.05 {
			low = share
		} else {
			high = share
		}
	}
	return high
}

// atMost returns the probability of at most k events in n trials of probability p.
func atMost(k, n int, p float64) (sum float64) {
	term := float64(n) * math.Log1p(-p) // the logarithm, since the first terms are too small for a float
	for i := range k + 1 {
		sum += math.Exp(term)
		term += math.Log(float64(n-i) / float64(i+1) * p / (1 - p))
	}
	return sum
}
