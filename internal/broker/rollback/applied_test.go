package rollback

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// addLog gives the node a partition of a topic.
func (n *node) addLog(name string, values ...string) {
	p := topic.Partition{Topic: name}
	log, err := commitlog.Open(commitlog.Options{FS: n.fs, Dir: n.dir + "/" + p.String(), Partition: p, Config: commitlog.DefaultConfig(), Now: time.Now})
	n.check(err)
	n.t.Cleanup(func() { n.check(log.Close()) })
	for _, value := range values {
		_, err = log.AppendAsLeader(logtest.Values(n.t, record.BuilderOptions{}, value), 0, commitlog.AppendOptions{})
		n.check(err)
	}
	n.logs[p] = log
}

func TestStartWithoutLoss(t *testing.T) {
	f := func(name string, wantWarnings int, prepare func(*node)) {
		run(t, name, func(t *testing.T, n *node) {
			prepare(n)
			n.start()
			if n.Concerns(hold.AnyTopic) || n.Current().Pending() || len(n.Problems()) > 0 || strings.Count(n.output.String(), "\n") != wantWarnings {
				t.Errorf("got %+v and the messages %q, want no suspension and %d warnings", n.Current(), n.output.String(), wantWarnings)
			}
		})
	}
	f("new directory", 0, func(*node) {})
	f("the metadata has the change", 0, func(n *node) {
		n.lose(producerIDs(1000))
		n.commit(1, producerIDs(1000))
	})
	f("corrupt file", 1, func(n *node) { metatest.OverwriteFile(n.t, n.fs, n.dir+"/"+ownership.AppliedFile, []byte("{}")) })
}

func TestSuspensionLastsUntilRecoveryAndRepair(t *testing.T) {
	f := func(name string, recoverFirst bool) {
		run(t, name, func(t *testing.T, n *node) {
			want := func(when string, recovery, shortened bool) {
				t.Helper()
				synctest.Wait()
				r := n.Current()
				if r.NeedsRecovery() != recovery || n.RetentionWentBack("topic-1") != shortened || n.Concerns(hold.AnyTopic) != (recovery || shortened) {
					t.Fatalf("%s: got %+v, want a recovery: %t, retention went back: %t", when, r, recovery, shortened)
				}
			}
			keepForever := topicConfig("topic-1", "retention.ms", "-1")
			n.addLog("topic-1", "a")
			n.addLog("topic-2")
			n.lose(keepForever, topicConfig("topic-2", "retention.ms", "-1"))
			if r := Find(n.options(), n.img); len(r.Shortened) != 2 {
				t.Errorf("before the logs are loaded: got %+v, want both topics", r)
			}
			n.start()
			want("at startup", true, true)
			if got := n.Report().Topics; got != "topic-1" || strings.Count(n.output.String(), "level=ERROR") != 2 {
				t.Errorf("got the report %q and the messages %q, want only the topic with records, and two errors", got, n.output.String())
			}
			recovered := metadata.RecoveryEpoch(1)
			n.Record(n.commit(recovered - 1))
			want("after an election", true, true)
			if recoverFirst {
				n.Record(n.commit(recovered))
				want("after the recovery", false, true)
				n.Record(n.commit(recovered, keepForever))
			} else {
				n.Record(n.commit(recovered-1, keepForever))
				want("after the config change", true, false)
				n.Record(n.commit(recovered))
			}
			want("after both", false, false)
		})
	}
	f("recovery first", true)
	f("config first", false)
}

func TestRecordedChanges(t *testing.T) {
	f := func(name string, want bool, r metadata.Record) {
		run(t, name, func(t *testing.T, n *node) {
			n.start()
			n.Record(n.commit(1, r))
			if got := n.isStored(); got != want {
				t.Errorf("got stored: %t, want %t", got, want)
			}
		})
	}
	f("config", true, topicConfig("topic-1", "retention.ms", "5"))
	f("producer IDs", true, producerIDs(1000))
	f("topic deletion", true, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(1)})
	f("ACL", true, &metadata.AccessControlEntryRecord{ID: uuid.UUID{1}, Principal: "User:a"})
	f("user", true, &metadata.UserScramCredentialRecord{Name: "a", Mechanism: 1})
	f("registration", false, &metadata.RegisterBrokerRecord{BrokerID: 3})
}

func TestWriter(t *testing.T) {
	// failWrite leaves the writer in its backoff.
	failWrite := func(n *node, d time.Duration) {
		n.start()
		n.fs.SetHook(func(vfs.Op) error { return syscall.ENOSPC })
		n.Record(n.commit(1, producerIDs(1000)))
		time.Sleep(d)
		synctest.Wait()
		n.fs.SetHook(nil)
	}
	run(t, "retries and warns once", func(t *testing.T, n *node) {
		failWrite(n, 2*appliedRetryBackoff)
		if n.isStored() {
			t.Error("the writer has not waited for its backoff")
		}
		time.Sleep(appliedRetryBackoff)
		if !n.isStored() || strings.Count(n.output.String(), "cannot store") != 1 {
			t.Errorf("got stored: %t and the messages %q, want the file and one warning", n.isStored(), n.output.String())
		}
	})
	run(t, "writes each change", func(t *testing.T, n *node) {
		n.start()
		for i := range int64(3) {
			n.Record(n.commit(1, producerIDs(1000*(i+1))))
			if !n.isStored() {
				t.Errorf("change %d is not stored", i)
			}
		}
	})
	run(t, "writes a pending change at shutdown", func(t *testing.T, n *node) {
		failWrite(n, 0)
		n.stop()
		if !n.isStored() {
			t.Error("the change is not stored")
		}
	})
	run(t, "writes nothing else at shutdown", func(t *testing.T, n *node) {
		n.start()
		n.stop()
		if n.isStored() {
			t.Error("the file was written without a change")
		}
	})
	run(t, "skips an offline directory", func(t *testing.T, n *node) {
		n.start()
		n.offline.Store(true)
		n.Record(n.commit(1, producerIDs(1000)))
		if n.isStored() {
			t.Error("the file was written")
		}
	})
}
