package redis_test

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/redis"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T, cfg redis.Config) *redis.Store {
	t.Helper()
	s := redis.Open(cfg)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// The contract holds for a user that may do no more than docs/persistence.md says.
func TestContractWithLeastRights(t *testing.T) {
	server := snapshottest.StartRedis(t)
	if got := server.Do(t, "ACL", "SETUSER", "weir", "on", ">secret", "~cold:*", "+hset", "+hget", "+hkeys", "+hdel", "+pexpire"); got != "+OK" {
		t.Fatal(got)
	}
	s := open(t, redis.Config{Addrs: []string{server.Addr}, Username: "weir", Password: "secret", Prefix: "cold"})
	snapshottest.Contract(t, s)
	if got := server.Do(t, "ACL", "LOG"); got != "*0" {
		t.Errorf("ACL LOG answers %q, want no denied command", got)
	}
	other := open(t, redis.Config{Addrs: []string{server.Addr}, Username: "weir", Password: "secret", Prefix: "other"})
	if err := other.Put(t.Context(), []snapshot.Value{{Group: "a", Name: "b"}}); err == nil || !strings.Contains(err.Error(), "NOPERM") {
		t.Errorf("another prefix: %v", err)
	}
}

func TestGroupsExpire(t *testing.T) {
	server := snapshottest.StartRedis(t)
	s := open(t, redis.Config{Addrs: []string{server.Addr}, Prefix: "weir"})
	if err := s.Put(t.Context(), []snapshot.Value{{Group: "a", Name: "1", Data: []byte("x"), Lasts: time.Minute}, {Group: "a", Name: "2", Data: []byte("x"), Lasts: time.Hour}, {Group: "b", Name: "1"}}); err != nil {
		t.Fatal(err)
	}
	if a, b := server.Do(t, "TTL", "weir:a"), server.Do(t, "TTL", "weir:b"); a != ":3600" && a != ":3599" || b != ":-1" {
		t.Errorf("the groups live for %s and %s seconds, want an hour and for ever", a, b)
	}
}

// A call to a server that does not answer ends with a timeout.
func TestServerThatHangs(t *testing.T) {
	server := snapshottest.StartRedis(t)
	s := open(t, redis.Config{Addrs: []string{server.Addr}, Prefix: "weir"})
	if _, err := s.List(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	server.Stop(t)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := s.List(ctx, "a"); !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("List = %v, want a timeout", err)
	}
	server.Continue(t)
	if _, err := s.List(t.Context(), "a"); err != nil {
		t.Errorf("after it went on: %v", err)
	}
}

func TestOversizedValuesAreNotRead(t *testing.T) {
	server := snapshottest.StartRedis(t)
	s := open(t, redis.Config{Addrs: []string{server.Addr}, Prefix: "weir"})
	id := chunk.ID{Since: 1, Copy: 1, Number: 1}.String()
	for _, tt := range []struct {
		name string
		size int
		want error
	}{{id, 4<<20 + 1, chunk.ErrDamaged}, {id, 12 << 20, chunk.ErrDamaged}, {"state", 4<<20 + 1, nil}} {
		if err := s.Put(t.Context(), []snapshot.Value{{Group: "a", Name: tt.name, Data: make([]byte, tt.size)}}); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		data, err := s.Get(t.Context(), "a", tt.name)
		runtime.ReadMemStats(&after)
		spent := int(after.TotalAlloc - before.TotalAlloc)
		if !errors.Is(err, tt.want) || err == nil && len(data) != tt.size || spent > len(data)+1<<20 {
			t.Errorf("%s of %d bytes: %d read, %d allocated, %v; want %v", tt.name, tt.size, len(data), spent, err, tt.want)
		}
	}
}
