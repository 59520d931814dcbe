package bucket

import "github.com/weir-io/weir/bucket/limit"

// The words of limits: see package limit.
type (
	// A Limit is one algorithm with its numbers.
	Limit = limit.Limit
	// An Algorithm is a way to count.
	Algorithm = limit.Algorithm
	// A Calendar is a unit of windows that follow the calendar.
	Calendar = limit.Calendar
	// A Carry says what becomes of what keys have used when the numbers of their limit change.
	Carry = limit.Carry
	// A Status is what a bucket says to a charge.
	Status = limit.Status
	// A Receipt identifies the hits that a charge took.
	Receipt = limit.Receipt
	// Degraded says by what a charge was decided when its full owner did not decide it.
	Degraded = limit.Degraded
)

// The algorithms.
const (
	TokenBucket   = limit.TokenBucket
	LeakyBucket   = limit.LeakyBucket
	FixedWindow   = limit.FixedWindow
	SlidingWindow = limit.SlidingWindow
	SlidingLog    = limit.SlidingLog
	Concurrency   = limit.Concurrency
)

// The calendar's units.
const (
	Minute = limit.Minute
	Hour   = limit.Hour
	Day    = limit.Day
	Week   = limit.Week
	Month  = limit.Month
	Year   = limit.Year
	// Prepaid is the unit of a balance, whose one window does not end.
	Prepaid = limit.Prepaid
)

// The ways to carry usage over.
const (
	Additive     = limit.Additive
	Proportional = limit.Proportional
	AsIs         = limit.AsIs
	Afresh       = limit.Afresh
)

// The ways to decide without the full owner.
const (
	Unleased = limit.Unleased
	Replica  = limit.Replica
	OwnRight = limit.OwnRight
	Open     = limit.Open
	Closed   = limit.Closed
	Memory   = limit.Memory
	Cold     = limit.Cold
	Region   = limit.Region
)

// Never is the RetryAfter of hits that fit at no time.
const Never = limit.Never

// Bounds of the numbers of a Limit.
const (
	MaxCount  = limit.MaxCount
	MaxHeld   = limit.MaxHeld
	MinPeriod = limit.MinPeriod
	MaxPeriod = limit.MaxPeriod
)
