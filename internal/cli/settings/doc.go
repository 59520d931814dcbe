// Package settings is where the flags of a command get their values: the --config file and
// the environment beside the command line, in the units that policies have.
//
// All commands read the settings of `weir serve`, to find the node that was started with
// them. A misspelt setting is named, with its line and a guess of what was meant.
package settings
