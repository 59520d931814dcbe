package dirfiles

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// minFree is the space in bytes below which a file system counts as full.
const minFree = 1 << 20

// writable returns why no file can be made in a folder.
func writable(folder string) error {
	if err := MayWrite(folder); err != nil {
		return err
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(folder, &disk); err != nil {
		return fmt.Errorf("%s: %w", folder, err)
	}
	// A file system that has no fixed number of blocks or inodes reports 0 of them.
	noSpace := disk.Blocks > 0 && disk.Bavail*uint64(disk.Bsize) < minFree
	noInodes := disk.Files > 0 && disk.Ffree == 0
	if noSpace || noInodes {
		return fmt.Errorf("the file system of %s is full", folder)
	}
	return nil
}

// MayWrite returns an error if this process may not write a file or folder. It writes nothing.
func MayWrite(path string) error {
	if err := unix.Access(path, unix.W_OK); err != nil {
		return fmt.Errorf("%s cannot be written: %w", path, err)
	}
	return nil
}
