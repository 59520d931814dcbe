package document

import (
	"fmt"
	"strings"
	"testing"
)

func TestMeter(t *testing.T) {
	const monthly = "[{algorithm: fixed_window, rate: 9/month, zone: Asia/Tokyo}]"
	for _, tt := range []struct{ meter, limits, want string }{
		{"true", monthly, "{days: 100, months: 13, zone: Asia/Tokyo, notify: []}"},
		{"{days: 7, months: 24, zone: utc, notify: [80%, '100 %']}", monthly, "{days: 7, months: 24, zone: UTC, notify: [80%, 100%]}"},
		{"false", monthly, none},
		{"yes", monthly, "want true"},
		{"{notify: [0.8]}", monthly, "is not a share"},
		{"{notify: [1%, 2%, 3%, 4%, 5%]}", monthly, "at most 4"},
		{"{days: 0}", monthly, "400"},
		{"{notify: [80%]}", "[{algorithm: token_bucket, rate: 9/h}]", "fixed_window of an hour"},
		{"true", "unlimited", "only limits with a rate"},
	} {
		d, err := Parse("", fmt.Appendf(nil, "domain: a\npolicies:\n- name: p\n  key: []\n  meter: %s\n  limits: %s\n", tt.meter, tt.limits))
		got := fmt.Sprint(err)
		if err == nil {
			got = d.Policies[0].Meter.String()
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("meter: %s gives %s, want %s", tt.meter, got, tt.want)
		}
	}
}
