package schemaregistry_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/vfs"
)

const firstSegment = "/data/_schemas-0/00000000000000000000.log"

// storedValues returns the values of _schemas, one per line.
func (n *node) storedValues() string {
	var text strings.Builder
	for _, r := range n.stored(schemasTopic) {
		fmt.Fprintf(&text, "%s\n", r.Value)
	}
	return text.String()
}

// unprotected calls change while _schemas is not protected.
func (n *node) unprotected(change func()) {
	n.Helper()
	n.check(n.tryAlter("", config.UnprotectedKey+"="+schemasTopic))
	change()
	n.check(n.tryAlter("", config.UnprotectedKey+"="))
}

// compact waits until the cleaner has removed all superseded records and all tombstones that _schemas has now.
func (n *node) compact() {
	n.Helper()
	all := n.stored(schemasTopic)
	end := all[len(all)-1].Offset
	n.check(n.tryAlter(schemasTopic, "segment.ms=1000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0.001"))
	n.cluster.Poll(2*time.Second, 2*time.Minute, func() error {
		n.Must("PUT /config/filler", `{"compatibility":"NONE"}`) // rolls the segment
		keys := map[string]bool{}
		for _, r := range slices.Backward(n.stored(schemasTopic)) {
			if r.Offset <= end && (r.Value == nil || keys[string(r.Key)]) {
				return fmt.Errorf("offset %d with the key %s is not compacted", r.Offset, r.Key)
			}
			keys[string(r.Key)] = true
		}
		return nil
	})
}

// corrupt stops the node, and damages the first batch of a subject.
func (n *node) corrupt(subject string) {
	n.cluster.Stop(1)
	disk := n.cluster.Node(1).Disk
	data, err := vfs.ReadFile(disk, firstSegment, 1<<20)
	n.check(err)
	f, err := disk.OpenFile(firstSegment, os.O_RDWR, 0)
	n.check(err)
	_, err = f.WriteAt([]byte("rot"), int64(bytes.Index(data, []byte(`"`+subject+`"`))))
	n.check(errors.Join(err, f.Close()))
}

func (n *node) tryDeleteTopic() error {
	return n.withAdmin(func(a *kadm.Client) error {
		_, err := a.DeleteTopic(n.Context(), schemasTopic)
		return err
	})
}

func (n *node) tryDeleteRecords(before int64) error {
	req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: schemasTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}}}}
	return kerr.ErrorForCode(n.cluster.Request(1, 9092, 2, req).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode)
}

// offsetOf returns the offset of the first record for a subject.
func (n *node) offsetOf(subject string) int64 {
	records := n.stored(schemasTopic)
	return records[slices.IndexFunc(records, func(r *kgo.Record) bool { return bytes.Contains(r.Key, []byte(`"`+subject+`"`)) })].Offset
}

func TestIDIsNotReusedAfterCompaction(t *testing.T) {
	withNode(t, func(n *node) {
		for _, context := range []string{"", ":.c:"} {
			n.WantID(context+"kept", numbered(1), 1)
			n.WantID(context+"gone", numbered(2), 2)
			n.Must("DELETE /subjects/"+context+"gone", "")
			n.Must("DELETE /subjects/"+context+"gone?permanent=true", "")
		}
		n.compact()
		if values := n.storedValues(); strings.Contains(values, `\"size\":2`) {
			n.Fatalf("the deleted schema is still in the topic:\n%s", values)
		}
		n.start()
		for _, context := range []string{"", ":.c:"} {
			n.WantID(context+"new", numbered(3), 3)
			n.Must("PUT /mode/"+context+"imported", `{"mode":"IMPORT"}`)
			n.WantError("POST /subjects/"+context+"imported/versions", numbered(4, `"id":2`), 42205, "belonged to another schema")
		}
		n.awaitHealth(true, "")
	})
}

