// Package browser tests the dashboard in Chromium, against real nodes in the test's process.
//
// The package has only tests. They have the build tag slow and run with `make browser`. One browser serves all of
// them, driven through the DevTools protocol over a pipe. They wait for conditions and never for a time.
//
// Pages are found by following the links of /ui/, so a new page is checked once another links to it. The rules of
// WCAG that a program can judge are in testdata/wcag.js. They do not replace a trial with a screen reader.
package browser
