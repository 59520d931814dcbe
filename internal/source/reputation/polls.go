package reputation

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/fanout"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// shareEvery is how often the leader exchanges polls with the members, so that new members learn them.
	shareEvery = 15 * time.Second
	// maxAhead is how far in the future a poll may lie. A later one comes from a wrong clock, and would stop its feed.
	maxAhead = 5 * time.Minute
)

// Members are the nodes of a cluster, this one included.
type Members interface {
	fanout.Mux
	fanout.Gatherer
}

// pollsTopic gives a member the leader's polls, and is answered with the member's.
var pollsTopic = fanout.NewTopic[*weirv1.FeedPolls, *weirv1.FeedPolls]("feeds.polls")

// share exchanges polls with all members.
func (f *Follower) share(ctx context.Context) {
	answers, _ := pollsTopic.Gather(ctx, f.asker, f.save()) // the message can always be encoded
	for _, polls := range answers.Of {
		f.merge(polls)
	}
}

func (f *Follower) answer(_ context.Context, polls *weirv1.FeedPolls) (*weirv1.FeedPolls, error) {
	f.merge(polls)
	return f.save(), nil
}

// merge takes the polls that are later than this node's.
func (f *Follower) merge(other *weirv1.FeedPolls) {
	f.mu.Lock()
	defer f.mu.Unlock()
	latest := f.now().Add(maxAhead).UnixNano()
	for key, s := range f.states {
		if poll := other.GetPolls()[key]; poll.GetTried() > s.poll.GetTried() && poll.GetTried() <= latest {
			s.poll = poll
		}
	}
}

// save writes the polls of URLs to the data directory, and returns them.
func (f *Follower) save() *weirv1.FeedPolls {
	f.saving.Lock()
	defer f.saving.Unlock()
	all := &weirv1.FeedPolls{Polls: map[string]*weirv1.FeedPoll{}}
	f.mu.Lock()
	for key, s := range f.states {
		if s.feed.url != "" && s.poll != nil {
			all.Polls[key] = s.poll
		}
	}
	f.mu.Unlock()
	content, _ := proto.MarshalOptions{Deterministic: true}.Marshal(all) // the message can always be encoded
	f.file.Save(content)
	return all
}

func (f *Follower) restore(content []byte) error {
	saved := &weirv1.FeedPolls{}
	if err := proto.Unmarshal(content, saved); err != nil {
		return err
	}
	f.merge(saved)
	return nil
}
