// Package gossipkeys keeps a node's gossip keys equal to their file, and rotates them on all members.
//
// A [File] is safe for concurrent use. It starts no goroutine: its owner runs [File.Watch]. No error and no log line
// holds a part of a key. The package encrypts nothing, and relies on its caller for a private way to the members.
package gossipkeys
