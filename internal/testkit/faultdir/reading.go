package faultdir

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Reading is everything that clients can read from a broker.
type Reading struct {
	ClusterID  string
	Partitions map[topic.Partition]*PartitionReading
	Groups     map[string]map[topic.Partition]string // committed offset, epoch and metadata
	Configs    map[string]string                     // by topic: its ID and its dynamic configs
}

// A PartitionReading is what clients can read from one partition.
type PartitionReading struct {
	Err         string // if not empty, the other fields are not set
	Start, End  int64
	LastStable  int64
	Uncommitted []Record // with control records
	Committed   []Record
	Errors      []FetchError
	Times       map[int64]ListedOffset // by requested timestamp
	Epochs      map[int32]EpochEnd     // OffsetForLeaderEpoch
	Sequenced   record.Batch           // the last batch of an idempotent producer, or nil

	// readEnds has the latest offset that consumers get, by isolation level. Unlike End and LastStable, it is before a gap at
	// the end of the log.
	readEnds [2]int64
}

// A FetchError is a problem with the response to a Fetch at an offset.
type FetchError struct {
	Offset int64
	What   string
}

func (e FetchError) String() string { return fmt.Sprintf("%s at %d", e.What, e.Offset) }

// A Record is a record as a consumer receives it.
type Record struct {
	Offset    int64
	Timestamp int64
	Digest    uint64 // a hash of everything but the offset
	Producer  int64  // of a transactional record or a marker, else -1
	Control   int16  // the type of a marker, else -1
}

// An EpochEnd is a result of OffsetForLeaderEpoch. Both fields are -1 for an unknown epoch.
type EpochEnd struct {
	Epoch int32
	End   int64
}

// A ListedOffset is a result of ListOffsets.
type ListedOffset struct{ Offset, Timestamp int64 }

const (
	earliest     = -2
	latest       = -1
	maxTimestamp = -3

	readCommitted = 1
	// fetchSizeSmall is so small that a read_committed consumer uses the transaction index for almost every batch.
	fetchSize      = 8 << 20
	fetchSizeSmall = 512
)

// A reader takes a Reading.
type reader struct {
	c      *client
	result *Reading
	order  []topic.Partition
}

// read reads everything. It looks up the timestamps of the baseline or, if that is nil, of the records that it has
// read.
func read(c *client, baseline *Reading) (*Reading, error) {
	r := &reader{c: c, result: &Reading{Partitions: map[topic.Partition]*PartitionReading{}, Groups: map[string]map[topic.Partition]string{}, Configs: map[string]string{}}}
	if err := r.metadata(); err != nil {
		return nil, err
	}
	if baseline == nil {
		baseline = r.result
	}
	steps := []func() error{
		func() error { return r.bounds() },
		func() error { return r.fetchAll(0, fetchSize) },
		func() error { return r.fetchAll(readCommitted, fetchSizeSmall) },
		func() error { return r.times(baseline) },
		func() error { return r.epochs() },
		func() error { return r.groups() },
		func() error { return r.configs() },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return r.result, nil
}

func codeName(code int16) string {
	if err := kerr.TypedErrorForCode(code); err != nil {
		return err.Message
	}
	return ""
}

func (r *reader) metadata() error {
	req := kmsg.NewPtrMetadataRequest()
	resp, err := request[*kmsg.MetadataResponse](r.c, 12, req)
	if err != nil {
		return err
	}
	if resp.ClusterID != nil {
		r.result.ClusterID = *resp.ClusterID
	}
	for _, t := range resp.Topics {
		r.result.Configs[*t.Topic] = fmt.Sprintf("id %x", t.TopicID)
		for _, p := range t.Partitions {
			id := topic.Partition{Topic: *t.Topic, Partition: p.Partition}
			r.result.Partitions[id] = &PartitionReading{Err: codeName(cmp.Or(t.ErrorCode, p.ErrorCode))}
			r.order = append(r.order, id)
		}
	}
	slices.SortFunc(r.order, topic.Partition.Compare)
	return nil
}

// asConsumer returns a ListOffsets request without partitions.
func asConsumer(isolation int8) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.IsolationLevel = -1, isolation
	return req
}

