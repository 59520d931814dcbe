//go:build slow

package compat

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// globalLimits has each kind of state that regions exchange. Nothing comes back to them during a test.
const (
	globalQuota  = 200
	globalLimits = `domain: shop
policies:
  - name: users
    global: true
    meter: true
    key: [user]
    limits:
      - {name: fixed, algorithm: fixed_window, rate: 200/366d}
      - {name: sliding, algorithm: sliding_window, rate: 200/366d}
      - {name: log, algorithm: sliding_log, rate: 200/366d}
      - {name: bucket, algorithm: token_bucket, rate: 200/366d, burst: 200}
`
)

// regionsScene has the folders eu and us, each with the data directory n1, and the backup of eu.
var regionsScene = scene{name: "regions"}

// A region is a cluster of one node.
type region struct {
	*server
	name, addr string
}

// startRegion starts a region with globalLimits in a folder of its name. addr is its region_addr.
func startRegion(t *testing.T, binary, dir, name, addr string) region {
	p := newCluster(t, filepath.Join(dir, name), 1, "--region-addr", addr)[0]
	start(binary, p)
	p.apply(change{Domain: "shop", Text: globalLimits})
	return region{p, name, addr}
}

// invite joins another region to this one.
func (r region) invite(other region) {
	ctx := r.t.Context()
	invited, err := weirv1.NewPeeringClient(r.conn).InviteRegion(ctx, &weirv1.InviteRegionRequest{
		Name: r.name, Addresses: []string{r.addr},
	})
	must(r.t, err)
	_, err = weirv1.NewPeeringClient(other.conn).JoinRegion(ctx, &weirv1.JoinRegionRequest{
		Name: other.name, Addresses: []string{other.addr}, Token: invited.GetToken(), DiscardCounts: true,
	})
	must(r.t, err)
}

func ofUser(user string, hits uint32) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: user}}, Hits: hits}
}

// awaitGlobalUse waits until every limit of a user has counted some hits at each of the nodes.
func awaitGlobalUse(user string, hits uint64, nodes ...*server) {
	for _, p := range nodes {
		p.t.Helper()
		poll.Eventually(p.t, fmt.Sprintf("%d hits of %s at %s", hits, user, p.GRPC), func() error {
			key, err := p.admin().InspectKey(p.t.Context(), &weirv1.InspectKeyRequest{
				Domain: "shop", Attributes: ofUser(user, 1).GetAttributes(),
			})
			if len(key.GetBuckets()) != 4 {
				return fmt.Errorf("got %v, want 4 buckets: %w", key, err)
			}
			for _, b := range key.GetBuckets() {
				if b.GetStatus().GetRemaining() != globalQuota-hits {
					return fmt.Errorf("got %v", b)
				}
			}
			return nil
		})
	}
}

// countTogether waits until two regions are in sync and find their policies equal. It then takes 3 and 4 hits of a
// user in them, and checks that both count those on top of what the user had before.
func countTogether(a, b *server, user string, before uint64) {
	a.t.Helper()
	for _, p := range []*server{a, b} {
		poll.Eventually(p.t, "the other region to be in sync", func() error {
			listed, err := weirv1.NewRegionsClient(p.conn).ListRegions(p.t.Context(), &weirv1.ListRegionsRequest{})
			if err != nil {
				return err
			}
			if all := listed.GetRegions(); len(all) != 1 || !all[0].GetInSync() || !all[0].GetCompared() {
				return fmt.Errorf("got %v", listed)
			}
			if differing := listed.GetRegions()[0].GetDifferingDomains(); len(differing) > 0 {
				return fmt.Errorf("the same document differs in %v", differing)
			}
			return nil
		})
		p.awaitExact(ofUser(user, 1))
	}
	a.check(ofUser(user, 3))
	b.check(ofUser(user, 4))
	awaitGlobalUse(user, before+7, a, b)
}

