package policy

import (
	"unsafe"

	"github.com/weir-io/weir/internal/policy/document"
)

// A usualCase holds the method and the host of the loaded request in the letter case that HTTP requests have: POST and
// shop.example. A policy applies if it matches the request as sent, or in that case. Keys have the values as sent.
type usualCase struct {
	// method and host are "" if the request has sent them in the usual case, or if no policy names them.
	method, host string
	// buffer holds the bytes of host.
	buffer []byte
}

// differs reports whether the request has its method or its host in another case.
func (u *usualCase) differs() bool { return u.method != "" || u.host != "" }

// findUsualCase sets sc.usual for the loaded request.
func (x *index) findUsualCase(sc *choiceScratch) {
	u := &sc.usual
	u.method, u.host = "", ""
	if x.method >= 0 && hasLetter(sc.values[x.method], 'a') {
		u.method = document.UsualMethod(sc.values[x.method])
	}
	if x.host >= 0 && hasLetter(sc.values[x.host], 'A') {
		u.buffer = append(u.buffer[:0], sc.values[x.host]...)
		for i, c := range u.buffer {
			if 'A' <= c && c <= 'Z' {
				u.buffer[i] += 'a' - 'A'
			}
		}
		u.host = unsafe.String(&u.buffer[0], len(u.buffer))
	}
}

// hasLetter reports whether a text has an ASCII letter of the alphabet that begins with first, which is 'a' or 'A'.
func hasLetter(text string, first byte) bool {
	for i := range len(text) {
		if text[i]-first < 26 {
			return true
		}
	}
	return false
}

// withUsualCase calls compare while the loaded request has its method and its host in the usual case.
func (x *index) withUsualCase(sc *choiceScratch, compare func()) {
	u, failed := &sc.usual, sc.failed
	var method, host string // as sent
	if u.method != "" {
		method, sc.values[x.method] = sc.values[x.method], u.method
	}
	if u.host != "" {
		host, sc.values[x.host] = sc.values[x.host], u.host
	}
	compare()
	if u.method != "" {
		sc.values[x.method] = method
	}
	if u.host != "" {
		sc.values[x.host] = host
	}
	sc.failed = failed // a condition that cannot be evaluated was counted with the request as it was sent
}

// matchUsualCase adds the entries that match the request in the usual case to sc.matched.
func (x *index) matchUsualCase(sc *choiceScratch) {
	x.withUsualCase(sc, func() {
		x.match(sc)
		if sc.path.value != "" {
			x.matchStrippedPath(sc)
		}
	})
}