// The triggers include those of redpanda#4903 and redpanda#31602.
func TestLossStopsWrites(t *testing.T) {
	for name, c := range map[string]struct {
		lose   func(*node)
		reason string
		kept   string // the subjects afterwards
	}{
		"topic deleted": {func(n *node) {
			n.unprotected(func() { n.check(n.tryDeleteTopic()) })
		}, "it was deleted", `[]`},
		"topic recreated": {func(n *node) {
			n.unprotected(func() {
				n.check(n.tryDeleteTopic())
				n.check(n.tryCreate(schemasTopic, 1, "cleanup.policy=compact"))
			})
		}, "were acknowledged", `[]`},
		"start deleted": {func(n *node) {
			n.unprotected(func() {
				offset := n.offsetOf("s2")
				n.check(n.tryAlter(schemasTopic, "cleanup.policy=compact,delete"))
				n.check(n.tryDeleteRecords(offset))
				n.check(n.tryAlter(schemasTopic, "cleanup.policy=compact"))
			})
		}, "were deleted", `["s2","s3"]`},
		"corrupt batch": {func(n *node) { n.corrupt("s2") }, "corrupt or lost", `["s1","s3"]`},
		"end missing": {func(n *node) {
			n.cluster.Stop(1)
			disk := n.cluster.Node(1).Disk
			data, err := vfs.ReadFile(disk, firstSegment, 1<<20)
			n.check(err)
			var kept []byte
			for b, err := range record.Batches(data) {
				n.check(err)
				if !bytes.Contains(b, []byte(`"s3"`)) {
					kept = append(kept, b...)
				}
			}
			n.check(vfs.WriteFileAtomic(disk, firstSegment, kept))
		}, "cannot guarantee that IDs are unique", `["s1","s2"]`},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(n *node) {
				for id := 1; id <= 3; id++ {
					n.WantID(fmt.Sprint("s", id), numbered(id), id)
				}
				n.Want("POST /gregor/accept-loss", `{"execute":true}`, `{"loss":"","accepted":false}`)
				c.lose(n)
				n.start()
				n.WantError("POST /subjects/new/versions", numbered(4), 50001, c.reason, "accept-loss")
				n.WantError("PUT /config", `{"compatibility":"NONE"}`, 50001, c.reason)
				n.WantError("GET /schemas/ids/4", "", 50001, c.reason) // not 404, because it may have existed
				n.Want("GET /subjects", "", c.kept)
				n.awaitHealth(false, c.reason)

				n.Want("POST /gregor/accept-loss", `{}`, `{"highestId":3,"certain":true,"nextId":4,"accepted":false}`)
				n.WantError("POST /gregor/accept-loss", `{"execute":true,"nextId":3}`, 42205, "above 3")
				n.WantError("POST /subjects/new/versions", numbered(4), 50001)
				n.Want("POST /gregor/accept-loss", `{"execute":true}`, `{"nextId":4,"accepted":true}`)
				n.Want("GET /subjects", "", c.kept)
				n.WantID("new", numbered(4), 4)
				n.start()
				n.WantID("newer", numbered(5), 5)
			})
		})
	}
}

func TestDeletedRecordsAreNoticedWithoutRestart(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID("s1", numbered(1), 1)
		n.WantID("s2", numbered(2), 2)
		n.unprotected(func() {
			offset := n.offsetOf("s2")
			n.check(n.tryAlter(schemasTopic, "cleanup.policy=compact,delete"))
			n.check(n.tryDeleteRecords(offset))
			n.check(n.tryAlter(schemasTopic, "cleanup.policy=compact"))
		})
		n.awaitHealth(false, "were deleted")
		n.WantError("POST /subjects/s3/versions", numbered(3), 50001, "were deleted")
		n.Want("GET /subjects", "", `["s1","s2"]`) // so that they can be saved
		n.Must("POST /gregor/accept-loss", `{"execute":true}`)
		n.WantID("s3", numbered(3), 3)
		n.Want("GET /subjects", "", `["s2","s3"]`)

		// The registry cannot tell whether an import has the lost schema or another one.
		n.Must("PUT /mode/s1", `{"mode":"IMPORT"}`)
		imported := `{"id":1,` + numbered(1)[1:]
		n.WantError("POST /subjects/s1/versions", imported, 42205, "restoreLost=true")
		n.Want("POST /subjects/s1/versions?restoreLost=true", imported, `{"id":1}`)
	})
}

func TestTopicIsProtected(t *testing.T) {
	withNode(t, func(n *node) {
		n.Register("s", numbered(1))
		widened := n.cluster.Request(1, 9092, 3, &kmsg.CreatePartitionsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: schemasTopic, Count: 2}}})
		for what, c := range map[string][2]error{
			"DeleteTopics":     {n.tryDeleteTopic(), kerr.PolicyViolation},
			"DeleteRecords":    {n.tryDeleteRecords(1), kerr.InvalidTopicException},
			"CreatePartitions": {kerr.ErrorForCode(widened.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode), kerr.InvalidPartitions},
			"retention":        {n.tryAlter(schemasTopic, "cleanup.policy=delete"), kerr.InvalidConfig},
			"validation":       {n.tryAlter(schemasTopic, validateValues), kerr.InvalidConfig},
			"a foreign record": {n.produce(schemasTopic, record.None, record.Record{Key: []byte("hello")}), kerr.InvalidRecord},
		} {
			if !errors.Is(c[0], c[1]) {
				n.Errorf("%s: got %v, want %v", what, c[0], c[1])
			}
		}
		n.start(noListener)
		n.wantText(n.tryDeleteTopic(), kerr.PolicyViolation.Message)
		n.start()
		n.WantID("t", numbered(2), 2)
	})
}

