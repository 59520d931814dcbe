// Package regioncmd implements weir regions, which joins the clusters of regions and shows their state.
package regioncmd

// Regions is the command weir regions.
type Regions struct {
	List   listCmd   `cmd:"" default:"withargs" help:"Show the other regions and their lag; this is the default."`
	Invite inviteCmd `cmd:"" help:"Print a token with which one other region can join this one."`
	Join   joinCmd   `cmd:"" set:"timeout=30s" help:"Join the region that has made a token."`
	Remove removeCmd `cmd:"" help:"Stop sharing counts with a region."`
}
