package node

import (
	"net"
	"net/url"

	"github.com/weir-io/weir/api/admin"
	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/internal/frontend/authapi"
	"github.com/weir-io/weir/internal/frontend/ui"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/listen"
)

// serveDashboard serves the pages below /ui/.
func (n *Node) serveDashboard(guard *access.Guard) {
	n.http.HandlePages(ui.Path, ui.New(ui.Config{
		NodeID: n.self.ID, Version: n.cfg.Version, Guard: guard, Watch: n.watchAPI, Admin: n.admin,
		Limiter: n.limiter, Gate: admission.New(n.answers), Records: n.store.Records,
		Policies: n.store.Policies, Clock: n.cfg.Clock, Logger: n.log,
		Members: n.cluster, BucketMemory: func() (used, most int64) { return n.buckets.Usage().Bytes, n.cfg.BucketMemory },
		Auth: authapi.New(n.store, n.cfg.Clock), Principals: n.store.Principals, DeriveKey: n.store.DeriveKey,
		Audit: admin.NewAudit(n.auditLog, n.store.AuditHead), AuditLog: n.auditLog,
		Quarantined: n.store.Quarantined, Shed: &n.shed,
	}))
}

// Dashboard returns the URL of the node's dashboard, "" if HTTP is served on a Unix socket.
func (n *Node) Dashboard() string {
	at := n.Addresses().HTTP
	host, port, err := net.SplitHostPort(at)
	if _, socket := listen.Socket(at); socket || err != nil {
		return ""
	}
	if net.ParseIP(host).IsUnspecified() {
		if host, err = advertised(n.cfg.Advertise, at); err != nil {
			host = "localhost"
		}
	}
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, port), Path: ui.Path}
	if n.cfg.TLSCert != "" {
		u.Scheme = "https"
	}
	return u.String()
}
