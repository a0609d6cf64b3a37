package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// An opaqueGroup is the membership of a group whose records the coordinator does not decode. It tracks only their keys,
// so that the group can be listed and deleted.
type opaqueGroup struct {
	epochGroup
	name string
	keys map[string]bool
}

func opaque(kind string) func(string) epochMembership {
	return func(string) epochMembership { return &opaqueGroup{name: kind, keys: map[string]bool{}} }
}

func (o *opaqueGroup) Replay(r coordinator.Record) (bool, error) {
	if r.Value != nil {
		o.keys[string(r.Key)] = true
	} else {
		delete(o.keys, string(r.Key))
	}
	return len(o.keys) > 0, nil
}

// tombstones returns the keys in the order in which Kafka deletes them. Records that refer to a member come before the
// member, and the group epoch comes last.
func (o *opaqueGroup) tombstones() (records []coordinator.Record) {
	order := func(key string) int {
		k, _ := parseKeyType([]byte(key))
		return slices.Index([]keyType{14, 22, 13, 21, 12, 20, 10, 19, 15, 9, 18, 23, 11, 17}, k)
	}
	for _, key := range slices.SortedFunc(maps.Keys(o.keys), func(a, b string) int { return cmp.Or(order(a)-order(b), cmp.Compare(a, b)) }) {
		records = append(records, coordinator.Record{Key: []byte(key)})
	}
	return records
}

func (o *opaqueGroup) kind() string                                            { return o.name }
func (*opaqueGroup) currentState() State                                       { return Empty }
func (*opaqueGroup) size() int                                                 { return 0 }
func (*opaqueGroup) activate(*Shard, *coordinator.Step, *group)                {}
func (*opaqueGroup) timerDue(*Shard, *coordinator.Step, *group, timerKey) bool { return false }
func (*opaqueGroup) explain(*Shard, *group, *Explanation)                      {}
func (*opaqueGroup) checkFetch(*FetchRequest) error                            { return nil }
func (*opaqueGroup) isSubscribed(string) bool                                  { return false }
func (*opaqueGroup) expiryBase() (func(*offset) age, bool)                     { return nil, false }
func (*opaqueGroup) checkCommit(*Shard, *coordinator.Step, *CommitRequest) error {
	return ErrUnknownMemberID
}
