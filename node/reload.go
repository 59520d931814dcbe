package node

import "errors"

// Reload reads the files of [Config.Notify] and [Config.Feeds] again. If one is invalid, the node keeps its earlier
// content. Certificates, gossip keys, geographic databases and followed policies need no call, since the node polls them.
func (n *Node) Reload() error { return errors.Join(n.watching.Reload(), n.sources.Reload()) }
