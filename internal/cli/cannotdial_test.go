package cli

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// startFounders starts three nodes on hosts of their own, and does not wait for them. It returns their gRPC addresses.
func startFounders(t *testing.T, change func(*node.Config)) (addrs []string) {
	for i := 1; i <= 3; i++ {
		cfg, host := nodetest.Config(t, fmt.Sprint("n", i)), fmt.Sprint("127.0.1.", i)
		cfg.GRPCAddr, cfg.PeerAddr, cfg.GossipAddr, cfg.Advertise = host+":7070", host+":7071", host+":7946", host
		cfg.Join, cfg.BootstrapExpect = []string{"127.0.1.1:7946"}, 3
		change(&cfg)
		n, err := node.Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		addrs = append(addrs, cfg.GRPCAddr)
	}
	return addrs
}

func TestDoctorNamesOnlyTheAddressesThatFoundersCannotDial(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		policies := file(t, "shop.yaml", `{domain: shop, policies: [{name: p, key: [user], limits: [{algorithm: token_bucket, rate: 9/s}]}]}`)
		addrs := startFounders(t, func(cfg *node.Config) {
			cfg.PeerAddr = strings.Replace(cfg.PeerAddr, "127.0.1.", "127.0.2.", 1) // another interface than the advertised one
			cfg.Policies, cfg.PoliciesFollow = policies, true
		})
		for _, wait := range []time.Duration{10 * time.Second, time.Minute} {
			time.Sleep(wait)
			for asked, links := range map[string]string{
				addrs[0]:                 "from n1 to n2, n3\n",
				strings.Join(addrs, ","): "from n1 to n2, n3; from n2 to n1, n3; from n3 to n1, n2\n",
			} {
				r := weir(t, "doctor", "--addr", asked).want(t, exitDenied, links, "addr=127.0.1.2:7071", "connection refused", "--advertise")
				if findings := strings.Count(r.out, "\n  effect "); findings != 1 {
					t.Errorf("the doctor has %d findings at %s, want one:\n%s", findings, asked, r.out)
				}
			}
		}
	})
}

// Gossip itself fails if the advertised host is wrong. Only the responses of the seeds then tell of the other nodes.
func TestDoctorNamesTheAddressThatASeedAdvertises(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		addrs := startFounders(t, func(cfg *node.Config) {
			cfg.Advertise = strings.Replace(cfg.Advertise, "127.0.1.", "127.0.2.", 1)
		})
		for _, wait := range []time.Duration{10 * time.Second, 5 * time.Minute} {
			time.Sleep(wait)
			r := weir(t, "doctor", "--addr", strings.Join(addrs, ",")).want(t, exitDenied, "from n2 to n1; from n3 to n1\n", "addr=127.0.2.1:7071")
			if findings := strings.Count(r.out, "\n  effect "); findings != 1 {
				t.Errorf("the doctor has %d findings, want one:\n%s", findings, r.out)
			}
		}
	})
}

func TestFoundersThatCanDialAgainFormTheirCluster(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		open := bubble.Network().Add(memnet.Fault{Port: 7071, Drop: true})
		all := strings.Join(startFounders(t, func(*node.Config) {}), ",")
		time.Sleep(15 * time.Second)
		weir(t, "doctor", "--addr", all).want(t, exitDenied, "nodes without a cluster cannot dial", "addr=127.0.1.3:7071")
		open()
		time.Sleep(20 * time.Second)
		weir(t, "doctor", "--addr", all).want(t, exitOK, "all is well: 3 nodes")
	})
}

func TestFollowerNamesAMemberThatItCannotDial(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		addrs := startFounders(t, func(*node.Config) {})
		time.Sleep(10 * time.Second)
		var followers []netip.Addr
		healthy := weir(t, "doctor", "--addr", addrs[0]).want(t, exitOK, "all is well")
		for i, addr := range addrs {
			if !strings.Contains(healthy.out, fmt.Sprint("led by n", i+1)) {
				followers = append(followers, netip.MustParseAddrPort(addr).Addr())
			}
		}
		bubble.Network().Add(memnet.Fault{From: followers[0], To: followers[1], Port: 7071, Drop: true})
		time.Sleep(15 * time.Second)
		weir(t, "doctor", "--addr", strings.Join(addrs, ",")).want(t, exitDenied, "cannot dial", "addr="+followers[1].String()+":7071 err=")
	})
}