func TestWithoutListenerNothingStarts(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.start(noListener)
		time.Sleep(time.Minute)
		if _, err := n.Try("GET /", ""); err == nil {
			n.Error("the registry's port is open")
		}
		if url := n.cluster.Node(1).Broker().(*gregor.Broker).RegistryURL(); url != "" {
			n.Errorf("RegistryURL: got %q, want none", url)
		}
		n.wantText(errorOf(n.tunnel().Try("GET /subjects", "")), "no registry")

		// The topic does not exist, and it is an ordinary one, because another registry may use it.
		n.check(n.tryCreate(schemasTopic, 1))
		n.check(n.produce(schemasTopic, record.None, record.Record{Key: []byte("hello")}))
		n.check(n.tryDeleteTopic())
	})
}

func errorOf[T any](_ T, err error) error { return err }

func TestProgramWithoutThePackage(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.start()
		n.check(n.tryCreate("validated", 1, validateValues))
		n.WantID("validated-value", numbered(1), 1)

		n.unlinked = true
		n.wantText(n.tryStart(), "does not include the registry")
		n.start(noListener)
		n.wantText(n.tryCreate("t", 1, validateValues), kerr.InvalidConfig.Message, "would not validate")
		n.wantText(n.produce("validated", record.None, record.Record{Value: framed(1, "x")}), kerr.InvalidRecord.Message, "without the package schemaregistry")
	})
}

func TestSecondLossKeepsTheNextID(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID("s", numbered(1), 1)
		for _, request := range []string{`{"execute":true,"nextId":100}`, `{"execute":true}`} {
			n.unprotected(func() { n.check(n.tryDeleteTopic()) })
			n.awaitHealth(false, "it was deleted")
			n.Want("POST /gregor/accept-loss", request, `{"nextId":100,"accepted":true}`)
		}
		n.WantID("s", numbered(2), 100)
	})
}

// Another schema in the place of a lost reference would change the meaning of the referrer's ID.
func TestLostReferenceKeepsItsNumber(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID("base", numbered(1), 1)
		n.WantID("user", schema(`["null","F"]`, refersTo("F", "base", 1)), 2)
		n.corrupt("base")
		n.start()
		n.Want("POST /gregor/accept-loss", `{"execute":true}`, `{"accepted":true}`)
		n.Want("POST /subjects/base/versions", numbered(2), `{"id":3,"version":2}`)
		n.WantError("GET /schemas/ids/2?format=resolved", "", 42201, "does not exist")

		n.Must("PUT /mode/base?force=true", `{"mode":"IMPORT"}`)
		n.WantError("POST /subjects/base/versions", numbered(3, `"id":9,"version":1`), 42205, "other schemas refer to it")
		n.Must("POST /subjects/base/versions?restoreLost=true", numbered(1, `"id":1,"version":1`))
		n.wantText(n.Must("GET /schemas/ids/2?format=resolved", "").Body, `\"size\":1`)
	})
}

func TestOnlyImportsDuringRestore(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID("s", numbered(1), 1)
		n.unprotected(func() { n.check(n.tryDeleteTopic()) })
		n.awaitHealth(false, "it was deleted")
		n.Want("POST /gregor/accept-loss", `{"execute":true,"importsOnly":true}`, `{"accepted":true,"importsOnly":true}`)
		n.start()
		n.WantError("POST /subjects/s/versions", numbered(1), 50001, "only imports")
		n.awaitHealth(false, "only imports")

		n.Must("PUT /mode/s", `{"mode":"IMPORT"}`)
		n.Must("POST /subjects/s/versions?restoreLost=true", numbered(1, `"id":1,"version":1`))
		n.Must("DELETE /mode/s", "")
		n.WantID("s", numbered(1), 1)
		n.WantError("POST /subjects/new/versions", numbered(2), 50001, "only imports")

		n.Want("POST /gregor/accept-loss", `{"execute":true}`, `{"accepted":true,"importsOnly":false}`)
		n.WantID("new", numbered(2), 2)
		n.Want("POST /gregor/accept-loss", `{}`, `{"loss":""}`)
	})
}
