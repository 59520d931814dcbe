// Command goadapter is the adapter of the Go client for the conformance suite.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/client"
)

// A call is one operation. docs/internals/writing-a-client.md explains the fields.
type call struct {
	ID, Of, Size     int
	Op, Client, Mode string
	CA               string
	Nodes            []string
	Attributes       map[string]string
	Timeout, Wait    float64
	PerHour          uint64 `json:"per_hour"`
	Cost             uint32
	Together         bool
}

// The clients and their CAs by their names, and the cancel functions and holds by the ids of their calls.
var clients, trusted, cancels, holds sync.Map

func load[T any](m *sync.Map, key any) T {
	value, _ := m.Load(key)
	typed, _ := value.(T)
	return typed
}

func (c *call) request() client.Request {
	r := client.Request{Domain: "outage"}
	if c.PerHour > 0 {
		key := []byte(c.Attributes["client"])
		r.Limit = &client.Limit{Name: "code", Key: key, Algorithm: "sliding_window", Count: c.PerHour, Period: time.Hour}
		return r
	}
	for name, value := range c.Attributes {
		r.Attributes = append(r.Attributes, client.Attr(name, value))
	}
	return r
}

// lookUp reads the addresses of a name from the file that HOSTS names.
func lookUp(_ context.Context, host string) (found []string, err error) {
	hosts, err := os.ReadFile(os.Getenv("HOSTS"))
	for line := range strings.Lines(string(hosts)) {
		if words := strings.Fields(line); words[1] == host {
			found = append(found, words[0])
		}
	}
	return found, err
}

func (c *call) trust() error {
	roots := x509.NewCertPool()
	pem, err := os.ReadFile(c.CA)
	roots.AppendCertsFromPEM(pem)
	trusted.Store(c.Client, &tls.Config{RootCAs: roots})
	return err
}

func (c *call) open() error {
	options := []client.Option{client.WithTimeout(time.Duration(c.Timeout * float64(time.Second))), client.WithNoAnswer(client.FailClosed)}
	if c.Mode == "local" {
		options = append(options, client.WithNoAnswer(client.FailLocal), client.WithBeforeFirstVerdict(client.FailClosed))
	}
	if os.Getenv("ASK_OWNER") != "" {
		options = append(options, client.WithAskOwner())
	}
	if c.CA != "" {
		options = append(options, client.WithTLSFunc(func() *tls.Config { return load[*tls.Config](&trusted, c.Client) }))
		if err := c.trust(); err != nil {
			return err
		}
	}
	if os.Getenv("HOSTS") != "" {
		options = append(options, client.WithLookUp(lookUp))
		c.Nodes = []string{"dns:///" + c.Nodes[0]}
	}
	weir, err := client.New(c.Nodes, options...)
	clients.Store(c.Client, weir)
	return err
}

func (c *call) reserve(ctx context.Context, weir *client.Client) ([]client.Verdict, error) {
	reserve := weir.Reserve
	if c.Wait > 0 {
		reserve = weir.WaitReserve
	}
	reserved, err := reserve(ctx, c.request())
	if err != nil {
		return nil, err
	}
	if c.Cost > 0 {
		err = reserved.CommitCosts(ctx, map[string]uint32{"tokens": c.Cost})
	}
	return []client.Verdict{reserved.Verdict}, err
}

func (c *call) hold(ctx context.Context, weir *client.Client) ([]client.Verdict, error) {
	acquire := weir.Acquire
	if c.Wait > 0 {
		acquire = weir.WaitAcquire
	}
	hold, err := acquire(ctx, c.request())
	if err != nil {
		return nil, err
	}
	holds.Store(c.ID, hold)
	return []client.Verdict{hold.Verdict}, nil
}

func (c *call) perform(ctx context.Context) ([]client.Verdict, error) {
	weir := load[*client.Client](&clients, c.Client)
	switch c.Op {
	case "open":
		return nil, c.open()
	case "trust":
		return nil, c.trust()
	case "check":
		v, err := weir.Check(ctx, c.request())
		_, unreleased := weir.Release(ctx, v.Permits()...)
		return []client.Verdict{v}, errors.Join(err, unreleased)
	case "batch":
		requests := slices.Repeat([]client.Request{c.request()}, c.Size)
		if !c.Together {
			return weir.CheckBatch(ctx, requests)
		}
		_, verdicts, err := weir.CheckTogether(ctx, requests...)
		return verdicts, err
	case "wait":
		v, err := weir.Wait(ctx, c.request())
		return []client.Verdict{v}, err
	case "reserve":
		return c.reserve(ctx, weir)
	case "hold":
		return c.hold(ctx, weir)
	case "release":
		return nil, load[*client.Hold](&holds, c.Of).Release()
	case "lost":
		<-load[*client.Hold](&holds, c.Of).Lost()
		return nil, nil
	case "cancel":
		load[context.CancelFunc](&cancels, c.Of)()
		return nil, nil
	case "close":
		return nil, weir.Close()
	}
	return nil, fmt.Errorf("unknown operation %q", c.Op)
}

func (c *call) answer(ctx context.Context) {
	verdicts, err := c.perform(ctx)
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		verdicts, err = []client.Verdict{denied.Verdict}, nil
	}
	outcome := map[string]any{"id": c.ID, "local": slices.ContainsFunc(verdicts, func(v client.Verdict) bool { return v.Local })}
	outcome["passed"] = len(slices.DeleteFunc(verdicts, func(v client.Verdict) bool { return !v.Allowed }))
	if err != nil {
		outcome["error"] = err.Error()
	}
	if err := json.NewEncoder(os.Stdout).Encode(outcome); err != nil {
		log.Fatal(err)
	}
}

func main() {
	for lines := json.NewDecoder(os.Stdin); ; {
		var calls []*call
		if err := lines.Decode(&calls); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		for _, c := range calls {
			ctx, cancel := context.WithCancel(context.Background())
			cancels.Store(c.ID, cancel)
			go c.answer(ctx)
		}
	}
}
