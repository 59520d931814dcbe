package policystore

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/raftnet"
)

// A slowDisk takes a fixed time for each append.
type slowDisk struct {
	raftdisk.Store
	takes time.Duration
}

func (d slowDisk) StoreLogs([]*raft.Log) error {
	time.Sleep(d.takes)
	return nil
}

// A disk hangs if one write takes 2 s. A disk that is never idle does not.
func TestSlowDiskDoesNotHang(t *testing.T) {
	for _, tt := range []struct {
		write, after time.Duration
		hangs        bool
	}{
		{write: 1700 * time.Millisecond, after: time.Minute},
		{write: time.Minute, after: 2 * time.Second, hangs: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			disk := raftdisk.New(slowDisk{takes: tt.write})
			s := &Store{ctx: ctx, log: slog.New(slog.DiscardHandler), group: &group{disk: disk, streams: raftnet.NewStreams(nil)}}
			changed := s.news.Next()
			s.work.Go(s.watchDisk)
			s.work.Go(func() {
				for ctx.Err() == nil {
					_ = disk.StoreLog(new(raft.Log)) // always nil
				}
			})
			select {
			case <-changed:
			case <-time.After(tt.after + time.Nanosecond):
			}
			if err := s.diskError(); !errtest.ContainsIf(tt.hangs, err, "one hangs") {
				t.Errorf("writes of %v for %v: %v, want an error: %t", tt.write, tt.after, err, tt.hangs)
			}
			stop()
			s.work.Wait()
		})
	}
}
