package api

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/errcode"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/wire"
)

// fetchPooledMax is the most partitions for which a fetchWork is returned to the pool.
const fetchPooledMax = 4096

// A fetchWork holds the state of one Fetch request. Its partitions point into the request buffer or belong to the fetch
// session. Instances are pooled.
type fetchWork struct {
	s           *Server
	version     int16
	flexible    bool
	listener    string
	replication *bool // the cached result of isReplication
	brokerRead  bool  // see extension.BrokerReadTag
	impostor    bool  // the client claims to be a follower but lacks ClusterAction

	follower         replica.Follower // the ID is negative for a consumer
	sessionID, epoch int32
	req              replica.FetchRequest
	output           fetchOutput
	parts            []replica.FetchPartition  // the partitions listed in the request
	forgotten        wire.Decoder              // the rest of the body, starting at the forgotten topics
	session          *replica.Session          // nil for a fetch without a session
	incremental      bool                      // the response contains only partitions that changed
	refs             []*replica.FetchPartition // the partitions to read, in order
	returned         []*replica.FetchPartition // the partitions in the response, in order
	duplicates       duplicateDetector         // detects duplicates in a request without a session
	leaders          []int32                   // the leaders that the response refers to
	throttleMs       int32

	old         []oldRecords // parallel to refs, for versions before 4
	oldWritten  int          // how many of old have been written to the response
	conversions int          // the number of batches that were down-converted
}

// A fetchOutput is flushed before a fetch waits, so that earlier responses on the connection are not delayed.
type fetchOutput struct {
	r *Request
	w *wire.Response
}

func (o *fetchOutput) Flush() error {
	o.r.BeginWait()
	o.r.Account.Waiting(true)
	return o.w.Flush()
}

var fetchPool = sync.Pool{New: func() any { return new(fetchWork) }}

func (s *Server) fetch(ctx context.Context, r *Request, w *wire.Response) error {
	f := fetchPool.Get().(*fetchWork)
	defer f.release()
	f.s, f.version, f.flexible, f.listener = s, r.Version, r.Flexible(), r.Listener
	f.output = fetchOutput{r, w}
	if err := f.read(r.Body); err != nil {
		return err
	}
	f.req.Copies = f.req.Copies || f.brokerRead || strings.HasPrefix(r.ClientID, extension.MirrorClientPrefix)
	if s.Authorizer != nil {
		f.authorize(r)
	}
	if err := f.open(); err != nil {
		f.throttle(r)
		f.writeError(w, err)
		return nil
	}
	defer f.close()
	f.limit()
	f.req.Output = &f.output
	client := promptedClient(r)
	if client != nil && f.follower.ID < 0 && f.version >= 4 {
		f.req.Interrupt = client
	}
	if err := f.fetch(ctx); err != nil {
		return err
	}
	if err := f.reserveRemote(); err != nil {
		f.withhold()
		return err
	}
	if f.throttle(r) {
		f.withhold()
	} else if f.req.Interrupt != nil {
		f.prompt(client)
	}
	f.write(w)
	if f.version < 4 {
		s.countOldClient(r, f.conversions)
	}
	return nil
}

func (f *fetchWork) fetch(ctx context.Context) (err error) {
	if f.version < 4 {
		return f.fetchOld(ctx)
	}
	if f.incremental && f.req.Follower != nil {
		f.refs, err = f.s.Replicas.FetchIncremental(ctx, &f.req, f.session, f.refs)
		return err
	}
	return f.s.Replicas.Fetch(ctx, &f.req, f.refs)
}

func (f *fetchWork) release() {
	if cap(f.parts) > fetchPooledMax || cap(f.refs) > fetchPooledMax {
		return
	}
	clear(f.parts)
	clear(f.refs)
	clear(f.returned)
	clear(f.old)
	f.req.Reset()
	*f = fetchWork{parts: f.parts[:0], refs: f.refs[:0], returned: f.returned[:0], duplicates: f.duplicates.emptied(),
		leaders: f.leaders[:0], old: f.old[:0], req: f.req}
	fetchPool.Put(f)
}

// read parses the whole request and reserves memory for its partitions.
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

