package follow

import "testing"

func TestADatabaseIsASourceOfPlaces(t *testing.T) {
	if why := (Proxy{Attributes: []string{"client_ip"}, HasGeo: true}).whyUnsent("geo.country", "client"); why != "" {
		t.Errorf("a proxy with geo_db refuses a policy that %s", why)
	}
}