// asCopy is asConsumer for a mirror or a backup, whose latest offset is that of the next record.
func asCopy(isolation int8) *kmsg.ListOffsetsRequest {
	req := asConsumer(isolation)
	req.UnknownTags.Set(extension.KeepsCopyTag, nil)
	return req
}

// list sends req with one query for each partition that has not failed.
func (r *reader) list(req *kmsg.ListOffsetsRequest, timestamp func(topic.Partition) (int64, bool), take func(topic.Partition, *PartitionReading, ListedOffset)) error {
	for _, id := range r.order {
		at, ok := timestamp(id)
		if !ok || r.result.Partitions[id].Err != "" {
			continue
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = id.Partition, at
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != id.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: id.Topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := request[*kmsg.ListOffsetsResponse](r.c, 7, req)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			id := topic.Partition{Topic: t.Topic, Partition: p.Partition}
			got := r.result.Partitions[id]
			if p.ErrorCode != 0 {
				p.Offset, p.Timestamp = -1000-int64(p.ErrorCode), -1
			}
			if at, _ := timestamp(id); p.ErrorCode != 0 && (at == earliest || at == latest) {
				got.Err = codeName(p.ErrorCode)
				continue
			}
			take(id, got, ListedOffset{p.Offset, p.Timestamp})
		}
	}
	return nil
}

func (r *reader) bounds() error {
	f := func(req *kmsg.ListOffsetsRequest, at int64, take func(*PartitionReading, int64)) error {
		return r.list(req, func(topic.Partition) (int64, bool) { return at, true },
			func(_ topic.Partition, got *PartitionReading, a ListedOffset) { take(got, a.Offset) })
	}
	return cmp.Or(
		f(asConsumer(0), earliest, func(p *PartitionReading, offset int64) { p.Start = offset }),
		f(asCopy(0), latest, func(p *PartitionReading, offset int64) { p.End = offset }),
		f(asCopy(readCommitted), latest, func(p *PartitionReading, offset int64) { p.LastStable = offset }),
		f(asConsumer(0), latest, func(p *PartitionReading, offset int64) { p.readEnds[0] = offset }),
		f(asConsumer(readCommitted), latest, func(p *PartitionReading, offset int64) { p.readEnds[readCommitted] = offset }),
	)
}

// A cursor is the position in a partition that is being read.
type cursor struct {
	id  topic.Partition
	got *PartitionReading
	at  int64
	end int64

	size, sizeMin int32 // bytes to request; size grows if a response has no whole batch
	errors        int
}

// errorsMax is the number of errors after which a cursor skips ahead.
const errorsMax = 2000

// fetchAll reads all partitions to their ends. Each request covers all partitions that are not finished.
func (r *reader) fetchAll(isolation int8, size int32) error {
	var open []*cursor
	for _, id := range r.order {
		if got := r.result.Partitions[id]; got.Err == "" && got.Start < got.readEnds[0] {
			open = append(open, &cursor{id: id, got: got, at: got.Start, end: got.readEnds[isolation], size: size, sizeMin: size})
		}
	}
	for len(open) > 0 {
		byID := map[topic.Partition]*cursor{}
		for _, c := range open {
			byID[c.id] = c
		}
		resp, err := request[*kmsg.FetchResponse](r.c, 12, fetchRequest(open, isolation))
		if err != nil {
			return err
		}
		partial := hasRecords(resp)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				// A partition may wait for a scan. It is stuck only if the whole response is empty.
				c := byID[topic.Partition{Topic: t.Topic, Partition: p.Partition}]
				if c != nil && !(partial && c.mayAwaitScan(&p)) {
					c.take(&p, isolation)
				}
			}
		}
		open = slices.DeleteFunc(open, func(c *cursor) bool { return c.at >= c.end })
	}
	return nil
}

// hasRecords reports whether a partition has records or corrupt records, so that the broker has responded at once.
func hasRecords(resp *kmsg.FetchResponse) bool {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if len(p.RecordBatches) > 0 || p.ErrorCode == kerr.CorruptMessage.Code {
				return true
			}
		}
	}
	return false
}

func fetchRequest(open []*cursor, isolation int8) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch, req.IsolationLevel = -1, 0, 0, 256<<20, -1, isolation
	for _, c := range open {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = c.id.Partition, c.at, c.size
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != c.id.Topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: c.id.Topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	return req
}

