//go:build slow

package drill

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/chaos/network"
	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirnode "github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var buyers = flag.Int("customers", 1000, "of TestMeteredMonth")

const meteredQuota = `domain: llm
policies:
  - name: quota
    key: [client]
    meter: {notify: [80%]}
    limits: [{name: monthly, algorithm: fixed_window, rate: 2000/month, cost: {attribute: tokens}}]
`

// A month is a cluster in this process whose clock skips from day to day, and the books of its clients.
type month struct {
	t       *testing.T
	shift   atomic.Int64
	configs []weirnode.Config
	nodes   []*weirnode.Node
	links   *network.Network

	mu      sync.Mutex
	books   map[[2]string]*booking // by period and key
	notices map[string]int         // by key
}

type booking struct {
	used, denied int
	unknown      bool // a call has ended without an answer
	doubtful     int  // are the tokens of calls that a failure may have lost or counted in vain
}

func (m *month) Now() int64 { return time.Now().UnixNano() + m.shift.Load() }

func (m *month) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var message struct {
		Name   string
		Alerts []struct{ Labels map[string]string }
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil || message.Name != "WeirQuotaUsed" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range message.Alerts {
		m.notices[a.Labels["key"]]++
	}
}

func newMonth(t *testing.T) *month {
	m := &month{t: t, nodes: make([]*weirnode.Node, 5), books: map[[2]string]*booking{}, notices: map[string]int{}}
	now := time.Now().UTC()
	m.shift.Store(int64(time.Until(time.Date(now.Year(), now.Month()-1, 1, 12, 0, 0, 0, time.UTC))))
	receiver := httptest.NewServer(m)
	t.Cleanup(receiver.Close)
	receivers := filepath.Join(t.TempDir(), "notify.yaml")
	must(t, os.WriteFile(receivers, []byte("receivers: [{type: webhook, secret: a-secret-of-enough-bytes-for-it, url: '"+receiver.URL+"'}]"), 0o600))
	block := byte(20 + os.Getpid()%200)
	var ends []network.Node
	for i := range byte(len(m.nodes)) {
		cfg := nodetest.Config(t, fmt.Sprint("n", i+1))
		end := network.Node{
			Name: cfg.NodeID, TCP: []uint16{7071, 7946}, UDP: []uint16{7946},
			Bound: netip.AddrFrom4([4]byte{127, block, 5, i + 1}), Advertised: netip.AddrFrom4([4]byte{127, block, 6, i + 1}),
		}
		cfg.PeerAddr, cfg.GossipAddr, cfg.Advertise = fmt.Sprint(end.Bound, ":7071"), fmt.Sprint(end.Bound, ":7946"), end.Advertised.String()
		for seed := range 3 {
			cfg.Join = append(cfg.Join, fmt.Sprintf("127.%d.6.%d:7946", block, seed+1))
		}
		cfg.GRPCAddr, cfg.Clock, cfg.Notify, cfg.BootstrapExpect, cfg.BucketMemory = process.Addr(t), m, receivers, 3, 1<<30
		ends, m.configs = append(ends, end), append(m.configs, cfg)
	}
	var err error
	m.links, err = network.Listen(ends)
	must(t, err)
	t.Cleanup(func() {
		m.kill(0, 1, 2, 3, 4)
		must(t, m.links.Close())
	})
	return m
}

func (m *month) start(places ...int) {
	for _, i := range places {
		var err error
		m.nodes[i], err = weirnode.Start(m.t.Context(), m.configs[i])
		must(m.t, err)
	}
	for _, i := range places {
		poll.Eventually(m.t, "a node to be ready", m.nodes[i].Ready)
	}
}

func (m *month) stop(places ...int) {
	var wg sync.WaitGroup
	for _, i := range places {
		wg.Go(func() {
			if err := m.nodes[i].Close(m.t.Context()); err != nil {
				m.t.Error(err)
			}
		})
	}
	wg.Wait()
}

func (m *month) kill(places ...int) {
	for _, i := range places {
		if m.nodes[i] != nil {
			m.nodes[i].Kill()
		}
	}
}

func (m *month) run(args ...string) string {
	out, err := weir(m.t, append(args, "--addr", m.configs[0].GRPCAddr)...)
	must(m.t, err)
	return out
}

