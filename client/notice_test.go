package client_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

const notifyingPolicy = `domain: api
policies:
  - {name: quota, key: [client], meter: {notify: [100%]}, limits: [{algorithm: fixed_window, rate: 1/month}]}
`

// A slowReceiver counts the notices of each key, and answers after a delay.
type slowReceiver struct {
	delay   time.Duration
	mu      sync.Mutex
	notices map[string]int
}

func (s *slowReceiver) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var message struct {
		Name   string
		Alerts []struct{ Labels map[string]string }
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil || message.Name != "WeirQuotaUsed" {
		return
	}
	s.mu.Lock()
	for _, alert := range message.Alerts {
		s.notices[alert.Labels["key"]]++
	}
	s.mu.Unlock()
	time.Sleep(s.delay)
}

func (s *slowReceiver) count() (keys, notices int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.notices {
		notices += n
	}
	return len(s.notices), notices
}

// serve starts the receiver, and returns the path of a file that names it.
func (s *slowReceiver) serve(t *testing.T) string {
	server := bubble.NewServer(s)
	t.Cleanup(server.Close)
	path := filepath.Join(t.TempDir(), "receivers.yaml")
	text := "receivers: [{type: webhook, secret: a-secret-of-enough-bytes-for-it, url: '" + server.URL + "'}]"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestNoticeComesOnceIfItsKeyMovesBeforeTheReceiverAnswers(t *testing.T) {
	slow.Only(t)
	for name, tt := range map[string]struct {
		nodes  int
		change func(*nodetest.Cluster)
	}{
		"a node leaves":          {3, func(c *nodetest.Cluster) { c.Leave(c.Nodes[1]) }},
		"a node joins":           {3, func(c *nodetest.Cluster) { c.Join("n4") }},
		"the only node restarts": {1, func(c *nodetest.Cluster) { n := c.Nodes[0]; c.Leave(n); c.Restart(n) }},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				const customers = 20
				receiver := &slowReceiver{delay: 9 * time.Second, notices: map[string]int{}}
				receivers := receiver.serve(t)
				c := nodetest.Start(t, tt.nodes, func(cfg *node.Config) { cfg.Notify = receivers })
				c.Apply(c.Nodes[0], notifyingPolicy)
				time.Sleep(10 * time.Second) // the partitions come to rest
				var batch []client.Request
				for i := range customers {
					batch = append(batch, client.Request{Domain: "api", Attributes: []client.Attribute{client.Attr("client", strconv.Itoa(i))}})
				}
				if _, err := dialWith(t, []string{c.Nodes[0].Addresses().GRPC}).CheckBatch(t.Context(), batch); err != nil {
					t.Fatal(err)
				}
				time.Sleep(3500 * time.Millisecond)
				if keys, _ := receiver.count(); keys != customers {
					t.Fatalf("before the change, %d keys have a notice, want %d", keys, customers)
				}

				tt.change(c)
				time.Sleep(25 * time.Second)
				if _, notices := receiver.count(); notices != customers {
					t.Errorf("got %d notices, want one for each of %d keys", notices, customers)
				}
			})
		})
	}
}