// A region of a release and one of this tree join, whichever invites. They count together and reset each other's keys,
// and the counts outlast the upgrade of the old region.
func TestRegionsOfTwoReleases(t *testing.T) {
	t.Parallel()
	forLastRelease(t, func(t *testing.T, r release) {
		for _, inviter := range []string{"old", "new"} {
			t.Run(inviter+" invites", func(t *testing.T) {
				t.Parallel()
				dir := volume.InMemory(t)
				old := startRegion(t, r.binary(t), dir, "old", process.Addr(t))
				present := startRegion(t, thisTree.binary(t), dir, "new", process.Addr(t))
				if inviter == "old" {
					old.invite(present)
				} else {
					present.invite(old)
				}
				for _, through := range []region{old, present} {
					user := "reset-in-" + through.name
					countTogether(old.server, present.server, user, 0)
					_, err := through.limiter().Reset(t.Context(), &weirv1.ResetRequest{
						Domain: "shop", Attributes: ofUser(user, 1).GetAttributes(),
					})
					must(t, err)
					awaitGlobalUse(user, 0, old.server, present.server)
				}
				countTogether(old.server, present.server, "ann", 0)
				process.Stop(syscall.SIGTERM, old.server)
				start(thisTree.binary(t), old.server)
				countTogether(old.server, present.server, "ann", 7)
			})
		}
	})
}

// recordRegions stores two joined regions of a release, in which ann has used 7 hits.
func recordRegions(t *testing.T, r release) {
	// Regions store each other's addresses, so a later test must listen at the same ones. These are on loopback, but
	// on hosts and below the ports that the system hands out.
	network := fmt.Sprintf("127.54.%d.", rand.N(256))
	dir, binary := volume.InMemory(t), r.binary(t)
	eu, us := startRegion(t, binary, dir, "eu", network+"1:17073"), startRegion(t, binary, dir, "us", network+"2:17073")
	eu.invite(us)
	countTogether(eu.server, us.server, "ann", 0)
	must(t, eu.caller.command(t, binary, eu.GRPC, "snapshot", "save", "--to", "file:"+filepath.Join(dir, backupFolder)))
	rec := recorder{eu.server, recording{Time: time.Now(), Regions: map[string]string{"eu": eu.addr, "us": us.addr}}}
	process.Stop(syscall.SIGTERM, eu.server, us.server)
	rec.pack(dir, r.testdata(regionsScene.name+".tar.gz"))
}

// Regions that a release has joined keep each other's counts, and know each other by their stored keys. That also
// holds for a region that is restored from its backup.
func TestStoredRegionsReconnect(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the recorded regions have loopback addresses that only Linux has by default")
	}
	t.Parallel()
	forReleases(t, "regions", func(t *testing.T, r release) {
		dir, rec := regionsScene.unpack(t, r, backupFolder)
		began := time.Now()
		open := func(name string) *reopened {
			c := &reopened{t: t, dir: filepath.Join(dir, name), rec: rec, began: began, regionAddr: rec.Regions[name]}
			c.start(1)
			return c
		}
		// While the test holds the address of us, eu has only what it has stored.
		silent, err := net.Listen("tcp", rec.Regions["us"])
		must(t, err)
		defer func() { _ = silent.Close() }() // it is closed already unless the test has failed
		eu := open("eu")
		awaitGlobalUse("ann", 7, eu.server(0))
		must(t, silent.Close())
		awaitClosed(t, rec.Regions["us"])
		us := open("us")
		countTogether(eu.server(0), us.server(0), "ann", 7)

		eu.kill()
		awaitClosed(t, rec.Regions["eu"])
		data := filepath.Join(dir, "eu", "n1")
		must(t, os.RemoveAll(data))
		run(t, "", thisTree.binary(t), "snapshot", "restore", "--data-dir", data, "--node-id", "n1",
			"--from", "file:"+filepath.Join(dir, backupFolder))
		countTogether(open("eu").server(0), us.server(0), "bob", 0)
	})
}

// awaitClosed waits until a listener that this process has closed is gone. A program that another test is just
// starting holds a copy of it for a moment.
func awaitClosed(t *testing.T, addr string) {
	poll.Eventually(t, addr+" to be free", poll.True(func() bool {
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err == nil {
			must(t, conn.Close())
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	}))
}
