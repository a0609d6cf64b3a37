package disks

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

// A txnScript runs the producer with the transactional ID x, and cuts the power. Its steps are:
//
//	a to z, A to Z   write that letter to topic t or u
//	1 to 9           commit that offset for group g
//	commit, abort    end the transaction
//	init, bump       start a new producer; request a new epoch for the same one
//	t| u| g| x|      the last writeback of t, u, __consumer_offsets or __transaction_state; other logs lose nothing
//	cut              cut the power of all nodes, and start them again
//	stop             shut all nodes down, and start them again
//	timeout          wait for the transaction timeout
//	!STEP            the step must fail
type txnScript struct {
	*harness.TestCluster
	version      int  // transaction version
	checkpointed bool // the high watermark checkpoint has seen the records that a cut takes

	id         int64
	epoch      int16
	sequences  map[string]int32
	added      map[string]bool
	writtenOut map[int]map[string][]byte // the files on each node that a cut takes back, with their contents
}

// scriptTimeout is the transaction timeout. It is longer than any other wait of these tests.
const scriptTimeout = 3 * time.Minute

var scriptTopics = map[string]string{"t|": "t", "u|": "u", "g|": topic.ConsumerOffsets, "x|": topic.TransactionState}

// startTxnScript creates the given topics, and replicates all others to all nodes.
func startTxnScript(t *testing.T, nodes, version int, topics ...kmsg.CreateTopicsRequestTopic) *txnScript {
	c := harness.Start(t, nodes, harness.NoBackgroundSyncs, "transaction.state.log.num.partitions=1 offsets.topic.num.partitions=1")
	s := &txnScript{TestCluster: c, version: version, writtenOut: map[int]map[string][]byte{}}
	for _, name := range []string{"t", "u"} {
		if !slices.ContainsFunc(topics, func(t kmsg.CreateTopicsRequestTopic) bool { return t.Topic == name }) {
			topics = append(topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: int16(nodes)})
		}
	}
	for _, wanted := range topics {
		c.WantCode("CreateTopics", harness.Request[*kmsg.CreateTopicsResponse](c, 1, 9092, 7, harness.CreateRequest(wanted)).Topics[0].ErrorCode, nil)
	}
	for kind := range int8(2) {
		harness.Request[*kmsg.FindCoordinatorResponse](c, 1, 9092, 3, &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKey: "x"})
	}
	time.Sleep(2 * time.Second)
	s.run("init")
	return s
}

func (s *txnScript) run(steps string) {
	s.Helper()
	for step := range strings.FieldsSeq(steps) {
		name, fails := strings.CutPrefix(step, "!")
		if err := s.step(name); (err != nil) != fails {
			s.Fatalf("step %q of %q: got error %v", step, steps, err)
		}
	}
}

func (s *txnScript) step(name string) error {
	switch first := rune(name[0]); {
	case name == "commit" || name == "abort":
		return s.end(name == "commit")
	case name == "init":
		return s.init(-1, -1)
	case name == "bump":
		return s.init(s.id, s.epoch)
	case name == "cut":
		s.cut()
	case name == "stop":
		s.Stop(s.IDs()...)
		s.Start(s.IDs()...)
	case name == "timeout":
		time.Sleep(scriptTimeout + 5*time.Second)
	case scriptTopics[name] != "":
		s.writeBack(scriptTopics[name])
	case unicode.IsDigit(first):
		return s.commitOffset(int64(first - '0'))
	case unicode.IsLower(first):
		return s.write("t", name)
	default:
		return s.write("u", name)
	}
	return nil
}

// send sends a request to the leader of a topic until the error code that do returns is not retriable.
func (s *txnScript) send(name string, do func(node int) int16) (err error) {
	s.Helper()
	s.Poll(10*time.Millisecond, 2*time.Minute, func() error {
		leader := s.FirstPartition(1, name).Leader
		if leader < 0 {
			return kerr.LeaderNotAvailable
		}
		if err = kerr.ErrorForCode(do(int(leader))); kerr.IsRetriable(err) || err == kerr.ConcurrentTransactions {
			return err
		}
		return nil
	})
	return err
}

// pick returns the request version for the script's transaction version.
func (s *txnScript) pick(first, second int16) int16 { return []int16{first, second}[s.version-1] }

func (s *txnScript) adopt(code int16, id int64, epoch int16) int16 {
	if code == 0 {
		s.id, s.epoch, s.sequences, s.added = id, epoch, map[string]int32{}, map[string]bool{}
	}
	return code
}

