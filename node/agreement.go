package node

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/watch/alert"
)

// The values of the tag "nodes", which every setting of [Config] has.
const (
	nodesOwn   = "own"   // each node may have its own value
	nodesEqual = "equal" // all nodes must have the same value
	nodesSet   = "set"   // all nodes must have the setting, or none
)

// sharedSettings returns, by name, what the node runs with for the settings in which all nodes must agree. The values may
// hold secrets.
func (n *instance) sharedSettings() map[string]string {
	all := map[string]string{}
	for field, value := range reflect.ValueOf(n.cfg).Fields() {
		switch name := field.Tag.Get("yaml"); field.Tag.Get("nodes") {
		case nodesEqual:
			all[name] = fmt.Sprint(value)
		case nodesSet:
			all[name] = strconv.FormatBool(!unset(value))
		}
	}
	// For these, the effect counts and not the spelling: a default, or the content of a file.
	all["auth"] = strconv.FormatBool(n.cfg.authOn())
	all["gossip_keys"] = strconv.FormatBool(n.cfg.setsGossipKeys())
	all["data_key"] = n.storage.Keys.First()
	all["notify"], all["feeds"] = n.watching.Receivers(), n.sources.Feeds()
	all["watch_attributes"], all["watch_secrets"] = n.watching.Names()
	return all
}

func unset(value reflect.Value) bool {
	return value.IsZero() || (value.Kind() == reflect.Slice && value.Len() == 0)
}

// notes returns what a diagnosis says about this node besides its metrics. They hold no secret.
func (n *instance) notes() alert.Notes {
	if !n.started.Load() { // peers are answered before the limiter exists
		return alert.Notes{}
	}
	notes := alert.Notes{UnknownDomains: n.limiter.UnknownDomains(), Settings: map[string]string{}}
	for _, t := range n.troubles.All() {
		if t.Note {
			notes.Harmless = append(notes.Harmless, t)
		} else {
			notes.Troubles = append(notes.Troubles, t)
		}
	}
	notes.Harmless = append(notes.Harmless, n.findings()...)
	if err := n.Ready(); err != nil {
		notes.NotReady = err.Error()
	}
	shown := n.cfg.reported()
	shown["auth"] = authOff
	if n.cfg.authOn() {
		shown["auth"] = authOn
	}
	for name := range n.sharedSettings() {
		notes.Settings[name] = strings.Trim(shown[name], "()")
	}
	return notes
}

var (
	digestDesc = prometheus.NewDesc("weir_setting_digest",
		"A keyed hash of a setting in which all nodes must agree.", []string{"setting"}, nil)
	readyDesc    = prometheus.NewDesc("weir_ready", "Whether /readyz succeeds.", nil, nil)
	troublesDesc = prometheus.NewDesc("weir_troubles",
		"Lasting troubles of this node, by the message that it has logged; at most 16 of each.", []string{"what"}, nil)
)

// stateMetrics collects whether a node is ready, its lasting troubles, and the digests of its shared settings.
type stateMetrics struct{ node *instance }

// Describe implements [prometheus.Collector].
func (stateMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- digestDesc
	ch <- readyDesc
	ch <- troublesDesc
}

// Collect implements [prometheus.Collector]. The digests are keyed with the cluster's secret, so a reader of metrics
// cannot test guesses of a secret.
func (m stateMetrics) Collect(ch chan<- prometheus.Metric) {
	ready := 0.0
	if m.node.Ready() == nil {
		ready = 1
	}
	ch <- prometheus.MustNewConstMetric(readyDesc, prometheus.GaugeValue, ready)
	troubles := map[string]float64{}
	for _, t := range m.node.troubles.All() {
		if !t.Note {
			troubles[t.Message]++
		}
	}
	for message, count := range troubles {
		ch <- prometheus.MustNewConstMetric(troublesDesc, prometheus.GaugeValue, count, message)
	}
	key := m.node.member.Store.DeriveKey("digests of settings")
	if key == nil {
		return
	}
	for name, value := range m.node.sharedSettings() {
		mac := hmac.New(sha256.New, key)
		_, _ = mac.Write([]byte(name + "=" + value))          // a hash returns no error
		digest := binary.BigEndian.Uint64(mac.Sum(nil)) >> 16 // a float64 holds 48 bits exactly
		ch <- prometheus.MustNewConstMetric(digestDesc, prometheus.GaugeValue, float64(digest), name)
	}
}
