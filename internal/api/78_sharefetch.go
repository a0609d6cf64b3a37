package api

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/api/usage"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// The values of ShareAcquireMode.
const batchOptimized, recordLimit = 0, 1

// shareFetch stores a member's acknowledgements, and then acquires records for it (KIP-932).
func (s *Server) shareFetch(ctx context.Context, r *Request, w *wire.Response) error {
	q := newShareWork(s, r, w)
	defer q.release()
	if err := q.readFetch(); err != nil {
		return err
	}
	session, err := q.openFetch(ctx)
	if errors.Is(err, share.ErrSessionLimit) {
		if err := q.delay(ctx); err != nil {
			return err
		}
	}
	if err != nil {
		q.writeError(err)
		return nil
	}
	if err := r.Reserve(existingBytes * int64(session.Len())); err != nil {
		return err
	}
	if len(q.acks) > 0 {
		if err := q.acknowledge(ctx, session); err != nil {
			return err
		}
	}
	f := &q.fetch
	if q.epoch == share.FinalEpoch {
		session.Close()
	} else {
		f.MaxBytes = min(f.MaxBytes, s.fetchMaxBytes)
		if r.Account != nil {
			f.MaxBytes = min(f.MaxBytes, max(1, r.Account.FetchMax()))
		}
		f.MinBytes, f.Caller, f.Access = min(f.MinBytes, f.MaxBytes), q, s.Authorizer.Basis(&r.Caller)
		if len(q.acks) > 0 {
			f.MaxWait -= r.Received.Elapsed()
		}
		if err := session.Fetch(ctx, f); err != nil {
			return err
		}
		// Otherwise the waiting fetches of a few crashed consumers could use up all deliveries of a record.
		if f.WaitedForRecords() && r.ClientGone() {
			q.withhold(session)
		}
	}
	q.writeFetch(session)
	return nil
}

func (q *shareWork) readFetch() error {
	d, f := wire.NewDecoder(q.r.Body), &q.fetch
	q.readHead(&d)
	f.MaxWait = time.Duration(d.Int32()) * time.Millisecond
	f.MinBytes, f.MaxBytes, f.MaxRecords, f.BatchSize = int(d.Int32()), int(d.Int32()), int(d.Int32()), int(d.Int32())
	if q.r.Version >= 2 {
		q.mode, q.renew = d.Int8(), d.Int8() != 0
	}
	f.RecordLimit = q.mode == recordLimit
	if err := q.readTopics(&d); err != nil {
		return err
	}
	for range d.ArrayLen(true, 18) {
		var id share.ID
		copy(id.TopicID[:], d.Take(len(id.TopicID)))
		partitions := d.ArrayLen(true, 4)
		if err := q.s.reserveOwn(q.r, int64(partitions)*forgottenCost); err != nil {
			return err
		}
		for range partitions {
			id.Partition = d.Int32()
			q.forgotten = append(q.forgotten, id)
		}
		d.SkipTags()
	}
	return q.readEnd(&d)
}

// openFetch validates the request, and returns its session with the request's changes.
func (q *shareWork) openFetch(conn context.Context) (*share.Session, error) {
	switch f, err := &q.fetch, q.check(); {
	case err != nil:
		return nil, err
	case q.renew && (f.MaxWait != 0 || f.MinBytes != 0 || f.MaxBytes != 0 || f.MaxRecords != 0):
		return nil, errcode.New(kerr.InvalidRequest, "MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0 if IsRenewAck is set")
	case f.MaxRecords < 0:
		return nil, errcode.New(kerr.InvalidRequest, "MaxRecords must not be negative")
	case q.mode != batchOptimized && q.mode != recordLimit:
		return nil, errcode.New(kerr.InvalidRequest, "ShareAcquireMode must be 0 (batch_optimized) or 1 (record_limit)")
	case q.epoch != share.InitialEpoch:
		return q.s.Shares.Resume(q.group, q.member, q.epoch, q.ids, q.forgotten)
	case len(q.acks) > 0:
		return nil, errcode.New(kerr.InvalidRequest, "the request that opens a share session cannot acknowledge records")
	}
	member := share.Member{ID: string(q.member), ClientID: strings.Clone(q.r.ClientID[:min(len(q.r.ClientID), shareClientIDMax)]), ClientHost: clientHost(q.r)}
	member.Principal = q.r.Caller.Principal
	return q.s.Shares.Open(conn, string(q.group), member, q.ids)
}

