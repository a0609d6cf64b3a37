package schemaregistry_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// fixedTypes returns a record of so many named types, which inherit a namespace.
func fixedTypes(count int, namespace string) string {
	fields := make([]string, count)
	for i := range fields {
		fields[i] = fmt.Sprintf(`{"name":"f%d","type":{"type":"fixed","name":"F%[1]d","size":1}}`, i)
	}
	return schema(`{"type":"record","name":"R","namespace":"` + namespace + `","fields":[` + strings.Join(fields, ",") + "]}")
}

func TestLongNamespaceIsCharged(t *testing.T) {
	withNode(t, func(n *node) {
		n.Register("s", fixedTypes(3000, "shop"))
		n.wantText(n.Do("POST /subjects/s", fixedTypes(3000, strings.Repeat("n", 400_000))).Body, "limit exceeded", "steps")
		n.WantID("other", schema(`"long"`), 2)
	})
}

func TestWorkHasTheMemoryOfOneRequest(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		const key = "gregor.request.max.memory.bytes"
		n.start(key + "=8388608")
		n.check(n.tryCreate("t", 1, validateValues, validatePayloads))
		n.WantID("t-value", schema(`{"type":"array"}`, jsonSchema), 1)
		n.withoutWrites(func() { n.WantError("POST /subjects/s/versions", fixedTypes(10_000, "shop"), 42209, "7 MiB", key) })

		zeros := func(count int) record.Record { return valued(1, "["+strings.Repeat("0,", count)+"0]") }
		for _, codec := range []record.Codec{record.None, record.Gzip} { // 30,000 values need a turn
			n.check(n.produce("t", codec, zeros(1), zeros(30_000), zeros(30_000)))
			n.wantText(n.produce("t", codec, zeros(30_000), valued(1, "{}"), zeros(1)), kerr.InvalidRecord.Message, "[1] ")
			n.wantText(n.produce("t", codec, zeros(30_000), valued(9, "[]")), "[1] ", "not in the registry")
			n.wantText(n.produce("t", codec, zeros(100_000)), kerr.InvalidRecord.Message, key)
		}
		if stored := len(n.stored("t")); stored != 6 {
			t.Errorf("the topic has %d records, want 6", stored)
		}
	})
}

// One text means different types after different references.
func TestSharedAvroReferenceFollowsItsOwnReferences(t *testing.T) {
	withNode(t, func(n *node) {
		n.Must("PUT /config", `{"compatibility":"NONE"}`)
		for version := 1; version <= 2; version++ {
			n.Register("f", schema(fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, version)))
			n.Register("r", schema(avroRecord(`{"name":"f","type":"F"}`), refersTo("F", "f", version)))
			n.Register("list", schema(`{"type":"array","items":"R"}`, refersTo("R", "r", version)))
			n.wantText(n.Must("GET /subjects/list/versions/latest/schema?format=resolved", "").Body, fmt.Sprintf(`"size":%d`, version))
		}
	})
}

func TestLookupIgnoresOrderButRegistrationKeepsIt(t *testing.T) {
	withNode(t, func(n *node) {
		for subject, texts := range map[string][2]string{
			"avro":  {schema(`{"type":"int","b":1,"a":2,"c":3}`), schema(`{"type":"int","c":3,"b":1,"a":2}`)},
			"json":  {schema(`{"b":1,"a":2,"c":3}`, jsonSchema), schema(`{"c":3,"b":1,"a":2}`, jsonSchema)},
			"proto": {schema(`syntax = "proto3"; message M { bool b = 2; bool a = 1; }`, protobuf), schema(`syntax = "proto3"; message M { bool a = 1; bool b = 2; }`, protobuf)},
		} {
			path := "POST /subjects/" + subject
			n.Register(subject, texts[0])
			for _, rest := range []string{"", "?normalize=true", "/versions?normalize=true"} {
				n.Want(path+rest, texts[1], `{"version":1}`)
			}
			n.Want(path+"/versions", texts[1], `{"version":2}`)
			n.Want(path, texts[0], `{"version":1}`)
		}
	})
}

// Each record is cheap, but together they exceed the steps of a request.
func TestLongBatchTakesSeveralTurns(t *testing.T) {
	withNode(t, func(n *node) {
		n.check(n.tryCreate("t", 1, validateValues, validatePayloads))
		n.WantID("t-value", schema(`{"type":"integer","allOf":[`+strings.Repeat("true,", 10_000)+"true]}", jsonSchema), 1)
		records := slices.Repeat([]record.Record{valued(1, "1")}, 5500)
		n.wantAccepted("t", records...)
		records[1234] = valued(1, "{}")
		n.wantText(n.produce("t", record.None, records...), kerr.InvalidRecord.Message, "[1234] ")
	})
}