func (s *txnScript) init(id int64, epoch int16) error {
	req := &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: int32(scriptTimeout.Milliseconds()), ProducerID: id, ProducerEpoch: epoch}
	defer time.Sleep(50 * time.Millisecond)
	return s.send(topic.TransactionState, func(node int) int16 {
		resp := harness.Request[*kmsg.InitProducerIDResponse](s.TestCluster, node, 9092, 4, req)
		return s.adopt(resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch)
	})
}

func (s *txnScript) add(name string) error {
	if s.version == 2 || s.added[name] {
		return nil
	}
	s.added[name] = true
	return s.send(topic.TransactionState, func(node int) int16 {
		if name == topic.ConsumerOffsets {
			req := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: s.id, ProducerEpoch: s.epoch, Group: "g"}
			return harness.Request[*kmsg.AddOffsetsToTxnResponse](s.TestCluster, node, 9092, 3, req).ErrorCode
		}
		return harness.Request[*kmsg.AddPartitionsToTxnResponse](s.TestCluster, node, 9092, 3, &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: "x", ProducerID: s.id, ProducerEpoch: s.epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: name, Partitions: []int32{0}}},
		}).Topics[0].Partitions[0].ErrorCode
	})
}

func (s *txnScript) produceOnce(node int, name, value string) int16 {
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: s.id, Epoch: s.epoch, BaseSequence: s.sequences[name]}, Transactional: true})
	s.Must(b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(value)}))
	code := harness.Request[*kmsg.ProduceResponse](s.TestCluster, node, 9092, s.pick(10, 12), &kmsg.ProduceRequest{
		TransactionID: new("x"), Acks: -1, TimeoutMillis: 10_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}}},
	}).Topics[0].Partitions[0].ErrorCode
	if code == 0 {
		s.sequences[name]++
	}
	return code
}

func (s *txnScript) write(name, value string) error {
	if err := s.add(name); err != nil {
		return err
	}
	return s.send(name, func(node int) int16 { return s.produceOnce(node, name, value) })
}

func (s *txnScript) commitOffset(offset int64) error {
	if err := s.add(topic.ConsumerOffsets); err != nil {
		return err
	}
	return s.send(topic.ConsumerOffsets, func(node int) int16 {
		return harness.Request[*kmsg.TxnOffsetCommitResponse](s.TestCluster, node, 9092, s.pick(3, 5), &kmsg.TxnOffsetCommitRequest{
			TransactionalID: "x", Group: "g", ProducerID: s.id, ProducerEpoch: s.epoch, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}},
		}).Topics[0].Partitions[0].ErrorCode
	})
}

func (s *txnScript) end(commit bool) error {
	defer time.Sleep(50 * time.Millisecond) // for the markers
	return s.send(topic.TransactionState, func(node int) int16 {
		req := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: s.id, ProducerEpoch: s.epoch, Commit: commit}
		resp := harness.Request[*kmsg.EndTxnResponse](s.TestCluster, node, 9092, s.pick(3, 5), req)
		clear(s.added)
		if s.version == 1 {
			return resp.ErrorCode
		}
		return s.adopt(resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch)
	})
}

// writeBack remembers the segment of a topic on each node. Unless the checkpoint is to see later records, it remembers that too.
func (s *txnScript) writeBack(name string) {
	for _, id := range s.IDs() {
		paths := []string{"/data/" + name + "-0/00000000000000000000.log"}
		if s.writtenOut[id] == nil {
			s.writtenOut[id] = map[string][]byte{}
			if !s.checkpointed {
				paths = append(paths, "/data/"+checkpoint.HighWatermarks)
			}
		}
		for _, path := range paths {
			data, err := vfs.ReadFile(s.Node(id).Disk, path, 1<<20)
			switch {
			case err == nil:
				s.writtenOut[id][path] = data
			case !strings.HasSuffix(path, ".log"):
				s.writtenOut[id][path] = []byte("0\n0\n") // a checkpoint without entries
			}
		}
	}
}

// powerOff takes the files of writeBack back to that state, except for the records that were synced since.
func (s *txnScript) powerOff() {
	if s.checkpointed {
		time.Sleep(6 * time.Second)
	}
	// Kill ends one node after another, and a node that meanwhile becomes the coordinator syncs its log.
	synced := map[int]*vfs.Mem{}
	for id := range s.writtenOut {
		synced[id] = s.Node(id).Disk.CrashClone(nil)
	}
	s.Kill(s.IDs()...)
	for id, files := range s.writtenOut {
		disk := s.Node(id).Disk
		for path, kept := range files {
			if more, _ := vfs.ReadFile(synced[id], path, 1<<20); strings.HasSuffix(path, ".log") && len(more) > len(kept) {
				kept = more
			}
			s.Must(vfs.WriteFileAtomic(disk, path, kept))
		}
	}
	clear(s.writtenOut)
}

