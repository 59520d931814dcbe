package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// A file is a path and the flag that gave it.
type file struct{ flag, path string }

func (f file) wrap(err error) error { return fmt.Errorf("%s: %s: %w", f.flag, f.path, err) }

// A source is files that come in force together. They are compared by content, which shows a rename and a
// swapped symbolic link as well as a write.
type source struct {
	use   string
	files []file
	// apply puts the texts of the files in force, or changes nothing.
	apply func(texts [][]byte) error
	// expiring returns the certificate in use that expires first.
	expiring func() *x509.Certificate

	stale atomic.Bool // the files cannot be used, and earlier ones are in force

	once     bool             // one of the files is a pipe or the like, which cannot be read again
	inForce  filepoll.Sum     // what was applied last
	seen     filepoll.Content // the last reading
	reported bool             // an error was returned for seen
	expired  bool             // the expiry of a certificate in use has been logged
}

func (s *source) notAfter() time.Time { return s.expiring().NotAfter }

// open puts the files in force for the first time.
func (s *source) open() error {
	s.once = slices.ContainsFunc(s.files, irregular)
	texts, err := s.read(true)
	if err != nil {
		return err
	}
	s.seen.Record(texts, nil)
	return s.put(texts)
}

// look reads the files, and puts them in force if they have changed and two readings in a row agree: a file may be
// half written, or a key may follow its certificate. It returns the error of bad files once, and goes on trying
// them, since their authority or their first day may yet come.
func (s *source) look() (changed bool, err error) {
	if s.once {
		return false, nil
	}
	texts, err := s.read(false)
	if s.seen.Record(texts, err) {
		s.reported = false
		return false, nil
	}
	if s.seen.Sum == s.inForce {
		s.stale.Store(false)
		return false, nil
	}
	if err == nil {
		err = s.put(texts)
	}
	s.stale.Store(err != nil)
	if err != nil && s.reported {
		return false, nil
	}
	s.reported = err != nil
	return err == nil, err
}

// put applies the texts of the last reading.
func (s *source) put(texts [][]byte) error {
	if err := s.apply(texts); err != nil {
		return err
	}
	s.inForce = s.seen.Sum
	return nil
}

// read returns the texts of the files. Only the first reading may wait for a pipe.
func (s *source) read(first bool) (texts [][]byte, err error) {
	for _, f := range s.files {
		var text []byte
		if !first && irregular(f) {
			err = f.wrap(errors.New("it is not a regular file"))
		} else if text, err = smallfile.Read(f.path); err != nil {
			err = fmt.Errorf("%s: %w", f.flag, err)
		}
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
}

func irregular(f file) bool { return filepoll.Irregular(f.path) }
