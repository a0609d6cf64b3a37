package replica

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

func (p *Partition) remoteSource(log *commitlog.Log) reader.Source {
	id := remote.Partition{Topic: p.topic.Name, TopicID: p.topic.ID, Index: p.index}
	return reader.Source{Partition: id, Log: log, Wake: p.wakeFetches}
}

// Read reads the partition's log for a consumer, from whichever tier has the offset. It never waits. After
// reader.ErrPending, the operations that watch the partition's reads are signalled when it is time to try again.
func (p *Partition) Read(log *commitlog.Log, q reader.Query) (commitlog.ReadResult, error) {
	read, err := p.readAsConsumer(log, q, (*commitlog.Log).TryRead)
	if err == commitlog.ErrNotReady || err == ErrRepairPending {
		// To the caller, a scan or a repair is like a download: it waits for the signal, and tries again.
		return read, reader.ErrPending
	}
	if err != commitlog.ErrOffsetRemote {
		return read, err
	}
	return p.readRemote(log, q)
}

func (p *Partition) readRemote(log *commitlog.Log, q reader.Query) (commitlog.ReadResult, error) {
	r := p.topic.manager.o.RemoteReader
	if r == nil { // this broker has no tiered storage
		return commitlog.ReadResult{Offsets: log.Offsets()}, commitlog.ErrOffsetOutOfRange
	}
	read, err := r.Read(p.remoteSource(log), q)
	switch stats := p.Stats(); {
	case err == nil && segment.SliceInMemory(read.Slice) && !read.Slice.FirstBatchIncomplete():
		stats.Add(RemoteFetchRequests, 1)
		stats.Add(RemoteFetchBytes, read.Slice.Size())
	case err != nil && err != reader.ErrPending: // a pending read is repeated, and counts when it ends
		stats.Add(RemoteFetchRequests, 1)
		stats.Add(RemoteFetchErrors, 1)
	}
	return read, err
}

// fetchRemote reads offsets that are only in tiered storage into f.Result. While they are being downloaded, the result
// has no records and no error.
func (p *Partition) fetchRemote(log *commitlog.Log, f *FetchPartition, req *FetchRequest, q reader.Query) {
	r := &f.Result
	r.Read, r.Err = p.readRemote(log, q)
	if req.isConsumer() {
		r.Read.Offsets = p.consumerOffsets(r.Read.Offsets)
	}
	if r.Err == reader.ErrPending {
		r.Err = nil
		req.awaitsRemote = true
	}
}

// hasEnough reports whether a fetch that has read so many bytes can respond. An empty response is never enough while
// a download or a scan runs, because a consumer that does not want to wait would spin.
func (r *FetchRequest) hasEnough(bytes int) bool {
	recordsPending := r.awaitsRemote || r.awaitsScan
	return bytes >= r.MinBytes && (bytes > 0 || !recordsPending)
}

// waitOf returns how long a fetch may wait after it has read so many bytes. As in Kafka, remote.fetch.max.wait.ms takes
// the place of the request's limit. Unlike in Kafka, it never delays local records.
func (m *Manager) waitOf(req *FetchRequest, bytes int) time.Duration {
	switch {
	case req.awaitsScan && bytes == 0 && !req.longPolls():
		// This client would repeat an empty fetch at once, or conclude that the offsets have no records.
		return scanWaitMax
	case !req.awaitsRemote:
		return req.MaxWait
	case bytes > 0: // the records that were read must not wait longer than the client has asked for
		return min(req.MaxWait, m.o.RemoteReader.Settings().MaxWait)
	}
	return m.o.RemoteReader.Settings().MaxWait
}

// LookupWaits reports whether Lookup may wait for tiered storage.
func (p *Partition) LookupWaits(q Lookup) bool {
	log := p.log.Load()
	if log == nil || p.topic.manager.o.RemoteReader == nil {
		return false
	}
	fromFollower := q.Isolation == commitlog.ReadLogEnd
	if fromFollower && q.Timestamp <= commitlog.LatestTiered {
		return false // a follower retries instead, because its other partitions share the connection
	}
	return reader.Involved(log, q.Timestamp)
}

// lookupInTiers searches the log, and tiered storage if necessary. Without a deadline in ctx it waits for at most
// remote.list.offsets.request.timeout.ms.
func (p *Partition) lookupInTiers(
	ctx context.Context,
	log *commitlog.Log,
	q Lookup,
) (segment.TimestampOffset, bool, error) {
	request := commitlog.LookupRequest{Timestamp: q.Timestamp, Isolation: q.Isolation, From: p.hiddenFrom(q)}
	if !p.LookupWaits(q) {
		t, ok, err := log.Lookup(request)
		if !p.LookupWaits(q) { // retention has not moved records to the other tier meanwhile
			return t, ok, err
		}
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.topic.manager.RemoteLookupTimeout())
		defer cancel()
	}
	source := p.remoteSource(log)
	source.From = request.From
	return p.topic.manager.o.RemoteReader.Lookup(ctx, source, request)
}

// RemoteLookupTimeout returns remote.list.offsets.request.timeout.ms. The broker must have tiered storage.
func (m *Manager) RemoteLookupTimeout() time.Duration {
	return m.o.RemoteReader.Settings().LookupTimeout
}

// ReadWaiting is like Read, but waits for tiered storage or a scan until the deadline or the end of ctx. The error is
// then reader.ErrPending.
func (p *Partition) ReadWaiting(
	ctx context.Context,
	log *commitlog.Log,
	q reader.Query,
	deadline time.Time,
) (commitlog.ReadResult, error) {
	op := p.topic.manager.operations.Get().(*purgatory.Operation)
	defer p.topic.manager.operations.Put(op)
	op.Start(1)
	defer op.Stop()
	p.WatchReads(op) // before the first read, so that no signal is missed
	for {
		read, err := p.Read(log, q)
		if err != reader.ErrPending {
			return read, err
		}
		// The clock is checked too, because repeated signals must not extend the wait past the deadline.
		if op.Wait(ctx, deadline) != purgatory.Signalled || !time.Now().Before(deadline) {
			return read, err
		}
	}
}
