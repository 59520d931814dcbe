package raftnet_test

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/test/poll"
)

// raft's VerifyLeader takes the word of a server without a vote for that of a voter. A leader that is cut
// off together with such servers would go on granting leases by it, so package lease asks the voters itself.
func TestVerifyLeaderCountsNonVoters(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	start := func(id raft.ServerID) (*raft.Raft, *raft.InmemTransport) {
		conf, logs := raft.DefaultConfig(), raft.NewInmemStore()
		conf.LocalID, conf.LogOutput = id, io.Discard
		conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 2*time.Hour, 2*time.Hour, time.Hour
		_, transport := raft.NewInmemTransportWithTimeout(raft.ServerAddress(id), poll.Patience)
		r, err := raft.NewRaft(conf, &raft.MockFSM{}, logs, logs, raft.NewInmemSnapshotStore(), transport)
		must(err)
		t.Cleanup(func() { must(r.Shutdown().Error()) })
		return r, transport
	}
	_, to := start("non-voter")
	leader, from := start("leader")
	from.Connect(to.LocalAddr(), to)
	must(leader.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "leader", Address: "leader"}}}).Error())
	shorter := leader.ReloadableConfig()
	shorter.HeartbeatTimeout = time.Hour // begins the election at once
	must(leader.ReloadConfig(shorter))
	poll.Eventually(t, "the only voter to lead", func() error { return leader.AddNonvoter("non-voter", to.LocalAddr(), 0, 0).Error() })

	leader.AddVoter("absent", "absent", 0, 0) // from here on there is no quorum
	poll.Eventually(t, "a second voter", poll.True(func() bool { return len(leader.GetConfiguration().Configuration().Servers) == 3 }))
	must(leader.VerifyLeader().Error())
}
