package api

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// read validates the whole request and reserves memory for its partitions.
func (f *fetchWork) read(body []byte) error {
	d := wire.NewDecoder(body)
	f.follower = replica.Follower{ID: -1, BrokerEpoch: replica.NoBrokerEpoch}
	if f.version <= 14 {
		f.follower.ID = d.Int32()
	}
	f.req.MaxWait = time.Duration(d.Int32()) * time.Millisecond
	f.req.MinBytes = int(d.Int32())
	f.req.MaxBytes = math.MaxInt32
	if f.version >= 3 {
		f.req.MaxBytes = int(d.Int32())
	}
	if f.version >= 4 {
		f.req.Isolation = commitlog.Isolation(d.Int8())
	}
	f.epoch = replica.FinalEpoch
	if f.version >= 7 {
		f.sessionID, f.epoch = d.Int32(), d.Int32()
	}
	if err := f.readTopics(&d); err != nil {
		return err
	}
	f.forgotten = d
	if f.version >= 7 {
		f.eachForgotten(&d, func([]byte, uuid.UUID, int32) {})
	}
	if f.version >= 11 {
		f.req.Rack = d.String(f.flexible)
	}
	if f.flexible {
		f.readTags(&d)
	}
	f.req.AnyReplica = f.version >= 11 && f.follower.ID < 0
	isolated := f.req.Isolation == commitlog.ReadUncommitted || f.req.Isolation == commitlog.ReadCommitted
	if d.Bad() || d.Len() > 0 || !isolated {
		return errMalformed
	}
	return nil
}

// readTopics counts the partitions. eachPartition parses them later, when it is known where they go.
func (f *fetchWork) readTopics(d *wire.Decoder) error {
	f.topics = *d
	fixed := f.partitionSize()
	for range d.ArrayLen(f.flexible, 2) {
		name, _ := f.readTopic(d)
		partitions := d.ArrayLen(f.flexible, 16)
		if err := f.reserve(topicCost(len(name), partitions)); err != nil {
			return err
		}
		f.size += partitions
		for range partitions {
			d.Take(fixed)
			if f.flexible {
				d.SkipTags()
			}
		}
		if f.flexible {
			d.SkipTags()
		}
		if d.Bad() {
			return errMalformed
		}
	}
	return nil
}

// eachPartition calls do for the partitions of the request. Each overwrites the previous one.
func (f *fetchWork) eachPartition(do func(*replica.FetchPartition)) {
	d, p := f.topics, &f.current
	for range d.ArrayLen(f.flexible, 2) {
		p.Name, p.TopicID = f.readTopic(&d)
		for range d.ArrayLen(f.flexible, 16) {
			f.readPartition(&d, p)
			do(p)
		}
		if f.flexible {
			d.SkipTags()
		}
	}
}

// partitionSize returns the size of the fields that readPartition reads, without the tags.
func (f *fetchWork) partitionSize() int {
	switch {
	case f.version >= 12:
		return 32
	case f.version >= 9:
		return 28
	case f.version >= 5:
		return 24
	}
	return 16
}

func (f *fetchWork) readTopic(d *wire.Decoder) (name []byte, id uuid.UUID) {
	if f.version < 13 {
		return d.String(f.flexible), id
	}
	copy(id[:], d.Take(len(id)))
	return nil, id
}

func (f *fetchWork) readPartition(d *wire.Decoder, p *replica.FetchPartition) {
	p.Index = d.Int32()
	p.LeaderEpoch, p.LastFetchedEpoch, p.DiskFull = replica.NoEpoch, -1, false
	if f.version >= 9 {
		p.LeaderEpoch = d.Int32()
	}
	p.Offset = d.Int64()
	if f.version >= 12 {
		p.LastFetchedEpoch = d.Int32()
	}
	if f.version >= 5 {
		p.LogStart = d.Int64()
	}
	p.MaxBytes = int(d.Int32())
	if !f.flexible {
		return
	}
	for n := d.Uvarint(); n > 0 && !d.Bad(); n-- {
		tag, _ := d.Tag()
		p.DiskFull = p.DiskFull || tag == extension.FollowerFullTag
	}
}

// eachForgotten calls do for each partition that the client removes from its session.
func (f *fetchWork) eachForgotten(d *wire.Decoder, do func(name []byte, id uuid.UUID, index int32)) {
	for range d.ArrayLen(f.flexible, 2) {
		name, id := f.readTopic(d)
		for range d.ArrayLen(f.flexible, 4) {
			do(name, id, d.Int32())
		}
		if f.flexible {
			d.SkipTags()
		}
		if d.Bad() {
			return
		}
	}
}

// replicaStateTag is the tagged field that holds the replica ID in version 15 and later.
const replicaStateTag = 1

func (f *fetchWork) readTags(d *wire.Decoder) {
	for n := d.Uvarint(); n > 0 && !d.Bad(); n-- {
		tag, value := d.Tag()
		f.brokerRead = f.brokerRead || tag == extension.BrokerReadTag
		f.req.Copies = f.req.Copies || tag == extension.KeepsCopyTag
		if tag == replicaStateTag && f.version >= 15 {
			state := wire.NewDecoder(value)
			f.follower.ID, f.follower.BrokerEpoch = state.Int32(), state.Int64()
		}
	}
}
