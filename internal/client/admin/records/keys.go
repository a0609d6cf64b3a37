package records

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A KeyQuery names a key in a topic. Its operations read all partitions, because no hash is sure to find the key.
type KeyQuery struct {
	Brokers admin.Brokers
	Topic   string
	Key     []byte
	Timeout time.Duration // limits each wait, not the whole read; 0 for no limit
	Notify  func(string)  // optional; called on any goroutine with a line about a wait
}

// A compactionRule says which record of a key a partition keeps.
type compactionRule struct {
	compacts bool
	strategy string // gregor.compaction.strategy
	header   string
}

// version returns the value by which the strategy compares records. A tie goes to the later record.
func (c compactionRule) version(r *kgo.Record) int64 {
	switch {
	case c.compacts && c.strategy == "timestamp":
		return r.Timestamp.UnixMilli()
	case c.compacts && c.strategy == "header":
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == c.header && len(h.Value) == 8 {
				return int64(binary.BigEndian.Uint64(h.Value))
			}
			if h.Key == c.header {
				break
			}
		}
	}
	return math.MinInt64
}

// tombstone returns a tombstone that replaces the records up to a version.
func (c compactionRule) tombstone(key []byte, version int64) kgo.Record {
	r := kgo.Record{Key: key}
	switch c.strategy {
	case "timestamp":
		r.Timestamp = time.UnixMilli(max(version, time.Now().UnixMilli()))
	case "header":
		r.Headers = []kgo.RecordHeader{{Key: c.header, Value: binary.BigEndian.AppendUint64(nil, uint64(version))}}
	}
	return r
}

// A keySearch is the connection for one KeyQuery.
type keySearch struct {
	KeyQuery
	*session
	client *kgo.Client
}

// connect returns a search that the caller must close.
func (q KeyQuery) connect(ctx context.Context) (_ *keySearch, err error) {
	s := &keySearch{KeyQuery: q, session: newSession(ctx, q.Brokers, q.Timeout, q.Notify)}
	if s.client, err = s.open(ctx); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *keySearch) rule(ctx context.Context) (compactionRule, error) {
	configs, err := await(ctx, s.session, "the configs of topic "+s.Topic, func(ctx context.Context) (map[string]string, error) {
		return topicConfigs(ctx, s.client, s.Topic, config.RetentionKeys()...)
	})
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return compactionRule{}, explained{fmt.Sprintf("topic %s does not exist", s.Topic), err}
	}
	if err != nil {
		return compactionRule{}, fmt.Errorf("cannot read the configs of topic %s: %w", s.Topic, err)
	}
	retention := config.Retention(configs)
	strategy, header := retention.Strategy()
	return compactionRule{retention.Compacts(), strategy, header}, nil
}

// each passes the records of the key to visit, in the order of each partition.
func (s *keySearch) each(ctx context.Context, committed bool, visit func(*kgo.Record)) error {
	o := ConsumeOptions{Brokers: s.Brokers, Topics: []string{s.Topic}, ReadCommitted: committed, Timeout: s.Timeout, Notify: s.Notify}
	return scan(ctx, o, func(r *kgo.Record) error {
		if r.Key != nil && bytes.Equal(r.Key, s.Key) {
			visit(r)
		}
		return nil
	})
}

// openTransactions returns the partitions in which a read of committed records ends before the high watermark.
func (s *keySearch) openTransactions(ctx context.Context) ([]topic.Partition, error) {
	return await(ctx, s.session, "the offsets of topic "+s.Topic, func(ctx context.Context) (open []topic.Partition, _ error) {
		o := ConsumeOptions{Topics: []string{s.Topic}, To: new(admin.End())}
		written, err := o.locate(ctx, s.client) // first, so that a write in between does not look like a transaction
		if err != nil {
			return nil, err
		}
		o.ReadCommitted = true
		stable, err := o.locate(ctx, s.client)
		for _, p := range slices.SortedFunc(maps.Keys(stable), topic.Partition.Compare) {
			if stable[p].last < written[p].last {
				open = append(open, p)
			}
		}
		return open, err
	})
}

// A KeyState is what a topic has committed for a key.
type KeyState struct {
	Value     *kgo.Record // nil if no partition has a value
	Tombstone *kgo.Record // without Value, the newest tombstone, or nil
	Warnings  []string    // why consumers may see something else
}

// GetKey returns the record of a key that compaction keeps. If several partitions have a value, it returns the newest.
func GetKey(ctx context.Context, q KeyQuery) (KeyState, error) {
	s, err := q.connect(ctx)
	if err != nil {
		return KeyState{}, err
	}
	defer s.close()
	open, err := s.openTransactions(ctx)
	if err != nil {
		return KeyState{}, err
	}
	rule, err := s.rule(ctx)
	if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) { // a consumer needs no DescribeConfigs
		return KeyState{}, err
	}
	kept := map[int32]*kgo.Record{}
	err = s.each(ctx, true, func(r *kgo.Record) {
		if earlier := kept[r.Partition]; earlier == nil || rule.version(r) >= rule.version(earlier) {
			kept[r.Partition] = r
		}
	})
	if err != nil {
		return KeyState{}, err
	}
	state := stateOf(slices.Collect(maps.Values(kept)))
	for _, p := range open {
		state.Warnings = append(state.Warnings, fmt.Sprintf("%v has an open transaction, so its records from there on were not read", p))
	}
	return state, nil
}

