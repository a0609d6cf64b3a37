package api

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/silentnode"
	"github.com/gregor-kafka/gregor/internal/api/spool"
	"github.com/gregor-kafka/gregor/internal/api/usage"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// adminClientID is the only client ID that may produce to internal topics (Kafka's AdminUtils.ADMIN_CLIENT_ID).
const adminClientID = "__admin_client"

// A produceWork holds the state of one Produce request. The response is written while the request is parsed. If a
// partition's wait for replication or fsync fails later, its error code and offset are overwritten in place. Instances
// are pooled.
type produceWork struct {
	s             *Server
	r             *Request        // valid only until the handler returns
	ctx           context.Context // of the connection
	listener      string
	received      metrics.Stopwatch
	worked        time.Duration // the time spent before the request began to wait
	version       int16
	acks          int16
	timeout       time.Duration
	internal      bool // the client may produce to internal topics
	transactional bool // the request has a transactional ID
	flexible      bool
	spooled       *spool.File // nil if the record sets are in the request's body

	topic       produceTopic
	setIndex    int               // the index of the current record set in the request
	cold        []coldResult      // the results of appendCold, by index
	conversions int               // record sets converted to the log's message format
	failed      error             // the error of the last partition that failed
	duplicates  duplicateDetector // detects a partition that occurs twice
	leader      []int32           // the leaders that the response refers to
	tagsMark    int               // the position of the response's final tag section
	waits       []produceWait     // what must complete before the response is sent
	syncs       commitlog.Together

	client *silentnode.Client // nil if the connection gets no prompts
	number uint64             // see silentnode.Client.BeginProduce
	silent []int32            // the brokers in leader that the client must not connect to

	admissions map[topic.Partition]admission // the results of transaction verification
	denied     error                         // set if the transactional ID is not authorized
}

// A produceTopic is the topic that is currently being processed. Its name points into the request buffer.
type produceTopic struct {
	name   []byte
	id     uuid.UUID
	hosted *replica.Topic // nil if this broker has no replica of the topic
	denied error
}

// A produceWait is a partition whose records have been appended but cannot be acknowledged yet.
type produceWait struct {
	tenure replica.Tenure
	mark   int // the position of the error code in the response
	p      *replica.Partition
	end    int64 // the offset after the records
	syncs  bool  // flush.messages requires a sync

	promptable bool
	producer   record.Producer // set if promptable

	moved    bool // the wait has failed because this broker is no longer the leader
	prompted bool // the wait has succeeded, but the partition fails with errPrompt
}

var producePool = sync.Pool{New: func() any { return new(produceWork) }}

func (s *Server) produce(ctx context.Context, r *Request, w *wire.Response) error {
	p := producePool.Get().(*produceWork)
	p.s, p.version, p.flexible, p.listener = s, r.Version, r.Flexible(), r.Listener
	p.ctx, p.r, p.internal, p.received = ctx, r, r.ClientID == adminClientID, r.Received
	p.client = promptedClient(r)
	p.number = p.client.BeginProduce(p.version)
	p.spooled, _ = r.Spooled.(*spool.File)
	body, err := p.check(r.Body)
	if err == nil && p.spooled != nil {
		err = r.Reserve(p.spooled.Memory())
	}
	if err == nil && p.transactional {
		r.Account.Waiting(true)
		err = p.verify(ctx, body, w)
		r.Account.Waiting(false)
	}
	if err != nil {
		p.release()
		return err
	}
	d := wire.NewDecoder(body)
	p.run(&d, w)
	p.startSyncs()
	if p.version < 3 || p.conversions > 0 {
		s.countOldClient(r, p.conversions)
	}
	switch {
	case p.acks == 0:
		w.Drop()
		if p.failed != nil {
			// With acks=0 there is no response, so closing the connection is the only way to report the error.
			defer p.release()
			return fmt.Errorf("produce with acks=0: %w", p.failed)
		}
	case len(p.waits) > 0 && (p.acks == -1 || !p.confirmed()):
		r.BeginWait()
		p.worked = r.Worked
		w.Defer(p) // Finish releases p
		return nil
	}
	p.release()
	return nil
}

