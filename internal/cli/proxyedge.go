package cli

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/security/certs"
)

// edgeStallTimeout is --stall-timeout of a proxy that serves TLS, and so has no other proxy in front.
const edgeStallTimeout = time.Minute

// proxyEdge has the flags of a proxy that clients reach directly.
type proxyEdge struct {
	PublicCert   string         `placeholder:"FILE" help:"Certificate that clients see, followed by its chain, in PEM; turns TLS on at --listen."`
	PublicKey    string         `placeholder:"FILE" help:"Private key of that certificate."`
	StallTimeout *time.Duration `placeholder:"TIME" help:"End a request whose client sends no more of its body, or reads no more of the response, for this long; 0 = never. Default: 1m with --public-cert, otherwise 0."`
}

func (e *proxyEdge) check() error {
	if (e.PublicCert == "") != (e.PublicKey == "") {
		return console.Usage("--public-cert and --public-key go together: give both, also if they name one file")
	}
	if e.stallTimeout() < 0 {
		return console.Usage("--stall-timeout: %v is negative: give a time, or 0 for none", e.stallTimeout())
	}
	return nil
}

func (e *proxyEdge) stallTimeout() time.Duration {
	switch {
	case e.StallTimeout != nil:
		return *e.StallTimeout
	case e.PublicCert != "":
		return edgeStallTimeout
	}
	return 0
}

// open reads the certificate, and follows its files until stop is called. secure puts TLS on a listener, or
// returns it as it is if there is no certificate.
func (e *proxyEdge) open(metrics *prometheus.Registry, log *slog.Logger) (
	secure func(net.Listener) net.Listener, stop func(), err error,
) {
	if e.PublicCert == "" {
		return func(l net.Listener) net.Listener { return l }, func() {}, nil
	}
	site, err := certs.OpenSite(certs.Files{Cert: e.PublicCert, Key: e.PublicKey}, clock.NewSystem(), log)
	if err != nil {
		return nil, nil, err
	}
	failed := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "weir_proxy_tls_handshake_failures_total", Help: "TLS handshakes with clients that failed or took too long.",
	})
	notAfter := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_proxy_certificate_not_after_seconds", Help: "When the first certificate of the chain in use expires, in Unix time.",
	}, func() float64 { return float64(site.NotAfter().Unix()) })
	stale := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_proxy_certificate_stale", Help: "1 while the certificate's files cannot be used, and an earlier one is shown.",
	}, func() float64 {
		if site.Stale() {
			return 1
		}
		return 0
	})
	metrics.MustRegister(failed, notAfter, stale)

	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { site.Follow(ctx) })
	secure = func(l net.Listener) net.Listener { return site.Listen(l, failed.Inc) }
	return secure, func() { cancel(); wg.Wait() }, nil
}
