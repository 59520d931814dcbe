// Package release tries the files of `make release` as their users would: it installs the packages, unpacks an
// archive and loads the image, and runs weir from each.
//
// The package has only tests. Those that need a release run with `make release-test`, and skip otherwise. Packages are
// installed under a temporary root directory, so the machine keeps no file, user or service of them.
package release
