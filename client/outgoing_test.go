package client_test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/node/nodetest"
)

const outagePolicies = `domain: out
policies:
  - {name: open, group: open, key: [open], fail_mode: open, limits: [{algorithm: token_bucket, rate: 1/10s, burst: 1}]}
  - {name: closed, group: closed, key: [closed], fail_mode: closed, limits: [{algorithm: token_bucket, rate: 1/10s, burst: 1}]}
  - {name: local, group: local, key: [local], limits: [{algorithm: token_bucket, rate: 1/10s, burst: 1}]}
`

// A first call uses the limit up. The outage begins before the second call, or while that sleeps until its turn.
func TestTransportFollowsTheModeInAnOutage(t *testing.T) {
	for _, tt := range []struct {
		name, policy string
		mode         client.FailMode
		outageAfter  time.Duration
		want         error
		least, most  time.Duration
	}{
		{"open policy", "open", 0, 0, nil, 0, time.Second},
		{"closed policy", "closed", 0, 0, client.ErrNoNode, 0, time.Second},
		{"local policy", "local", 0, 0, nil, 9 * time.Second, 12 * time.Second},
		{"open client", "closed", client.FailOpen, 0, nil, 0, time.Second},
		{"closed client", "open", client.FailClosed, 0, client.ErrNoNode, 0, time.Second},
		{"open policy with a turn", "open", 0, time.Second, nil, 9 * time.Second, 15 * time.Second},
		{"closed policy with a turn", "closed", 0, time.Second, client.ErrNoNode, 9 * time.Second, 30 * time.Second},
	} {
		bubble.Subtest(t, tt.name, func(t *testing.T) {
			cluster := nodetest.Start(t, 1)
			cluster.Apply(cluster.Nodes[0], outagePolicies)
			provider := bubble.NewServer(http.NotFoundHandler())
			defer provider.Close()
			var options []client.Option
			if tt.mode != 0 {
				options = append(options, client.WithNoAnswer(tt.mode))
			}
			addr := cluster.Nodes[0].Addresses().GRPC
			request := func(*http.Request) client.Request { return outgoing(1, tt.policy, "a") }
			web := http.Client{Transport: dialWith(t, []string{addr}, options...).Transport(provider.Client().Transport, tt.policy, request)}
			get := func() error {
				resp, err := web.Get(provider.URL)
				if err != nil {
					return err
				}
				return resp.Body.Close()
			}
			if err := get(); err != nil {
				t.Fatal(err)
			}

			began, done := time.Now(), make(chan error)
			go func() {
				time.Sleep(time.Millisecond)
				done <- get()
			}()
			time.Sleep(tt.outageAfter)
			defer bubble.Network().Add(faultAt(addr, memnet.Fault{Drop: true}))()
			err := <-done
			if took := time.Since(began); !errors.Is(err, tt.want) || took < tt.least || took > tt.most {
				t.Errorf("got %v after %v, want %v after %v to %v", err, took, tt.want, tt.least, tt.most)
			}
		})
	}
}
