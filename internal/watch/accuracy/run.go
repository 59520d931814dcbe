package accuracy

import (
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/tap"
)

// manyVerdicts is the size of a batch from which runs save more time than they take.
const manyVerdicts = 16

// A run is checks of one key in one batch that its owner answered alike. They are noted at once, so a batch of few
// keys does not take a lock for each check.
type run struct {
	last           *limiter.LimitStatus
	request, count int32
}

// runs has the open run of each cell.
type runs [cells]run

// add takes the answer of a limit to the i-th request, unless that has to be noted by itself.
func (r *run) add(v *tap.View, p *page, i int, s *limiter.LimitStatus) bool {
	b := v.Batch
	if b.Verdicts[i].Err != nil || !tap.Counts(&b.Requests[i]) || s.Degraded != 0 || s.Allowed && s.Receipt == 0 || s.HasPermit() {
		return false
	}
	if f := r.last; f == nil || f.Limit != s.Limit || f.Allowed != s.Allowed || f.Hits != s.Hits || f.Status.Limit != s.Status.Limit {
		r.flush(v, p)
		r.count = 0
	}
	r.last, r.request, r.count = s, int32(i), r.count+1
	return true
}

func (r *run) flush(v *tap.View, p *page) {
	if r.last != nil {
		p.check(v, int(r.request), r.last, int64(r.count))
	}
}
