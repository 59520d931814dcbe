package geo

import (
	"errors"
	"strconv"
	"strings"

	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/weir-io/weir/internal/policy"
)

// Where records have each part of a place: as MaxMind nests them, then as flat databases name them.
var (
	countryPaths   = [][]any{{"country", "iso_code"}, {"country_code"}, {"country"}}
	continentPaths = [][]any{{"continent", "code"}, {"continent_code"}, {"continent"}}
	asnPaths       = [][]any{{"autonomous_system_number"}, {"traits", "autonomous_system_number"}, {"asn"}}
)

// placeOf returns what a record says. A field that is broken or of another type counts as absent.
func placeOf(found maxminddb.Result) policy.Place {
	return policy.Place{Country: code(found, countryPaths), Continent: code(found, continentPaths), ASN: asn(found)}
}

// code returns the first of some fields that has two letters, in capitals.
func code(found maxminddb.Result, paths [][]any) string {
	for _, path := range paths {
		var s string
		if found.DecodePath(&s, path...) == nil && len(s) == 2 {
			return strings.ToUpper(s)
		}
	}
	return ""
}

// asn returns the number of the autonomous system, which a record has as a number or as "AS64500".
func asn(found maxminddb.Result) string {
	for _, path := range asnPaths {
		var n uint64
		var s string
		if found.DecodePath(&n, path...) != nil && found.DecodePath(&s, path...) == nil {
			n, _ = strconv.ParseUint(strings.TrimPrefix(strings.ToUpper(s), "AS"), 10, 32) // 0 for another text
		}
		if n > 0 {
			return strconv.FormatUint(n, 10)
		}
	}
	return ""
}

// maxSearched is how many networks of a database are searched for one with a place.
const maxSearched = 100_000

var errNoPlace = errors.New("its records have no country, continent or autonomous system: " +
	"give a database with country.iso_code, country_code, autonomous_system_number or asn")

// hasPlace returns an error if a database would place no address.
func hasPlace(reader *maxminddb.Reader) error {
	searched := 0
	for found := range reader.Networks() {
		if err := found.Err(); err != nil {
			return err
		}
		if placeOf(found) != (policy.Place{}) {
			return nil
		}
		if searched++; searched == maxSearched {
			break
		}
	}
	return errNoPlace
}