func (p *produceWork) release() {
	clear(p.waits)
	*p = produceWork{duplicates: p.duplicates.emptied(), leader: p.leader[:0], waits: p.waits[:0]}
	producePool.Put(p)
}

// check validates the whole request body, so that no part of a malformed request is appended. It returns a body in
// which no partition occurs twice.
func (p *produceWork) check(body []byte) ([]byte, error) {
	if err := p.validate(body); err != nil || !p.duplicates.found() {
		return body, err
	}
	return p.withoutDuplicates(body)
}

// validate checks that body is a well-formed Produce request and reserves memory for its response. It records the
// partitions, the acks and whether there is a transactional ID.
func (p *produceWork) validate(body []byte) error {
	d := wire.NewDecoder(body)
	if p.version >= 3 {
		p.transactional = d.String(p.flexible) != nil
	}
	p.acks = d.Int16()
	d.Int32()
	for range d.ArrayLen(p.flexible, 2) {
		if err := p.validateTopic(&d); err != nil {
			return err
		}
	}
	if p.flexible {
		d.SkipTags()
	}
	if d.Bad() || d.Len() > 0 {
		return errMalformed
	}
	return nil
}

func (p *produceWork) validateTopic(d *wire.Decoder) error {
	var name []byte
	if p.version >= 13 {
		name = d.Take(16)
	} else {
		name = d.String(p.flexible)
	}
	p.duplicates.inTopic(name, uuid.UUID{})
	partitions := d.ArrayLen(p.flexible, 5)
	if err := p.s.reserveOwn(p.r, topicCost(len(name), partitions)); err != nil {
		return err
	}
	for range partitions {
		p.duplicates.add(d.Int32())
		d.Bytes(p.flexible)
		if p.flexible {
			d.SkipTags()
		}
		if d.Bad() {
			break
		}
	}
	if p.flexible {
		d.SkipTags()
	}
	if d.Bad() {
		return errMalformed
	}
	return nil
}

// run parses a validated request, appends its record sets and writes the response.
func (p *produceWork) run(d *wire.Decoder, w *wire.Response) {
	if p.version >= 3 {
		d.String(p.flexible)
	}
	d.Int16()
	p.timeout = time.Duration(d.Int32()) * time.Millisecond
	topics := d.ArrayLen(p.flexible, 2)
	w.Buf = wire.AppendArrayLen(w.Buf, topics, p.flexible)
	for t := range topics {
		p.readTopic(d)
		w.Buf = p.topic.appendTo(w.Buf, p)
		partitions := d.ArrayLen(p.flexible, 5)
		w.Buf = wire.AppendArrayLen(w.Buf, partitions, p.flexible)
		for at := range partitions {
			rest := *d
			i, field := p.readSet(d)
			if p.cold == nil && (topics > 1 || partitions > 1) && p.isCold(i) {
				p.appendCold(rest, partitions-at, topics-t-1)
			}
			p.partition(i, field, w)
			p.setIndex++
		}
		if p.flexible {
			d.SkipTags()
			w.Buf = append(w.Buf, 0)
		}
	}
	ms := p.throttle()
	if p.version >= 1 {
		w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(ms))
	}
	if p.flexible {
		p.tagsMark = w.Mark()
		w.Buf = p.s.appendNodeEndpoints(w.Buf, p.leader, p.silent, p.listener)
	}
}

func (p *produceWork) readTopic(d *wire.Decoder) {
	t := &p.topic
	if p.version >= 13 {
		t.name, t.id = nil, uuid.UUID(d.Take(16))
		t.hosted = p.s.Replicas.TopicByID(t.id)
	} else {
		t.name = d.String(p.flexible)
		t.hosted = p.s.Replicas.Topic(t.name)
	}
	switch {
	case p.s.ReadOnly:
		t.denied = errReadOnly
	case p.s.Authorizer == nil:
	case p.denied != nil:
		t.denied = p.denied
	case t.hosted != nil:
		t.denied = p.s.require(p.r, acl.Write, acl.Topic, t.hosted.Name)
	default:
		t.denied = p.s.requireTopic(p.r, acl.Write, string(t.name), t.id)
	}
}

