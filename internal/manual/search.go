package manual

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/ast"
)

const (
	// MaxQuery is the most bytes of a query.
	MaxQuery = 100
	// MaxResults is the most results of a search.
	MaxResults = 20
	// excerptWords is the length of a result's excerpt.
	excerptWords = 36
)

// How much a word counts in some places, beside 1 in the text.
const (
	headingWeight = 5
	titleWeight   = 50
)

// otherWordWeight is how much a word counts that only begins with a term.
const otherWordWeight = 0.02

// guideWeight multiplies the score of a guide.
const guideWeight = 1.2

// phraseWeight multiplies the score of a document, and of a section, that has the query's words next to each other.
const phraseWeight = 3

// usualBytes is the length of a guide's text, up to which each use of a word counts in full.
const usualBytes = 8000

// ranksLast reports whether a document is the changelog, or is written for contributors.
func ranksLast(name string) bool {
	return strings.HasPrefix(name, "docs/adr/") || strings.HasPrefix(name, "docs/internals/") ||
		slices.Contains([]string{"CHANGELOG.md", "CONTRIBUTING.md", "ARCHITECTURE.md"}, name)
}

// A Result is the section of a document that fits a query best.
type Result struct {
	Name, Title, Heading, Anchor, Excerpt string
	// Lacks has the words of the query that are not in the document.
	Lacks string

	score float64
}

// An indexed is a document as the search reads it.
type indexed struct {
	name, title string
	about       string // its title and purpose, normalised
	weight      float64
	bytes       int // of its text
	sections    []section
}

type section struct {
	heading, anchor, text string
	headingWords, words   string // normalised
}

// normalise returns the words of a text in lower case, each after a space.
func normalise(text string) string {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(text), separates), " ")
}

func (m *Manual) buildIndex() (all []indexed) {
	for _, name := range m.names() {
		if path.Ext(name) == ".md" && name != Home {
			all = append(all, m.indexOf(m.parse(name)))
		}
	}
	return all
}

func (m *Manual) indexOf(d *document) indexed {
	page := indexed{name: d.name, title: d.title(), about: normalise(d.title()), weight: 1}
	groups := m.Groups()
	for i, group := range groups {
		at := slices.IndexFunc(group.Entries, func(e Entry) bool { return e.Name == d.name })
		if at < 0 {
			continue
		}
		page.about += normalise(group.Entries[at].purpose)
		if isGuide := i < len(groups)-1; isGuide {
			page.weight = guideWeight
		}
	}
	for block := d.root.FirstChild(); block != nil; block = block.NextSibling() {
		text := d.textOf(block)
		page.bytes += len(text)
		if block.Kind() == ast.KindHeading {
			anchor, _ := block.AttributeString("id")
			page.sections = append(page.sections, section{heading: text, anchor: fmt.Sprint(anchor), headingWords: normalise(text)})
		} else if len(page.sections) > 0 {
			s := &page.sections[len(page.sections)-1]
			s.text, s.words = s.text+" "+text, s.words+normalise(text)
		}
	}
	return page
}

// A term is a word of a query.
type term struct {
	word, stem string
	// rarity is higher the fewer documents have the word, and 0 if none has it.
	rarity float64
}

func (m *Manual) termsOf(query string) (terms []term) {
	for word := range strings.FieldsSeq(query) {
		t := term{word: word, stem: stem(normalise(word))} // "bucket_memory" stays one term
		if t.stem == " " {
			continue
		}
		documents := 0
		for _, page := range m.index() {
			has := func(s section) bool {
				return strings.Contains(s.words, t.stem) || strings.Contains(s.headingWords, t.stem)
			}
			if strings.Contains(page.about, t.stem) || slices.ContainsFunc(page.sections, has) {
				documents++
			}
		}
		if documents > 0 {
			t.rarity = math.Log1p(float64(len(m.index())) / float64(documents))
		}
		terms = append(terms, t)
	}
	return terms
}

// usesIn counts the term in normalised text. Other words that begin with it count little, as "customer" for "custom".
func (t term) usesIn(text string) (uses float64) {
	for {
		_, after, found := strings.Cut(text, t.stem)
		if !found {
			return uses
		}
		ending, _, _ := strings.Cut(after, " ")
		if slices.Contains(endings, ending) || slices.Contains([]string{"", "s", "e", "es", "d"}, ending) {
			uses++
		} else {
			uses += otherWordWeight
		}
		text = after
	}
}

