package quorum

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"net"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// historyState is what a node knows about its own history in addition to the Image, and about foreign ones.
type historyState struct {
	initial  *metadata.Image // the image after Read
	scan     lineage.Scan    // of the batches that Read has not applied
	conflict atomic.Pointer[conflict]
}

// A conflict is a contact with a node of another history, or of a release that is too old.
type conflict struct {
	problem    problem.Problem
	at, logged time.Time
}

// conflictLifetime is how long a conflict is reported after the last contact, and how often it is logged.
const conflictLifetime = time.Minute

// readHistory looks for a committed history ID after the snapshot, because a node must state it before a leader tells
// it what is committed.
func (q *Quorum) readHistory() {
	h := &q.history
	h.initial = q.Image()
	h.scan.Formed = h.initial.Feature(metadata.MetadataVersion) != 0
	// In a mode that is not shared, Read has applied the whole log.
	if !q.mode.Shared() || lineage.Of(h.initial).ID != "" {
		return
	}
	_ = q.log.Replay(func(_ uint64, batch record.Batch) error { // an invalid batch is reported if it is ever applied
		if h.scan.History.ID != "" {
			return nil
		}
		records, err := metalog.DecodeBatch(batch)
		h.scan.Add(records)
		return err
	})
}

// Summary describes the history of this node's committed metadata. It may be called before Start.
func (q *Quorum) Summary() lineage.Summary {
	img := q.Image()
	scan := &q.history.scan
	c := lineage.Summary{
		ClusterID: q.opts.ClusterID,
		Formed:    scan.Formed || img.Feature(metadata.MetadataVersion) != 0,
		History:   cmp.Or(lineage.Of(img), scan.History),
		Committed: lineage.Position{Offset: img.Offset + 1, Epoch: img.Epoch},
	}
	// Without an ID, the first batch is the only thing by which two logs can be told apart.
	if c.History.ID == "" {
		c.History.Origin = q.origin()
	}
	if q.mode.Clustered() {
		c.History = c.History.OfCopy(q.opts.peers.CopyName)
	}
	return c
}

// origin returns the timestamp and a checksum of the batch at offset 0, or "" if that batch cannot be read.
func (q *Quorum) origin() string {
	batch, err := q.log.Read(0, math.MaxInt64, 1)
	if err != nil || len(batch) == 0 || record.Batch(batch).Verify() != nil {
		return ""
	}
	return fmt.Sprintf("%d-%08x", record.Batch(batch).MaxTimestamp(), crc32.ChecksumIEEE(batch))
}

// endPosition returns the end of the log, including uncommitted batches.
func (q *Quorum) endPosition() lineage.Position { return lineage.Position(q.LogEnd()) }

// historyRecords returns the record with a new history ID, unless the options disable it. added is zero for a new
// cluster.
func (q *Quorum) historyRecords(added lineage.Position) []metadata.Record {
	if q.opts.NewHistoryID == nil {
		return nil
	}
	return []metadata.Record{lineage.History{ID: q.opts.NewHistoryID(), Origin: q.origin(), Added: added}.Record()}
}

// addHistoryID gives an existing cluster a history ID if it has none. lineage.Scan relies on its waiting for the
// commit.
func (q *Quorum) addHistoryID(ctx context.Context) error {
	if q.opts.NewHistoryID == nil || lineage.Of(q.Image()).ID != "" {
		return nil
	}
	return q.commit(ctx, q.historyRecords(q.endPosition()))
}

// EncodedSummary returns the Summary as VerifyPeer reads it.
func (q *Quorum) EncodedSummary() []byte {
	b, _ := json.Marshal(q.Summary()) // cannot fail for these types
	return b
}

// VerifyPeer returns an error unless this node may send Kafka requests to the node that has reported the encoded
// summary.
func (q *Quorum) VerifyPeer(address string, encoded []byte) error {
	var other lineage.Summary
	if err := json.Unmarshal(encoded, &other); err != nil {
		return fmt.Errorf("the node at %s sent an invalid history ID: %w", address, err)
	}
	return q.reportConflict("the node at "+address, lineage.Follow(q.Summary(), other))
}

