//go:build !linux

package rig

import "errors"

// Clock fails: only Linux gives every process addresses of its own on loopback.
func Clock() (int64, error) { return 0, errors.New("chaos runs need Linux") }
