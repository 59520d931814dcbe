package reputation

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/source/listedit"
)

// The widest networks that a source may have, in bits.
const widest4, widest6 = 8, 16

// notUnicast holds multicast and reserved addresses. Published lists have it whole, and no client is in it.
var notUnicast = netip.MustParsePrefix("224.0.0.0/3")

// networks are the values of a source, as a list spells them.
type networks map[string]netip.Prefix

// parse returns the selected networks of a source. Its errors do not quote the source.
func parse(source []byte, selection string) (networks, error) {
	text, err := listedit.Text(source, maxBytes)
	if err != nil {
		return nil, err
	}
	all := networks{}
	err = listedit.ReadAddresses(text, selection, all.add)
	if err == nil && len(all) == 0 {
		err = errors.New("the source has no address")
	}
	return all, err
}

func (all networks) add(text string) error {
	if !listedit.IsAddress(text) {
		return errors.New("neither an address nor a network, like 192.0.2.7 or 192.0.2.0/24")
	}
	value, err := records.NormalValue(document.ClientIP, text)
	if err != nil {
		return errors.New("not as a list takes it: a network begins with its first address, like 192.0.2.0/24")
	}
	n, _ := listedit.NetworkOf(value)
	widest := widest6
	if n.Addr().Is4() {
		widest = widest4
	}
	if n.Bits() < widest && (n.Bits() < notUnicast.Bits() || !notUnicast.Contains(n.Addr())) {
		return fmt.Errorf("a network is wider than /%d", widest)
	}
	if all[value] = n; len(all) > records.MaxEntries {
		return fmt.Errorf("a list has at most %d entries", records.MaxEntries)
	}
	return nil
}
