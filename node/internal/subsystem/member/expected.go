package member

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/ring"
)

const (
	expectedEvery = 2 * time.Second
	removeTimeout = 10 * time.Second
)

// readExpected returns the node ids in a file, which white space separates. A # begins a comment.
func readExpected(path string) (ids []string, err error) {
	if path == "" {
		return nil, nil
	}
	text, err := smallfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("--expected-members: %w", err)
	}
	for line := range strings.Lines(string(filetext.Decode(text))) {
		line, _, _ = strings.Cut(line, "#")
		ids = append(ids, strings.Fields(line)...)
	}
	return ids, nil
}

// CheckExpected returns why Open would refuse a file of expected members.
func CheckExpected(path string) error {
	_, err := readExpected(path)
	return err
}

// followExpected removes, while this node leads, the nodes that are down and not expected back, until ctx ends.
func (m *Member) followExpected(ctx context.Context) {
	warn := rate.Sometimes{Interval: time.Minute}
	subsystem.Every(ctx, expectedEvery, func() {
		expected, err := readExpected(m.cfg.ExpectedMembers)
		if err == nil {
			m.expected.Store(&expected) // a follower needs it as soon as it leads
		}
		if !m.Store.Leading() {
			return
		}
		if err == nil {
			err = m.removeUnexpected(ctx, expected)
		}
		if err != nil && ctx.Err() == nil {
			warn.Do(func() {
				m.cfg.Log.Warn("nodes that are not in expected_members are not removed", "err", err,
					condition.Every(time.Minute))
			})
		}
	})
}

func (m *Member) removeUnexpected(ctx context.Context, expected []string) error {
	if !slices.Contains(expected, m.Self.ID) { // the file may be wrong, or the whole cluster is being stopped
		return fmt.Errorf("%s does not name the leader, %s", m.cfg.ExpectedMembers, m.Self.ID)
	}
	servers, err := m.Store.Servers()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	for _, s := range servers {
		if slices.Contains(expected, s.ID) || !m.down(s.ID) {
			continue
		}
		if _, err := m.Cluster.Remove(ctx, s.ID); err != nil {
			return fmt.Errorf("remove %s: %w", s.ID, err)
		}
		m.cfg.Log.Info("node is removed because it is down and not in expected_members", "peer", s.ID)
	}
	return nil
}

// down reports whether a node does not answer, and has left or lost its partitions.
func (m *Member) down(id string) bool {
	t := m.Cluster.Table()
	_, answers := m.Cluster.Answers(id)
	place := t.Find(id)
	return !answers && (place < 0 || t.Members[place].State == ring.Silent)
}
