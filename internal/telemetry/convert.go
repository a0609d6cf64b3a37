package telemetry

import (
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// Prefix begins the name of every metric that a client has pushed, and of no metric of the broker.
const Prefix = "client_"

const (
	nameBytesMax      = 200
	labelNameBytesMax = 64
	labelsBytesMax    = 1024 // of all labels that a client gives one series

	// pointsPerSeries limits the data points of one push that are converted, as a multiple of Limits.ClientSeries. The
	// others are only counted.
	pointsPerSeries = 4
)

// A seriesKey identifies a series of one client.
type seriesKey struct {
	name   string
	labels metrics.Labels
}

// A series is the state of one metric with one set of labels.
type series struct {
	seriesKey
	kind   metrics.Kind
	deltas bool // the value is a sum of deltas, so it stays valid if a push leaves the series out
	value
}

// size returns the number of Prometheus series that s becomes.
func (s *series) size() int {
	if s.kind == metrics.KindHistogram {
		return len(s.counts) + 2
	}
	return 1
}

// valid reports whether Prometheus can represent the value.
func (s *series) valid() bool {
	switch s.kind {
	case metrics.KindCounter:
		return s.number >= 0 && finite(s.number)
	case metrics.KindHistogram:
		for i, bound := range s.bounds {
			if !finite(bound) || i > 0 && bound <= s.bounds[i-1] {
				return false
			}
		}
		return len(s.counts) == len(s.bounds)+1 && len(s.counts) <= bucketsMax && finite(s.number)
	}
	return !s.deltas || finite(s.number)
}

func finite(x float64) bool { return !math.IsNaN(x) && !math.IsInf(x, 0) }

// A converter turns one push into series.
type converter struct {
	decoder
	limits       *Limits
	subscription *Subscription

	series  []series
	seen    map[seriesKey]bool
	points  int
	dropped [reasonCount]int64
}

// convert returns the series in an OTLP MetricsData message, and the numbers of data points that it has left out.
func convert(payload []byte, s *Subscription, limits *Limits) ([]series, [reasonCount]int64, error) {
	c := converter{limits: limits, subscription: s, seen: map[seriesKey]bool{}}
	for resource := range c.each(payload, dataResources) {
		shared, fits := c.addLabels(nil, c.each(c.last(resource, resourceItself), resourceAttributes))
		for scope := range c.each(resource, resourceScopes) {
			for metric := range c.each(scope, scopeMetrics) {
				c.addMetric(c.metric(metric), shared, fits)
			}
		}
	}
	return c.series, c.dropped, c.err
}

func (c *converter) addMetric(m otlpMetric, shared map[string]string, sharedFit bool) {
	var name string
	for point := range c.each(m.data, seriesPoints) {
		c.points++
		switch {
		case c.points > pointsPerSeries*c.limits.ClientSeries:
			c.dropped[droppedClientSeries]++
		case len(m.name) == 0 || len(m.name) > nameBytesMax:
			c.dropped[droppedInvalid]++
		case !c.subscription.wants(string(m.name)):
			c.dropped[droppedUnsubscribed]++
		case !sharedFit:
			c.dropped[droppedLabels]++
		default:
			if name == "" {
				name = familyName(m.name, m.kind)
			}
			c.addPoint(&m, name, point, shared)
		}
	}
}

func (c *converter) addPoint(m *otlpMetric, name string, point []byte, shared map[string]string) {
	v, recorded := c.point(m, point)
	if !recorded {
		return
	}
	attributes, _ := m.pointFields()
	labels, fits := c.addLabels(maps.Clone(shared), c.each(point, attributes))
	s := series{name: name, kind: m.kind, deltas: m.deltas, value: v}
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		s.labels = s.labels.With(label, labels[label])
	}
	switch {
	case !fits || len(s.labels) > labelsBytesMax:
		c.dropped[droppedLabels]++
	case !s.valid():
		c.dropped[droppedInvalid]++
	case c.seen[s.seriesKey]:
		c.dropped[droppedDuplicate]++
	default:
		c.seen[s.seriesKey], c.series = true, append(c.series, s)
	}
}

// addLabels adds attributes to labels, which may be nil. It reports false if they exceed a limit.
func (c *converter) addLabels(labels map[string]string, attributes iter.Seq[[]byte]) (_ map[string]string, fits bool) {
	for attribute := range attributes {
		key, text := c.attribute(attribute, c.limits.LabelBytes+utf8.UTFMax)
		if len(key) > labelNameBytesMax {
			return nil, false
		}
		// A member ID changes whenever a consumer joins its group again, and the instance ID already identifies the member.
		if len(key) == 0 || text == "" || string(key) == "group_member_id" {
			continue
		}
		if labels == nil {
			labels = map[string]string{}
		}
		labels[labelName(key)] = labelValue(text, c.limits.LabelBytes)
		if len(labels) > c.limits.Labels {
			return nil, false
		}
	}
	return labels, true
}

// identifier replaces every byte that Prometheus does not allow in a name with an underscore.
func identifier(name []byte) string {
	b := slices.Clone(name)
	for i, c := range b {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') {
			b[i] = '_'
		}
	}
	return string(b)
}

// familyName returns the Prometheus name of a metric. Families of different kinds never share a name, not even that of a
// histogram's _bucket, _sum or _count.
func familyName(metric []byte, kind metrics.Kind) string {
	name := Prefix + identifier(metric)
	switch kind {
	case metrics.KindCounter:
		return strings.TrimSuffix(name, "_total") + "_total"
	case metrics.KindHistogram:
		return strings.TrimSuffix(name, "_histogram") + "_histogram"
	}
	for _, reserved := range []string{"_total", "_histogram", "_histogram_bucket", "_histogram_sum", "_histogram_count"} {
		if strings.HasSuffix(name, reserved) {
			return name + "_gauge"
		}
	}
	return name
}

// labelName returns the Prometheus name of an attribute. It renames those that the broker or Prometheus sets.
func labelName(key []byte) string {
	name := identifier(key)
	if name[0] == '_' || name[0] <= '9' || slices.Contains([]string{"client_id", "client_instance_id", "le", "quantile", "job", "instance"}, name) {
		return "attribute_" + name
	}
	return name
}

// labelValue returns at most limit bytes of valid UTF-8 without control characters.
func labelValue(text string, limit int) string {
	text = human.Printable(text[:min(len(text), limit+utf8.UTFMax)])
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), limit)], ""))
}
