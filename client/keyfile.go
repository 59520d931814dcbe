package client

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/weir-io/weir/client/internal/transport"
)

// WithKeyFile is [WithKey] for a key in a regular file. Calls read the file again at most once per second, so a rotation
// needs no restart. [New] fails if the file has no key. If it has none later, the last key stays, and that is logged to
// [log/slog.Default].
func WithKeyFile(path string) Option {
	return func(s *settings) {
		var mu sync.Mutex // guards key and readAt
		var unusable warning
		var key string
		readAt := time.Now()
		key, s.keyErr = readKey(path)
		s.key = func(context.Context) (string, error) {
			mu.Lock()
			defer mu.Unlock()
			if time.Since(readAt) < time.Second {
				return key, nil
			}
			readAt = time.Now()
			if next, err := readKey(path); err == nil {
				key = next
			} else if unusable.due() {
				slog.Warn("weir: the key file cannot be used, so the last key stays", "error", err)
			}
			return key, nil
		}
	}
}

func readKey(path string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the key: %w", err)
	}
	key, err := transport.CleanKey(string(text))
	if err == nil && key == "" {
		err = fmt.Errorf("the key file %s is empty", path)
	}
	return key, err
}