func (t *produceTopic) appendTo(b []byte, p *produceWork) []byte {
	if p.version >= 13 {
		return append(b, t.id[:]...)
	}
	return wire.AppendString(b, t.name, p.flexible)
}

// readSet reads a partition index and the field with its record set; see load.
func (p *produceWork) readSet(d *wire.Decoder) (i int32, field []byte) {
	i, field = d.Int32(), d.Bytes(p.flexible)
	if p.flexible {
		d.SkipTags()
	}
	return i, field
}

// partition appends one record set and writes that partition's entry in the response.
func (p *produceWork) partition(i int32, field []byte, w *wire.Response) {
	w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(i))
	mark := w.Mark()
	info, to, err := p.appendOnce(i, field)
	head, size := p.peek(field)
	if p.topic.hosted != nil {
		countProduced(p.topic.hosted.StatsOf(i), size, info, err)
	}
	if err != nil {
		p.failed = err
		p.noteRejection(i, head, err)
		p.writeError(w, i, err)
		return
	}
	usageOf(p.r).Use(usage.Write, to.partition.ID().Topic, size)
	if info.Converted {
		p.conversions++
	}
	w.Buf = append(w.Buf, 0, 0)
	w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(info.FirstOffset))
	if p.version >= 2 {
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(info.LogAppendTime))
	}
	if p.version >= 5 {
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(info.LogStartOffset))
	}
	switch {
	case p.flexible:
		w.Buf = append(w.Buf, 1, 0, 0) // no record errors, no message, no tags
	case p.version >= 8:
		w.Buf = append(w.Buf, 0, 0, 0, 0, 0xff, 0xff)
	}
	p.maybeWait(mark, to, info, head)
}

// maybeWait records that an append cannot be acknowledged yet. With acks=all it must be committed, which includes any
// sync that flush.messages requires. With acks=1 it must be synced if that is required, and this broker must still be the leader.
func (p *produceWork) maybeWait(mark int, to appendedTo, info commitlog.AppendInfo, head []byte) {
	waits := p.acks == 1 && (info.FlushTo > 0 || to.replaceable)
	if p.acks == -1 {
		done, err := to.partition.Committed(to.tenure, info.LastOffset+1)
		waits = !done || err != nil
	}
	if waits {
		wait := produceWait{mark: mark, p: to.partition, tenure: to.tenure, end: info.LastOffset + 1, syncs: info.FlushTo > 0}
		wait.producer, wait.promptable = p.promptable(head)
		p.waits = append(p.waits, wait)
	}
}

// startSyncs starts the syncs that flush.messages requires. It follows all appends, so that these share one group of
// the journal.
func (p *produceWork) startSyncs() {
	for i := range p.waits {
		if wait := &p.waits[i]; wait.syncs {
			wait.p.StartSync(&p.syncs)
		}
	}
	p.syncs.Start()
}

// appendOnce appends a record set, or returns the stored result if appendCold has already appended it.
func (p *produceWork) appendOnce(i int32, field []byte) (commitlog.AppendInfo, appendedTo, error) {
	if p.setIndex < len(p.cold) && p.cold[p.setIndex].done {
		r := &p.cold[p.setIndex]
		return r.info, r.to, r.err
	}
	return p.append(&p.topic, i, field, p.setIndex == 0)
}

// appendedTo identifies the partition that a record set was appended to, and the period of leadership.
type appendedTo struct {
	partition *replica.Partition
	tenure    replica.Tenure

	replaceable bool // see replica.Partition.Replaceable
}

