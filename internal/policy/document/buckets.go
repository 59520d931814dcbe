package document

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
)

// BucketID returns the id that the policy's buckets are hashed with. It differs from ID if the policy has kept its buckets
// through a rename, or if another policy has kept those of its ID.
func (p *Policy) BucketID() string { return cmp.Or(p.bucketID, p.ID) }

// BucketName is [Policy.BucketID] for the name of a limit.
func (l *Limit) BucketName() string { return cmp.Or(l.bucketName, l.Name) }

// bucketNames has the names of a document's buckets: BucketID by the policy's id, and BucketName by ID/LIMIT.
type bucketNames map[string]string

func limitKey(p *Policy, l *Limit) string { return p.ID + "/" + l.Name }

// RestoreBuckets gives a parsed document the names of its buckets from the LimitBirths that were stored with its text.
func (d *Document) RestoreBuckets(limitBirths []byte) {
	var names bucketNames
	if _, rest := d.readBirths(limitBirths); len(rest) > 0 {
		_ = json.Unmarshal(rest, &names) // appendBucketNames wrote it, and the log has checksums
	}
	d.setBuckets(names)
}

func (d *Document) setBuckets(names bucketNames) {
	for i := range d.Policies {
		p := &d.Policies[i]
		if p.Global { // other regions know only the written names
			continue
		}
		p.bucketID = names[p.ID]
		for j := range p.Limits {
			p.Limits[j].bucketName = names[limitKey(p, &p.Limits[j])]
		}
	}
}

// appendBucketNames appends the names that differ from the written ones, as JSON. It appends nothing if none does.
func (d *Document) appendBucketNames(b []byte) []byte {
	names := bucketNames{}
	for i := range d.Policies {
		p := &d.Policies[i]
		if p.BucketID() != p.ID {
			names[p.ID] = p.bucketID
		}
		for j := range p.Limits {
			if l := &p.Limits[j]; l.BucketName() != l.Name {
				names[limitKey(p, l)] = l.bucketName
			}
		}
	}
	if len(names) == 0 {
		return b
	}
	encoded, _ := json.Marshal(names) // it has only strings
	return append(b, encoded...)
}

// KeepBuckets names the buckets of a document that takes the place of old. If follow is set, a renamed policy and a limit
// with another name or position keep their buckets. Otherwise buckets stay with ids and names.
//
// restored is the same text as it was stored before, if the change goes back to that. Its limits get the buckets that they
// had then. old and restored may be nil.
func (d *Document) KeepBuckets(old, restored *Document, follow bool) {
	old = cmp.Or(old, new(Document))
	n := bucketNamer{names: bucketNames{}, taken: map[string]bool{}, old: map[string][]*Policy{}, restored: restored, follow: follow}
	for i := range old.Policies {
		if o := &old.Policies[i]; !o.Global {
			n.old[o.BucketID()] = append(n.old[o.BucketID()], o)
		}
	}
	n.namePolicies(old, d)
	for _, step := range []func(int, *Policy){n.keepFixedLimits, n.restoreLimits, n.followLimits, n.keepLimits, n.nameNewLimits} {
		d.eachRegional(step)
	}
	d.setBuckets(n.names)
}

// eachRegional calls f for each policy that is not global, with its place.
func (d *Document) eachRegional(f func(int, *Policy)) {
	for i := range d.Policies {
		if !d.Policies[i].Global {
			f(i, &d.Policies[i])
		}
	}
}

// namesAreFixed reports whether more than the buckets depend on the id of a policy and the names of its limits: bills,
// balances, other regions, or other policies with that id.
func (p *Policy) namesAreFixed() bool {
	return p.Meter != nil || p.Global || p.Shares || slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Numbers.IsBalance() })
}

// A bucketNamer holds the state of [Document.KeepBuckets]. The first claim of a policy or limit, and of a bucket, wins.
type bucketNamer struct {
	names bucketNames
	// taken has the buckets that are claimed, as BucketID and as BucketID/BucketName.
	taken map[string]bool
	// old has the regional policies of the old document by their BucketID.
	old      map[string][]*Policy
	restored *Document
	follow   bool
}

func (n *bucketNamer) claimID(p *Policy, id string) {
	if n.names[p.ID] == "" && !n.taken[id] {
		n.names[p.ID], n.taken[id] = id, true
	}
}

