package records

import (
	"fmt"

	"github.com/weir-io/weir/internal/file/strictjson"
)

// ReadClients puts the clients of a text, one JSON object a line. The error names the line;
// the edit is of no use then.
func (e *Edit) ReadClients(file string, text []byte) error {
	return lines(file, text, func(line []byte) error {
		c, _, err := NormalClient(line)
		if err == nil {
			e.PutClient(c)
		}
		return err
	})
}

// ReadLists puts the lists of a text, one JSON object a line, as ReadClients does.
func (e *Edit) ReadLists(file string, text []byte) error {
	return lines(file, text, func(line []byte) error {
		l, _, err := NormalList(line)
		if err == nil {
			e.PutList(l)
		}
		return err
	})
}

func lines(file string, text []byte, read func(line []byte) error) error {
	for o, err := range strictjson.Objects(text) {
		if err == nil {
			err = read(o.Text)
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", file, o.Line, err)
		}
	}
	return nil
}
