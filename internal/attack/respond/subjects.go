package respond

import (
	"net/netip"
	"slices"

	"github.com/weir-io/weir/internal/attack/detect"
)

// subjects finds the events that have a subject of an incident.
type subjects struct {
	attribute string
	victims   bool // users are those whose passwords are tried
	values    map[string]bool
	networks  map[netip.Prefix]bool
	lengths   []int // of networks, each once, in ascending order
}

func newSubjects(in *detect.Incident) *subjects {
	s := &subjects{
		attribute: in.Subjects[0].Attribute, victims: in.Kind == detect.CredentialStuffing || in.Kind == detect.SlowDrip,
		values: map[string]bool{}, networks: map[netip.Prefix]bool{},
	}
	for _, subject := range in.Subjects {
		s.values[subject.Value] = true
		network, err := netip.ParsePrefix(subject.Value)
		if err != nil {
			addr, _ := netip.ParseAddr(subject.Value)
			network = netip.PrefixFrom(addr, addr.BitLen())
		}
		if network.IsValid() {
			s.networks[network], s.lengths = true, append(s.lengths, network.Bits())
		}
	}
	slices.Sort(s.lengths)
	s.lengths = slices.Compact(s.lengths)
	return s
}

// have reports whether an event has a subject, and whether that subject names a single client.
func (s *subjects) have(e *detect.Event) (has, single bool) {
	switch s.attribute {
	case detect.UserAgent:
		return s.values[e.Agent], false
	case detect.Path:
		return s.values[e.Path], false
	case detect.ClientIP:
		for _, bits := range slices.Backward(s.lengths) {
			if network, err := e.Addr.Prefix(bits); err == nil && s.networks[network] {
				return true, network.IsSingleIP()
			}
		}
		return false, false
	}
	return s.attribute == userAttribute(e) && s.values[e.User], !s.victims
}
