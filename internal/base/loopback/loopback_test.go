package loopback

import "testing"

func TestHosts(t *testing.T) {
	for _, c := range []struct {
		hosts            []string
		dialled, browser bool
	}{
		{[]string{"localhost", "127.0.0.1", "127.9.9.9", "::1", "::1%lo", "::ffff:127.0.0.1"}, true, true},
		{[]string{"x.localhost"}, false, true},
		{[]string{"", "0.0.0.0", "::", "192.0.2.1", "127.1", "127.0.0.1.example"}, false, false},
		{[]string{"LOCALHOST", "localhost.", "localhost.example", "xlocalhost", "localhost:80"}, false, false},
	} {
		for _, host := range c.hosts {
			if dialled, browser := Host(host), InBrowser(host); dialled != c.dialled || browser != c.browser {
				t.Errorf("%q: Host, InBrowser = %t, %t, want %t, %t", host, dialled, browser, c.dialled, c.browser)
			}
		}
	}
}
