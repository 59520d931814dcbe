package helm

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	burst = 3000
	users = 100

	// counted are values with a limit that gets nothing back while a test runs. The timeouts are long, so that a busy
	// machine makes no answer degraded.
	counted = `
settings: {check_timeout: 20s, forward_timeout: 10s}
policies:
  existingConfigMap: ""
  files:
    shop.yaml: |
      domain: shop
      policies: [{name: total, key: [user], limits: [{algorithm: token_bucket, rate: 1/d, burst: 3000}]}]
`
)

// A client calls pods as a program in the cluster would, and counts its own hits.
type client struct {
	*cluster
	http   *http.Client
	scheme string
	key    string // the admin's; "" = none
	ca     []byte

	hits [users]int // used by one goroutine at a time
	sent int
}

// connect does what the chart's notes say: it makes the first admin, and reads the authority from a Secret.
func (c *cluster) connect(caSecret string) *client {
	c.t.Helper()
	transport := &http.Transport{}
	c.t.Cleanup(transport.CloseIdleConnections)
	cl := &client{cluster: c, http: &http.Client{Transport: transport, Timeout: patience}, scheme: "http"}
	if caSecret != "" {
		cl.scheme, cl.ca = "https", named[*corev1.Secret](c.objects(), caSecret).Data["ca.crt"]
		cl.key = c.exec(c.pod(0), nil, "auth", "bootstrap", "--timeout=1m")
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: release + "." + namespace + ".svc"}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(cl.ca)
		for _, p := range c.running() {
			c.eventually(func() error { _, err := cl.call(p, "/v1/members", ""); return err }) // it has heard of the key
		}
	}
	return cl
}

// call gets a path, or posts a body to it.
func (c *client) call(p *pod, path, body string) ([]byte, error) {
	req := must(http.NewRequest(http.MethodGet, c.scheme+"://"+p.addr("http")+path, strings.NewReader(body)))
	if body != "" {
		req.Method = http.MethodPost
	}
	if c.key != "" {
		req.Header.Set("Authorization", "Bearer "+c.key)
	}
	return fetch(c.http, req)
}

type verdict struct {
	Allowed, Degraded bool
	Remaining         int
	Why               string `json:"degraded_reason"`
}

func (c *client) check(p *pod, user int, peek bool) (v verdict, err error) {
	body, err := c.call(p, "/v1/check", fmt.Sprintf(`{"domain":"shop","attributes":{"user":"u%d"},"peek":%v}`, user, peek))
	if err == nil {
		err = json.Unmarshal(body, &v)
	}
	return v, err
}

// hit counts a hit of the next user through any pod of the service, and wants the exact answer.
func (c *client) hit() error {
	pods := c.endpoints()
	if len(pods) == 0 {
		return fmt.Errorf("the service has no pod after %d checks", c.sent)
	}
	p, user := pods[c.sent%len(pods)], c.sent%users
	c.sent++
	c.hits[user]++
	got, err := c.check(p, user, false)
	if want := (verdict{Allowed: true, Remaining: burst - c.hits[user]}); err == nil && got != want {
		err = fmt.Errorf("check %d, of u%d at %s: %+v, want %+v", c.sent, user, p.name, got, want)
	}
	return err
}

// wantKeyRequired wants a check without a key to be refused.
func (c *client) wantKeyRequired() {
	c.t.Helper()
	stranger := *c
	stranger.key = ""
	if _, err := stranger.check(c.pod(0), 0, true); err == nil || !strings.Contains(err.Error(), "401") {
		c.t.Fatalf("a check without a key: %v, want 401", err)
	}
}

// hitAll counts a hit of every user.
func (c *client) hitAll() {
	c.t.Helper()
	for range users {
		if err := c.hit(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// during counts up to 50 hits a second while something is done, and one of every user after it.
func (c *client) during(do func()) {
	c.t.Helper()
	ctx, stop := context.WithCancel(c.t.Context())
	var traffic sync.WaitGroup
	defer traffic.Wait()
	defer stop()
	traffic.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			if err := c.hit(); err != nil {
				c.t.Error(err)
				return
			}
		}
	})
	do()
	stop()
	traffic.Wait()
	c.hitAll()
	c.t.Logf("%d checks so far", c.sent)
}

type member struct {
	ID                string `json:"node_id"`
	Vote              string `json:"raft_suffrage"`
	State             string
	Owned, Replicated int
}

// members returns the members of a pod's table, and the other nodes that it knows.
func (c *client) members(p *pod) (table, others []member) {
	c.t.Helper()
	body, err := c.call(p, "/v1/members", "")
	if err != nil {
		c.t.Fatal(err)
	}
	var list struct{ Members, Others []member }
	if err := json.Unmarshal(body, &list); err != nil {
		c.t.Fatal(err)
	}
	return list.Members, list.Others
}

// awaitMembers waits until the running pods are the only members, and so many of them are the only voters. It gives
// up long before the ten minutes after which a cluster forgets a lost member by itself.
func (c *client) awaitMembers(voters int) {
	c.t.Helper()
	c.eventually(func() error {
		table, others := c.members(c.pod(0))
		wrong, votes := len(table) != len(c.running()), 0
		for _, m := range table {
			wrong = wrong || m.State != "up" || m.Owned == 0
			if m.Vote == "voter" {
				votes++
			}
		}
		for _, m := range others {
			wrong = wrong || m.Vote == "voter"
		}
		if wrong || votes != voters {
			return fmt.Errorf("members are %+v and others %+v, want %d with %d votes", table, others, len(c.running()), voters)
		}
		return nil
	})
}

var copyLag = regexp.MustCompile(`(?m)^weir_local_copy_lag_seconds (\S+)$`)

// awaitCopies waits until all hits so far are on the pods' volumes.
func (c *client) awaitCopies() {
	c.t.Helper()
	lastHit := time.Now()
	for _, p := range c.running() {
		c.eventually(func() error {
			since := time.Since(lastHit).Seconds()
			metrics, err := c.call(p, "/metrics", "")
			if err != nil {
				return err
			}
			if lag := must(strconv.ParseFloat(string(copyLag.FindSubmatch(metrics)[1]), 64)); lag >= since {
				return fmt.Errorf("the copy of %s is %g s behind", p.name, lag)
			}
			return nil
		})
	}
}
