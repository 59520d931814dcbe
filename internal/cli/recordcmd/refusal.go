package recordcmd

import (
	"regexp"
	"strconv"
)

// A laterRefusal is a node's error for a change that has followed others. The node numbers records within that change.
type laterRefusal struct {
	cause error
	// before is the number of records in the earlier changes.
	before int
}

var recordNumber = regexp.MustCompile(`\brecord (\d+)`)

// Error numbers the refused record among those of all changes.
func (r laterRefusal) Error() string {
	text := r.cause.Error()
	at := recordNumber.FindStringSubmatchIndex(text)
	if at == nil {
		return text
	}
	number, _ := strconv.Atoi(text[at[2]:at[3]])
	return text[:at[2]] + strconv.Itoa(r.before+number) + text[at[3]:]
}

func (r laterRefusal) Unwrap() error { return r.cause }
