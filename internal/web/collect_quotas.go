package web

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/quota"
)

var (
	quotaLabels = []string{"quota", "user", "client_id", "ip"}
	quotaRate   = gauge("gregor_quota_rate", "What is used of a quota, in its unit: Kafka's byte-rate, request-time, mutation-rate and connection-accept-rate. Of each quota the 200 that use the largest share.", quotaLabels...)
	quotaBound  = gauge("gregor_quota_bound", "The quota that they had at their last request.", quotaLabels...)
	quotaPaused = counter("gregor_quota_throttle_seconds_total", "The pauses that the quota has asked of them.", quotaLabels...)
	quotaTokens = gauge("gregor_quota_tokens", "Partitions that they may create or delete now; below 0 a debt.", quotaLabels...)
)

const quotaReadingsMax = 200

type quotaReading struct {
	quota.Reading
	labels [4]string
}

// Quotas collects the use of quotas; nothing while there is none.
func Quotas(m *quota.Manager) Collector {
	return func(w *metrics.Writer) {
		write := func(f *metrics.Family, list []quotaReading, value func(*quotaReading) float64) {
			w.Begin(f)
			for i := range list {
				w.Float(value(&list[i]), list[i].labels[:]...)
			}
		}
		mutations := readQuotas(m, quota.Mutation)
		all := slices.Concat(readQuotas(m, quota.Produce), readQuotas(m, quota.Fetch), readQuotas(m, quota.Request), mutations, readQuotas(m, quota.Connection))
		write(quotaRate, all, func(r *quotaReading) float64 { return r.Rate })
		write(quotaBound, all, func(r *quotaReading) float64 { return r.Bound })
		write(quotaPaused, all, func(r *quotaReading) float64 { return r.Paused.Seconds() })
		write(quotaTokens, mutations, func(r *quotaReading) float64 { return r.Tokens })
	}
}

// readQuotas returns the busiest sensors of a kind. Of those whose labels look the same it is one.
func readQuotas(m *quota.Manager, k quota.Kind) (list []quotaReading) {
	all, seen := m.Read(k), map[[4]string]bool{}
	slices.SortFunc(all, func(a, b quota.Reading) int {
		return cmp.Or(cmp.Compare(b.Rate/b.Bound, a.Rate/a.Bound), cmp.Compare(b.Paused, a.Paused))
	})
	for _, r := range all[:min(len(all), quotaReadingsMax)] {
		if labels := [4]string{k.String(), human.Printable(clip(r.User.Text)), human.Printable(clip(r.ClientID.Text)), r.IP.Text}; !seen[labels] {
			seen[labels], list = true, append(list, quotaReading{r, labels})
		}
	}
	return list
}