// delay waits for MaxWaitMs, so that a client that gets no session does not retry in a tight loop.
func (q *shareWork) delay(ctx context.Context) error {
	if err := q.Flush(); err != nil {
		return err
	}
	timer := time.NewTimer(q.fetch.MaxWait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return nil
}

// A shareResult is one partition of a ShareFetch response.
type shareResult struct {
	share.ID
	part   *share.Part // nil if the partition was only acknowledged
	ackErr error
}

// throttleFetch charges the response to the client's quotas, and returns throttle_time_ms. A client that is over quota gets no
// records. Unlike in Kafka, they are available again at once, and the results of its acknowledgements are kept.
func (q *shareWork) throttleFetch(session *share.Session) int32 {
	if q.r.Account == nil {
		return 0
	}
	records, others := 0, fetchHeadSize+fetchPartitionSize*len(q.results)
	for i := range q.fetch.Parts {
		records += q.fetch.Parts[i].Records.Size()
	}
	throttleTime, send := q.r.Account.EndFetch(records, others)
	if !send {
		q.withhold(session)
	}
	return mute(q.r, throttleTime)
}

// withhold removes the records from the response, and makes them available to other members.
func (q *shareWork) withhold(session *share.Session) {
	for i := range q.fetch.Parts {
		p := &q.fetch.Parts[i]
		session.GiveBack(p)
		p.Records.Release()
		p.Records = segment.Slice{}
	}
}

func (q *shareWork) writeFetch(session *share.Session) {
	for i := range q.fetch.Parts {
		p := &q.fetch.Parts[i]
		if source := p.Source(); source != nil {
			source.Stats().Add(replica.ShareFetchRequests, 1)
			if p.Err != nil {
				source.Stats().Add(replica.FailedShareFetchRequests, 1)
			}
		}
		if p.Report() {
			q.results = append(q.results, shareResult{ID: p.ID, part: p})
		}
	}
	q.addAcknowledged()
	q.writeHead(q.throttleFetch(session), nil, session.LockDuration())
	q.writeTopics(func(r *shareResult) { q.writeFetched(session, r) })
}

// writeFetched writes one partition. If its records cannot be read from disk, the partition gets a storage error.
func (q *shareWork) writeFetched(session *share.Session, r *shareResult) {
	w, p := q.w, r.part
	if p == nil {
		p = new(share.Part)
	}
	mark := w.Mark()
	q.writeOutcome(r, p.Err, p.Records.Size())
	if err := w.AppendSlice(p.Records); err != nil {
		q.s.Logger.Error("share fetch failed: cannot read records from the log", "partition", p.Source().ID(), "err", err)
		session.GiveBack(p)
		w.Rewind(mark)
		q.writeOutcome(r, commitlog.ErrStorage, 0)
	} else if len(p.Acquired) > 0 {
		p.Source().Stats().Add(replica.BytesOut, p.Records.Size())
	}
	if source := p.Source(); source != nil && p.Err == nil {
		usageOf(q.r).Use(usage.Read, source.ID().Topic, p.Records.Size())
	}
	w.Buf = wire.AppendArrayLen(w.Buf, len(p.Acquired), true)
	for _, a := range p.Acquired {
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(a.First))
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(a.Last))
		w.Buf = append(binary.BigEndian.AppendUint16(w.Buf, uint16(a.DeliveryCount)), 0)
	}
	w.Buf = append(w.Buf, 0)
}

// writeOutcome writes the fields of a partition that precede its records, which have size bytes.
func (q *shareWork) writeOutcome(r *shareResult, err error, size int) {
	q.w.Buf = binary.BigEndian.AppendUint32(q.w.Buf, uint32(r.Partition))
	q.writeCode(err)
	q.writeCode(r.ackErr)
	q.writeLeader(r.ID, movesLeader(err) || movesLeader(r.ackErr))
	q.w.Buf = wire.AppendArrayLen(q.w.Buf, size, true)
}