func (c *cursor) mayAwaitScan(p *kmsg.FetchResponseTopicPartition) bool {
	return p.ErrorCode == kerr.ReplicaNotAvailable.Code || p.ErrorCode == 0 && len(p.RecordBatches) == 0 && c.size >= fetchSize
}

// take processes a fetch response like a consumer, and advances the cursor. After an error it tries the next offset, to
// salvage as much as possible.
func (c *cursor) take(p *kmsg.FetchResponseTopicPartition, isolation int8) {
	before := c.at
	if p.ErrorCode != 0 {
		c.addError("%s, isolation %d", codeName(p.ErrorCode), isolation)
		c.at++
		c.errors++
		if c.errors == errorsMax { // a long gap, but records may follow near the end
			c.at = max(c.at, c.end-errorsMax)
		}
		return
	}
	aborted := slices.SortedFunc(slices.Values(p.AbortedTransactions), func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	hidden := map[int64]bool{}
	for b, err := range record.Batches(p.RecordBatches) {
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			c.addError("a bad batch, isolation %d: %v", isolation, err)
			break
		}
		for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() {
			hidden[aborted[0].ProducerID] = true
			aborted = aborted[1:]
		}
		c.takeBatch(b, isolation, hidden)
	}
	switch {
	case c.at > before:
		c.size = c.sizeMin
	case c.size < fetchSize:
		c.size *= 4
	default:
		c.addError("no records, isolation %d", isolation)
		c.at = c.end // a consumer would wait here forever
	}
}

func (c *cursor) takeBatch(b record.Batch, isolation int8, hidden map[int64]bool) {
	if b.BaseSequence() >= 0 && !b.IsTransactional() {
		c.got.Sequenced = b
	}
	for rec, err := range b.Records() {
		if err != nil {
			c.addError("a bad record in the batch up to %d: %v", b.LastOffset(), err)
			break
		}
		if rec.Offset < c.at || rec.Offset >= c.end {
			continue
		}
		r := Record{rec.Offset, rec.Timestamp, digest(rec), -1, -1}
		if b.IsTransactional() {
			r.Producer = b.ProducerID()
		}
		if b.IsControl() {
			r.Control = -2
			if len(rec.Key) >= 4 {
				r.Control = int16(binary.BigEndian.Uint16(rec.Key[2:]))
			}
		}
		switch {
		case isolation != readCommitted:
			c.got.Uncommitted = append(c.got.Uncommitted, r)
		case b.IsControl():
		case !b.IsTransactional() || !hidden[b.ProducerID()]:
			c.got.Committed = append(c.got.Committed, r)
		}
		if b.IsControl() && r.Control == 0 {
			delete(hidden, b.ProducerID())
		}
	}
	c.at = max(c.at, b.NextOffset())
}

// errorsKept limits how many errors are kept for one partition.
const errorsKept = 10

func (c *cursor) addError(format string, args ...any) {
	if len(c.got.Errors) < errorsKept {
		c.got.Errors = append(c.got.Errors, FetchError{c.at, fmt.Sprintf(format, args...)})
	}
}

func digest(r record.Record) uint64 {
	h := fnv.New64a()
	var scratch [binary.MaxVarintLen64]byte
	putNumber := func(n int64) { h.Write(binary.AppendVarint(scratch[:0], n)) }
	put := func(b []byte) {
		if b == nil {
			putNumber(-1)
			return
		}
		putNumber(int64(len(b)))
		h.Write(b)
	}
	putNumber(r.Timestamp)
	putNumber(int64(r.TimestampType))
	put(r.Key)
	put(r.Value)
	for _, header := range r.Headers {
		put([]byte(header.Key))
		put(header.Value)
	}
	return h.Sum64()
}

// timesMax is how many timestamps of a partition are looked up.
const timesMax = 6

