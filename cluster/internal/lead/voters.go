package lead

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/ring"
)

// A census sorts raft's servers by what they can do for the quorum. Each list has the oldest server first.
type census struct {
	voters    int
	answering []ring.Server // the voters that answer
	staying   []ring.Server // those of them that are not being drained
	leaving   []ring.Server // those of them that are being drained, and should lose their votes now
	dead      []ring.Server // the voters that do not answer, and have lost their partitions
	longDead  int           // how many of those have been silent for shrinkAfter, or are stateless and have left
	ready     []ring.Server // the non-voters that can vote
}

func (s *Servers) count(now time.Duration, v *View) (c census) {
	var leader []ring.Server // the leader, if it is being drained
	for _, server := range v.Servers {
		since, silent := s.silent[server.ID]
		if !server.Voter {
			if n := v.find(server.ID); !silent && n.Durable && isUp(v.Table, n) {
				c.ready = append(c.ready, server)
			}
			continue
		}
		c.voters++
		if !silent {
			c.answering = append(c.answering, server)
			switch {
			case !hasState(v.Table, v.find(server.ID), ring.Leaving):
				c.staying = append(c.staying, server)
			case server.ID != v.Self:
				c.leaving = append(c.leaving, server)
			default:
				leader = []ring.Server{server}
			}
			continue
		}
		place := v.Table.Find(server.ID)
		partitionsMoved := place >= 0 && v.Table.Members[place].State == ring.Silent
		hasLeftForGood := place < 0 && v.isStateless()
		if partitionsMoved || hasLeftForGood || now-since >= replaceAfter {
			c.dead = append(c.dead, server)
		}
		if hasLeftForGood || now-since >= shrinkAfter {
			c.longDead++
		}
	}
	// The leader loses its vote last, so that it can transfer the lead to a voter that stays. It waits for leaderLeavesAfter,
	// unless the quorum needs its vote.
	if c.voters <= 2 || now-s.leaderStayed >= leaderLeavesAfter {
		c.leaving = append(c.leaving, leader...)
	}
	return c
}

// nextVoter returns the next step to an odd number of voters that answer, and are spread evenly over the zones.
//
// A dead voter loses its vote before its successor gets one. The successor may have died a moment ago, and the quorum would
// depend on it if both had a vote. Without a successor, a dead voter is still wanted back, unless two of five are
// dead: the other three then survive one more failure by themselves. A stateless voter is not wanted back, since its process
// cannot return. Two stateless members then have one voter, so that the cluster survives the failure of the other.
//
// A voter that is being drained may be killed at any moment, so it is replaced at once. Its successor gets a vote first.
func (s *Servers) nextVoter(now time.Duration, v *View) (Change, bool) {
	c := s.count(now, v)
	zones := countZones(v, c.staying)
	even, hasSuccessor := c.voters%2 == 0, len(c.ready) > 0
	grows := c.voters < s.Voters && hasSuccessor
	shrinks := c.voters > s.Voters || (c.voters == 5 && c.longDead == 2)
	if v.isStateless() {
		shrinks = shrinks || c.longDead > 0 || (c.voters == 2 && !hasSuccessor)
	}
	// The only voter of a cluster that should have more keeps its vote until it stops. Otherwise the drain would make the
	// quorum depend on a single other member.
	replacesLeaving := len(c.leaving) > 0 && hasSuccessor && (c.voters > 1 || s.Voters == 1)
	switch {
	case c.voters == 1 && !s.Durable:
		return Change{}, false // the others could not replace what the leader forgets with its process
	case grows && even:
		return promote(zones.successor(c.ready), "new voter"), true
	case len(c.dead) > 0 && (hasSuccessor || even || shrinks):
		if s.gone.givenUp(now, c.dead[0].ID) {
			return Change{Server: c.dead[0], Remove: true, Why: "voter replaced"}, true
		}
		return demote(c.dead[0], "it is silent"), true
	case even && len(c.leaving) > 0:
		return demote(c.leaving[0], "it is being drained"), true
	case replacesLeaving:
		return promote(zones.successor(c.ready), "successor of a voter that is being drained"), true
	case len(c.answering) < c.voters:
		return Change{}, false
	case grows && len(c.ready) >= 2:
		return promote(zones.successor(c.ready), "new voter"), true
	case !isUp(v.Table, v.find(v.Self)):
		return Change{}, false // the leader may be passing its own vote on
	case even && (c.voters > 2 || shrinks):
		return demote(zones.surplus(c.answering), "there is one voter too many"), true
	case hasSuccessor && zones.votesBeside(zones.successor(c.ready))+1 < zones.most:
		return promote(zones.successor(c.ready), "its zone has too few voters"), true
	}
	return Change{}, false
}

// zoneVotes counts voters by their zones. Nodes without a zone count as one zone. All servers that it is given are alive.
type zoneVotes struct {
	view  *View
	votes map[string]int
	most  int // the highest count
}

func countZones(v *View, voters []ring.Server) zoneVotes {
	z := zoneVotes{view: v, votes: map[string]int{}}
	for _, s := range voters {
		z.votes[v.find(s.ID).Zone]++
		z.most = max(z.most, z.votesBeside(s))
	}
	return z
}

// votesBeside returns the number of voters in the zone of a server.
func (z zoneVotes) votesBeside(s ring.Server) int { return z.votes[z.view.find(s.ID).Zone] }

// successor returns the first of the servers whose zones have the fewest voters.
func (z zoneVotes) successor(ready []ring.Server) ring.Server {
	return slices.MinFunc(ready, func(a, b ring.Server) int { return cmp.Compare(z.votesBeside(a), z.votesBeside(b)) })
}

// surplus returns a follower of a zone with the most voters: one that is not up, or else the youngest.
func (z zoneVotes) surplus(voters []ring.Server) (youngest ring.Server) {
	for _, s := range voters {
		if s.ID == z.view.Self || z.votesBeside(s) < z.most {
			continue
		}
		if !isUp(z.view.Table, z.view.find(s.ID)) {
			return s
		}
		youngest = s
	}
	return youngest
}
