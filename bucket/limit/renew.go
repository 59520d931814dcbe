package limit

import "time"

// Renew lets the permits of a receipt last for another TTL, and returns for how long they are held now. It returns 0
// if they have expired or were released.
func (l *Limit) Renew(st *State, a *Arena, now int64, receipt Receipt) time.Duration {
	if l.Algorithm != Concurrency {
		return 0
	}
	h := readHeld(st)
	for i := range h.size {
		c := *h.at(a, i)
		if Receipt(c.Val) != receipt || c.At <= now {
			continue
		}
		c.At = max(c.At, now+int64(l.TTL))
		for ; i+1 < h.size && h.at(a, i+1).At < c.At; i++ { // the cells stay sorted by time
			*h.at(a, i) = *h.at(a, i+1)
		}
		*h.at(a, i) = c
		return time.Duration(c.At - now)
	}
	return 0
}

// RenewShare is [Limit.Renew] on rights. It returns 0 for permits that were closed, which the owner must renew too.
func (l *Limit) RenewShare(sh *Share, a *Arena, now int64, receipt Receipt) time.Duration {
	l.Renew(&sh.spent, a, now, receipt)
	return l.Renew(&sh.unsent, a, now, receipt)
}
