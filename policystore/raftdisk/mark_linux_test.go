package raftdisk

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

// A backup is taken at index 5, and the log goes on to 9.
func TestMark(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("the backups are made as an operator makes them: put sh and coreutils on the PATH")
	}
	for _, s := range []struct {
		command  string
		last     uint64 // of the log afterwards
		restored bool
	}{
		{"true", 9, false},
		{"true", 10, false}, // killed between an entry and its mark
		{"chmod -R g+r live; touch live/*; mv live moved; mv moved live", 9, false},
		{"rm -r live; mv backup live", 5, true},
		{"cp -a backup/. live", 5, true},
		{"cp backup/log live/log", 5, true},
		{"touch live/restored", 9, true},
	} {
		dir := t.TempDir()
		log := filepath.Join(dir, "live", "log")
		sh := func(command string) {
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", command)
			cmd.Dir, cmd.Stderr = dir, os.Stderr
			if err := cmd.Run(); err != nil {
				t.Fatalf("%s: %v", command, err)
			}
		}
		open := func(last uint64) *Mark {
			m, err := OpenMark(log, last)
			if err != nil {
				t.Fatal(err)
			}
			return m
		}
		sh("mkdir live; touch live/log")
		m := open(5)
		sh("cp -a live backup")
		m.move(9)
		sh(s.command)
		for start := range 2 {
			if got := open(s.last).Restored(); got != s.restored {
				t.Errorf("%s: Restored = %t at start %d, want %t", s.command, got, start, s.restored)
			}
		}
		if err := CaughtUp(filepath.Dir(log)); err != nil || open(s.last).Restored() {
			t.Errorf("%s: it counts as restored after CaughtUp: %v", s.command, err)
		}
	}
}
