package schemaregistry_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// takeOver writes _schemas as another registry would, and then turns the built-in one on.
func (n *node) takeOver(records ...registrytest.Record) {
	n.Helper()
	n.start(noListener)
	n.check(n.tryCreate(schemasTopic, 1, "cleanup.policy=compact"))
	n.writeAsOther(records...)
	n.start()
}

func (n *node) writeAsOther(records ...registrytest.Record) {
	n.Helper()
	for _, r := range records {
		n.check(n.produce(schemasTopic, record.None, record.Record{Key: r.Key, Value: r.Value}))
	}
}

// versionRecord returns Confluent's record for a version. body is the result of schema or numbered.
func versionRecord(subject string, version, id int, body string) registrytest.Record {
	return registrytest.Record{
		Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version),
		Value: fmt.Appendf(nil, `{"subject":%q,"version":%d,"id":%d,%s`, subject, version, id, body[1:]),
	}
}

// A recordedVersion is the value of a SCHEMA record.
type recordedVersion struct {
	Subject     string
	Version, ID int
}

func (n *node) parseVersion(r registrytest.Record) (v recordedVersion, ok bool) {
	if r.Value == nil || !bytes.Contains(r.Key, []byte(`"SCHEMA"`)) {
		return v, false
	}
	n.check(json.Unmarshal(r.Value, &v))
	return v, true
}

// The recorded topic deletes and overwrites nothing from this offset on.
const recordedAdditions = 31

func TestRecordedTopicLoads(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		recorded := registrytest.RecordedTopic(n)
		n.takeOver(recorded...)
		for _, r := range recorded[recordedAdditions:] {
			if v, ok := n.parseVersion(r); ok {
				subject := url.PathEscape(v.Subject)
				n.Want(fmt.Sprintf("GET /subjects/%s/versions/%d", subject, v.Version), "", string(r.Value))
				n.Want("POST /subjects/"+subject, string(r.Value), string(r.Value))
			}
		}
		n.Want("GET /subjects/s/versions?deleted=true", "", "[1]")
		n.Want("GET /subjects/s/versions/1", "", `{"id":3,"deleted":false}`)
		n.Want("GET /subjects?deletedOnly=true", "", `["e","u","u2"]`)
		n.Want("GET /subjects/e/versions/1/referencedby?deleted=true", "", "[5]")
		n.Want("GET /subjects/i/versions/5", "", `{"id":50}`)
		n.Want("GET /contexts", "", `[".",".c"]`)
		n.WantError("GET /schemas/ids/2", "", 40403)
		n.WantError("GET /config/s", "", 40408)
		n.WantError("GET /mode/i", "", 40409)
		n.WantID("new", numbered(1), 150)
		n.WantID(":.c:new", numbered(1), 2)
		n.awaitHealth(true, "")
	})
}

// The requests that produced the recorded topic make gregor write the same keys and values.
func TestWritesWhatConfluentWrote(t *testing.T) {
	withNode(t, func(n *node) {
		recorded := registrytest.RecordedTopic(n)
		// These have no counterpart: CLEAR_SUBJECT, an overwritten version, and a text that came from a descriptor.
		omitted := []int{24, 28, 41}
		requests := map[int][2]string{
			5: {"PUT /config/s", `{"compatibility":"FULL"}`}, 6: {"PUT /config/s", `{"normalize":true}`}, 7: {"DELETE /config/s"},
			8: {"PUT /config", `{"compatibility":"BACKWARD"}`}, 9: {"DELETE /subjects/s/versions/2"}, 12: {"PUT /config/s", `{"compatibility":"NONE"}`},
			13: {"DELETE /subjects/s"}, 14: {"DELETE /subjects/s?permanent=true"},
			21: {"DELETE /subjects/u"}, 22: {"DELETE /subjects/u2"}, 23: {"DELETE /subjects/e"},
			25: {"PUT /mode/i", `{"mode":"IMPORT"}`}, 26: {"POST /subjects/i/versions", string(recorded[26].Value)}, 27: {"POST /subjects/i/versions", string(recorded[27].Value)},
			29: {"PUT /mode/i", `{"mode":"READONLY"}`}, 30: {"DELETE /mode/i"},
			41: {"POST /subjects/omitted/versions", numbered(1)}, // uses up the ID
		}
		var want, got []string
		for offset, r := range recorded {
			if !slices.Contains(omitted, offset) && !bytes.Contains(r.Key, []byte(`"NOOP"`)) {
				want = append(want, fmt.Sprintf("%s %s", r.Key, r.Value))
			}
			v, isVersion := n.parseVersion(r)
			if request, ok := requests[offset]; ok {
				n.Must(request[0], request[1])
			} else if isVersion && !slices.Contains(omitted, offset) {
				_, content, _ := bytes.Cut(r.Value, fmt.Appendf(nil, `"id":%d,`, v.ID))
				n.WantID(url.PathEscape(v.Subject), "{"+string(content), v.ID)
			}
		}
		for _, r := range n.stored(schemasTopic) {
			if !bytes.Contains(r.Key, []byte(`"NOOP"`)) && !bytes.Contains(r.Key, []byte(`"omitted"`)) {
				got = append(got, fmt.Sprintf("%s %s", r.Key, r.Value))
			}
		}
		slices.Sort(want) // the order within one request differs
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			n.Errorf("-Confluent +gregor:\n%s", diff)
		}
	})
}

