package violations

import (
	"context"
	"maps"

	"github.com/weir-io/weir/bucket"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// KeyHash returns the hash of a key's buckets, if the key has one of the newest violations that a request selects.
func (t *Tracker) KeyHash(ctx context.Context, in *weirv1.ListViolationsRequest, key map[string]string) (bucket.Hash, bool) {
	q, err := t.query(ctx, in)
	if err != nil {
		return bucket.Hash{}, false
	}
	q.Most = maxIdents
	newest, _ := t.askNewest(ctx, &q, new(weirv1.ListViolationsResponse))
	for i := range newest {
		if _, _, labels, _ := newest[i].first.text.split(); maps.Equal(labels.Map(), key) {
			return newest[i].first.hash, true
		}
	}
	return bucket.Hash{}, false
}
