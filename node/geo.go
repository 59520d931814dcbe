package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/internal/attribute/needs"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/policy"
)

const (
	geoTopic   = "geo"                  // asks for the geographic databases of a node
	geoTimeout = 250 * time.Millisecond // a warning must not hold up a rollback while a member is away
)

func (n *Node) answerGeo(context.Context, []byte) ([]byte, error) {
	return []byte(strings.Join(n.cfg.GeoDB, ",")), nil
}

// withoutGeo returns the sorted ids of the members that answer and have no geographic database.
func (n *Node) withoutGeo(ctx context.Context) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, geoTimeout)
	defer cancel()
	answers, _ := n.cluster.Gather(ctx, geoTopic, nil)
	for id, files := range answers {
		if len(files) == 0 {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// warnOfPlaces runs at a node without a geographic database. It logs when the policies of a domain begin to need one.
func (n *Node) warnOfPlaces(ctx context.Context) {
	var seen *policy.Snapshot
	var logged map[needs.Need]bool
	for {
		select {
		case <-clock.Beat(followEvery):
		case <-ctx.Done():
			return
		}
		now := n.store.Policies()
		if seen == nil || !now.SamePolicies(seen) {
			all := needs.Of(now, reserved.Country, reserved.Continent, reserved.ASN)
			for need := range all {
				if !logged[need] {
					n.log.Warn("geo_db is not set: policies on this attribute apply only to checks that send it",
						"domain", need.Domain, "attribute", need.Attribute)
				}
			}
			logged = all
		}
		seen = now
	}
}
