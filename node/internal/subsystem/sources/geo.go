package sources

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/needs"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/node/internal/subsystem"
)

const (
	geoTopic   = "geo"                  // asks for the geographic databases of a node
	geoTimeout = 250 * time.Millisecond // a warning must not hold up a rollback while a member is away
	geoEvery   = 500 * time.Millisecond // how often a node without a database looks whether its policies need one
)

// Geography returns the geographic databases, or nil if the node has none.
func (s *Sources) Geography() policy.Geography {
	if s.places == nil {
		return nil
	}
	return s.places
}

func (s *Sources) answerGeo(context.Context, []byte) ([]byte, error) {
	return []byte(strings.Join(s.cfg.GeoDB, ",")), nil
}

// WithoutGeo returns the sorted ids of the members that answer and have no geographic database.
func (s *Sources) WithoutGeo(ctx context.Context) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, geoTimeout)
	defer cancel()
	answers, _ := s.member.Cluster.Gather(ctx, geoTopic, nil)
	for id, files := range answers {
		if len(files) == 0 {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// warnOfPlaces runs at a node without a geographic database. It logs when the policies of a domain begin to need one.
func (s *Sources) warnOfPlaces(ctx context.Context) {
	var seen *policy.Snapshot
	var logged map[needs.Need]bool
	subsystem.Every(ctx, geoEvery, func() {
		now := s.member.Store.Policies()
		if seen == nil || !now.SamePolicies(seen) {
			all := needs.Of(now, reserved.Country, reserved.Continent, reserved.ASN)
			for need := range all {
				if !logged[need] {
					s.cfg.Log.Warn("geo_db is not set: policies on this attribute apply only to checks that send it",
						"domain", need.Domain, "attribute", need.Attribute, condition.Until(need))
				}
			}
			for need := range logged {
				if !all[need] {
					condition.End(s.cfg.Log, need)
				}
			}
			logged = all
		}
		seen = now
	})
}
