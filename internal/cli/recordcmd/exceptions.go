package recordcmd

import (
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/source/listedit"
)

// exceptions are those of a list that are in force, by what their values mean.
type exceptions map[string]records.Entry

func exceptionsOf(list *records.List) exceptions {
	all, now := exceptions{}, time.Now()
	for _, e := range list.Entries {
		if e.Except && (e.Until == nil || e.Until.After(now)) {
			all[meaning(e.Value)] = e
		}
	}
	return all
}

// of returns the exception that a value would replace.
func (x exceptions) of(value string) (records.Entry, bool) {
	if len(x) == 0 {
		return records.Entry{}, false
	}
	e, ok := x[meaning(value)]
	if !ok {
		e, ok = x[credential.Digest(value)]
	}
	return e, ok
}

// meaning returns one text for all spellings of an address or a network, and any other value as it is.
func meaning(value string) string {
	if network, ok := listedit.NetworkOf(value); ok {
		return network.String()
	}
	return value
}
