// Package render writes the answers of watching as JSON and CSV, for the HTTP API and the command line alike.
// It is pure.
package render

import (
	"encoding/csv"
	"encoding/json"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/base/printable"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// JSON returns a message on one line, with all fields under their names in the protocol. Unlike protojson
// it writes 64-bit numbers as numbers, and gives the same bytes in every build. Absent messages are left out,
// except that an incident always has a target and a proposal.
func JSON(m proto.Message) []byte { return appendMessage(make([]byte, 0, 512), m.ProtoReflect()) }

// absent has the JSON of the messages that are written even if they are absent.
var absent = map[protoreflect.FullName]string{"weir.v1.Incident.target": "{}", "weir.v1.Incident.proposal": "null"}

func appendMessage(b []byte, m protoreflect.Message) []byte {
	if t, ok := m.Interface().(*timestamppb.Timestamp); ok {
		return append(t.AsTime().AppendFormat(append(b, '"'), time.RFC3339Nano), '"')
	}
	b = append(b, '{')
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); !f.HasPresence() || m.Has(f) {
			b = appendField(appendName(b, string(f.Name())), f, m.Get(f))
		} else if text, ok := absent[f.FullName()]; ok {
			b = append(appendName(b, string(f.Name())), text...)
		}
	}
	return append(b, '}')
}

// appendName begins a member of an object.
func appendName(b []byte, name string) []byte {
	if b[len(b)-1] != '{' {
		b = append(b, ',')
	}
	return append(appendText(b, name), ':')
}

func appendField(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch {
	case f.IsMap():
		return appendMap(b, f, v.Map())
	case f.IsList():
		b = append(b, '[')
		for i := range v.List().Len() {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendValue(b, f, v.List().Get(i))
		}
		return append(b, ']')
	}
	return appendValue(b, f, v)
}

func appendMap(b []byte, f protoreflect.FieldDescriptor, m protoreflect.Map) []byte {
	type member struct {
		name  string
		value protoreflect.Value
	}
	members := make([]member, 0, m.Len())
	m.Range(func(name protoreflect.MapKey, value protoreflect.Value) bool {
		members = append(members, member{name.String(), value})
		return true
	})
	slices.SortFunc(members, func(x, y member) int { return strings.Compare(x.name, y.name) })
	b = append(b, '{')
	for _, one := range members {
		b = appendValue(appendName(b, one.name), f.MapValue(), one.value)
	}
	return append(b, '}')
}

// appendValue writes the usual kinds without allocating, since each reader of a stream pays for each event.
func appendValue(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch f.Kind() {
	case protoreflect.MessageKind:
		if d, ok := v.Message().Interface().(*durationpb.Duration); ok {
			return appendText(b, strconv.FormatFloat(d.AsDuration().Seconds(), 'f', 3, 64)+"s")
		}
		return appendMessage(b, v.Message())
	case protoreflect.StringKind:
		return appendText(b, v.String())
	case protoreflect.BoolKind:
		return strconv.AppendBool(b, v.Bool())
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind:
		return strconv.AppendUint(b, v.Uint(), 10)
	case protoreflect.DoubleKind:
		if math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0) {
			return append(b, "null"...)
		}
	}
	return appendJSON(b, v.Interface())
}

func appendText(b []byte, text string) []byte {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return appendJSON(b, text)
		}
	}
	return append(append(append(b, '"'), text...), '"')
}

func appendJSON(b []byte, scalar any) []byte {
	text, _ := json.Marshal(scalar) // texts and finite numbers always have JSON
	return append(b, text...)
}

// UsageCSV writes the rows of an answer below a line of their names.
func UsageCSV(w io.Writer, usage *weirv1.GetUsageResponse) error {
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	rows := [][]string{{"value", "checks", "denied", "error"}}
	for _, r := range usage.GetRows() {
		rows = append(rows, []string{Cell(r.GetValue()), number(r.GetChecks()), number(r.GetDenied()), number(r.GetError())})
	}
	return csv.NewWriter(w).WriteAll(rows)
}

// Cell returns a text for a field of CSV that stays text in spreadsheets and terminals. Control characters are
// escaped. A character that begins a formula gets an apostrophe before it, at the start and after a semicolon,
// which separates fields in many locales.
func Cell(text string) string {
	parts := strings.Split(printable.Text(text), ";")
	for i, part := range parts {
		if start := strings.TrimLeft(part, ` "`); start != "" && strings.ContainsRune("=+-@", rune(start[0])) {
			parts[i] = "'" + part
		}
	}
	return strings.Join(parts, ";")
}

// Money returns an amount with two decimals, or with more to show three digits of a small one; "-" for none.
func Money(amount float64) string {
	if amount <= 0 {
		return "-"
	}
	return strconv.FormatFloat(amount, 'f', min(max(2-int(math.Floor(math.Log10(amount))), 2), 12), 64)
}

// Accused returns how many clients an incident accuses, and the rest of its evidence. For an incident of an earlier
// release, it counts the subjects.
func Accused(in *weirv1.Incident) (clients uint64, rest []*weirv1.IncidentEvidence) {
	all := in.GetEvidence()
	if len(all) > 0 && all[0].GetWhat() == rules.Accused {
		return uint64(all[0].GetValue()), all[1:]
	}
	return uint64(len(in.GetSubjects())), all
}

// Figure writes a figure of evidence: whole and in groups of three digits from 100 on, and else with three
// significant digits at most.
func Figure(v float64) string {
	if !(v >= 100) {
		rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)
		return strconv.FormatFloat(rounded, 'f', -1, 64)
	}
	text := strconv.FormatFloat(v, 'f', 0, 64)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
