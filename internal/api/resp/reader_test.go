package resp

import (
	"bytes"
	"fmt"
	"testing"

	"go.uber.org/goleak"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The commands that are read, and the place of an error, do not depend on how the bytes
// are split into pieces.
func FuzzReader(f *testing.F) {
	f.Add([]byte("*2\r\n$4\r\nPING\r\n$1\r\nx\r\nPING \"a b\" c\r\n*0\r\n*1\r\n$4\r\nQUIT\r\n"), uint8(1))
	f.Add([]byte("*1\r\n$5\r\nPING\r\n"), uint8(3))
	f.Add([]byte("*-1\r\n*1000000000\r\n"), uint8(7))
	f.Fuzz(func(t *testing.T, in []byte, piece uint8) {
		if len(in) > smallBuffer {
			return
		}
		read := func(piece int) (all []string) {
			r := newReader(make([]byte, smallBuffer))
			for from := 0; from < len(in); {
				free := r.room()
				n := copy(free, in[from:min(from+piece, len(in))])
				r.end, from = r.end+n, from+n
				for {
					args, ok, err := r.next(nil)
					if err != nil {
						return append(all, "error")
					}
					if !ok {
						break
					}
					all = append(all, fmt.Sprintf("%q", bytes.Join(args, []byte{0})))
				}
			}
			return all
		}
		if one, many := fmt.Sprint(read(len(in)+1)), fmt.Sprint(read(int(piece)+1)); one != many {
			t.Errorf("at once %s, in pieces of %d %s", one, int(piece)+1, many)
		}
	})
}
