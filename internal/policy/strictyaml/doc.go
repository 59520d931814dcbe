// Package strictyaml reads the subset of YAML in which policy documents are written, and reports
// every mistake with its file, line and remedy. Package document gives the values their meaning.
//
// The YAML parser stops at the first error, and takes quadratic time for some texts: deep nesting,
// blank values, block text. [Reader.Divide] therefore cuts a document into small pieces, one for
// each policy, and [Reader.Parse] refuses tags and other syntax that no policy needs before the
// parser sees it. It writes out aliases and block text. The other methods of [Reader] read typed values. After a mistake they
// return a default, so that one pass finds all mistakes.
//
// The package does no I/O. A Reader belongs to one goroutine.
package strictyaml
