// Package network stands between the nodes of a cluster on one machine, and breaks their
// links one by one and in one direction.
//
// Every node binds an address of its own in 127.0.0.0/8 and advertises another one, at which a
// [Network] listens. So whatever nodes send each other, over TCP and UDP, passes through the
// Network, which tells the sender by the address it sends from. Clients dial the nodes
// themselves and notice nothing.
//
// A cut link delivers nothing, and loses nothing of a TCP connection either: like a packet that
// is sent again, what was written meanwhile arrives after the link is mended. Datagrams are lost.
package network
