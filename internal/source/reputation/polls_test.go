package reputation

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv" // isolates the tests from the user's environment
)

// publish makes the feed follow a server once a day. The result lets time pass, and checks the number of requests.
func (r *rig) publish(h http.HandlerFunc) (after func(d time.Duration, want int32)) {
	var requests atomic.Int32
	server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		requests.Add(1)
		h(w, req)
	}))
	r.t.Cleanup(server.Close)
	r.dataDir, r.feed.file, r.feed.url, r.feed.every, r.feed.maxAge = r.dir, "", server.URL, 24*time.Hour, 48*time.Hour
	r.restart()
	return func(d time.Duration, want int32) {
		r.t.Helper()
		r.pass(d)
		if got := requests.Load(); got != want {
			r.t.Fatalf("the server has had %d requests, want %d", got, want)
		}
	}
}

func TestTheIntervalOutlastsRestartsAndLeaders(t *testing.T) {
	bubble.Run(t, testTheIntervalOutlastsRestartsAndLeaders)
}

func testTheIntervalOutlastsRestartsAndLeaders(t *testing.T) {
	r := newRig(t)
	after := r.publish(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "10.0.0.1") })
	after(0, 1)
	r.restart()
	after(time.Hour, 1)
	r.peer, r.dataDir = r.Follower, ""
	r.restart()
	after(23*time.Hour-1, 1)
	after(1, 2)
	r.Follower, r.peer = r.peer, nil
	after(time.Hour, 2)
	r.state.Records = nil
	after(time.Second, 3)
	r.want("10.0.0.1", 3)
}

func TestAnUnchangedSourceIsNotDownloadedAndRenewsItsEntries(t *testing.T) {
	bubble.Run(t, testAnUnchangedSourceIsNotDownloadedAndRenewsItsEntries)
}

func testAnUnchangedSourceIsNotDownloadedAndRenewsItsEntries(t *testing.T) {
	r := newRig(t)
	var unconditional atomic.Int32
	after := r.publish(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("If-None-Match") != `"1"` || req.Header.Get("If-Modified-Since") == "" {
			unconditional.Add(1)
		}
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, req, "list", time.Unix(1e9, 0), strings.NewReader("10.0.0.1\n10.0.0.2"))
	})
	r.put(`"attribute":"client_ip","entries":[{"value":"10.0.0.2","except":true,"until":"2027-01-05T12:00:00Z"}]`)
	for day := range int32(4) {
		after(24*time.Hour, day+1)
	}
	r.want("10.0.0.1 !10.0.0.2", 4)
	after(24*time.Hour, 5) // the exception has ended
	r.want("10.0.0.1 10.0.0.2", 5)
	if got := unconditional.Load(); got != 2 {
		t.Errorf("%d whole downloads, want 2", got)
	}
}

func TestTheWaitAfterAFailure(t *testing.T) {
	for _, tt := range []struct {
		status     int
		retryAfter string
		want       time.Duration
	}{
		{503, "", time.Minute},
		{503, "Sat, 01 Jan 2000 00:05:00 GMT", 5 * time.Minute},
		{429, "7200", 2 * time.Hour},
		{429, "99999999999999999999", 24 * time.Hour},
		{403, "", time.Hour},
		{200, "", time.Hour}, // an empty list
		{304, "", time.Hour}, // although the request was unconditional
	} {
		bubble.Subtest(t, fmt.Sprint(tt), func(t *testing.T) {
			r := newRig(t)
			after := r.publish(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Date", "Sat, 01 Jan 2000 00:00:00 GMT")
				w.Header().Set("Retry-After", tt.retryAfter)
				w.WriteHeader(tt.status)
			})
			after(0, 1)
			r.restart()
			after(tt.want-1, 1)
			after(1, 2)
		})
	}
}

func TestSilentServersDelayNoOtherFeed(t *testing.T) {
	bubble.Run(t, testSilentServersDelayNoOtherFeed)
}

func testSilentServersDelayNoOtherFeed(t *testing.T) {
	r := newRig(t)
	r.publish(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != "/" {
			<-req.Context().Done()
		}
		_, _ = io.WriteString(w, strings.Repeat(" ", smallBytes)+"10.0.0.1")
	})
	var feeds []Feed
	for i := range maxFeeds - 1 {
		feeds = append(feeds, Feed{domain: "d", list: fmt.Sprint(i), url: r.feed.url + "/silent"})
	}
	r.SetFeeds(append(feeds, r.feed))
	r.client.Timeout = 0
	ctx, cancel := context.WithCancel(t.Context())
	defer r.tries.Wait()
	defer cancel()
	r.round(ctx, r)
	poll.Eventually(t, "the good feed is read", func() error {
		if got := r.save().GetPolls()[r.feed.key()]; got.GetEntries() != 1 {
			return fmt.Errorf("its poll is %v", got)
		}
		return nil
	})
}
