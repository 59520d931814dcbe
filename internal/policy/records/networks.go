package records

import (
	"net/netip"

	"github.com/gaissmai/bart"
)

// A networkIndex finds the entry of a list that holds an address.
//
// It is an interface only to keep builds short. If a field of [Table] led to bart's generic table, Go would compile
// its several hundred methods again in every package that uses a Table, and in each of their tests.
type networkIndex interface {
	// find returns the entry of the longest network that holds ip and has not ended, or nil.
	find(ip netip.Addr, now int64) *entry
	// insert changes the index itself, which must not be shared yet.
	insert(netip.Prefix, *entry)
	// with and without return a changed index, and leave this one as it is.
	with(netip.Prefix, *entry) networkIndex
	without(netip.Prefix) networkIndex
}

type bartIndex struct{ table *bart.Table[*entry] }

func newNetworkIndex() networkIndex { return bartIndex{&bart.Table[*entry]{}} }

func (b bartIndex) insert(net netip.Prefix, e *entry) { b.table.Insert(net, e) }

func (b bartIndex) with(net netip.Prefix, e *entry) networkIndex {
	return bartIndex{b.table.InsertPersist(net, e)}
}

func (b bartIndex) without(net netip.Prefix) networkIndex {
	return bartIndex{b.table.DeletePersist(net)}
}

func (b bartIndex) find(ip netip.Addr, now int64) *entry {
	e, ok := b.table.Lookup(ip)
	if !ok || !e.ended(now) {
		return e
	}
	one, err := ip.Prefix(ip.BitLen())
	if err != nil {
		return nil
	}
	for _, e := range b.table.Supernets(one) { // the longest first
		if !e.ended(now) {
			return e
		}
	}
	return nil
}