// append appends a record set unless the request has timed out. The first record set of a request is appended even
// then, so that every request makes progress.
func (p *produceWork) append(t *produceTopic, i int32, field []byte, first bool) (info commitlog.AppendInfo, to appendedTo, err error) {
	set, err := p.load(t, i, field)
	if err != nil {
		return info, to, err
	}
	defer p.unload(set)
	partition, err := p.admit(t, i, set)
	if err != nil {
		return info, to, err
	}
	a := p.admission(partition, set)
	if a.err != nil {
		return info, to, a.err
	}
	if !first && p.isLate() {
		return info, to, errTimedOutBeforeAppend
	}
	if producer, ok := p.promptable(set); ok {
		if err := p.promptBeforeAppend(partition, producer); err != nil {
			return info, to, err
		}
	}
	to = appendedTo{partition, partition.Tenure(), partition.Replaceable()}
	o := replica.AppendOptions{Origin: record.Client, AllInSync: p.acks == -1, LeaderEpoch: replica.NoEpoch, Guard: a.guard}
	o.Creator = creatorOf(p.r)
	o.SyncLater = p.acks != 0
	o.FirstBatchDue = p.isFirstBatchDue(t, partition, set)
	info, err = AppendValidated(p.ctx, p.s.Registry, partition, set, o)
	return info, to, err
}

// admit checks authorization, acks and the format of a record set, and returns the partition to append it to.
func (p *produceWork) admit(t *produceTopic, i int32, set []byte) (*replica.Partition, error) {
	partition, err := p.admitPartition(t, i)
	if err != nil {
		return nil, err
	}
	if err := p.checkSet(set); err != nil {
		return partition, err
	}
	name := partition.ID().Topic
	return partition, cmp.Or(p.checkRemoteLogMetadata(name, set), p.checkSchemaRecords(name, set))
}

// admitPartition is the part of admit that does not need the records.
func (p *produceWork) admitPartition(t *produceTopic, i int32) (*replica.Partition, error) {
	if t.denied != nil {
		return nil, t.denied
	}
	if p.acks < -1 || p.acks > 1 {
		return nil, kerr.InvalidRequiredAcks
	}
	partition, err := p.find(t, i)
	if err != nil {
		return nil, err
	}
	if topic.IsInternal(partition.ID().Topic) && !p.internal {
		return nil, errInternalTopic
	}
	return partition, nil
}

// isLate reports whether the request's timeout has passed. Kafka appends the records regardless, but the client then
// resends all that was not acknowledged, and its next request is late too.
func (p *produceWork) isLate() bool {
	return p.timeout > 0 && p.acks != 0 && p.received.Elapsed() > p.timeout
}

func (p *produceWork) find(t *produceTopic, i int32) (*replica.Partition, error) {
	if t.hosted != nil {
		if partition := t.hosted.Partition(i); partition != nil {
			if !partition.State().Leading {
				partition.AwaitLeadership(p.ctx)
			}
			return partition, nil
		}
	}
	if p.version >= 13 {
		return nil, p.s.Replicas.MissingID(t.id, i)
	}
	return nil, p.s.Replicas.Missing(t.name, i)
}

// Errors for record sets that are rejected before they reach the log.
var (
	errTimedOutBeforeAppend = errcode.New(kerr.RequestTimedOut, "the request timed out before the records were appended; they were not written")
	errInternalTopic        = errcode.New(kerr.InvalidTopicException, "internal topics cannot be modified by clients")
	errNoBatch              = errcode.New(kerr.InvalidRecord, "the partition's record set is empty; it must contain exactly one batch")
	errManyBatches          = errcode.New(kerr.InvalidRecord, "the partition's record set contains more than one batch; it must contain exactly one")
	errOldFormat            = errcode.New(kerr.InvalidRecord, "Produce version 3 and later requires record batches in message format v2")
	errZstdTooOld           = errcode.New(kerr.UnsupportedCompressionType, "zstd compression requires Produce version 7 or later; upgrade the client or use another codec")
	errNoTransaction        = errcode.New(kerr.TransactionalIDAuthorizationFailed, "the request contains a transactional batch but no transactional ID")
)

