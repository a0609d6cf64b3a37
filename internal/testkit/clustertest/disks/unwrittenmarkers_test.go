package disks

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const coordinatorSegment = "/data/__transaction_state-0/00000000000000000000.log"

// completeWithoutMarkers stops the coordinator on node 2, and completes the transaction in its log only. Kafka can do that
// while it shuts down. It returns the new contents of coordinatorSegment.
func (s *txnScript) completeWithoutMarkers(state kmsg.TransactionState) []byte {
	batches := s.Batches(2, topic.Partition{Topic: topic.TransactionState})
	last, now := batches[len(batches)-1], time.Now().UnixMilli()
	s.Stop(2)
	s.adopt(0, s.id, s.epoch+1)
	key, value := kmsg.TxnMetadataKey{TransactionalID: "x"}, kmsg.NewTxnMetadataValue()
	value.Version, value.ClientTransactionVersion, value.ProducerID, value.ProducerEpoch = 1, 2, s.id, s.epoch
	value.State, value.TimeoutMillis, value.LastUpdateTimestamp = state, int32(scriptTimeout.Milliseconds()), now
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: last.LastOffset() + 1, LeaderEpoch: new(last.LeaderEpoch())})
	s.Must(b.Append(record.Record{Offset: last.LastOffset() + 1, Timestamp: now, Key: key.AppendTo(nil), Value: value.AppendTo(nil)}))
	data, err := vfs.ReadFile(s.Node(2).Disk, coordinatorSegment, 1<<20)
	s.Must(err)
	data = append(data, b.Build()...)
	s.Must(vfs.WriteFileAtomic(s.Node(2).Disk, coordinatorSegment, data))
	return data
}

func TestTransactionCompletedWithoutMarkers(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name      string
		state     kmsg.TransactionState
		meanwhile string // the producer's steps before the leader of t returns
		admitted  bool   // the coordinator cannot tell at first
		want      string
	}{
		{name: "commit", state: kmsg.TransactionStateCompleteCommit, want: "ab"},
		{name: "abort", state: kmsg.TransactionStateCompleteAbort, want: "a"},
		{name: "producer continues", state: kmsg.TransactionStateCompleteCommit, meanwhile: "A abort", want: "ab"},
		{name: "producer restarts", state: kmsg.TransactionStateCompleteCommit, meanwhile: "init", want: "ab"},
		{name: "late response", state: kmsg.TransactionStateCompleteCommit, admitted: true, want: "ab"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				s := startTxnScript(t, 3, 2, harness.Assigned("t", 3), harness.Assigned("u", 1), harness.Assigned(topic.TransactionState, 2))
				s.run("a commit b")
				s.Stop(3)
				intact := s.completeWithoutMarkers(test.state)
				if test.admitted {
					s.CorruptSecondBatchOf(2, coordinatorSegment)
					s.Start(2, 3)
					time.Sleep(time.Minute)
					s.Want("while the coordinator is corrupt", s.committed("t"), "a…")
					s.Stop(2)
					s.Must(vfs.WriteFileAtomic(s.Node(2).Disk, coordinatorSegment, intact))
					s.Start(2)
				} else {
					s.Start(2)
					s.run(test.meanwhile)
					s.Start(3)
				}
				time.Sleep(time.Minute)
				s.Want("after the restart", s.committed("t"), test.want)
				s.run("c abort d commit")
				s.Want("after further transactions", s.committed("t"), test.want+"d")
			})
		})
	}
}