func TestRecordedVerdictsThroughAPI(t *testing.T) {
	withNode(t, func(n *node) {
		text, err := os.ReadFile("../internal/schema/formats/testdata/compatibility.jsonl")
		n.check(err)
		pairs := 0
		for line := range bytes.Lines(text) {
			var pair struct {
				SchemaType, Old, New string
				BackwardCompatible   bool
				ErrorTypes           []string
			}
			n.check(json.Unmarshal(line, &pair))
			pairs++
			subject, format := fmt.Sprint("line", pairs), fmt.Sprintf(`"schemaType":%q`, pair.SchemaType)
			n.Register(subject, schema(pair.Old, format))
			if pair.BackwardCompatible {
				n.Register(subject, schema(pair.New, format))
			} else {
				n.WantError("POST /subjects/"+subject+"/versions", schema(pair.New, format), 40901, pair.ErrorTypes...)
			}
		}
		if pairs == 0 {
			n.Error("the file has no pairs")
		}
	})
}

func TestOnlyReadsWhileAnotherRegistryRuns(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.start(noListener)
		n.check(n.tryCreate(schemasTopic, 1, "cleanup.policy=compact"))
		n.writeAsOther(versionRecord("s1", 1, 1, numbered(1)))
		var joined *kmsg.JoinGroupResponse
		n.cluster.Await(time.Minute, func() error {
			n.cluster.Request(1, 9092, 2, &kmsg.FindCoordinatorRequest{CoordinatorKey: "schema-registry"})
			joined = n.cluster.Request(1, 9092, 3, &kmsg.JoinGroupRequest{
				Group: "schema-registry", SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000, ProtocolType: "sr",
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "v0", Metadata: []byte("{}")}},
			}).(*kmsg.JoinGroupResponse)
			return kerr.ErrorForCode(joined.ErrorCode)
		})
		synced := n.cluster.Request(1, 9092, 2, &kmsg.SyncGroupRequest{Group: "schema-registry", Generation: joined.Generation, MemberID: joined.MemberID})
		n.check(kerr.ErrorForCode(synced.(*kmsg.SyncGroupResponse).ErrorCode))

		n.start()
		n.WantID("s1", numbered(1), 1)
		n.WantError("POST /subjects/s3/versions", numbered(3), 42205, "the group schema-registry has members")
		n.WantError("DELETE /subjects/s1", "", 42205)
		n.writeAsOther(versionRecord("s2", 1, 2, numbered(2)))
		n.Want("GET /schemas/ids/2", "", numbered(2))
		n.awaitHealth(true, "serves only reads")
		if got := len(n.stored(schemasTopic)); got != 2 {
			n.Errorf("the topic has %d records, want only the other registry's 2", got)
		}

		left := n.cluster.Request(1, 9092, 2, &kmsg.LeaveGroupRequest{Group: "schema-registry", MemberID: joined.MemberID})
		n.check(kerr.ErrorForCode(left.(*kmsg.LeaveGroupResponse).ErrorCode))
		n.WantID("s3", numbered(3), 3)
	})
}