// checkCaller returns an error unless this voter may accept raft requests from the sender of a Hello. A voter without
// metadata applies the rules of the cluster that it has seen, so that it does not vote for a new one.
func (q *Quorum) checkCaller(h Hello) error {
	if err := q.checkRelease(h.From, h.Facts); err != nil {
		return err
	}
	if q.isCopy(q.link.life, h.From, h.Facts.Address) {
		return fmt.Errorf("%v is already running, so the node at %s has a copy of its directory; stop that node; "+copyRemedy,
			h.From, h.Facts.Address)
	}
	own := q.Summary()
	seen := q.admission.seen.Load()
	// Two empty voters would accept each other, and form a second cluster.
	bothEmpty := !own.Formed && !h.Facts.Summary.Formed
	if bothEmpty && seen != nil {
		own = seen.Summary
	}
	return q.reportConflict(h.From.String(), lineage.Follow(own, h.Facts.Summary))
}

// checkHistory returns an error if another controller belongs to another history.
func (q *Quorum) checkHistory(node Identity, f *Facts) error {
	if f == nil {
		return nil
	}
	return q.reportConflict(node.String(), lineage.Compare(q.Summary(), f.Summary))
}

// reportConflict adds the other node's name to the result of a comparison. It logs a foreign history, and keeps it for
// HistoryProblems.
func (q *Quorum) reportConflict(node string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("node %d rejects %s: %w", q.opts.NodeID, node, err)
	if !errors.Is(err, lineage.ErrForeign) {
		return err
	}
	p := problem.ForeignVolume.New(err.Error(), foreignRemedy)
	q.keepConflict("this node and another one have the volumes of different clusters", p)
	return err
}

// keepConflict keeps p for HistoryProblems, and logs it at most once in conflictLifetime.
func (q *Quorum) keepConflict(message string, p problem.Problem) {
	c := &conflict{problem: p, at: time.Now(), logged: time.Now()}
	last := q.history.conflict.Load()
	if last != nil && time.Since(last.logged) < conflictLifetime {
		c.logged = last.logged
	} else {
		q.opts.Logger.Error(message, "err", p.Cause, "remedy", p.Remedy)
	}
	q.history.conflict.Store(c)
}

const copyRemedy = `to run copies of all disks as a separate cluster, set gregor.copy.name; see "Staging copy" in docs/cluster.md`

const foreignRemedy = `give the node that has the wrong volume its own volume or an empty one, or the same gregor.copy.name as the others; see "Volume of another cluster" in docs/recovery.md`

// HistoryProblems says why this controller is held back, or else which node this node has recently rejected. It may
// be called before Start, and never waits.
func (q *Quorum) HistoryProblems() []problem.Problem {
	if held, ok := errors.AsType[*problem.Failure](q.heldBack()); ok {
		return []problem.Problem{held.Problem}
	}
	c := q.history.conflict.Load()
	if c == nil || time.Since(c.at) > conflictLifetime {
		return nil
	}
	return []problem.Problem{c.problem}
}

// Recheck returns a connection between voters that fails if this node, which has no history ID yet, later receives
// another one than the peer had in the handshake.
func (q *Quorum) Recheck(nc net.Conn, peer Identity, f *Facts) net.Conn {
	return &recheckedConn{Conn: nc, q: q, peer: peer, facts: f}
}

// A recheckedConn is read by one goroutine at a time.
type recheckedConn struct {
	net.Conn
	q       *Quorum
	peer    Identity
	facts   *Facts
	checked bool // with this node's final history ID
}

// Read implements net.Conn.
func (c *recheckedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	// A committed history ID never changes, so one comparison is enough, as soon as this node has it.
	if err != nil || c.checked || lineage.Of(c.q.Image()).ID == "" {
		return n, err
	}
	if err := c.q.checkHistory(c.peer, c.facts); err != nil {
		return 0, err
	}
	c.checked = true
	return n, nil
}
