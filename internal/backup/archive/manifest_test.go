package archive

import (
	"math"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestManifestLimits(t *testing.T) {
	written := write(t, open(t, storetest.New()), 5, map[string]*testLog{"a": logOf(1)}).Topics[0].Partitions[0].Objects[0]
	f := func(change func(*Manifest, *Partition), valid bool) {
		t.Helper()
		p := &Partition{Replicas: []int32{0}, End: 1, Objects: []Object{written}}
		m := &Manifest{Brokers: []int32{0}, Topics: []*Topic{{Name: "a", Partitions: []*Partition{p}}, {Name: "b", Partitions: []*Partition{{}}}}}
		change(m, p)
		if err := m.validate(); (err == nil) != valid {
			t.Errorf("got %v, want valid=%t", err, valid)
		}
	}
	const id, epochMax, endMax = "AQIDBAUGBwgJCgsMDQ4PEA", math.MaxInt32 - 1<<20, math.MaxInt64 - math.MaxInt32
	for n, valid := range map[int32]bool{0: false, 1: true, internalPartitionsMax: true, internalPartitionsMax + 1: false} {
		f(func(m *Manifest, _ *Partition) { m.InternalPartitions = map[string]int32{"x": n} }, valid)
	}
	for epoch, valid := range map[int32]bool{-2: false, -1: true, epochMax: true, epochMax + 1: false} {
		f(func(_ *Manifest, p *Partition) { p.LeaderEpoch = epoch }, valid)
	}
	for offsets, valid := range map[[2]int64]bool{{-1, 1}: false, {1, 1}: true, {2, 1}: false, {0, endMax}: true, {0, endMax + 1}: false} {
		f(func(_ *Manifest, p *Partition) { p.Start, p.End = offsets[0], offsets[1] }, valid)
	}
	for size, valid := range map[int64]bool{0: false, 1: true, objectSizeMax: true, objectSizeMax + 1: false} {
		f(func(_ *Manifest, p *Partition) { p.Objects[0].Size = size }, valid)
	}
	for name, valid := range map[string]bool{"a": false, "A": false, "c": true} {
		f(func(m *Manifest, _ *Partition) { m.Topics[1].Name = name }, valid)
	}
	f(func(m *Manifest, _ *Partition) { m.Topics[0].Name = topic.ClusterMetadata }, false)
	f(func(m *Manifest, _ *Partition) { m.Brokers[0] = -1 }, false)
	f(func(m *Manifest, _ *Partition) { m.Topics[1] = nil }, false)
	f(func(m *Manifest, _ *Partition) { m.Topics[1].Partitions = nil }, false)
	f(func(m *Manifest, _ *Partition) { m.Topics[0].ID = id }, true)
	f(func(m *Manifest, _ *Partition) { m.Topics[0].ID, m.Topics[1].ID = id, id }, false)
	f(func(m *Manifest, _ *Partition) { m.Topics[0].ID = "AAAAAAAAAAAAAAAAAAAAAQ" }, false)
	f(func(_ *Manifest, p *Partition) { p.Replicas = []int32{1, 1} }, false)
	f(func(_ *Manifest, p *Partition) { p.Objects = append(p.Objects, written) }, false)
	f(func(_ *Manifest, p *Partition) { p.Objects[0].First = 1 }, false)
}