func TestUnsuitableTopic(t *testing.T) {
	t.Run("partitions", func(t *testing.T) {
		withStoppedNode(t, func(n *node) {
			n.start(noListener)
			n.check(n.tryCreate(schemasTopic, 2, "cleanup.policy=compact"))
			n.start()
			n.WantError("GET /subjects", "", 50001, "2 partitions")
			n.WantError("POST /subjects/s/versions", numbered(1), 50001, "2 partitions")
			n.awaitHealth(false, "2 partitions")
		})
	})
	t.Run("retention", func(t *testing.T) {
		withStoppedNode(t, func(n *node) {
			n.start(noListener)
			n.check(n.tryCreate(schemasTopic, 1, "cleanup.policy=compact,delete"))
			n.start()
			n.WantError("POST /subjects/s/versions", numbered(1), 50001, "cleanup.policy=compact")
			n.check(n.tryAlter(schemasTopic, "cleanup.policy=compact"))
			n.WantID("s", numbered(1), 1)
		})
	})
}

func TestOddRecordsOfOtherRegistries(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.takeOver(
			versionRecord("broken", 1, 1, schema("{ not a schema")),
			versionRecord("extended", 1, 2, numbered(2, `"future":[1]`)),
			registrytest.Record{Key: []byte(`{"subject":null,"magic":0,"keytype":"CONFIG"}`), Value: []byte(`{"compatibilityLevel":"FULL"}`)},
			registrytest.Record{Key: []byte(`{"keytype":"ASSOC","magic":0}`), Value: []byte(`{}`)},
		)
		n.Want("GET /schemas/ids/1", "", schema("{ not a schema"))
		n.Want("GET /config", "", `{"compatibilityLevel":"FULL"}`)
		n.awaitHealth(true, "offset 3")
		n.Must("DELETE /subjects/extended/versions/1", "")
		n.wantText(n.storedValues(), `"future":[1],"deleted":true`)
	})
}

// Two registries that wrote at the same time have given one ID to two schemas.
func TestConflictingRecordIsSkipped(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.takeOver(versionRecord("first", 1, 1, numbered(1)), versionRecord("second", 1, 1, numbered(2)))
		n.Want("GET /schemas/ids/1", "", numbered(1))
		n.WantError("GET /subjects/second/versions", "", 40401)
		n.WantID("s", numbered(3), 2)
		n.awaitHealth(true, "offset 1: it gives the ID 1 another schema")
		n.Must("DELETE /subjects/first/versions/1", "") // its record now follows the skipped one
		n.compact()
		n.start()
		n.Want("GET /schemas/ids/1", "", numbered(1))
		n.WantID("second", numbered(2), 3)
	})
}

func TestDefaultLevelAfterTakeover(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.takeOver(versionRecord("s", 1, 1, schema(avroRecord(fieldA))))
		n.WantID("other", numbered(2), 2)
		n.start()
		n.awaitHealth(true, "has no default compatibility level, so BACKWARD applies")

		n.start("gregor.registry.compatibility.level=full_transitive")
		n.WantError("POST /subjects/s/versions", schema(avroRecord()), 40901, "FULL_TRANSITIVE")
		n.Must("PUT /config", `{"compatibility":"NONE"}`)
		n.WantID("s", schema(avroRecord()), 3)
		n.Must("DELETE /config", "")

		n.start() // like a broker that lacks the key
		n.Want("GET /config", "", `{"compatibilityLevel":"FULL_TRANSITIVE"}`)
	})
}

func TestReuseByAnotherRegistryStopsWrites(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID("old", numbered(1), 1)
		n.Must("DELETE /subjects/old", "")
		n.Must("DELETE /subjects/old?permanent=true", "")
		n.writeAsOther(versionRecord("new", 1, 1, numbered(2)))
		n.awaitHealth(false, "gives the ID 1 of a deleted schema to another one")
		n.start()
		n.WantError("POST /subjects/s/versions", numbered(3), 50001, "deleted schema")
		n.Want("POST /gregor/accept-loss", `{"execute":true}`, `{"accepted":true}`)
		n.start()
		n.Want("GET /schemas/ids/1", "", numbered(2))
		n.WantID("s", numbered(3), 2)
	})
}
