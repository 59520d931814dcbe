// Package snapshotcmd implements weir snapshot: listing, verifying, copying and restoring snapshots.
package snapshotcmd
