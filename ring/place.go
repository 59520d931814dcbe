package ring

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/buraksezer/consistent"
	"github.com/zeebo/xxh3"
)

// Settings of the ring. All nodes of a cluster must share them: see [SettingsHash].
const (
	replicationFactor = 100
	load              = 1.25
	hashSeed          = 0x77656972 // fixed, so that every process places alike
)

type hasher struct{}

func (hasher) Sum64(b []byte) uint64 { return xxh3.HashSeed(b, hashSeed) }

// A point is a member's id on the ring.
type point string

func (p point) String() string { return string(p) }

// virtualPoint names a member's i-th virtual point. '#', which no id may hold, keeps n-1's points from being n-11's.
func virtualPoint(id string, i int) []byte { return fmt.Appendf(nil, "%s#%d", id, i) }

// loadOf returns the load factor that bounds each of n members at load times the whole rows of an even share.
// The library rounds its bound up, so half a row less is safe from errors of floating point.
func loadOf(n int) float64 {
	most := math.Ceil(float64(Partitions/n) * load)
	return (most - 0.5) * float64(n) / Partitions
}

// SettingsHash tells two nodes whether they would place alike. Its text names the placement, not the library in use.
func SettingsHash() uint64 {
	return xxh3.HashString(fmt.Sprintf("consistent v0.10 xxh3 %x partitions %d replication %d load %v", hashSeed, Partitions, replicationFactor, load))
}

// Place returns the table that placement wants for members: rows on those that are up, by
// consistent hashing over the sorted list, nothing else. It has no epochs: [Table.Next] says
// how another table becomes like it.
func Place(members []Member) *Table {
	t := Empty(0)
	t.Members = slices.Clone(members)
	slices.SortFunc(t.Members, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	up := t.up(func(Member) bool { return true })
	owners := place(t.Members, up)
	replicas := t.replicas(up)
	for p := range t.Rows {
		if owner := owners[p]; owner != None {
			t.Rows[p].Owner, t.Rows[p].Replica = owner, replicas[owner][p]
		}
	}
	return t
}

// up returns the places of members that may have rows and are wanted.
func (t *Table) up(want func(Member) bool) []int16 {
	var places []int16
	for i, m := range t.Members {
		if m.State == Up && want(m) {
			places = append(places, int16(i))
		}
	}
	return places
}

// replicas returns, for every possible owner, who replicates each partition: its owner
// in the ring without that member, without its whole zone if others are left.
func (t *Table) replicas(up []int16) map[int16]*[Partitions]int16 {
	replicas := make(map[int16]*[Partitions]int16, len(up))
	for _, owner := range up {
		o := t.Members[owner]
		others := t.up(func(m Member) bool { return m.ID != o.ID && (o.Zone == "" || m.Zone != o.Zone) })
		if len(others) == 0 {
			others = t.up(func(m Member) bool { return m.ID != o.ID })
		}
		replicas[owner] = place(t.Members, others)
	}
	return replicas
}

// place returns the owner of every partition among the members at places. Of more
// members than there are rows the last own nothing: consistent panics on them.
func place(members []Member, places []int16) *[Partitions]int16 {
	var rows [Partitions]int16
	places = places[:min(len(places), Partitions)]
	if len(places) == 0 {
		for p := range rows {
			rows[p] = None
		}
		return &rows
	}
	points := make([]consistent.Member, len(places))
	byName := make(map[string]int16, len(places))
	for i, at := range places {
		points[i], byName[members[at].ID] = point(members[at].ID), at
	}
	ring := consistent.New(points, consistent.Config{
		Hasher: hasher{}, PartitionCount: Partitions, ReplicationFactor: replicationFactor,
		Load: loadOf(len(places)), ReplicaKey: virtualPoint,
	})
	for p := range rows {
		rows[p] = byName[ring.GetPartitionOwner(p).String()]
	}
	return &rows
}

// Right returns the share of a limit that the member at place has of members, for
// the key whose hash's upper half is hi: all shares sum to limit. members is at least 1
// and place one of them.
func Right(members, place int, hi uint64, limit int64) int64 {
	m := int64(members)
	rank := (int64(place) - int64(hi%uint64(members)) + m) % m
	right := limit / m
	if rank < limit%m {
		right++
	}
	return right
}

// RightFirst returns the place of the member that has the largest share of a limit for
// a key: where any has one, it has. members is at least 1.
func RightFirst(members int, hi uint64) int { return int(hi % uint64(members)) }

// Find returns the place of a member by id, or -1.
func (t *Table) Find(id string) int {
	for i := range t.Members {
		if t.Members[i].ID == id {
			return i
		}
	}
	return -1
}

// Owner returns the owner of a partition, nil when it has none.
func (t *Table) Owner(partition int) *Member {
	if t == nil || len(t.Members) == 0 || t.Rows[partition].Owner == None {
		return nil
	}
	return &t.Members[t.Rows[partition].Owner]
}

// Owned returns how many partitions a node owns.
func (t *Table) Owned(id string) (n int) {
	place := int16(t.Find(id))
	for p := range t.Rows {
		if place >= 0 && t.Rows[p].Owner == place {
			n++
		}
	}
	return n
}