func (s *txnScript) cut() {
	s.powerOff()
	s.Start(s.IDs()...)
	for _, name := range scriptTopics {
		s.AwaitISR(1, name, len(s.IDs()), 2*time.Minute)
	}
	time.Sleep(time.Second)
}

// committed returns the letters of a topic that a read_committed consumer gets, and "…" if a transaction is open.
func (s *txnScript) committed(name string) (letters string) {
	pending := map[int64]string{}
	for _, b := range s.Batches(int(s.FirstPartition(1, name).Leader), topic.Partition{Topic: name}) {
		if kind, isMarker := b.ControlType(); isMarker {
			if kind == record.ControlCommit {
				letters += pending[b.ProducerID()]
			}
			delete(pending, b.ProducerID())
			continue
		}
		for r, err := range b.AllRecords() {
			s.Must(err)
			if b.IsTransactional() {
				pending[b.ProducerID()] += string(r.Value)
			}
		}
	}
	if len(pending) > 0 {
		letters += "…"
	}
	return letters
}

// visible returns the committed letters of both topics and the committed offset, which is "…" if it is not stable.
func (s *txnScript) visible() string {
	time.Sleep(time.Second)
	req := &kmsg.OffsetFetchRequest{Group: "g", RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	p := harness.Request[*kmsg.OffsetFetchResponse](s.TestCluster, int(s.FirstPartition(1, topic.ConsumerOffsets).Leader), 9092, 7, req).Topics[0].Partitions[0]
	all := s.committed("t") + s.committed("u")
	switch {
	case p.ErrorCode != 0:
		return all + "…"
	case p.Offset >= 0:
		return all + strconv.FormatInt(p.Offset, 10)
	}
	return all
}

func TestTransactionsAfterPowerLoss(t *testing.T) {
	t.Parallel()
	type variant struct {
		nodes, version int
		checkpointed   bool
	}
	for i, test := range []struct {
		name, steps, want string
		version           int    // 0 for both
		needsCheckpoint   bool   // only the checkpoint shows the loss
		wantUnnoticed     string // with version 1, if no checkpoint shows the loss; empty if that makes no difference
	}{
		{name: "nothing lost", steps: "a A 1 cut b 2 commit", want: "abA2"},
		{name: "nothing lost, commit only", steps: "a A 1 cut commit", want: "aA1"},
		{name: "nothing lost, producer gone", steps: "a A 1 cut", want: "………"},
		{name: "nothing lost, timeout", steps: "a A 1 cut timeout", want: ""},
		{name: "clean shutdown", steps: "a A 1 stop b commit", want: "abA1"},

		{name: "commit marker lost, producer gone", steps: "a commit b A t| commit cut", want: "aA", wantUnnoticed: "a…A"},
		{name: "commit marker lost, timeout", steps: "a commit b A t| commit cut timeout", want: "aA"},
		{name: "commit marker lost, producer continues", steps: "a A t| commit cut b B commit", want: "bAB", wantUnnoticed: "abAB"},
		{name: "commit marker lost, producer restarts", steps: "a A t| commit cut init b commit", want: "bA"},
		{name: "commit marker of offsets lost", steps: "1 commit a 2 g| commit cut", want: "a1", wantUnnoticed: "a…"},
		{name: "commit marker of offsets lost, producer continues", steps: "a 1 g| commit cut 2 commit", want: "a2"},
		{name: "later transactions lost", steps: "a t| commit b commit c A cut abort init d commit", want: "d"},
		{name: "abort is durable", steps: "a A 1 t| g| x| abort cut b commit", want: "b", version: 1},
		{name: "abort after a timeout is durable", steps: "a A t| u| x| timeout cut !commit init b commit", want: "b"},

		{name: "start lost, producer restarts", steps: "a commit x| b A 1 cut init c commit", want: "ac"},
		{name: "start lost, producer gone", steps: "a commit x| b A 1 cut timeout", want: "a"},
		{name: "start lost, producer continues", steps: "a commit x| b A 1 cut c commit", want: "abcA1"},
		{name: "first start lost, producer continues", steps: "x| a cut A commit", want: "aA"},
		{name: "start after an abort lost, producer continues", steps: "a abort x| b cut A commit", want: "bA", needsCheckpoint: true},
		{name: "start lost, producer aborts", steps: "a abort x| b A cut abort c commit", want: "c"},
		{name: "one partition forgotten", steps: "a x| A cut commit", want: "aA"},
		{name: "owner is durable", steps: "x| init cut a commit", want: "a"},

		{name: "epochs lost, producer gone", steps: "a commit x| b commit c commit d 1 cut", want: "abc", version: 2},
		{name: "epochs lost, producer restarts", steps: "x| a commit b commit c commit d cut init e commit", want: "abce"},
		{name: "epochs lost, producer restarts later", steps: "a x| commit b commit c commit cut timeout stop init d commit", want: "abcd"},
		{name: "epochs lost, producer aborts", steps: "a commit x| b commit c commit d cut !e abort f commit", want: "abcf", version: 2},
		{name: "epochs lost, producer bumps", steps: "a x| commit b commit c commit d cut bump e commit", want: "abce"},
		{name: "epochs lost, commit is rejected", steps: "a commit x| b commit c cut !commit", want: "ab", version: 2},
		{name: "a timeout reaches the lost epoch", steps: "a x| commit b cut timeout !C !commit abort d commit", want: "ad", version: 2},
		{name: "all logs lose something", steps: "a A 1 commit x| b B 2 commit c C 3 t| g| commit d D u| cut init e E 4 commit", want: "abeABCE4"},

		// Version 2 does not sync an abort, because the producer's higher epoch reveals its loss.
		{name: "abort lost, producer aborts again", steps: "a commit b A 1 t| g| x| abort cut !c abort d commit", want: "ad", version: 2},
		{name: "abort lost, commit is rejected", steps: "a commit b A 1 t| u| g| x| abort cut !commit timeout", want: "a", version: 2},
		{name: "abort lost, producer restarts", steps: "a commit b A 1 t| u| g| x| abort cut init c commit", want: "ac", version: 2},
	} {
		variants := []variant{{1, 1, false}, {1, 2, true}, {3, 1, true}, {1, 2, false}, {1, 1, true}, {3, 2, false}, {3, 1, false}, {3, 2, true}}
		variants = slices.DeleteFunc(variants, func(v variant) bool {
			return cmp.Or(test.version, v.version) != v.version || test.needsCheckpoint && !v.checkpointed
		})
		for j, variant := range variants {
			t.Run(fmt.Sprintf("%s/%+v", test.name, variant), func(t *testing.T) {
				hasOwnResult := test.wantUnnoticed != "" && j <= 1 // the first variant gives wantUnnoticed, and the second want
				testsize.SkipInShortUnless(t, j == i%len(variants) || hasOwnResult)
				t.Parallel()
				bubble.Test(t, func(t *testing.T) {
					s := startTxnScript(t, variant.nodes, variant.version)
					s.checkpointed = variant.checkpointed
					s.run(test.steps)
					want := test.want
					if variant.version == 1 && !variant.checkpointed {
						want = cmp.Or(test.wantUnnoticed, want)
					}
					s.Want("visible after "+test.steps, s.visible(), want)
				})
			})
		}
	}
}

// startSpreadScript starts three nodes. Node 1 has the only replica of t, and the coordinator of x is on node 2.
// The other partition of __transaction_state is on node 3.
func startSpreadScript(t *testing.T) *txnScript {
	state := harness.Assigned(topic.TransactionState, 2)
	state.ReplicaAssignment = append(state.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: 1, Replicas: []int32{3}})
	return startTxnScript(t, 3, 1, harness.Assigned("t", 1), state)
}

