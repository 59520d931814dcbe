package limiter

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// maxLogged is how many domains one message is logged for in a minute. Callers choose their names.
const maxLogged = 8

// A domainLog logs one kind of mistake in checks, once a minute for each domain. Package collapse would do so
// with a lock and an allocation for each check.
type domainLog struct {
	log    *slog.Logger // nil discards
	logged atomic.Pointer[loggedDomains]
}

// loggedDomains are those of one minute. They are immutable.
type loggedDomains struct {
	until int64 // by the limiter's clock
	names []string
}

// unknown logs a domain that has no policies of its own; global says whether domain "*" has some.
func (d *domainLog) unknown(domain string, global bool, now int64) {
	switch name, due := d.due(domain, now); {
	case due && global:
		d.log.Warn("a check names a domain without policies: only those of domain * limit it", "domain", name,
			condition.Every(time.Minute), condition.Alert("UnknownDomain"))
	case due:
		d.log.Warn("a check names a domain without policies: its requests are not limited", "domain", name,
			condition.Every(time.Minute), condition.Alert("UnknownDomain"))
	}
}

// UnknownDomains returns some domains without policies that checks have named in the last minute or two.
func (l *Limiter) UnknownDomains() []string {
	if last := l.unknownLog.logged.Load(); last != nil && l.clock.Now() < last.until+int64(time.Minute) {
		return slices.Clone(last.names)
	}
	return nil
}

// overridden logs a derived attribute for which a check sent a value that does not count.
func (d *domainLog) overridden(domain, attribute string, now int64) {
	if name, due := d.due(domain, now); due {
		d.log.Warn("a check sends an attribute that client records or geo_db decide: the check's value is ignored",
			"domain", name, "attribute", strings.Clone(attribute), condition.Every(time.Minute))
	}
}

// due reports whether a domain is to be logged in this minute, and returns a copy of its name if so.
func (d *domainLog) due(domain string, now int64) (name string, due bool) {
	if d.log == nil {
		return "", false
	}
	old, minute := d.logged.Load(), loggedDomains{until: now + int64(time.Minute)}
	if old != nil && now < old.until {
		minute = *old
	}
	if len(minute.names) == maxLogged || slices.Contains(minute.names, domain) {
		return "", false
	}
	name = strings.Clone(domain) // a front end may reuse it
	return name, d.logged.CompareAndSwap(old, &loggedDomains{minute.until, append(slices.Clip(minute.names), name)})
}
