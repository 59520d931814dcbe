// Package volume gives tests a real file system of their own, which they can freeze, fill and make
// read-only: ext4 on a loop device.
//
// That needs Linux and root; elsewhere [Mount] skips the test. [InMemory] needs neither.
// A [Volume] is for one goroutine.
package volume

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// A Volume is a mounted file system.
type Volume struct {
	Dir string // where it is mounted
	t   testing.TB
}

// Mount mounts an empty file system of 64 MiB at dir, which it creates, until the test ends.
func Mount(t testing.TB, dir string) *Volume {
	t.Helper()
	v, memory := &Volume{Dir: dir, t: t}, t.TempDir() // the image lies in memory: a busy disk must not slow it
	image := filepath.Join(memory, "image")
	v.must(os.MkdirAll(dir, 0o700))
	for _, command := range [][]string{
		{"fsfreeze", "--version"}, {"mount", "-t", "tmpfs", "tmpfs", memory},
		{"mkfs.ext4", "-q", "-m", "0", image, "64M"}, {"mount", "-o", "loop", image, dir},
	} {
		if err := run(command...); err != nil {
			t.Skipf("this test mounts a file system: run it as root on Linux, with e2fsprogs and loop devices: %v", err)
		}
		if command[0] == "mount" {
			t.Cleanup(func() { v.must(run("umount", "--lazy", command[len(command)-1])) })
		}
	}
	return v
}

func run(command ...string) error {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", command, err, out)
	}
	return nil
}

func (v *Volume) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// Freeze makes every write hang until thaw is called or the test ends. A process that hangs there
// cannot be killed, so a process of its own thaws the volume, after three minutes at the latest.
func (v *Volume) Freeze() (thaw func()) {
	v.t.Helper()
	guard := exec.Command("bash", "-c", `trap '' INT TERM HUP; read -r -t 180; fsfreeze --unfreeze "$0"`, v.Dir)
	in, err := guard.StdinPipe()
	v.must(err)
	v.must(guard.Start())
	thaw = func() {
		if guard.ProcessState == nil {
			v.must(errors.Join(in.Close(), guard.Wait()))
		}
	}
	v.t.Cleanup(thaw)
	v.must(run("fsfreeze", "--freeze", v.Dir))
	return thaw
}

// Fill uses up all free space until free is called.
func (v *Volume) Fill() (free func()) {
	v.t.Helper()
	f, err := os.Create(filepath.Join(v.Dir, "filler"))
	v.must(err)
	for size := 1 << 20; size >= 1<<10; size /= 4 {
		block := make([]byte, size)
		for err = f.Sync(); err == nil; { // a flush frees blocks that were only reserved
			_, err = f.Write(block)
		}
		if !errors.Is(err, syscall.ENOSPC) {
			v.must(err)
		}
	}
	v.must(f.Close())
	return func() { v.must(os.Remove(f.Name())) }
}

// ReadOnly refuses every write until undo is called. No file may be open for writing.
func (v *Volume) ReadOnly() (undo func()) {
	v.t.Helper()
	v.must(run("mount", "-o", "remount,ro", v.Dir))
	return func() { v.must(run("mount", "-o", "remount,rw", v.Dir)) }
}