// checkSet checks the rules that depend on the request's version. The log validates everything else.
func (p *produceWork) checkSet(set []byte) error {
	if len(set) == 0 {
		return errNoBatch
	}
	batch, err := record.First(set)
	switch {
	case err != nil:
		return err
	case p.version < 7 && batch.Codec() == record.Zstd:
		return errZstdTooOld
	case batch.Magic() == 2 && batch.IsTransactional() && !p.transactional:
		return errNoTransaction
	case p.version < 3:
		return nil
	case batch.Magic() != 2:
		return errOldFormat
	case batch.Size() != len(set):
		return errManyBatches
	}
	return nil
}

// formatOf returns the message format of a partition's log.
func formatOf(p *replica.Partition) int8 {
	log, err := p.Log()
	if err != nil {
		return 2 // the append will report the error
	}
	return log.Config().MessageFormat
}

// code returns the error code for a partition. Clients before version 4 do not know KAFKA_STORAGE_ERROR and get
// NOT_LEADER_OR_FOLLOWER instead.
func (p *produceWork) code(err error) int16 {
	c := errcode.Of(err)
	if c == kerr.KafkaStorageError.Code && p.version <= 3 {
		return kerr.NotLeaderForPartition.Code
	}
	return c
}

// writeError writes the response entry of a failed partition, starting at the error code.
func (p *produceWork) writeError(w *wire.Response, i int32, err error) {
	c := p.code(err)
	p.stats().countError(c)
	w.Buf = binary.BigEndian.AppendUint16(w.Buf, uint16(c))
	w.Buf = binary.BigEndian.AppendUint64(w.Buf, 1<<64-1) // base offset
	if p.version >= 2 {
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, 1<<64-1) // append time
	}
	if p.version >= 5 {
		w.Buf = appendInt64(w.Buf, p.logStartAfter(i, c, err))
	}
	if p.version >= 8 {
		p.writeRecordErrors(w, err)
	}
	switch {
	case !p.flexible:
	case p.version >= 10 && (err == errPrompt || errors.Is(err, replica.ErrNotLeaderOrFollower)):
		p.writeLeader(w, i, err == errPrompt)
	default:
		w.Buf = append(w.Buf, 0)
	}
}

// logStartAfter returns the log start offset for a partition's error. As in Kafka, it is -1 unless the log has rejected the
// producer or its records. By it, a producer can tell whether retention has removed its earlier batches.
func (p *produceWork) logStartAfter(i int32, code int16, err error) int64 {
	_, invalidRecords := errors.AsType[*record.InvalidRecordError](err)
	rejectsProducer := code == kerr.OutOfOrderSequenceNumber.Code || code == kerr.InvalidProducerEpoch.Code || code == kerr.NotEnoughReplicas.Code
	if !invalidRecords && !rejectsProducer || p.topic.hosted == nil || p.topic.hosted.Partition(i) == nil {
		return -1
	}
	log, err := p.topic.hosted.Partition(i).Log()
	if err != nil {
		return -1
	}
	return log.Offsets().LogStart
}

func (p *produceWork) stats() *requestStats { return p.s.apis[kmsg.Produce].stats }

// countProduced updates the topic's metrics with the outcome of one record set.
func countProduced(stats *replica.TopicStats, size int, info commitlog.AppendInfo, err error) {
	stats.Add(replica.ProduceRequests, 1)
	if info.Converted {
		stats.Add(replica.ProduceConversions, 1)
	}
	if err == nil {
		return
	}
	stats.Add(replica.FailedProduceRequests, 1)
	switch {
	case errors.Is(err, record.ErrTooLarge), errors.Is(err, commitlog.ErrRecordListTooLarge):
		stats.Add(replica.BytesRejected, size)
	case errors.Is(err, errOldFormat):
		stats.Add(replica.InvalidMagic, 1)
	case errors.Is(err, record.ErrCorrupt), errors.Is(err, record.ErrShort):
		stats.Add(replica.InvalidCRC, 1)
	case errors.Is(err, record.ErrInvalidRecord), errors.Is(err, commitlog.ErrOutOfOrderSequence):
		stats.Add(replica.InvalidOffsetOrSequence, 1)
	}
}

