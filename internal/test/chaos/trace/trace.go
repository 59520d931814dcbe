// Package trace reads what nodes write down about the partitions they decide for, and says
// whether two of them ever decided for the same one.
//
// Nodes built with the tag faultinject append a line to the file that WEIR_ROW_TRACE names
// whenever something changes: when the change began and when it was done, until when the lease
// lasts, and a bit for each partition. Times are nanoseconds of CLOCK_MONOTONIC, which all
// processes of one machine share. The package does no I/O beside what it is handed, and reads no
// clock.
package trace

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

// A Record is what a process decided for from a moment on, until the next Record.
type Record struct {
	Began, Done int64  // the change happened between them
	Until       int64  // end of the lease; 0 = none
	Rows        []byte // a bit for each partition
}

// decides reports whether the process could decide for a partition when the Record was written. A
// process that stood still writes one whose lease had ended by then.
func (r *Record) decides(p int) bool {
	return r.Until > r.Done && p/8 < len(r.Rows) && r.Rows[p/8]>>(p%8)&1 != 0
}

// End is a Record of a process that has ended.
func End(at int64) Record { return Record{Began: at, Done: at} }

// Read reads the trace of one process. A last line that was cut short is passed over.
func Read(r io.Reader) ([]Record, error) {
	var all []Record
	in := bufio.NewReader(r)
	for {
		line, err := in.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read a trace: %w", err)
		}
		var rec Record
		var bits string
		if _, err := fmt.Sscanf(line, "%d %d %d %s", &rec.Began, &rec.Done, &rec.Until, &bits); err != nil {
			return nil, fmt.Errorf("line %d of a trace: %w", len(all)+1, err)
		}
		if rec.Rows, err = hex.DecodeString(bits); err != nil {
			return nil, fmt.Errorf("line %d of a trace: %w", len(all)+1, err)
		}
		all = append(all, rec)
	}
}

// A Turn is a time in which one process decided for a partition.
type Turn struct {
	Process    string
	From, Till int64
}

// An Overlap is a partition that two processes decided for at once.
type Overlap struct {
	Partition int
	A, B      Turn
}

// String returns the overlap in one line.
func (o Overlap) String() string {
	return fmt.Sprintf("partition %d: %s until %d, %s from %d on: %v too long", o.Partition, o.A.Process, o.A.Till, o.B.Process, o.B.From, time.Duration(o.A.Till-o.B.From))
}

// turnsOf returns the turns of all processes for a partition, in order of time. Each turn is as short
// as the trace allows.
func turnsOf(processes map[string][]Record, partition int) []Turn {
	var all []Turn
	for _, name := range slices.Sorted(maps.Keys(processes)) {
		records := processes[name]
		open := Turn{}
		for i := range records {
			r := &records[i]
			if !r.decides(partition) {
				continue
			}
			till := r.Until
			if i+1 < len(records) {
				if next := &records[i+1]; next.decides(partition) {
					till = min(till, next.Done)
				} else {
					till = min(till, next.Began)
				}
			}
			if open.Process != "" && open.Till == r.Done {
				open.Till = max(open.Till, till)
				continue
			}
			if open.Process != "" {
				all = append(all, open)
			}
			open = Turn{Process: name, From: r.Done, Till: till}
		}
		if open.Process != "" {
			all = append(all, open)
		}
	}
	slices.SortFunc(all, func(a, b Turn) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Till, b.Till)) })
	return all
}

// A Gap is a time between two turns in which no process decided for a partition.
type Gap struct{ From, Till int64 }

// Length returns how long the gap lasted.
func (g Gap) Length() time.Duration { return time.Duration(g.Till - g.From) }

// Check returns all overlaps, and all gaps from the shortest to the longest.
func Check(processes map[string][]Record, partitions int) (overlaps []Overlap, gaps []Gap) {
	for p := range partitions {
		var last Turn
		for _, t := range turnsOf(processes, p) {
			if last.Process != "" && last.Process != t.Process {
				if t.From < last.Till {
					overlaps = append(overlaps, Overlap{p, last, t})
				} else {
					gaps = append(gaps, Gap{last.Till, t.From})
				}
			}
			if t.Till > last.Till {
				last = t
			}
		}
	}
	slices.SortFunc(gaps, func(a, b Gap) int { return cmp.Compare(a.Length(), b.Length()) })
	return overlaps, gaps
}
