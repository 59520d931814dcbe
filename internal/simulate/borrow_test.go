package simulate_test

import "testing"

func TestSimulationBorrows(t *testing.T) {
	sim := start(t, 16<<20, `
  - {name: service, key: [], limits: [{algorithm: token_bucket, rate: 10/h}]}
  - {name: tenant, key: [tenant], limits: [{algorithm: fixed_window, rate: 99/h}, {algorithm: token_bucket, rate: 2/h, borrow: service}]}
`)
	for _, tenant := range "aaaaaaabb" {
		sim.Step(request(0, "tenant", string(tenant)))
	}
	r := sim.Result(0)
	if service, tenant := r.Policies[0], r.Policies[1]; r.Allowed != 7 || tenant.Borrowed != 3 || tenant.Denied != 2 || service.Denied != 0 {
		t.Errorf("got %+v, want 7 allowed, of which 3 borrow, and 2 denied by the tenant's limit", r)
	}
}
