// Package strictyaml reads the YAML in which policy documents are written, and reports every mistake with its
// file, line and remedy. Package document gives the values their meaning.
//
// The library go.yaml.in/yaml/v4 parses the text. It stops at the first error, and its tree takes a hundred times
// the memory of the text. [Reader.Divide] therefore cuts a document into small pieces, one for each policy, and
// [Reader.Parse] loads a few at a time. The other methods of [Reader] read typed values. After a mistake they return
// a default, so that one pass finds all mistakes. Package yamlfile reads other files with the same [Loader].
//
// The package does no I/O. A Reader or Loader belongs to one goroutine.
package strictyaml
