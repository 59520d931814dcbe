package respond

import (
	"net/netip"
	"slices"

	"github.com/weir-io/weir/internal/attack/detect"
)

// spare returns an incident without the addresses that a detector may have taken for a part of it by mistake.
// Those are the ones of which a quarter of the requests are ordinary, if together they make less than a tenth of the
// attack. A distributed flood also loses those that are silent. sampled reports whether events have all requests of a
// client; it may be nil.
func spare(in *detect.Incident, events []detect.Event, sampled func(client) bool) *detect.Incident {
	if len(in.Subjects) < 2 || in.Subjects[0].Attribute != detect.ClientIP {
		return in
	}
	subjects, clients := newSubjects(in), map[netip.Addr]conduct{}
	var attack, mild uint64
	for i := range events {
		e := &events[i]
		has, single := subjects.have(e)
		c := clients[e.Addr]
		switch {
		case has && detect.Targets(in.Target, e.Path) && e.At >= in.Since.UnixNano():
			c.named, attack = c.named+weight(e), attack+weight(e)
		case e.Status < 400 && !e.Denied:
			c.ordinary += weight(e)
		}
		if single {
			clients[e.Addr] = c
		}
	}
	for _, c := range clients {
		if c.looksOrdinary() {
			mild += c.named
		}
	}
	if 10*mild >= attack {
		return in
	}
	rest := *in
	rest.Subjects = slices.DeleteFunc(slices.Clone(in.Subjects), func(s detect.Subject) bool {
		addr, err := netip.ParseAddr(s.Value)
		if c, seen := clients[addr]; seen {
			return c.ordinary > 0 && c.looksOrdinary()
		}
		return err == nil && in.Kind == detect.DistributedFlood && sampled != nil && sampled(client{addr: addr})
	})
	return &rest
}
