package document

import (
	"bytes"
	"fmt"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// maxAdded bounds the bytes that aliases add to the documents that are read together.
const maxAdded = 4 * MaxDocument

// A Source is one text that holds documents: a file, standard input.
type Source struct {
	Name string // for messages
	Text []byte
}

// ParseAll reads a text that may hold several documents, one a domain, with "---"
// between them. The error is as [Parse] returns it, for all of them.
func ParseAll(file string, text []byte) ([]*Document, error) {
	return Load([]Source{{file, text}})
}

// Load reads all documents of several texts. One domain in two places is an error. The
// error is of type [Problems] and has the first hundred of all texts; the documents
// without problems up to there are returned nevertheless.
func Load(sources []Source) ([]*Document, error) { return load(sources, false) }

// LoadChange is [Load] with the refusals of [ParseChange].
func LoadChange(sources []Source) ([]*Document, error) { return load(sources, true) }

func load(sources []Source, change bool) ([]*Document, error) {
	var docs []*Document
	var problems Problems
	added := 0                   // bytes, by aliases
	first := map[string]string{} // domain → where it is
	for _, src := range sources {
		for line, piece := range strictyaml.SplitSeq(src.Text) {
			if len(problems) > strictyaml.MaxProblems {
				break
			}
			if len(piece) > MaxDocument { // what joins the documents of a file does not count
				if bare, marked := bytes.CutPrefix(piece, []byte("---\n")); marked && len(bare) <= MaxDocument+1 {
					piece, line = bare, line+1
				}
				piece = bytes.TrimSuffix(piece, []byte("\n"))
			}
			d, ps := parseAs(src.Name, piece, line, change)
			problems = append(problems, ps...)
			if len(ps) > 0 {
				continue
			}
			if added += d.Size() - len(d.Text); added > maxAdded {
				return docs, append(problems, Problem{File: src.Name, Line: line, Column: 1,
					Message: fmt.Sprintf("the aliases of the documents up to here add more than %d MiB: repeat less, or give fewer documents", maxAdded>>20)})
			}
			here := fmt.Sprintf("%s:%d", src.Name, line)
			if there, ok := first[d.Domain]; ok {
				problems = append(problems, Problem{File: src.Name, Line: line, Column: 1, Path: "domain",
					Message: fmt.Sprintf("domain %q is at %s too: a document holds all policies of one domain; put both into one", d.Domain, there)})
				continue
			}
			first[d.Domain] = here
			docs = append(docs, d)
		}
	}
	if most := strictyaml.MaxProblems; len(problems) > most {
		problems = append(problems[:most], Problem{File: problems[most].File, Message: "and more problems: correct these first"})
	}
	return docs, problems.Err()
}
