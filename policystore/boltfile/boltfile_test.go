package boltfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
)

// database returns the bytes of a file with a large bucket, a small one, and free pages.
func database(t testing.TB) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoFreelistSync: true, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	for round := range 4 {
		err := db.Update(func(tx *bbolt.Tx) error {
			large, err := tx.CreateBucketIfNotExists([]byte("large"))
			if err != nil {
				return err
			}
			small, err := tx.CreateBucketIfNotExists([]byte("small"))
			if err != nil {
				return err
			}
			for i := range uint64(300) {
				key := binary.BigEndian.AppendUint64(nil, uint64(round)*200+i)
				if err := large.Put(key, bytes.Repeat(key, 20+int(i)%200)); err != nil {
					return err
				}
			}
			return small.Put([]byte{byte(round + 1)}, []byte("value"))
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func check(raw []byte) error { return Check(bytes.NewReader(raw), int64(len(raw))) }

func TestCheck(t *testing.T) {
	good := database(t)
	if err := check(good); err != nil {
		t.Fatalf("whole: %v", err)
	}
	if err := check(nil); err != nil {
		t.Errorf("empty: %v", err)
	}
	for _, cut := range []int{1, 100, 4096, 8191, len(good) / 2} {
		var damaged *damagedError
		if err := check(good[:cut]); !errors.As(err, &damaged) {
			t.Errorf("cut to %d bytes: %v, want a damagedError", cut, err)
		}
	}
}

// bbolt opens every file that Check accepts, and reads and writes it without a panic. A
// panic in one of its goroutines would end the test process.
func TestWholeFilesOpen(t *testing.T) {
	good := database(t)
	found := 0
	const files = 60
	for seed := range uint64(files) {
		random := rand.New(rand.NewPCG(seed, 7))
		bad := slices.Clone(good)
		for range 4 { // in what is used for structure, which is less than 4 % of the file
			page := random.IntN(len(bad) / 4096)
			bad[page*4096+random.IntN(64)] ^= 1 << random.IntN(8)
		}
		if check(bad) != nil {
			found++
			continue
		}
		path := filepath.Join(t.TempDir(), "db")
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoFreelistSync: true, NoSync: true})
		if err != nil {
			t.Errorf("seed %d: whole, but %v", seed, err)
			continue
		}
		err = db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte("large")).Put([]byte("new"), []byte("entry")) })
		if err = errors.Join(err, db.Close()); err != nil {
			t.Errorf("seed %d: whole, but %v", seed, err)
		}
	}
	t.Logf("%d of %d files are damaged", found, files)
	if found < files/4 || found == files {
		t.Errorf("%d of %d files are damaged: the test does not cover both", found, files)
	}
}

func FuzzCheck(f *testing.F) {
	good := database(f)
	f.Add(0, byte(1))
	f.Add(4096*3+8, byte(0xff))
	f.Fuzz(func(_ *testing.T, at int, flip byte) {
		bad := slices.Clone(good)
		if at >= 0 && at < len(bad) {
			bad[at] ^= flip
		}
		_ = check(bad) // it must neither panic nor go on for ever
	})
}