func (m *month) settle(members int) {
	m.run("cluster", "wait", "--members", fmt.Sprint(members), "--timeout", "2m")
}

// trade has every customer reserve and settle once. With failing, an outcome may be lost.
func (m *month) trade(day int, failing bool, event func()) {
	var wg sync.WaitGroup
	defer wg.Wait()
	const workers = 30
	for w := range workers {
		var addrs []string
		for i := range 3 {
			addrs = append(addrs, m.configs[(w+i)%3].GRPCAddr)
		}
		c, err := client.New(addrs, client.WithTimeout(5*time.Second), client.WithGRPC(grpc.WithUnaryInterceptor(loseAnswers)))
		must(m.t, err)
		wg.Go(func() {
			defer func() { _ = c.Close() }()
			for customer := w; customer < *buyers; customer += workers {
				m.buy(c, customer, 1+(customer*7+day)%150, failing)
				if event != nil { // so that the day lasts for some seconds of the event
					time.Sleep(4 * time.Second * workers / time.Duration(*buyers))
				}
			}
		})
	}
	if event != nil {
		time.Sleep(time.Second)
		event()
	}
}

// loseAnswers drops the answer to one settlement in five, so that the client repeats it at another node.
func loseAnswers(ctx context.Context, method string, in, out any, c *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := call(ctx, method, in, out, c, opts...)
	if err == nil && strings.HasSuffix(method, "/Settle") && rand.N(5) == 0 {
		return status.Error(codes.Unavailable, "the answer was lost")
	}
	return err
}