// stateOf combines the records that the partitions keep. A tombstone deletes nothing in another partition.
func stateOf(kept []*kgo.Record) (state KeyState) {
	slices.SortFunc(kept, func(a, b *kgo.Record) int {
		return cmp.Or(b.Timestamp.Compare(a.Timestamp), cmp.Compare(a.Partition, b.Partition))
	})
	newest := slices.IndexFunc(kept, func(r *kgo.Record) bool { return r.Value != nil })
	if newest < 0 {
		if len(kept) > 0 {
			state.Tombstone = kept[0]
		}
		return state
	}
	state.Value = kept[newest]
	for i, r := range kept {
		const where = "this value is in partition %d, and partition %d has %s at offset %d"
		switch {
		case i < newest:
			state.Warnings = append(state.Warnings, fmt.Sprintf(where, state.Value.Partition, r.Partition, "a later tombstone", r.Offset))
		case i > newest && r.Value != nil:
			state.Warnings = append(state.Warnings, fmt.Sprintf(where, state.Value.Partition, r.Partition, "an earlier value", r.Offset))
		}
	}
	return state
}

// An Erasure is the plan to erase a key from a compacted topic and, after EraseKey, its outcome.
type Erasure struct {
	Topic      string                 `json:"topic"`
	Key        []byte                 `json:"key"`        // base64 in JSON
	Partitions []ErasedPartition      `json:"partitions"` // those whose leader has values of the key
	Replicas   []admin.ReplicaErasure `json:"replicas"`   // of all partitions; empty in a plan
	Confirmed  bool                   `json:"confirmed"`  // no replica has a value of the key

	rule compactionRule
}

// An ErasedPartition is a partition that gets a tombstone.
type ErasedPartition struct {
	Partition int32 `json:"partition"`
	Values    int64 `json:"values"`          // including replaced and aborted ones
	Tombstone int64 `json:"tombstoneOffset"` // -1 until it is written

	version int64 // the highest one of the values
}

// PlanErasure finds the values of a key, and changes nothing.
func PlanErasure(ctx context.Context, q KeyQuery) (*Erasure, error) {
	s, err := q.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer s.close()
	rule, err := s.rule(ctx)
	if err != nil {
		return nil, err
	}
	if !rule.compacts {
		return nil, fmt.Errorf("topic %s is not compacted, so a tombstone would erase nothing; gregor topics delete-records deletes its oldest records", q.Topic)
	}
	found := map[int32]*ErasedPartition{}
	err = s.each(ctx, false, func(r *kgo.Record) { // an aborted value is on the disks too
		if r.Value == nil {
			return
		}
		p := cmp.Or(found[r.Partition], &ErasedPartition{Partition: r.Partition, Tombstone: admin.Unknown, version: math.MinInt64})
		p.Values++
		p.version = max(p.version, rule.version(r))
		found[r.Partition] = p
	})
	if err != nil {
		return nil, err
	}
	plan := &Erasure{Topic: q.Topic, Key: q.Key, Partitions: []ErasedPartition{}, Replicas: []admin.ReplicaErasure{}, rule: rule}
	for _, n := range slices.Sorted(maps.Keys(found)) {
		plan.Partitions = append(plan.Partitions, *found[n])
	}
	return plan, nil
}

// EraseKey writes the tombstones of a plan, has all replicas compacted and checked, and adds the outcome to the plan. It
// fails unless every replica has confirmed. Planning and erasing again is safe.
func EraseKey(ctx context.Context, client *admin.Client, e *Erasure) error {
	tombstones := map[int32]int64{}
	for i := range e.Partitions {
		p := &e.Partitions[i]
		r := e.rule.tombstone(e.Key, p.version)
		r.Topic, r.Partition = e.Topic, p.Partition
		offset, err := client.ProduceOne(ctx, r)
		if err != nil {
			return fmt.Errorf("cannot write the tombstone to partition %d: %w", p.Partition, err)
		}
		p.Tombstone, tombstones[p.Partition] = offset, offset
	}
	replicas, err := client.EraseFromReplicas(ctx, e.Topic, e.Key, tombstones)
	if err != nil {
		return err
	}
	e.Replicas = replicas
	if n := len(e.Unconfirmed()); n > 0 {
		return fmt.Errorf("%d of %s may still have the key; remove the cause, and run the command again", n, human.Count(len(replicas), "replica"))
	}
	e.Confirmed = true
	return nil
}

// Unconfirmed returns the replicas that may still have a value of the key.
func (e *Erasure) Unconfirmed() []admin.ReplicaErasure {
	return slices.DeleteFunc(slices.Clone(e.Replicas), func(r admin.ReplicaErasure) bool { return r.Erased })
}
