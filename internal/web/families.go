package web

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// families lists every metric family that the collectors of this package write. docs/metrics.md is generated from it.
var families []*metrics.Family

// family creates and registers a metric family.
func family(kind metrics.Kind, name, help string, labels []string) *metrics.Family {
	f := &metrics.Family{Name: name, Kind: kind, Help: help, Labels: labels}
	families = append(families, f)
	return f
}

func gauge(name, help string, labels ...string) *metrics.Family {
	return family(metrics.KindGauge, name, help, labels)
}

func counter(name, help string, labels ...string) *metrics.Family {
	return family(metrics.KindCounter, name, help, labels)
}

func histogram(name, help string, labels ...string) *metrics.Family {
	return family(metrics.KindHistogram, name, help, labels)
}

// eachOf returns a function that writes a family with one sample per item. The labels of each item are computed once
// and reused for every family.
func eachOf[T any](w *metrics.Writer, items []T, labels func(*T) []string) func(f *metrics.Family, value func(*T) int64) {
	texts := make([][]string, len(items))
	for i := range items {
		texts[i] = labels(&items[i])
	}
	return func(f *metrics.Family, value func(*T) int64) {
		w.Begin(f)
		for i := range items {
			w.Int(value(&items[i]), texts[i]...)
		}
	}
}

// eachPartition is like eachOf for families with the labels topic and partition. The items must be sorted by topic.
// value returns noSample to omit a sample.
func eachPartition[T any](w *metrics.Writer, items []T, partition func(*T) topic.Partition) func(f *metrics.Family, value func(*T) int64) {
	return func(f *metrics.Family, value func(*T) int64) {
		w.Begin(f)
		name := ""
		for i := range items {
			p := partition(&items[i])
			if p.Topic != name {
				name = p.Topic
				w.Series(name)
			}
			if v := value(&items[i]); v != noSample {
				w.Numbered(p.Partition, v)
			}
		}
	}
}

// noSample is the value of a per-partition sample that is not known and is therefore omitted.
const noSample = math.MinInt64

// SeriesLimits returns the current values of gregor.metrics.max.partitions and gregor.metrics.max.group.offsets.
type SeriesLimits func() (partitions, groupOffsets int)

// firstPartitions returns the items of a sorted list that get per-partition series.
func firstPartitions[T any](list []T, limits SeriesLimits) []T {
	most, _ := limits()
	return list[:min(len(list), most)]
}

var scrapeSeconds = gauge("gregor_scrape_seconds", "Time spent collecting the broker's metrics in this scrape.")
