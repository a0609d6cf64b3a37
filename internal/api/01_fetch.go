package api

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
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
	topics           wire.Decoder              // the rest of the body, starting at the topics
	size             int                       // the number of partitions in those
	current          replica.FetchPartition    // see eachPartition
	parts            []replica.FetchPartition  // the partitions of a full fetch, unless the connection's session has them
	forgotten        wire.Decoder              // the rest of the body, starting at the forgotten topics
	session          *replica.Session          // the client's or the connection's, or nil
	incremental      bool                      // the response contains only partitions that changed
	refs             []*replica.FetchPartition // the partitions that are read, in order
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
	replicates := f.brokerRead || isMirror(r)
	f.req.Backup = f.req.Copies && !replicates && f.follower.ID < 0
	f.req.Copies = f.req.Copies || replicates
	if f.follower.ID < 0 && !f.req.Copies {
		if err := r.MarkApplication(); err != nil {
			return err
		}
	}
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
	var err error
	if len(f.req.Rack) > 0 && r.Conn != nil {
		err = f.fetchInRack(ctx, &stateOf(r).redirects)
	} else {
		err = f.fetch(ctx)
	}
	if err != nil {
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

func isMirror(r *Request) bool { return strings.HasPrefix(r.ClientID, extension.MirrorClientPrefix) }

func (f *fetchWork) fetch(ctx context.Context) (err error) {
	if f.version < 4 {
		return f.fetchOld(ctx)
	}
	if f.session != nil {
		f.refs, err = f.s.Replicas.FetchSession(ctx, &f.req, f.session, f.refs)
		return err
	}
	return f.s.Replicas.Fetch(ctx, &f.req, f.refs)
}

func (f *fetchWork) release() {
	if max(cap(f.parts), cap(f.refs), cap(f.returned)/8) > fetchPooledMax { // returned has only pointers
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
		f.eachPartition(func(p *replica.FetchPartition) { session.Update(p) })
		d := f.forgotten
		f.eachForgotten(&d, session.Forget)
		return nil
	}
	if f.sessionID != 0 {
		sessions.Close(f.sessionID)
	}
	if f.epoch == replica.InitialEpoch {
		f.copyParts()
		f.session = sessions.Open(f.parts, f.version >= 13, f.follower.ID >= 0)
	}
	if f.session == nil {
		f.continueConnection()
	}
	if f.session == nil {
		f.copyParts()
		f.listParts()
	}
	return nil
}

// continueConnection serves a consumer's full fetch from the session of its connection, so that it reads only the partitions
// that have changed since the previous request. The response still has all of them.
func (f *fetchWork) continueConnection() {
	conn := f.output.r.Conn
	if conn == nil || f.version < 4 || f.follower.ID >= 0 || f.size < 2 {
		return
	}
	f.session = f.s.Sessions.OfConnection(conn.Context(), f.size, f.version >= 13)
	if f.session != nil {
		f.eachPartition(func(p *replica.FetchPartition) { f.returned = append(f.returned, f.session.Update(p)) })
		f.returned = f.session.Retain(f.returned)
	}
}

// copyParts fills in parts, unless that has been done.
func (f *fetchWork) copyParts() {
	if len(f.parts) == 0 {
		f.parts = slices.Grow(f.parts, f.size)
		f.eachPartition(func(p *replica.FetchPartition) { f.parts = append(f.parts, *p) })
	}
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
// The field exists from version 12 on, but a client can use it only together with the leader's address.
func (f *fetchWork) namesLeader(err error) bool {
	return f.version >= 16 && (errors.Is(err, replica.ErrNotLeaderOrFollower) || errors.Is(err, replica.ErrFencedLeaderEpoch))
}

// authorize lets a broker with ClusterAction read every partition. For other clients it arranges that Admit checks
// each partition, including those that are only in the session.
func (f *fetchWork) authorize(r *Request) {
	if f.brokerRead && f.s.bypasses(r, acl.ClusterAction) {
		return
	}
	if f.follower.ID < 0 || !f.s.authorize(r, acl.ClusterAction, acl.Cluster, acl.ClusterName) {
		f.req.Gate, f.impostor, f.follower.ID = f, f.follower.ID >= 0, -1
	}
	if f.req.Gate != nil && !f.impostor { // an impostor loses what its session was allowed before
		f.req.Access = f.s.Authorizer.Basis(&r.Caller)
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
