package gossip

import (
	"encoding/binary"
	"hash/crc32"
)

// The first bytes of memberlist's messages that wrap other messages.
const (
	compoundMessage   = 7
	compressedMessage = 9
	checksumMessage   = 12
	labelMessage      = 244
)

// plainDatagram reports whether a datagram is wrapped as a node of weir wraps it: an optional
// checksum, then one message or one list of messages. memberlist would unpack any nesting, and
// decompress up to 40 MiB at each level, even if it compresses nothing itself.
func plainDatagram(b []byte) bool {
	if len(b) > crc32.Size && b[0] == checksumMessage {
		b = b[1+crc32.Size:]
	}
	if len(b) < 2 || b[0] != compoundMessage {
		return plainMessage(b)
	}
	head := 2 + 2*int(b[1]) // kind, number of parts, and two bytes of length for each
	if len(b) < head {
		return false
	}
	parts := b[head:]
	for at := 2; at < head; at += 2 {
		size := int(binary.BigEndian.Uint16(b[at:]))
		if size > len(parts) || !plainMessage(parts[:size]) {
			return false
		}
		parts = parts[size:]
	}
	return true
}

// plainMessage reports whether b is a message that wraps no other.
func plainMessage(b []byte) bool {
	return len(b) > 0 && b[0] != compoundMessage && b[0] != compressedMessage && b[0] != checksumMessage && b[0] != labelMessage
}
