package urlpath

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Fold returns a path without what many routers ignore: it is in lower case, and has no final slash unless it is "/".
func Fold(path string) string {
	if folded, ok := FoldInPlace(path); ok {
		return folded
	}
	return string(AppendFolded(nil, path))
}

// FoldInPlace returns the result of [Fold] as a part of the path. ok is false if the path may have capitals.
func FoldInPlace(path string) (folded string, ok bool) {
	for i := range len(path) {
		if c := path[i]; c-'A' <= 'Z'-'A' || c >= utf8.RuneSelf {
			return "", false
		}
	}
	return withoutFinalSlashes(path), true
}

// AppendFolded appends the result of [Fold].
func AppendFolded(b []byte, path string) []byte {
	for _, r := range withoutFinalSlashes(path) {
		b = utf8.AppendRune(b, unicode.ToLower(r))
	}
	return b
}

func withoutFinalSlashes(path string) string {
	for len(path) > 1 && strings.HasSuffix(path, "/") {
		path = path[:len(path)-1]
	}
	return path
}
