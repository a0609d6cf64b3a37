package api

import (
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// The first append to a partition waits for fsync, because it has to write the topic ID and the leader epoch. Such a
// partition is called cold. A request for thousands of cold partitions would wait thousands of times, so they are
// appended concurrently. The file system can then combine many syncs into one journal commit.

// An coldResult is the result of a record set that appendCold has appended out of order.
type coldResult struct {
	done bool // false if the record set has not been appended yet
	info commitlog.AppendInfo
	to   appendedTo
	err  error
}

// An coldSet is a record set for a cold partition.
type coldSet struct {
	topic     produceTopic
	partition int32
	field     []byte
	setIndex  int
}

// isCold reports whether an append to partition i of the current topic will wait for fsync.
func (p *produceWork) isCold(i int32) bool {
	if p.topic.hosted == nil {
		return false
	}
	partition := p.topic.hosted.Partition(i)
	return partition != nil && partition.NextAppendSyncs()
}

// appendCold concurrently appends to the cold partitions in the rest of a request, which consists of the given numbers
// of remaining partitions of the current topic and of further topics. check has ensured that no partition occurs twice.
func (p *produceWork) appendCold(d wire.Decoder, partitions, topics int) {
	present, index := p.topic, p.setIndex
	var sets []coldSet
	for {
		for range partitions {
			i, field := p.readSet(&d)
			if p.isCold(i) {
				sets = append(sets, coldSet{p.topic, i, field, index})
			}
			index++
		}
		if p.flexible {
			d.SkipTags()
		}
		if topics == 0 {
			break
		}
		topics--
		p.readTopic(&d)
		partitions = d.ArrayLen(p.flexible, 5)
	}
	p.topic, p.cold = present, make([]coldResult, index)
	if len(sets) < 2 {
		return
	}
	p.s.pool.Each(len(sets), func(n int) {
		s := &sets[n]
		r := &p.cold[s.setIndex]
		r.info, r.to, r.err = p.append(&s.topic, s.partition, s.field, n == 0)
		r.done = true
	})
}
