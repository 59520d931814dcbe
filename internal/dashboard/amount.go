package dashboard

import (
	"cmp"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
)

// A unit is money if it is one of these currencies with one of these parts, such as microusd or eur_cents.
var (
	currencySigns = map[string]string{"usd": "$", "eur": "€", "gbp": "£", "jpy": "¥"}
	currencyParts = map[string]float64{"": 1, "cent": 1e2, "cents": 1e2, "milli": 1e3, "micro": 1e6, "micros": 1e6, "nano": 1e9}
)

// currencyOf returns the sign of a unit's currency, and how many of the unit make one of that. They are "" and 1 if it is
// not money.
func currencyOf(unit string) (sign string, parts float64) {
	for code, sign := range currencySigns {
		before, after, found := strings.Cut(strings.ToLower(unit), code)
		if parts := currencyParts[strings.Trim(before+after, "_")]; found && parts != 0 {
			return sign, parts
		}
	}
	return "", 1
}

// amount writes a number of a unit, as "$20.00" or "1,200 tokens". Money is rounded to cents, unless it is less than one.
func amount(n int64, unit string) string {
	sign, parts := currencyOf(unit)
	v := math.Abs(float64(n)) / parts
	if sign != "" && n < 0 {
		sign = "-" + sign
	}
	switch {
	case sign == "":
		return strings.TrimSpace(humanize.Comma(n) + " " + unit)
	case strings.HasSuffix(sign, "¥") && v == math.Trunc(v): // the yen has no cents
		return sign + humanize.Comma(int64(v))
	case v > 0 && v < 0.01:
		return sign + strconv.FormatFloat(v, 'f', -1, 64)
	}
	return sign + humanize.FormatFloat("#,###.##", v)
}

// groupedByCommas matches a number whose commas can only separate thousands.
var groupedByCommas = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$`)

// parseAmount reads a number of a unit. Money is written in its currency, as amount shows it.
func parseAmount(text, unit string) (int64, error) {
	sign, parts := currencyOf(unit)
	digits := strings.ReplaceAll(strings.TrimPrefix(text, sign), "_", "")
	if groupedByCommas.MatchString(digits) {
		digits = strings.ReplaceAll(digits, ",", "")
	}
	v, err := strconv.ParseFloat(digits, 64)
	n := math.Round(v * parts)
	if whole := math.Abs(n-v*parts) < 1e-3; err != nil || !whole || n < 0 || n > bucket.MaxCount {
		return 0, watch.Invalid("", "%.32q is not an amount from 0 to %s: write it like %s20 or %[3]s1,200.50",
			text, amount(bucket.MaxCount, unit), sign)
	}
	return int64(n), nil
}

// A shownLimit writes the numbers of a limit. The zero shownLimit is one that no policy has.
type shownLimit struct{ document.Limit }

// Words returns the limit with its period, or "" if it is unknown.
func (l shownLimit) Words() string {
	if l.Name == "" {
		return ""
	}
	return limitWords(l.Limit)
}

// Amount writes a number of the limit's unit.
func (l shownLimit) Amount(n uint64) string {
	return amount(int64(min(n, math.MaxInt64)), l.Cost.Attribute)
}

// Of writes a part of a whole, as "$5.00 of $20.00" or "5 of 20 tokens".
func (l shownLimit) Of(part, whole uint64) string {
	return strings.TrimSuffix(l.Amount(part), " "+l.Cost.Attribute) + " of " + l.Amount(whole)
}

// A leftAmount says what a key has left of a limit, and what it has used beyond it.
type leftAmount struct{ Amount, Debt string }

// Left writes what remains of the limit, and its debt. Only the debt of a balance has to be paid.
func (l shownLimit) Left(remaining, debt uint64) leftAmount {
	left := leftAmount{Amount: l.Amount(remaining)}
	switch {
	case debt > 0 && l.Prepaid():
		left.Debt = "owes " + l.Amount(debt)
	case debt > 0:
		left.Debt = l.Amount(debt) + " over"
	}
	return left
}

// Prepaid reports whether the limit is a balance.
func (l shownLimit) Prepaid() bool { return l.Numbers.Calendar == bucket.Prepaid }

// At returns the limit as it was when it had room for n hits.
func (l shownLimit) At(n uint64) shownLimit {
	if room := int64(min(n, math.MaxInt64)); room != l.Numbers.Count && room != l.Numbers.Burst {
		l.Numbers.Count, l.Numbers.Burst = room, room
	}
	return l
}

// recordedKey returns the attributes of a key with the id that its client's record has. It is nil if there is no record.
func (q *request) recordedKey(domain string, key map[string]string) []policy.Attribute {
	clients := q.clients(domain)
	record := clients.Find(key[clients.Attribute])
	if record == nil {
		return nil
	}
	request := requestOf(key)
	for i := range request {
		if request[i].Key == clients.Attribute {
			request[i].Value = record.ID
		}
	}
	return request
}

func requestOf(key map[string]string) (attributes []policy.Attribute) {
	for name, value := range key {
		attributes = append(attributes, policy.Attribute{Key: name, Value: value})
	}
	return attributes
}

// LimitOf returns a limit with the numbers that it has now for a key.
func (q *request) LimitOf(domain, policyName, name string, key map[string]string) (l shownLimit) {
	request := q.recordedKey(domain, key)
	if request == nil {
		request = requestOf(key)
	}
	var choice policy.Choice
	_ = q.cfg.Policies().ByName(q.cfg.Limiter.Facts(), domain, policyName, request, &choice) // the policy's numbers apply then
	for i, written := range cmp.Or(specIn(q.cfg.Policies(), domain, policyName), new(document.Policy)).Limits {
		if written.Name != name {
			continue
		}
		l.Limit = written
		for _, w := range choice.Winners {
			if i < len(w.Limits) && w.Limits[i].Name == name {
				l.Numbers = w.Limits[i].Rule.Limit
			}
		}
		if l.Numbers.Period != written.Numbers.Period {
			l.Rate = "/" + l.Numbers.Period.String()
		}
	}
	return l
}
