package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// wantOnly checks the content of a file, and that its folder has no other.
func wantOnly(t *testing.T, path, want string) {
	t.Helper()
	got, readErr := os.ReadFile(path)
	files, err := os.ReadDir(filepath.Dir(path))
	check(t, readErr, err)
	if string(got) != want || len(files) != 1 {
		t.Errorf("got %q and the files %v, want %q and one file", got, files, want)
	}
}

func TestAFileIsReplacedWholeOrNotAtAll(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	check(t, Create(path, []byte("old"), private), Create(path+".tmp", []byte("left by a crash"), private))
	check(t, Write(path, []byte("new")))
	wantOnly(t, path, "new")

	if _, err := Stage(path, func(io.Writer) error { return io.ErrShortWrite }); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("Stage = %v, want the error of the write", err)
	}
	if err := Create(path, nil, private); !errors.Is(err, fs.ErrExist) {
		t.Errorf("Create = %v, want fs.ErrExist", err)
	}
	temp, err := StageShared(path, nil, private)
	check(t, err)
	if err := Commit(temp, filepath.Join(path, "below")); !errtest.Contains(err, "not a directory") {
		t.Errorf("Commit renamed a file to a path below another file, or the error is wrong: %v", err)
	}
	wantOnly(t, path, "new")
}

func TestALogIsTruncatedAndRotatedWhileItIsRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	check(t, Write(path, []byte("line\nhalf")))
	reader, openErr := Open(path)
	writer, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	check(t, openErr, err)
	check(t, Truncate(writer, 5), writer.Close(), Rename(path, path+".1"), reader.Close())
	wantOnly(t, path+".1", "line\n")
}