func TestUnconfirmedTransactionWaitsForItsCoordinator(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSpreadScript(t)
		s.run("a")
		s.Kill(1, 2)
		s.Start(1)
		s.AwaitLeader(1, "t", 1, time.Minute)
		time.Sleep(time.Minute)
		s.WantCode("Produce", s.produceOnce(1, "t", "b"), kerr.NotEnoughReplicas)
		s.WantCode("another producer", s.ProduceBatch(1, 0), nil)
		s.Start(2)
		s.run("b commit")
		s.Want("committed", s.committed("t"), "ab")
	})
}

func TestUnconfirmedTransactionIgnoresOtherCoordinators(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSpreadScript(t)
		s.run("a")
		s.Kill(1, 3)
		s.Start(1)
		s.AwaitLeader(1, "t", 1, time.Minute)
		s.run("b commit")
		s.Want("committed", s.committed("t"), "ab")
	})
}

// A producer ID that no coordinator has is abandoned only once every partition of __transaction_state has said so.
func TestUnknownProducerNeedsAllCoordinators(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSpreadScript(t)
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "transaction.partition.verification.enable", "false")
		time.Sleep(time.Second)
		s.id += 100
		s.WantCode("Produce", s.produceOnce(1, "t", "a"), nil)
		s.Kill(1, 3)
		s.Start(1)
		time.Sleep(time.Minute)
		s.Want("while a coordinator is down", s.committed("t"), "…")
		s.WantCode("Produce without verification", s.produceOnce(1, "t", "b"), kerr.NotEnoughReplicas)
		s.Start(3)
		time.Sleep(time.Minute)
		s.Want("with all coordinators", s.committed("t"), "")
	})
}

