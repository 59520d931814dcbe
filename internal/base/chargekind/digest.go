package chargekind

// AttributeBits is how many bits of a reservation's digest stand for its attributes.
const AttributeBits = 20

// hitsBits is how many bits of it also depend on its hits.
const hitsBits = 32 - AttributeBits

// ReservationDigest joins a hash of a reservation's attributes with one of its whole request.
func ReservationDigest(attributes, request uint32) uint32 {
	return max(attributes>>hitsBits, 1)<<hitsBits | request>>AttributeBits
}

// AttributesOf returns the hash of the attributes in a reservation's digest. It is 0 if the digest is.
func AttributesOf(digest uint32) uint32 { return digest >> hitsBits }