// SplitKnown returns the words of a query that some document has, and the others.
func (m *Manual) SplitKnown(query string) (known, unknown string) {
	for _, t := range m.termsOf(query) {
		if t.rarity > 0 {
			known += " " + t.word
		} else {
			unknown += " " + t.word
		}
	}
	return strings.TrimSpace(known), strings.TrimSpace(unknown)
}

// Search returns the documents that match a query, the best first. A word also matches the longer ones that begin with its
// stem. There are no results if a word is in no document. The caller refuses a query of more than MaxQuery bytes.
func (m *Manual) Search(query string) (results []Result) {
	terms, phrase := m.termsOf(query), stem(normalise(query))
	if slices.ContainsFunc(terms, func(t term) bool { return t.rarity == 0 }) {
		return nil
	}
	for _, page := range m.index() {
		if r := page.match(terms, phrase); r.score > 0 {
			results = append(results, r)
		}
	}
	slices.SortStableFunc(results, func(a, b Result) int {
		switch aIsLast := ranksLast(a.Name); {
		case aIsLast == ranksLast(b.Name):
			return cmp.Compare(b.score, a.score)
		case aIsLast:
			return 1
		}
		return -1
	})
	return results[:min(len(results), MaxResults)]
}

// endings are dropped from a term, the first that fits.
var endings = []string{"ations", "ation", "iness", "ility", "ing", "ies", "ed", "ly", "al", "y"}

// stem drops the ending of a term, so that "quotas" also finds "quota", and "limiting" finds "limit".
// Short terms such as "CORS" and "Spring" stay whole, because the rest would begin unrelated words.
func stem(term string) string {
	for _, ending := range endings {
		if rest, found := strings.CutSuffix(term, ending); found && len(rest) >= len(" limit") {
			return rest
		}
	}
	if rest, found := strings.CutSuffix(term, "s"); found && (len(rest) >= len(" rule") || slices.Contains(shortNouns, rest)) {
		return rest
	}
	return term
}

// shortNouns are the terms of three letters whose plural is dropped all the same.
var shortNouns = []string{" log", " key", " bot", " sdk", " api"}

// match scores a document. Rare terms count more, and each further use of a term adds less. Uses in a long document count
// less. The score also falls with the rarity of the terms that the document lacks, and is 0 if it lacks all.
func (p *indexed) match(terms []term, phrase string) Result {
	var score, found, wanted float64
	var has, lacks []string
	bySection, dilution := make([]float64, len(p.sections)), max(float64(p.bytes)/usualBytes, 1)
	for _, t := range terms {
		uses := titleWeight * t.usesIn(p.about)
		for i, s := range p.sections {
			here := headingWeight*t.usesIn(s.headingWords) + t.usesIn(s.words)
			uses += here / dilution
			bySection[i] += t.rarity * math.Log1p(here)
		}
		wanted += t.rarity
		if uses == 0 {
			lacks = append(lacks, t.word)
			continue
		}
		has, found = append(has, t.stem), found+t.rarity
		score += t.rarity * math.Log1p(uses)
	}
	if score == 0 || len(p.sections) == 0 {
		return Result{}
	}
	score *= p.weight * math.Sqrt(found/wanted)
	hasPhrase := strings.Contains(p.about, phrase)
	for i, s := range p.sections {
		if strings.Contains(s.headingWords, phrase) || strings.Contains(s.words, phrase) {
			hasPhrase = true
			bySection[i] *= phraseWeight
		}
	}
	if hasPhrase {
		score *= phraseWeight
	}
	best := p.sections[slices.Index(bySection, slices.Max(bySection))]
	return Result{p.name, p.title, best.heading, best.anchor, excerpt(best.text, has[0]), strings.Join(lacks, " "), score}
}

// excerpt returns the words around the first use of a term.
func excerpt(text, term string) string {
	words := strings.Fields(text)
	at := slices.IndexFunc(words, func(word string) bool { return strings.Contains(normalise(word), term) })
	first := max(at-excerptWords/3, 0)
	end := min(first+excerptWords, len(words))
	shown := strings.Join(words[first:end], " ")
	if first > 0 {
		shown = "… " + shown
	}
	if end < len(words) {
		shown += " …"
	}
	return shown
}
