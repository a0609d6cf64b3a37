package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// This file decides which partitions get a record with a key. Order and compaction apply only within a partition, so the
// record must go where the topic's producers put that key.

const (
	// The sample is the last sampleRecords offsets of the topic, divided among its partitions, up to sampleBytes.
	sampleRecords = 10_000
	sampleBytes   = 8 << 20

	// inferredKeysMax is the number of keys, the newest of the sample, from which the hash is inferred.
	inferredKeysMax = 2000

	// uniformKeysMin is the number of keys from which a sample without an exception stands for the whole topic.
	uniformKeysMin = 20
)

// A holder is a partition that has a value of a key.
type holder struct {
	partition int32
	newest    int64 // the highest timestamp of those values
}

// A keyIndex has the holders of some keys. Tombstones are left out, because they say nothing about a key's producers.
type keyIndex map[string][]holder

func (x keyIndex) add(r *kgo.Record) {
	holders := x[string(r.Key)]
	i := slices.IndexFunc(holders, func(h holder) bool { return h.partition == r.Partition })
	if i < 0 {
		x[string(r.Key)] = append(holders, holder{r.Partition, r.Timestamp.UnixMilli()})
		return
	}
	holders[i].newest = max(holders[i].newest, r.Timestamp.UnixMilli())
}

// newestKeys returns up to n keys, once for each of their holders.
func (x keyIndex) newestKeys(n int) []placedKey {
	type dated struct {
		placedKey
		newest int64
	}
	var all []dated
	for key, holders := range x {
		for _, h := range holders {
			all = append(all, dated{placedKey{[]byte(key), h.partition}, h.newest})
		}
	}
	slices.SortFunc(all, func(a, b dated) int {
		return cmp.Or(cmp.Compare(b.newest, a.newest), bytes.Compare(a.key, b.key), cmp.Compare(a.partition, b.partition))
	})
	keys := make([]placedKey, min(n, len(all)))
	for i := range keys {
		keys[i] = all[i].placedKey
	}
	return keys
}

// valuePartition returns the partition for a new value of a key.
func (l layout) valuePartition(key []byte, holders []holder) int32 {
	home := l.home(key)
	isAtHome := slices.ContainsFunc(holders, func(h holder) bool { return h.partition == home })
	if len(holders) == 0 || isAtHome {
		return home
	}
	latest := slices.MaxFunc(holders, func(a, b holder) int {
		return cmp.Or(cmp.Compare(a.newest, b.newest), cmp.Compare(a.partition, b.partition))
	})
	if l.predatesGrowth(placedKey{key, latest.partition}) { // its producers have moved on to home
		return home
	}
	return latest.partition // its producer has another hash, or chooses partitions itself
}

// A placer chooses the partitions of the keyed records of one topic. It reads the topic when a record first needs that.
type placer struct {
	topic ConsumeOptions // Brokers, Topics and Timeout
	destination
	say          func(format string, args ...any)
	beforeSearch func(context.Context) error // optional; completes the caller's writes, so that the search finds them
	onSlowSearch func()                      // optional; called on another goroutine

	layout  layout
	sampled bool
	blind   bool // nothing is read, and the hash alone decides
	uniform bool // the sample is large enough, and all its keys are at home

	holders     keyIndex
	searchedKey []byte // holders is complete for this key
	searchedAll bool   // holders is complete for each key that has a holder other than its home

	toldGuess, toldSpread bool
}

// newPlacer returns a placer that uses hash, or else learns from the topic.
func newPlacer(topic ConsumeOptions, d destination, hash *keyHash, say func(string, ...any)) *placer {
	return &placer{
		topic: topic, destination: d, say: say, holders: keyIndex{},
		layout: layout{keyHash: *cmp.Or(hash, &keyHashes()[0]), partitions: d.partitions},
		blind:  hash != nil || d.created || d.partitions == 1,
	}
}

// place returns the partitions for a record with a key, or nil if the hash decides. Only a tombstone can have several.
func (p *placer) place(ctx context.Context, r *kgo.Record) ([]int32, error) {
	if err := p.learn(ctx, r); err != nil {
		return nil, fmt.Errorf("cannot find the partition of a key in topic %s: %w", p.name(), err)
	}
	holders := p.holders[string(r.Key)]
	if len(holders) == 0 {
		p.tellGuess()
		return nil, nil
	}
	partitions := []int32{p.layout.valuePartition(r.Key, holders)}
	for _, h := range holders {
		switch {
		case h.partition == partitions[0] || !p.mayCompact:
		case r.Value == nil:
			partitions = append(partitions, h.partition)
		case !p.toldSpread:
			p.say("key %.100q goes to partition %d of topic %s, but partition %d keeps an earlier value of it; gregor keys get names it",
				r.Key, partitions[0], p.name(), h.partition)
			p.toldSpread = true
		}
	}
	if len(partitions) == 1 && partitions[0] == p.layout.home(r.Key) {
		return nil, nil
	}
	slices.Sort(partitions)
	return partitions, nil
}

func (p *placer) name() string { return p.topic.Topics[0] }

// tellGuess says once that the hash is a guess although the topic has keys.
func (p *placer) tellGuess() {
	if !p.layout.recognized && len(p.holders) >= uniformKeysMin && !p.toldGuess {
		p.say("the keys of topic %s follow no known hash, so a new key goes where Java's producer would put it", p.name())
		p.toldGuess = true
	}
}

