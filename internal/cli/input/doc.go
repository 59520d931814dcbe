// Package input reads what several commands take from the person who runs them: a request, files of
// records, a confirmation, and the name to record with a change.
package input
