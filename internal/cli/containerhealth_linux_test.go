package cli

import (
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
)

func TestImageReportsTheHealthOfItsOwnCommand(t *testing.T) {
	var check []string
	line := regexp.MustCompile(`(?m)^HEALTHCHECK .* CMD (.*)$`).FindStringSubmatch(repoFile(t, "Dockerfile"))
	if err := json.Unmarshal([]byte(line[1]), &check); err != nil {
		t.Fatal(err)
	}
	// Nothing listens at this address, which stands for that of the image's variable.
	newContainer := func() *container {
		return &container{mounts: map[string]string{"/data": t.TempDir()}, Environment: map[string]string{"WEIR_HTTP_ADDR": freeaddr.Free(t)}}
	}
	for name, command := range map[string]string{
		"a sidecar whose node is down": "proxy --listen " + freeaddr.Free(t) + " --domain site --no-answer closed --addr " + freeaddr.Free(t) +
			" --upstream http://" + freeaddr.Free(t),
		"a node with flags": "serve --data-dir= --grpc-addr 127.0.0.1:0 --http-addr 127.0.0.1:0 --peer-addr 127.0.0.1:0 --gossip-addr 127.0.0.1:0",
		"the manual":        "docs",
	} {
		t.Run(name, func(t *testing.T) {
			c, neighbour := newContainer(), newContainer()
			c.exec(t, check[1:]...).want(t, exitError)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			args, out, code := c.enter(t, strings.Fields(command)), &buffer{}, make(chan int, 1)
			go func() { code <- Run(ctx, fstest.MapFS{}, args, strings.NewReader(""), out, out) }()
			poll.Eventually(t, "the health check", poll.True(func() bool { return len(code) > 0 || weir(t, check[1:]...).code == exitOK }))
			weir(t, "version").want(t, exitOK) // as with docker exec
			weir(t, check[1:]...).want(t, exitOK, "ready")
			weir(t, append(check[1:], "--http-addr", freeaddr.Free(t))...).want(t, exitError, "no response")
			neighbour.exec(t, check[1:]...).want(t, exitError)
			stop()
			if got := <-code; got != exitOK {
				t.Errorf("the command ended with %d: %s", got, out)
			}
			c.exec(t, check[1:]...).want(t, exitError)
		})
	}
}