// learn reads as much of the topic as a record needs.
func (p *placer) learn(ctx context.Context, r *kgo.Record) error {
	if !p.blind && !p.sampled {
		err := p.sample(ctx)
		if errors.Is(err, kerr.TopicAuthorizationFailed) { // producing needs only Write
			p.say("warning: without the permission Read on topic %s, keys go where Java's producer puts them, "+
				"which misses those of librdkafka and sarama; name the hash or the partition if the topic has such producers", p.name())
			p.blind = true
		} else if err != nil {
			return err
		}
	}
	// No sample shows that a key has no old value elsewhere, which a tombstone would leave for ever.
	needsHolders := p.mayCompact && (r.Value == nil || !p.uniform)
	isSearched := p.searchedAll || p.searchedKey != nil && bytes.Equal(p.searchedKey, r.Key)
	if p.blind || !needsHolders || isSearched {
		return nil
	}
	return p.search(ctx, r.Key)
}

// sample infers the layout from the end of each partition that has a leader.
func (p *placer) sample(ctx context.Context) error {
	o, read := p.topic, 0
	o.From, o.Partitions = admin.BeforeEnd(int64(max(sampleRecords/p.partitions, 1))), p.online
	errEnough := errors.New("the sample is complete")
	err := scan(ctx, o, func(r *kgo.Record) error {
		if r.Key != nil && r.Value != nil {
			p.holders.add(r)
		}
		if read += size(r); read >= sampleBytes {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) && !errors.Is(err, ErrCorrupt) {
		return err
	}
	keys := p.holders.newestKeys(2 * sampleRecords)
	p.layout = inferLayout(keys[:min(len(keys), inferredKeysMax)], p.partitions)
	p.uniform = len(keys) >= uniformKeysMin && len(p.layout.unexplained(keys, p.partitions)) == 0
	p.sampled = true
	return nil
}

// search reads the whole topic for the holders of a key. For a second key it collects those of all keys. It then keeps
// only the keys that are outside their home, so that the usual topic takes no memory.
func (p *placer) search(ctx context.Context, key []byte) error {
	if p.beforeSearch != nil {
		if err := p.beforeSearch(ctx); err != nil {
			return err
		}
	}
	if p.onSlowSearch != nil {
		defer time.AfterFunc(noticeDelay, p.onSlowSearch).Stop()
	}
	if p.searchedKey == nil {
		p.searchedKey = bytes.Clone(key)
		_, err := p.collect(ctx, func(r *kgo.Record) bool { return bytes.Equal(r.Key, key) })
		return err
	}
	p.searchedAll = true
	anyAway, err := p.collect(ctx, func(r *kgo.Record) bool { return r.Partition != p.layout.home(r.Key) })
	if anyAway && err == nil { // those keys may be at home too
		_, err = p.collect(ctx, func(r *kgo.Record) bool { return p.holders[string(r.Key)] != nil })
	}
	return err
}

// collect adds the wanted values of the whole topic to p.holders.
func (p *placer) collect(ctx context.Context, wanted func(*kgo.Record) bool) (found bool, _ error) {
	err := scan(ctx, p.topic, func(r *kgo.Record) error {
		if r.Key != nil && r.Value != nil && wanted(r) {
			p.holders.add(r)
			found = true
		}
		return nil
	})
	return found, err
}

// scan passes the existing records that o selects to visit. Unlike Consume, it fails if ctx ends first. The caller must
// know that the topic exists, because scan waits for the brokers that have not learned of a new one yet.
func scan(ctx context.Context, o ConsumeOptions, visit func(*kgo.Record) error) error {
	o.To = new(admin.End())
	began, visited := time.Now(), false
	for {
		err := Consume(ctx, o, func(list []*kgo.Record) error {
			visited = true
			for _, r := range list {
				if err := visit(r); err != nil {
					return err
				}
			}
			return nil
		})
		mayBeNew := unknownTopic(err) && !visited && time.Since(began) < unknownTopicMax
		if !mayBeNew {
			return cmp.Or(err, context.Cause(ctx))
		}
		_ = backoff.Sleep(ctx, tick) // Consume notices the end of ctx
	}
}

// Place returns the partitions to which Produce would send a record with a key, and its notices about that choice.
func Place(ctx context.Context, brokers admin.Brokers, r *kgo.Record) (partitions []int32, notices []string, _ error) {
	s := newSession(ctx, brokers, 0, nil)
	defer s.close()
	client, err := s.open(ctx)
	if err != nil {
		return nil, nil, err
	}
	d, err := describeDestination(ctx, client, r.Topic, false)
	if err != nil {
		return nil, nil, fmt.Errorf("topic %s: %w", r.Topic, err)
	}
	p := newPlacer(ConsumeOptions{Brokers: brokers, Topics: []string{r.Topic}}, d, nil, func(format string, args ...any) {
		notices = append(notices, fmt.Sprintf(format, args...))
	})
	partitions, err = p.place(ctx, r)
	if partitions == nil && err == nil {
		partitions = []int32{p.layout.home(r.Key)}
	}
	return partitions, notices, err
}

// byHash is the partition of a record that a placedPartitioner may choose.
const byHash = -1

// A placedPartitioner sends a record to the partition that it names, and leaves those with byHash to another partitioner.
// The client library calls that one with the current number of partitions, so a long run follows a growing topic.
type placedPartitioner struct{ kgo.Partitioner }

func (p placedPartitioner) ForTopic(name string) kgo.TopicPartitioner {
	return placedTopic{p.Partitioner.ForTopic(name).(kgo.TopicBackupPartitioner)}
}

type placedTopic struct{ kgo.TopicBackupPartitioner }

func (p placedTopic) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition != byHash {
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}