// The producer's next transaction has the same epoch, and commits before the leader of t can reach the coordinator.
func TestCommitWaitsForConfirmation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSpreadScript(t)
		s.checkpointed = true
		s.run("a t| commit")
		s.powerOff()
		s.Start(1, 3)
		time.Sleep(time.Minute)
		s.Link(1, 2).SetRefusing(true)
		s.Start(2)
		s.Must(s.add("t"))
		s.run("commit")
		time.Sleep(5 * time.Second)
		s.Want("before the confirmation", s.committed("t"), "…")
		s.Link(1, 2).SetRefusing(false)
		s.run("b commit")
		time.Sleep(5 * time.Second)
		s.Want("committed", s.committed("t"), "b")
	})
}

// The corrupt record is the one that begins the transaction.
func TestCorruptCoordinatorAbortsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startTxnScript(t, 1, 1)
		s.run("a")
		other := &kmsg.InitProducerIDRequest{TransactionalID: new("y"), TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
		s.WantCode("InitProducerId", harness.Request[*kmsg.InitProducerIDResponse](s.TestCluster, 1, 9092, 4, other).ErrorCode, nil)
		s.Stop(1)
		s.CorruptSecondBatch(1, topic.TransactionState)
		s.Start(1)
		time.Sleep(time.Minute)
		s.WantCode("Produce", s.produceOnce(1, "t", "b"), nil)
		s.Want("committed", s.committed("t"), "…")
	})
}

// The coordinator restarts in PrepareCommit, and cannot reach the leader of t, which has lost the marker. The producer's next
// transaction has the same epoch, and must not become part of the repeated COMMIT.
func TestRepeatedCommitCoversOnlyItsTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSpreadScript(t)
		s.run("a")
		s.Link(2, 1).SetRefusing(true)
		s.Kill(1)
		end := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: s.id, ProducerEpoch: s.epoch, Commit: true}
		s.WantCode("EndTxn", harness.Request[*kmsg.EndTxnResponse](s.TestCluster, 2, 9092, 3, end).ErrorCode, nil)
		s.Start(1)
		s.AwaitLeader(1, "t", 1, time.Minute)
		time.Sleep(5 * time.Second)
		s.Want("committed", s.committed("t"), "a")
		if code := s.produceOnce(1, "t", "b"); code == 0 {
			t.Error("the leader has accepted a record before the coordinator's marker")
		}
	})
}

// A coordinator that could not tell at first, because it skipped corrupt offsets, is asked again.
func TestAdmittedTransactionIsAskedAboutAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const path = "/data/__transaction_state-1/00000000000000000000.log"
		s := startSpreadScript(t)
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", "transaction.partition.verification.enable", "false")
		for _, id := range []string{"y", "w", "u"} { // their coordinator is on node 3
			req := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
			s.WantCode("InitProducerId", harness.Request[*kmsg.InitProducerIDResponse](s.TestCluster, 3, 9092, 4, req).ErrorCode, nil)
		}
		time.Sleep(time.Second)
		s.id += 100
		s.WantCode("Produce", s.produceOnce(1, "t", "a"), nil)
		s.Stop(1, 3)
		intact, err := vfs.ReadFile(s.Node(3).Disk, path, 1<<20)
		s.Must(err)
		s.CorruptSecondBatchOf(3, path)
		s.Start(1, 3)
		time.Sleep(time.Minute)
		s.Want("while the coordinator is corrupt", s.committed("t"), "…")
		s.Stop(3)
		s.Must(vfs.WriteFileAtomic(s.Node(3).Disk, path, intact))
		s.Start(3)
		time.Sleep(time.Minute)
		s.Want("after its repair", s.committed("t"), "")
	})
}

// An abort waits for syncs, so a disk on which only those hang has stalled, and its broker gives up its partitions.
func TestAbortOutlastsHangingSyncs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startTxnScript(t, 3, 2, harness.Assigned("t", 3, 1, 2), harness.Assigned(topic.TransactionState, 1, 2, 3))
		s.run("a")
		release := make(chan struct{})
		defer close(release)
		s.Node(3).Disk.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && op.Name == firstSegment {
				<-release
			}
			return nil
		})
		s.run("abort b commit")
		s.Want("committed", s.committed("t"), "b")
	})
}