func (n *bucketNamer) claimName(p *Policy, l *Limit, name string) {
	if key, buckets := limitKey(p, l), n.names[p.ID]+"/"+name; n.names[key] == "" && !n.taken[buckets] {
		n.names[key], n.taken[buckets] = name, true
	}
}

// unusedName returns name, or a variant of it, for which used reports false. No written name has a bar.
func unusedName(name string, used func(string) bool) string {
	variant := name
	for i := 2; used(variant); i++ {
		variant = fmt.Sprintf("%s|%d", name, i)
	}
	return variant
}

func (n *bucketNamer) namePolicies(old, doc *Document) {
	before, after := byID(old), byID(doc)
	doc.eachRegional(func(_ int, p *Policy) {
		for _, o := range before[p.ID] {
			if !o.Global {
				n.claimID(p, o.BucketID())
			}
		}
	})
	if n.restored != nil {
		doc.eachRegional(func(i int, p *Policy) { n.claimID(p, n.restored.Policies[i].BucketID()) })
	}
	for o, p := range successorsOf(old, doc, before, after) {
		if n.follow && !o.namesAreFixed() && !p.namesAreFixed() && !asksForNewBuckets(o, p) {
			n.claimID(p, o.BucketID())
		}
	}
	doc.eachRegional(func(_ int, p *Policy) {
		n.claimID(p, unusedName(p.ID, func(id string) bool { return n.taken[id] || n.old[id] != nil }))
	})
}

// asksForNewBuckets reports whether p, the successor of o, has a written id that names other buckets.
func asksForNewBuckets(o, p *Policy) bool { return p.ID != p.Name && p.ID != o.BucketID() }

// predecessors returns the old policies that had the buckets of p.
func (n *bucketNamer) predecessors(p *Policy) []*Policy { return n.old[n.names[p.ID]] }

func (n *bucketNamer) limitsAreFixed(p *Policy) bool {
	return p.namesAreFixed() || slices.ContainsFunc(n.predecessors(p), (*Policy).namesAreFixed)
}

func (n *bucketNamer) keepFixedLimits(i int, p *Policy) {
	if n.limitsAreFixed(p) {
		n.keepLimits(i, p)
	}
}

func (n *bucketNamer) restoreLimits(i int, p *Policy) {
	for j := 0; j < len(p.Limits) && n.restored != nil; j++ {
		n.claimName(p, &p.Limits[j], n.restored.Policies[i].Limits[j].BucketName())
	}
}

// followLimits gives each limit that has another name now the buckets that it had.
func (n *bucketNamer) followLimits(_ int, p *Policy) {
	if !n.follow || n.limitsAreFixed(p) {
		return
	}
	for _, o := range n.predecessors(p) {
		for i, j := range pairLimits(o, p) {
			if j >= 0 && isRenamed(o, p, &o.Limits[i], &p.Limits[j]) {
				n.claimName(p, &p.Limits[j], o.Limits[i].BucketName())
			}
		}
	}
}

// keepLimits gives each limit the buckets that its name had.
func (n *bucketNamer) keepLimits(_ int, p *Policy) {
	for _, o := range n.predecessors(p) {
		for j := range p.Limits {
			if was := limitNamed(o.Limits, p.Limits[j].Name); was != nil {
				n.claimName(p, &p.Limits[j], was.BucketName())
			}
		}
	}
}

// nameNewLimits gives the remaining limits buckets that no limit of either document has.
func (n *bucketNamer) nameNewLimits(_ int, p *Policy) {
	used := func(name string) bool {
		had := func(o *Policy) bool { return limitOfBuckets(o.Limits, name) != nil }
		return n.taken[n.names[p.ID]+"/"+name] || slices.ContainsFunc(n.predecessors(p), had)
	}
	for j := range p.Limits {
		n.claimName(p, &p.Limits[j], unusedName(p.Limits[j].Name, used))
	}
}

// limitOfBuckets returns the limit that has a BucketName, or nil.
func limitOfBuckets(limits []Limit, name string) *Limit {
	if i := slices.IndexFunc(limits, func(l Limit) bool { return l.BucketName() == name }); i >= 0 {
		return &limits[i]
	}
	return nil
}
