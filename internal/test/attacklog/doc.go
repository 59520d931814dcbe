// Package attacklog makes labelled access logs, and judges incidents against their labels.
//
// [Generate] makes the log of a shop: its ordinary traffic, everything that only looks like an attack, and attacks
// of every kind. [Lay] puts such attacks into a real log. [Log.Judge] scores the incidents that a detector found.
// [GenerateAPI] puts the attacks into the traffic of an API. [Corpus] has kinds of ordinary traffic, without attacks.
//
// The logs are synthetic, and know nothing of the detector's rules. Do not change an attack because the detector
// misses it, unless an analyst could not recognise it from the log either. Seeds 1 to 99 are for tuning the detector.
// Seeds from 2000 are held out: they are for measuring only.
//
// The package reads no clock and starts no goroutine. The same seed and options make the same log.
package attacklog
