// Package repo has no code: its tests hold what is true of the repository as a whole.
// packages.txt gives every package its layer, and imports point to lower layers only.
// Pure packages do no I/O and read no clock. The documentation quotes what exists, and its
// commands and policies are accepted.
//
// The tests run in the repository's root folder, so paths are relative to it.
package repo
