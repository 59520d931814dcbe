// Package compat tests this tree against the releases in releases.txt. The data of each opens whole, and scripts for
// customers and bills get the same amounts. The last release's flags, settings, routes, metrics and messages are still
// there, as are the names in its packages for Go, Python and Node.js. Its nodes and regions run beside new ones.
//
// The package has only tests. testdata has, for each release, what its own binary wrote and answered;
// `make record-release` makes that once, and it is never edited. The keys in it protect nothing else.
// testdata/breaks.txt lists what this tree changes on purpose for programs of the last release.
// The tests have the build tag slow. Those that build a release or a tool run only with `make compat`, and skip
// in a clone without the release's commit.
package compat
