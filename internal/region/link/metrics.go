package link

import "github.com/prometheus/client_golang/prometheus"

var (
	lagDesc       = describe("weir_region_lag_seconds", "How far the counts of a region are behind, in the worse direction.")
	inSyncDesc    = describe("weir_region_in_sync", "1 if counts flow to and from a region.")
	differingDesc = describe("weir_region_differing_domains", "Domains whose global policies or their grants differ in a region, up to 100.")
	unjoinedDesc  = describe("weir_region_unjoined_regions", "Regions that a region has joined and this one has not.")
	sentDesc      = describe("weir_region_sent_bytes_total", "Bytes of the frames that this node has sent to a region.")
)

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"peer_region"}, nil)
}

// Describe implements [prometheus.Collector].
func (l *Links) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagDesc, inSyncDesc, differingDesc, unjoinedDesc, sentDesc} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (l *Links) Collect(to chan<- prometheus.Metric) {
	for _, k := range *l.links.Load() {
		r, inSync := k.report(), 0.0
		if r.GetInSync() {
			inSync = 1
		}
		gauge := func(d *prometheus.Desc, value float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, k.peer.Name)
		}
		gauge(lagDesc, r.GetLag().AsDuration().Seconds())
		gauge(inSyncDesc, inSync)
		gauge(differingDesc, float64(len(r.GetDifferingDomains())))
		gauge(unjoinedDesc, float64(len(r.GetUnjoinedRegions())))
		to <- prometheus.MustNewConstMetric(sentDesc, prometheus.CounterValue, float64(k.sentBytes.Load()), k.peer.Name)
	}
}
