// Package compat holds this tree to the releases in releases.txt: their data opens whole, their flags,
// settings, routes, pages, metrics, Go names and messages are still there, as are the names of their packages for Python and
// Node.js, and their nodes and regions run beside new ones. Scripts for customers and bills get the same amounts.
//
// The package has only tests. testdata has, for each release, what its own binary wrote and answered;
// `make record-release` makes that once, and it is never edited. The keys in it protect nothing else.
// testdata/pages.txt has the dashboard's routes of all releases.
// testdata/differences lists the Go names that cannot be kept, and testdata/additions.txt those that are new.
// The tests have the build tag slow. Those that build a release or a tool run only with `make compat`, and skip
// in a clone without the release's commit.
package compat
