package httpapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/httpapi"
)

func TestClientsThatStopSending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, server := bufconn.Listen(1024), httpapi.New(httpapi.Config{})
		go func() { _ = server.Serve(l) }()
		for beginning, most := range map[string]time.Duration{
			"GET /v1/decide HTTP/1.1\r\nHost": 6 * time.Second,
			"POST /v1/check HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{": 16 * time.Second,
		} {
			if took := apitest.HungUpAfter(t, l.Dial, beginning); took > most {
				t.Errorf("%q: disconnected after %v", beginning, took)
			}
		}
		if err := server.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