// times looks up timestamps.
func (r *reader) times(baseline *Reading) error {
	queries := map[topic.Partition][]int64{}
	for id, p := range baseline.Partitions {
		queries[id] = queriesOf(p)
	}
	for i := range timesMax {
		at := func(id topic.Partition) (int64, bool) {
			if q := queries[id]; i < len(q) {
				return q[i], true
			}
			return 0, false
		}
		err := r.list(asConsumer(0), at, func(id topic.Partition, got *PartitionReading, a ListedOffset) {
			if got.Times == nil {
				got.Times = map[int64]ListedOffset{}
			}
			q, _ := at(id)
			got.Times[q] = a
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// queriesOf chooses the timestamps to look up: the maximum, and some at and between records.
func queriesOf(p *PartitionReading) []int64 {
	list := []int64{maxTimestamp}
	n := len(p.Uncommitted)
	for i := range min(n, timesMax-1) {
		t := p.Uncommitted[i*(n-1)/max(1, min(n, timesMax-1)-1)].Timestamp + int64(i%2)
		if t >= 0 && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	return list
}

// epochsMax is how many leader epochs are queried, starting at 0.
const epochsMax = 5

func (r *reader) epochs() error {
	for epoch := range int32(epochsMax) {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.ReplicaID = -1
		for _, id := range r.order {
			if r.result.Partitions[id].Err != "" {
				continue
			}
			p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = id.Partition, -1, epoch
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != id.Topic {
				req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: id.Topic})
			}
			last := &req.Topics[len(req.Topics)-1]
			last.Partitions = append(last.Partitions, p)
		}
		resp, err := request[*kmsg.OffsetForLeaderEpochResponse](r.c, 4, req)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				got := r.result.Partitions[topic.Partition{Topic: t.Topic, Partition: p.Partition}]
				if got.Epochs == nil {
					got.Epochs = map[int32]EpochEnd{}
				}
				got.Epochs[epoch] = EpochEnd{p.LeaderEpoch, p.EndOffset}
			}
		}
	}
	return nil
}

// groups reads all committed offsets. It waits until the coordinator has loaded them.
func (r *reader) groups() error {
	for {
		clear(r.result.Groups)
		loading, err := r.tryGroups()
		if err != nil || !loading {
			return err
		}
		time.Sleep(time.Millisecond) // the connection's deadline ends the loop
	}
}

func (r *reader) tryGroups() (loading bool, err error) {
	list, err := request[*kmsg.ListGroupsResponse](r.c, 4, kmsg.NewPtrListGroupsRequest())
	if err != nil {
		return false, err
	}
	loading = list.ErrorCode == kerr.CoordinatorLoadInProgress.Code
	if list.ErrorCode != 0 {
		r.result.Groups["ListGroups: "+codeName(list.ErrorCode)] = nil
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, g := range list.Groups {
		q := kmsg.NewOffsetFetchRequestGroup()
		q.Group = g.Group
		req.Groups = append(req.Groups, q)
		r.result.Groups[g.Group] = map[topic.Partition]string{}
	}
	if len(req.Groups) == 0 {
		return loading, nil
	}
	resp, err := request[*kmsg.OffsetFetchResponse](r.c, 8, req)
	if err != nil {
		return false, err
	}
	for _, g := range resp.Groups {
		offsets := r.result.Groups[g.Group]
		loading = loading || g.ErrorCode == kerr.CoordinatorLoadInProgress.Code
		if g.ErrorCode != 0 {
			offsets[topic.Partition{Topic: codeName(g.ErrorCode)}] = ""
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				metadata := ""
				if p.Metadata != nil {
					metadata = *p.Metadata
				}
				offsets[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = fmt.Sprintf("%s%d (epoch %d) %q", codeName(p.ErrorCode), p.Offset, p.LeaderEpoch, metadata)
			}
		}
	}
	return loading, nil
}

// configs reads the dynamic configs of the topics and the cluster-wide broker defaults.
func (r *reader) configs() error {
	const topics, brokers = 2, 4
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range slices.Sorted(maps.Keys(r.result.Configs)) {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: topics, ResourceName: name})
	}
	req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: brokers})
	resp, err := request[*kmsg.DescribeConfigsResponse](r.c, 4, req)
	if err != nil {
		return err
	}
	for _, res := range resp.Resources {
		var set []string
		for _, c := range res.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig || c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
				value := "secret"
				if c.Value != nil {
					value = *c.Value
				}
				set = append(set, c.Name+"="+value)
			}
		}
		slices.Sort(set)
		r.result.Configs[res.ResourceName] += fmt.Sprint(" ", codeName(res.ErrorCode), set)
	}
	return nil
}

// partitions returns the partitions of a reading, sorted.
func (r *Reading) partitions() []topic.Partition {
	return slices.SortedFunc(maps.Keys(r.Partitions), topic.Partition.Compare)
}
