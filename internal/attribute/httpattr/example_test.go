package httpattr_test

import (
	"fmt"
	"net/http/httptest"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

func Example() {
	r := httptest.NewRequest("GET", "http://shop.example/v1//%6frders/../orders/7?page=2", nil)
	r.RemoteAddr = "10.0.0.5:40123"                           // the proxy
	r.Header.Set("X-Forwarded-For", "192.0.2.1, 203.0.113.7") // the first was written by the client

	var proxies httpattr.Proxies
	if err := proxies.UnmarshalText([]byte("10.0.0.0/8")); err != nil {
		fmt.Println(err)
	}
	request := httpattr.Request{
		Client: httpattr.Client(httpattr.Peer(r.RemoteAddr), r.Header.Values("X-Forwarded-For"), proxies),
		Method: r.Method, Target: r.RequestURI, Host: r.Host,
	}
	for name, value := range request.Attributes() {
		fmt.Println(name, value)
	}
	// Output:
	// client_ip 203.0.113.7
	// method GET
	// path /v1/orders/7
	// host shop.example
}
