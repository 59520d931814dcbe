package rowname

import "strings"

// KeyTag begins the attributes of a name that are parts of its key.
const KeyTag = "k"

// KeepForms returns a bucket's next name with each part of its key in the form that it has in its present name, which is
// either readable or a hash. The ids of a bill's rows depend on that form, so a change would bill closed periods again.
// If the result has more than most bytes, it returns the present name.
func KeepForms(present, next string, most int) string {
	if present == "" || present == next {
		return next
	}
	_, rest := CutHead(next)
	b := []byte(next[:len(next)-len(rest)])
	for {
		tagged, after := CutText(rest)
		if !strings.HasPrefix(tagged, KeyTag) {
			break
		}
		var label string
		label, rest = CutText(after)
		if was := labelIn(present, tagged); was != "" && isHash(was) != isHash(label) {
			label = was
		}
		b = AppendText(AppendText(b, tagged), label)
	}
	if len(b)+len(rest) > most {
		return present
	}
	return string(b) + rest
}

// labelIn returns the label of a tagged attribute in a name, or "".
func labelIn(name, attribute string) string {
	for _, rest := CutHead(name); ; {
		var tagged, label string
		tagged, rest = CutText(rest)
		label, rest = CutText(rest)
		if tagged == "" {
			return ""
		}
		if tagged == attribute {
			return label
		}
	}
}

func isHash(label string) bool {
	return len(label) == len("#0123456789ab") && label[0] == '#' && strings.Trim(label[1:], "0123456789abcdef") == ""
}
