package schemaregistry_test

import (
	"encoding/base64"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// Each case is the trigger of a bug that was reported for another registry. TestLossStopsWrites covers redpanda#4903 and
// redpanda#31602, and TestSchemaIDsAreUniqueAcrossFailover in internal/testkit/clustertest covers karapace#876 and schema-registry#893.
func TestBugsOfOtherRegistries(t *testing.T) {
	const register, enum = "POST /subjects/s/versions", `{"type":"enum","name":"E","symbols":["A"]}`
	for name, test := range map[string]func(*node){
		"redpanda#16649 nullable field without default": func(n *node) {
			n.Register("s", schema(avroRecord(fieldA)))
			n.WantError(register, schema(avroRecord(fieldA, requiredFieldB)), 40901, "READER_FIELD_MISSING_DEFAULT_VALUE")
		},
		"redpanda#4120 nullable field with default": func(n *node) {
			n.Register("s", schema(avroRecord(fieldA)))
			n.WantID("s", schema(avroRecord(fieldA, optionalFieldB)), 2)
		},
		"redpanda#4297 repeated definition": func(n *node) {
			first := `{"name":"a","type":` + enum + `}`
			n.Want(register, schema(avroRecord(first, `{"name":"b","type":`+enum+`}`)), schema(avroRecord(first, `{"name":"b","type":"E"}`)))
		},
		"redpanda#18561 register after deleting each version": func(n *node) {
			n.Register("s", schema(`"int"`))
			n.Register("s", schema(`"long"`))
			n.Must("DELETE /subjects/s/versions/1", "")
			n.Must("DELETE /subjects/s/versions/2", "")
			n.Want(register, schema(`"int"`), `{"id":1,"version":3}`)
			n.Want("GET /subjects/s/versions", "", "[3]")
		},
		"redpanda#23038 null members": func(n *node) {
			n.WantID("s", numbered(1, `"metadata":null,"ruleSet":null,"references":null,"schemaType":null,"id":null,"unknown":1`), 1)
		},
		"redpanda#26331 repeated import": func(n *node) {
			n.Must("PUT /mode", `{"mode":"IMPORT"}`)
			n.WantID("s", numbered(1, `"id":7,"version":3`), 7)
			n.withoutWrites(func() { n.WantID("s", numbered(1, `"id":7,"version":3`), 7) })
		},
		"redpanda#17091 schema-registry#1056 compacted deletions": func(n *node) {
			for id, subject := range []string{"soft", "hard", "whole"} {
				n.Register(subject, numbered(id+1))
			}
			n.Must("DELETE /subjects/soft/versions/1", "")
			n.Must("DELETE /subjects/hard/versions/1", "")
			n.Must("DELETE /subjects/hard/versions/1?permanent=true", "")
			n.Must("DELETE /subjects/whole", "")
			n.compact()
			n.start()
			n.Want("GET /schemas?deleted=true", "", `[{"subject":"soft","id":1,"deleted":true},{"subject":"whole","id":3,"deleted":true}]`)
		},
		"karapace#1263 serialized with references": func(n *node) {
			n.Register("e", schema(`syntax="proto3"; message E {}`, protobuf))
			n.Register("s", schema(`syntax="proto3"; import "e.proto"; message M { E e = 1; }`, protobuf, refersTo("e.proto", "e", 1)))
			serialized := n.textOf(n.Must("GET /schemas/ids/2?format=serialized", "").Body)
			descriptor, err := base64.StdEncoding.DecodeString(serialized)
			n.check(err)
			n.wantText(string(descriptor), "e.proto", ".E")
			n.Must("POST /subjects/copy/versions", schema(serialized, protobuf, refersTo("e.proto", "e", 1)))
		},
		"karapace#1329 recursive JSON Schema": func(n *node) {
			tree := func(value string) string {
				return schema(`{"type":"object","properties":{"next":{"$ref":"#"},"value":{"type":"`+value+`"}}}`, jsonSchema)
			}
			n.Register("s", tree("integer"))
			n.Want("POST /compatibility/subjects/s/versions/1", tree("number"), `{"is_compatible":true}`)
			n.Want("POST /compatibility/subjects/s/versions/1", tree("string"), `{"is_compatible":false}`)
		},
		"apicurio-registry#2226 unknown text under a known subject": func(n *node) {
			n.Register("s", numbered(1))
			n.WantError("POST /subjects/s", numbered(2), 40403)
		},
		"apicurio-registry#1081 members of an error": func(n *node) {
			if got, want := n.Do("GET /subjects/s/versions", "").Body, `{"error_code":40401,"message":"Subject 's' not found."}`; got != want {
				n.Errorf("got %s, want %s", got, want)
			}
		},
		"apicurio-registry#2572 new enum symbol": func(n *node) {
			n.Must("PUT /config", `{"compatibility":"FORWARD"}`)
			n.Register("s", schema(enum))
			n.WantError(register, schema(`{"type":"enum","name":"E","symbols":["A","B"]}`), 40901, "MISSING_ENUM_SYMBOLS")
		},
	} {
		t.Run(name, func(t *testing.T) { withNode(t, test) })
	}

	t.Run("karapace#347 schema-registry#4420 another spelling of a key", func(t *testing.T) {
		withStoppedNode(t, func(n *node) {
			n.takeOver(registrytest.Record{Key: []byte(`{"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"}`), Value: versionRecord("s", 1, 1, numbered(1)).Value})
			n.Want("DELETE /subjects/s/versions/1", "", "1")
			n.Want("DELETE /subjects/s/versions/1?permanent=true", "", "1")
			n.compact()
			n.start()
			n.Want("GET /subjects?deleted=true", "", "[]")
		})
	})
	t.Run("karapace#89 another spelling of a schema", func(t *testing.T) {
		withStoppedNode(t, func(n *node) {
			const sorted = `{"fields": [{"name": "a", "type": "int"}], "name": "R", "type": "record"}`
			n.takeOver(versionRecord("s", 1, 1, schema(sorted)))
			n.Want("POST /subjects/s", schema(avroRecord(fieldA)), schema(sorted, `"id":1`))
			n.withoutWrites(func() { n.WantID("s", schema(avroRecord(fieldA)), 1) })
		})
	})
}
