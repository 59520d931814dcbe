package audit

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/audit/chain"
)

// A Fault is the first place at which files depart from a chain.
type Fault struct {
	File string
	Line int // from 1
	Why  string
}

func (f *Fault) Error() string { return fmt.Sprintf("%s: line %d: %s", f.File, f.Line, f.Why) }

// A Place is a line of a file.
type Place struct {
	chain.Line
	File   string
	Number int // from 1; 0 if the file has no line
}

// Verified describes files that hold one unbroken chain.
type Verified struct {
	Records     int
	First, Last Place
	Marked      Place // the first line whose index is at least the mark; zero if there is none
}

// A source is a file that is being verified.
type source struct {
	name  string
	lines *bufio.Scanner
	at    Place // the line that was read last
}

// next reads the next line, and reports whether there was one.
func (s *source) next() (bool, error) {
	fault := &Fault{File: s.name, Line: s.at.Number + 1}
	if !s.lines.Scan() {
		if errors.Is(s.lines.Err(), bufio.ErrTooLong) {
			fault.Why = chain.ErrNoRecord.Error()
			return false, fault
		}
		return false, s.lines.Err()
	}
	line, _, err := parse(s.lines.Text())
	if err != nil {
		fault.Why = err.Error()
		return false, fault
	}
	s.at = Place{line, s.name, fault.Line}
	return true, nil
}

// Verify checks that files, which may be given in any order and may be pipes, hold one unbroken chain. An error of
// type *Fault says where they do not.
//
// The oldest line must be the first of its chain, or the one that the name of a rotated file promises, or follow a
// rotated file beside it. With partial it may be any.
func Verify(paths []string, mark uint64, partial bool) (Verified, error) {
	var v Verified
	var sources []*source
	for _, path := range paths {
		f, err := atomicfile.Open(path)
		if err != nil {
			return v, err
		}
		defer func() { _ = f.Close() }()
		s := &source{name: path, lines: newLineScanner(f)}
		there, err := s.next()
		if err != nil {
			return v, err
		}
		if v.Last.File = path; there {
			sources = append(sources, s)
		}
	}
	slices.SortStableFunc(sources, func(a, b *source) int { return cmp.Compare(a.at.Index, b.at.Index) })
	for _, s := range sources {
		for more := true; more; {
			if why := v.add(s.at, partial); why != "" {
				return v, &Fault{s.name, s.at.Number, why}
			}
			if v.Marked.Number == 0 && s.at.Index >= mark {
				v.Marked = s.at
			}
			var err error
			if more, err = s.next(); err != nil {
				return v, err
			}
		}
	}
	return v, nil
}

// add appends a line, or says why it does not belong there.
func (v *Verified) add(at Place, partial bool) (why string) {
	switch {
	case v.Records == 0 && !partial && !begins(at):
		return fmt.Sprintf("the records before index %d are missing: give the rotated files too, or --partial for a part of a chain", at.Index)
	case v.Records == 0:
		v.First = at
	case at.Prev != v.Last.Hash || at.Index <= v.Last.Index:
		return fmt.Sprintf("the record of index %d does not follow that of index %d: records are missing or out of order", at.Index, v.Last.Index)
	}
	v.Last = at
	v.Records++
	return ""
}

// begins reports whether no line is missing before the first one of a file.
func begins(first Place) bool {
	if index, rotated := rotatedIndex(first.File); rotated || first.Prev == chain.Origin {
		return index == first.Index || first.Prev == chain.Origin
	}
	older, _ := rotatedFrom(first.File)
	if len(older) == 0 {
		return false
	}
	last, err := lastLineOf(older[len(older)-1])
	return err == nil && last.Hash == first.Prev
}
