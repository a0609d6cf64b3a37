package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// reserve reserves memory for a part of the request. A follower never waits for memory, because the requests that hold
// it, such as OffsetCommit, may be waiting for that follower.
func (f *fetchWork) reserve(cost int64) error {
	r := f.output.r
	if err := f.s.addOwnCost(r, cost); err != nil || r.TryReserve(cost) {
		return err
	}
	if f.isReplication() && r.Cost <= topicCost(topic.NameLengthMax, 1)*int64(f.s.Metadata().NumPartitions()) {
		return nil
	}
	return r.Reserve(cost)
}

// reserveRemote reserves memory for the records from tiered storage, which stay in memory until they are sent. If
// memory is short, it waits only if the response would otherwise have no records. The next fetch gets the other
// partitions from the cache.
func (f *fetchWork) reserveRemote() error {
	r, empty := f.output.r, true
	for _, p := range f.refs {
		read := &p.Result.Read
		size := int64(read.Slice.Size())
		switch {
		case !segment.SliceInMemory(read.Slice) || r.TryReserve(size):
		case empty:
			if err := r.Reserve(size); err != nil {
				return err
			}
		default:
			read.Slice.Release()
			read.Slice, read.Aborted = segment.Slice{}, nil
		}
		empty = empty && size == 0
	}
	return nil
}

// isReplication reports whether the request comes from another broker of the cluster. It can be called before the
// request has been parsed completely.
func (f *fetchWork) isReplication() bool {
	if f.replication == nil {
		r := f.output.r
		if f.version >= 15 { // the replica ID is in the tagged fields at the end
			d := wire.NewDecoder(r.Body)
			f.s.apis[kmsg.Fetch].schema(f.version).Untagged().Count(&d, f.flexible)
			f.readTags(&d)
		}
		id := f.follower.ID
		f.replication = new(id != f.s.NodeID && f.s.Metadata().Broker(id) != nil && f.s.authorizeSilently(r, acl.ClusterAction, acl.Cluster, acl.ClusterName))
	}
	return *f.replication
}