func (m *month) buy(c *client.Client, customer, tokens int, failing bool) {
	const reserved = 100
	var b booking
	r, err := c.Reserve(m.t.Context(), client.Request{Domain: "llm", Attributes: []client.Attribute{
		{Key: "client", Value: fmt.Sprint("c", customer)}, {Key: "tokens", Value: fmt.Sprint(reserved)},
	}})
	if err == nil {
		b.used, err = tokens, r.Commit(m.t.Context(), uint32(tokens))
	}
	switch {
	case errors.Is(err, client.ErrDenied):
		b.denied = 1
	case err != nil && !failing:
		m.t.Errorf("customer %d: %v", customer, err)
	case err != nil:
		b.used = -1 // the client does not know
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	date := time.Unix(0, m.Now()).UTC().Format(time.DateOnly)
	for _, period := range []string{date, date[:len("2006-01")]} {
		key := [2]string{period, fmt.Sprint("client=c", customer)}
		sum := cmp.Or(m.books[key], new(booking))
		sum.used, sum.denied, sum.unknown = sum.used+max(b.used, 0), sum.denied+b.denied, sum.unknown || b.used < 0
		if m.books[key] = sum; failing {
			sum.doubtful += max(reserved, tokens)
		}
	}
}

// compare holds the exports by day and by month against the books, and returns the marked rows of each period.
func (m *month) compare(when string) (marked map[string]int) {
	marked = map[string]int{}
	left, off, wrong := maps.Clone(m.books), 0, 0
	for _, by := range []string{"day", "month"} {
		text, err := exec.Command(*binary, "usage", "--addr", m.configs[0].GRPCAddr, "--domain", "llm", "--period", "all", "--by", by, "--format", "csv").Output()
		must(m.t, err)
		rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
		must(m.t, err)
		for _, row := range rows[1:] {
			key, mark := [2]string{row[0], row[3]}, row[9]
			if key[0] == "" {
				continue
			}
			used, _ := strconv.Atoi(row[5])
			want := cmp.Or(left[key], new(booking))
			delete(left, key)
			if mark != "" {
				marked[key[0]]++
			}
			switch {
			case used == want.used && row[7] == fmt.Sprint(want.denied):
			case (mark != "" || want.unknown) && want.doubtful > 0 && max(used-want.used, want.used-used) <= want.doubtful:
				off++
			default:
				if wrong++; wrong <= 5 {
					m.t.Errorf("%s: got %v, want %+v", when, row, *want)
				}
			}
		}
	}
	for key, b := range left {
		if b.doubtful == 0 {
			m.t.Fatalf("%s: %v is missing, and %d more rows", when, key, len(left)-1)
		}
	}
	m.t.Logf("%s: of %d rows, %d are wrong, %d off within the loss and %d lost; marked: %v", when, len(m.books), wrong, off, len(left), marked)
	return marked
}

// Customers reserve and settle for a month, through every kind of change and failure. The export must equal their books.
func TestMeteredMonth(t *testing.T) {
	needBinary(t)
	m := newMonth(t)
	m.start(0, 1, 2)
	policies := filepath.Join(t.TempDir(), "llm.yaml")
	must(t, os.WriteFile(policies, []byte(meteredQuota), 0o600))
	m.settle(3)
	m.run("policy", "apply", "--yes", policies)
	events := map[int]func(){
		4:  func() { m.start(3, 4); m.settle(5) },
		7:  func() { m.stop(3); m.stop(4) },
		13: m.crashLeader,
		18: m.cut,
	}
	for day := 1; day <= 28; day++ {
		m.trade(day, day == 13 || day == 18, events[day])
		if day == 10 {
			m.stop(0, 1, 2)
			m.start(0, 1, 2)
			if marked := m.compare("after moves and a total stop"); len(marked) > 0 {
				t.Error("rows are marked although nothing has failed")
			}
		}
		m.shift.Add(int64(24 * time.Hour))
		time.Sleep(500 * time.Millisecond) // the owners record that they were alive on the new day
	}
	if marked := m.compare("at the end"); len(marked) != 3 {
		t.Error("want marks on the day of the crash, on that of the cut, and on the month")
	}
	m.wantNotices()
	m.restore()
	m.compare("after a restore")
}

func (m *month) crashLeader() {
	list, err := weirv1.NewAdminClient(nodetest.Dial(m.t, m.configs[0].GRPCAddr)).ListMembers(m.t.Context(), &weirv1.ListMembersRequest{})
	must(m.t, err)
	leader := slices.IndexFunc(m.configs, func(c weirnode.Config) bool { return c.NodeID == list.GetLeader() })
	m.kill(leader)
	time.Sleep(10 * time.Second)
	m.start(leader)
	m.settle(3)
}

func (m *month) cut() {
	for _, other := range []string{"n1", "n2"} {
		m.links.Cut("n3", other, true)
		m.links.Cut(other, "n3", true)
	}
	time.Sleep(10 * time.Second)
	m.links.Mend()
	m.settle(3)
	time.Sleep(5 * time.Second) // the hits of the cut reach their owners
	// Only traffic closes a circuit breaker. Without it, the first checks of the next day would still be degraded.
	for _, cfg := range m.configs[:3] {
		limiter := weirv1.NewLimiterClient(nodetest.Dial(m.t, cfg.GRPCAddr))
		for i := range 100 {
			_, err := limiter.Check(m.t.Context(), &weirv1.CheckRequest{Domain: "llm", Peek: true, Attributes: []*weirv1.Attribute{{Key: "client", Value: fmt.Sprint(i)}}})
			must(m.t, err)
		}
	}
}

// wantNotices waits until each customer beyond 80 % has its notice. None may have two.
func (m *month) wantNotices() {
	poll.Eventually(m.t, "the notices", func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		for key, b := range m.books {
			if got := m.notices[key[1]]; len(key[0]) == len("2006-01") &&
				(got > 1 || got == 0 && b.used-b.doubtful >= 1600 || got == 1 && b.used+b.doubtful+100 < 1600) {
				return fmt.Errorf("%s has used %d, and has %d notices", key[1], b.used, got)
			}
		}
		m.t.Logf("%d customers got one notice each", len(m.notices))
		return nil
	})
}

// restore makes a backup, loses all nodes, and restores one of another id.
func (m *month) restore() {
	backup := "file:" + m.t.TempDir()
	m.run("snapshot", "save", "--to", backup)
	m.kill(0, 1, 2)
	m.shift.Store(0) // the commands go by the real time
	cfg := nodetest.Config(m.t, "restored")
	cfg.GRPCAddr, cfg.Snapshot, cfg.BucketMemory = m.configs[0].GRPCAddr, backup, 1<<30
	_, err := weir(m.t, "snapshot", "restore", "--from", backup, "--data-dir", cfg.DataDir, "--node-id", cfg.NodeID)
	must(m.t, err)
	m.configs[0] = cfg
	m.start(0)
	m.settle(1)
}