// recordErrorsBytesMax is the response size beyond which only the first invalid record of each batch is listed. The
// limit is needed because a compressed batch of a few hundred bytes can contain a thousand invalid records.
const recordErrorsBytesMax = 256 << 10

// writeRecordErrors writes the list of invalid records (KIP-467) and the error message.
func (p *produceWork) writeRecordErrors(w *wire.Response, err error) {
	var records []record.RecordError
	if invalid, ok := errors.AsType[*record.InvalidRecordError](err); ok {
		records = invalid.Records
	}
	if w.Mark() > recordErrorsBytesMax {
		records = records[:min(len(records), 1)]
	}
	w.Buf = wire.AppendArrayLen(w.Buf, len(records), p.flexible)
	for i := range records {
		w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(records[i].Index))
		w.Buf = wire.AppendNullableString(w.Buf, &records[i].Message, p.flexible)
		if p.flexible {
			w.Buf = append(w.Buf, 0)
		}
	}
	w.Buf = wire.AppendNullableString(w.Buf, errcode.Message(err), p.flexible)
}

// writeLeader writes the CurrentLeader tagged field (KIP-951) for a partition that has moved or is prompted.
func (p *produceWork) writeLeader(w *wire.Response, i int32, prompted bool) {
	leader, epoch := p.leaderHint(p.topic.name, p.topic.id, i, prompted)
	if leader < 0 {
		w.Buf = append(w.Buf, 0)
		return
	}
	w.Buf = append(w.Buf, 1) // one tag
	w.Buf = appendLeaderTag(w.Buf, 0, leader, epoch)
}

// Finish waits for fsync and replication, and overwrites the result of each partition whose wait failed. The records
// stay in the log either way.
func (p *produceWork) Finish(ctx context.Context, w *wire.Response) error {
	defer p.release()
	deadline, hints := p.s.Now().Add(p.limitedTimeout()), false
	for i := range p.waits {
		wait := &p.waits[i]
		err := p.await(ctx, wait, deadline)
		if err != nil {
			err = p.waitError(wait, err)
		} else if wait.prompted = p.promptAfterWait(wait); wait.prompted {
			err = errPrompt
		}
		if err == errIsolated {
			return err
		}
		if err != nil {
			hints = hints || wait.moved || wait.prompted
			c := p.code(err)
			p.stats().countError(c)
			result := w.At(wait.mark)
			binary.BigEndian.PutUint16(result, uint16(c))
			binary.BigEndian.PutUint64(result[2:], 1<<64-1)
		}
	}
	if hints && p.version >= 10 {
		p.insertLeaders(w)
	}
	p.stats().times.observe(p.received.Elapsed(), p.worked)
	return nil
}

// await waits for one partition. All syncs have been started, so the waits of a request overlap.
func (p *produceWork) await(ctx context.Context, wait *produceWait, deadline time.Time) error {
	if p.acks == -1 {
		return wait.p.AwaitCommitted(ctx, wait.tenure, wait.end, deadline)
	}
	if wait.syncs {
		if err := wait.p.AwaitFlushed(ctx, wait.tenure, wait.end); err != nil {
			return err
		}
	}
	return wait.p.AwaitConfirmed(ctx, wait.tenure, wait.end)
}

// confirmed reports whether a request with acks=1 can be acknowledged at once. It is called after all appends, so that it
// notices a pause during any of them, and it reads the clock only once.
func (p *produceWork) confirmed() bool {
	if !p.s.Replicas.Leased() {
		return false
	}
	for i := range p.waits {
		if wait := &p.waits[i]; wait.syncs || wait.p.Tenure() != wait.tenure {
			return false
		}
	}
	return true
}

// Ready reports whether all partitions are known to be committed, so that Finish will not wait.
func (p *produceWork) Ready() bool {
	for i := range p.waits {
		wait := &p.waits[i]
		if done, err := wait.p.Committed(wait.tenure, wait.end); !done || err != nil {
			return false
		}
	}
	return p.acks == -1
}
