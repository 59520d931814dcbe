// Package files reads policy documents from files, folders and standard input. It does I/O
// when it is called, and nothing else.
package files

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/document"
)

// Stdin is the path that means standard input.
const Stdin = "-"

// Read returns the texts at several paths: a file, all .yaml and .yml files below a folder
// in the order of their names, or stdin for [Stdin]. If stdin is nil, that path is a file
// like any other. Links are followed. Below a folder, hidden folders and [Foreign] files are left out.
// The texts are UTF-8 without a byte order mark.
func Read(paths []string, stdin io.Reader) ([]document.Source, error) {
	return ReadReporting(paths, stdin, func(string) {})
}

// ReadReporting is [Read], and calls skipped with the name of each foreign file.
func ReadReporting(paths []string, stdin io.Reader, skipped func(name string)) ([]document.Source, error) {
	var texts []document.Source
	for _, path := range paths {
		if path == Stdin && stdin != nil {
			text, err := read(stdin, bounds.MaxChange)
			if err != nil {
				return nil, fmt.Errorf("standard input: %w", err)
			}
			texts = append(texts, document.Source{Name: "standard input", Text: text})
			continue
		}
		names, err := below(path)
		if err != nil {
			return nil, err
		}
		var found []document.Source
		for _, name := range names {
			text, err := readFile(name, bounds.MaxChange)
			if err != nil {
				return nil, err
			}
			found = append(found, document.Source{Name: name, Text: text})
		}
		texts = append(texts, WithoutForeign(found, skipped)...)
	}
	return texts, nil
}

// maxText bounds what ReadOne reads, in bytes.
const maxText = 256 << 20

// ReadOne returns the text of a file that holds no documents, or of stdin for [Stdin].
func ReadOne(path string, stdin io.Reader) ([]byte, error) {
	if path != Stdin || stdin == nil {
		return readFile(path, maxText)
	}
	text, err := read(stdin, maxText)
	if err != nil {
		return nil, fmt.Errorf("standard input: %w", err)
	}
	return text, nil
}

func readFile(name string, most int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	if info, err := f.Stat(); err == nil && info.Size() > most {
		return nil, fmt.Errorf("%s: %w", name, tooLarge(most))
	}
	text, err := read(f, most)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

func read(r io.Reader, most int64) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, most+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > most {
		return nil, tooLarge(most)
	}
	return filetext.Decode(text), nil
}

func tooLarge(most int64) error {
	return fmt.Errorf("the file has more than %d MiB: divide it, and give one part at a time", most>>20)
}

// below returns path itself if it is a file, or the documents below the folder.
func below(path string) (names []string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []string{path}, nil
	}
	names, err = walk(path, IsYAML, map[string]bool{})
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("%s holds no .yaml or .yml file outside hidden folders", path)
	}
	return names, err
}

// Names returns the files that [Read] reads for a path, foreign ones included.
func Names(path string) ([]string, error) { return below(path) }

// All returns the files that [Read] finds below a folder, and those with other endings.
func All(folder string) ([]string, error) {
	return walk(folder, func(path string) bool {
		info, err := os.Stat(path)
		return IsYAML(path) || err == nil && info.Mode().IsRegular()
	}, map[string]bool{})
}

// IsYAML reports whether a path ends in .yaml or .yml.
func IsYAML(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	return ext == ".yaml" || ext == ".yml"
}

// walk returns the wanted files below a folder. seen has the files and folders that were visited, by
// their paths without links, so that each counts once.
func walk(folder string, wanted func(path string) bool, seen map[string]bool) (names []string, err error) {
	if first, err := visit(folder, seen); !first {
		return nil, err
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name, path := e.Name(), filepath.Join(folder, e.Name())
		info, err := os.Stat(path)
		switch isFolder := err == nil && info.IsDir(); {
		case isFolder && !strings.HasPrefix(name, "."):
			more, err := walk(path, wanted, seen)
			if err != nil {
				return nil, err
			}
			names = append(names, more...)
		case isFolder, !wanted(path):
		case strings.HasPrefix(name, "._"), strings.HasPrefix(name, ".#"): // left by macOS and Emacs
		default:
			first, err := visit(path, seen)
			if err != nil {
				return nil, err
			}
			if first {
				names = append(names, path)
			}
		}
	}
	return names, nil
}

// visit notes a path and reports whether it is new.
func visit(path string, seen map[string]bool) (first bool, err error) {
	if path, err = filepath.Abs(path); err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil || seen[path] {
		return false, err
	}
	seen[path] = true
	return true, nil
}
