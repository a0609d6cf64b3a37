package replica

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A producer's first batch in an empty log must have sequence 0, so that it cannot overtake a rejected one (KAFKA-15591). That
// must not apply to a producer whose earlier batches were acknowledged by a log that is gone, because librdkafka treats the
// error as fatal. Producer IDs are issued in ascending blocks, so one ID per partition separates the two kinds.

// formerNamesMax limits the names in formerProducers.
const formerNamesMax = 10_000

// formerProducers has, for the name of each deleted topic, an ID above those of the producers that wrote to it.
type formerProducers struct {
	byName map[string]int64
	others int64 // for all names that byName has dropped
}

func (f *formerProducers) of(name string) int64 { return max(f.byName[name], f.others) }

func (f *formerProducers) add(name string, end int64) {
	if f.byName == nil || len(f.byName) >= formerNamesMax {
		for _, dropped := range f.byName {
			f.others = max(f.others, dropped)
		}
		f.byName = map[string]int64{}
	}
	f.byName[name] = max(f.byName[name], end)
}

// recordFormerProducers must be called while the topics that a delta deletes still have their logs.
func (m *Manager) recordFormerProducers(d *metadata.Delta) {
	for _, deleted := range d.DeletedTopics {
		t, end := m.topics.findID(deleted.ID), int64(0)
		for i := range deleted.Partitions {
			known, ok := t.producersEnd(int32(i))
			if !ok {
				end = d.After.NextProducerID
				break
			}
			end = max(end, known)
		}
		m.formerProducers.add(deleted.Name, end)
	}
}

// producersEnd returns an ID above those of the producers of a partition. ok is false if this broker has no log of it, or if the
// producers of its records may have expired. t may be nil.
func (t *Topic) producersEnd(i int32) (end int64, ok bool) {
	if t == nil || t.Partition(i) == nil {
		return 0, false
	}
	p := t.Partition(i)
	log := p.log.Load()
	if log == nil {
		return 0, false
	}
	if list := log.Producers(); len(list) > 0 {
		return max(p.newProducersFrom, list[len(list)-1].ProducerID+1), true
	}
	return p.newProducersFrom, log.Offsets().End == 0
}

// newProducersFrom returns the lowest ID of a producer that cannot have written to an earlier log of a partition that this
// broker has just begun to host.
func (m *Manager) newProducersFrom(p *Partition) int64 {
	if log := p.log.Load(); p.created || log == nil || log.Recovered() {
		return m.Image().NextProducerID
	}
	return m.formerProducers.of(p.topic.Name)
}

// firstNewProducer returns newProducersFrom, except after a mirror's promotion: producers of the source may then continue here.
func (p *Partition) firstNewProducer() int64 {
	if p.topic.promotion.Load() != 0 {
		return math.MaxInt64
	}
	return p.newProducersFrom
}