func (f *fetchWork) readTopics(d *wire.Decoder) error {
	for range d.ArrayLen(f.flexible, 2) {
		name, id := f.readTopic(d)
		partitions := d.ArrayLen(f.flexible, 16)
		if err := f.reserve(topicCost(len(name), partitions)); err != nil {
			return err
		}
		f.parts = slices.Grow(f.parts, partitions)
		for range partitions {
			f.parts = append(f.parts, replica.FetchPartition{})
			p := &f.parts[len(f.parts)-1]
			p.Name, p.TopicID = name, id
			f.readPartition(d, p)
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

func (f *fetchWork) readTopic(d *wire.Decoder) (name []byte, id uuid.UUID) {
	if f.version < 13 {
		return d.String(f.flexible), id
	}
	copy(id[:], d.Take(len(id)))
	return nil, id
}

func (f *fetchWork) readPartition(d *wire.Decoder, p *replica.FetchPartition) {
	p.Index = d.Int32()
	p.LeaderEpoch, p.LastFetchedEpoch = replica.NoEpoch, -1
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

// open determines the partitions to read. They are those of the request or, for an incremental fetch, those of the
// session after the request's changes have been applied (KIP-227).
func (f *fetchWork) open() error {
	sessions := f.s.Sessions
	if f.epoch != replica.InitialEpoch && f.epoch != replica.FinalEpoch {
		session, err := sessions.Acquire(f.sessionID, f.epoch, f.version >= 13)
		if err != nil {
			return err
		}
		f.session, f.incremental = session, true
		for i := range f.parts {
			session.Update(&f.parts[i])
		}
		d := f.forgotten
		f.eachForgotten(&d, session.Forget)
		f.refs = session.Append(f.refs)
		return nil
	}
	if f.sessionID != 0 {
		sessions.Close(f.sessionID)
	}
	if f.epoch == replica.InitialEpoch {
		f.session = sessions.Open(f.parts, f.version >= 13, f.follower.ID >= 0)
	}
	if f.session != nil {
		f.refs = f.session.Append(f.refs)
		return nil
	}
	f.listParts()
	return nil
}

// listParts lists the partitions of a request without a session. As in a session, a duplicate partition keeps the
// position of its first occurrence and the values of its last.
func (f *fetchWork) listParts() {
	if len(f.parts) == 1 {
		f.refs = append(f.refs, &f.parts[0])
		return
	}
	for i := range f.parts {
		p := &f.parts[i]
		if i == 0 || p.TopicID != f.parts[i-1].TopicID || !sameView(p.Name, f.parts[i-1].Name) {
			f.duplicates.inTopic(p.Name, p.TopicID)
		}
		f.duplicates.add(p.Index)
		f.refs = append(f.refs, p)
	}
	if !f.duplicates.found() {
		return
	}
	var once merged[*replica.FetchPartition]
	for _, p := range f.refs {
		name := string(p.Name)
		if p.Name == nil {
			name = string(p.TopicID[:])
		}
		once.add(name, p.Index, p)
	}
	f.refs = f.refs[:0]
	for _, t := range once.topics {
		for _, p := range t.partitions {
			f.refs = append(f.refs, p.value)
		}
	}
}

// sameView reports whether a and b are the same bytes in memory.
func sameView(a, b []byte) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// close releases the session for the next request.
func (f *fetchWork) close() {
	if f.session != nil {
		f.s.Sessions.Done(f.session)
	}
}

// limit applies the broker's size limits and the client's quota to the request. A follower may read up to the log end
// offset.
func (f *fetchWork) limit() {
	if f.follower.ID >= 0 {
		f.req.Follower, f.req.Isolation = &f.follower, commitlog.ReadLogEnd
		if conn := f.output.r.Conn; conn != nil {
			f.s.Contacts.HeardOn(conn.Context(), f.follower.ID)
		}
	} else if a := f.output.r.Account; a != nil {
		f.req.MaxBytes = min(f.req.MaxBytes, a.FetchMax())
	}
	f.req.MaxBytes = min(f.req.MaxBytes, f.s.fetchMaxBytes)
	f.req.MinBytes = min(f.req.MinBytes, f.req.MaxBytes)
}

// fetchCode returns the error code for a partition. Clients before version 6 do not know KAFKA_STORAGE_ERROR and get
// NOT_LEADER_OR_FOLLOWER instead.
func (f *fetchWork) fetchCode(err error) int16 {
	c := errcode.Of(err)
	if c == kerr.KafkaStorageError.Code && f.version <= 5 {
		return kerr.NotLeaderForPartition.Code
	}
	return c
}

// namesLeader reports whether a partition that failed with err includes the current leader in the response (KIP-951).
func (f *fetchWork) namesLeader(err error) bool {
	return f.version >= 12 && (errors.Is(err, replica.ErrNotLeaderOrFollower) || errors.Is(err, replica.ErrFencedLeaderEpoch))
}

// authorize lets a broker with ClusterAction read every partition. For other clients it arranges that Admit checks
// each partition, including those that are only in the session.
func (f *fetchWork) authorize(r *Request) {
	if f.brokerRead && f.s.authorizeSilently(r, acl.ClusterAction, acl.Cluster, acl.ClusterName) {
		return
	}
	if f.follower.ID < 0 || !f.s.authorize(r, acl.ClusterAction, acl.Cluster, acl.ClusterName) {
		f.req.Gate, f.impostor, f.follower.ID = f, f.follower.ID >= 0, -1
	}
}

// Admit implements replica.FetchRequest.Gate.
func (f *fetchWork) Admit(p *replica.FetchPartition) error {
	switch {
	case f.impostor:
		return errTopicDenied
	case p.Partition() != nil:
		return f.s.require(f.output.r, acl.Read, acl.Topic, p.Partition().ID().Topic)
	}
	return f.s.requireTopic(f.output.r, acl.Read, string(p.Name), p.TopicID)
}
