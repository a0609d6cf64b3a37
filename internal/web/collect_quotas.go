package web

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	quotaLabels = []string{"quota", "user", "client_id", "ip"}
	quotaRate   = gauge("gregor_quota_rate",
		"Current usage of a quota, in the quota's unit (Kafka's byte-rate, request-time, mutation-rate and connection-accept-rate). For each quota type, only the 200 entities closest to their limit are reported.", quotaLabels...)
	quotaLimit = gauge("gregor_quota_bound",
		"Quota limit that applied to the entity's most recent request.", quotaLabels...)
	quotaThrottled = counter("gregor_quota_throttle_seconds_total", "Throttle time imposed on the entity.", quotaLabels...)
	quotaTokens    = gauge("gregor_quota_tokens",
		"Partitions that the entity may create or delete now under controller_mutation_rate; negative while the quota is exceeded.", quotaLabels...)
)

const quotaReadingsMax = 200

type quotaReading struct {
	quota.Reading
	labels [4]string
}

// Quotas collects quota usage. It writes no samples while no quota is configured.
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
		write(quotaLimit, all, func(r *quotaReading) float64 { return r.Limit })
		write(quotaThrottled, all, func(r *quotaReading) float64 { return r.Throttled.Seconds() })
		write(quotaTokens, mutations, func(r *quotaReading) float64 { return r.Tokens })
	}
}

// readQuotas returns the sensors of one kind that use the largest share of their quota. If several have the same labels
// after truncation, only the first is kept.
func readQuotas(m *quota.Manager, k quota.Kind) (list []quotaReading) {
	all, seen := m.Read(k), map[[4]string]bool{}
	slices.SortFunc(all, func(a, b quota.Reading) int {
		return cmp.Or(cmp.Compare(b.Rate/b.Limit, a.Rate/a.Limit), cmp.Compare(b.Throttled, a.Throttled))
	})
	for _, r := range all[:min(len(all), quotaReadingsMax)] {
		user := human.Printable(wire.ClipClientText(r.User.Text))
		clientID := human.Printable(wire.ClipClientText(r.ClientID.Text))
		if labels := [4]string{k.String(), user, clientID, r.IP.Text}; !seen[labels] {
			seen[labels], list = true, append(list, quotaReading{r, labels})
		}
	}
	return list
}
