package schemaregistry_test

import (
	"fmt"
	"testing"
)

// One schema as Python sends it, as Confluent's registry stores that, and as an earlier gregor did.
const (
	orderDescriptor = "CgpzaG9wLnByb3RvEgRzaG9wIpgBCgVPcmRlchInCgZsYWJlbHMYASADKAsyFy5zaG9wLk9yZGVyLkxhYmVsc0VudHJ5Gi0KC0xhYmVsc0VudHJ5EgsKA2tleRgBIAEoCRINCgV2YWx1ZRgCIAEoCToCOAEaFQoEUGFpZBINCgVjZW50cxgBIAEoAxogCghSZWZ1bmRlZBIUCgxyZWZ1bmRfY2VudHMYASABKANiBnByb3RvMw=="
	orderStart      = "syntax = \"proto3\";\npackage shop;\n\nmessage Order {\n"
	orderEnd        = "  message Paid {\n    int64 cents = 1;\n  }\n  message Refunded {\n    int64 refund_cents = 1;\n  }\n}\n"
	orderWithEntry  = orderStart + "  repeated .shop.Order.LabelsEntry labels = 1;\n\n" +
		"  message LabelsEntry {\n    option map_entry = true;\n  \n    string key = 1;\n    string value = 2;\n  }\n" + orderEnd
	orderWithMap = orderStart + "  map<string, string> labels = 1;\n\n" + orderEnd
)

func TestEachSerializerGetsItsMessageIndexes(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		descriptor, withEntry := schema(orderDescriptor, protobuf), schema(orderWithEntry, protobuf)
		n.takeOver(versionRecord("confluent", 1, 1, withEntry), versionRecord("gregor", 1, 2, schema(orderWithMap, protobuf)))
		javascript := n.With("Confluent-Client-Version", "javascript/1.10.1")
		n.WantID("confluent", descriptor, 1)
		javascript.WantError("POST /subjects/confluent", descriptor, 40403, "register the .proto file")
		n.Want("POST /subjects/confluent/versions?normalize=true", withEntry, `{"id":2}`)

		n.Want("POST /subjects/gregor", descriptor, `{"id":2}`)
		n.WantID("gregor", descriptor, 3)
		n.Want("POST /subjects/gregor", descriptor, `{"id":3}`)
		n.WantID("gregor", withEntry, 3)
		javascript.Want("POST /subjects/gregor", descriptor, `{"id":2}`)
		javascript.WantID("gregor", descriptor, 4) // with ID 2, a Go client would read its records as map entries
	})
}

func TestRegisteredFileServesProducersThatCannotAddAVersion(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		descriptor, file := schema(orderDescriptor, protobuf), schema(orderWithMap, protobuf)
		withoutRefunds := schema(orderStart+"  map<string, string> labels = 1;\n  message Paid { string cents = 1; }\n}\n", protobuf)
		n.takeOver(versionRecord("frozen", 1, 1, file), versionRecord("evolved", 1, 1, file), versionRecord("evolved", 2, 2, withoutRefunds))
		n.Must("PUT /mode/frozen", `{"mode":"READONLY"}`)
		for _, subject := range []string{"frozen", "evolved"} {
			for _, query := range []string{"", "?normalize=true"} {
				n.Want("POST /subjects/"+subject+query, descriptor, `{"id":1,"version":1}`)
				n.Want("POST /subjects/"+subject+"/versions"+query, descriptor, `{"id":1,"version":1}`)
			}
		}
		n.Want("POST /compatibility/subjects/evolved/versions", descriptor, `{"is_compatible":true}`)
		n.Want("POST /compatibility/subjects/evolved/versions/2", descriptor, `{"is_compatible":false}`)
		n.WantError("POST /subjects/frozen/versions", withoutRefunds, 42205)

		// A producer that can add a version gets its own indexes, and the file is found in that version too.
		n.WantID("python", descriptor, 3)
		n.Want("POST /subjects/python", file, `{"id":3}`)
	})
}

// The producer refers to the version of the import that has its indexes, whereas the pipeline has referred to the file.
func TestImportWithOtherIndexesIsEquivalent(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		importer := func(version int) string {
			return schema(`syntax = "proto3"; import "shop.proto"; message Event { shop.Order order = 1; }`, protobuf,
				fmt.Sprintf(`"references":[{"name":"shop.proto","subject":"shop","version":%d}]`, version))
		}
		n.takeOver(versionRecord("shop", 1, 1, schema(orderWithMap, protobuf)), versionRecord("events", 1, 2, importer(1)))
		n.WantID("shop", schema(orderDescriptor, protobuf), 3)
		n.Want("POST /subjects/events", importer(2), `{"id":2}`)
	})
}

func TestUnreadableOptionIsServedRepaired(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		const stored, repaired = "syntax = \"proto3\";\n\noption (range) = { gte : - 90 };\n", "syntax = \"proto3\";\n\noption (range) = {\n  gte: -90\n};\n"
		n.takeOver(versionRecord("s", 1, 1, schema(stored, protobuf)))
		guid := fmt.Sprintf(`"guid":%q`, guidOf(stored))
		for _, path := range []string{"/schemas/ids/1", "/subjects/s/versions/1", "/schemas/guids/" + guidOf(stored)} {
			n.Want("GET "+path, "", schema(repaired, guid))
			n.Want("GET "+path+"?asStored=true", "", schema(stored, guid))
		}
		n.WantID("s", schema(repaired, protobuf), 1)
	})
}

func TestSchemaThatProtocRejectsCanEvolve(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		with := func(field string) string {
			return schema(`syntax = "proto3"; import "validate/validate.proto"; enum A { UNKNOWN = 0; } enum B { UNKNOWN = 0; }
				message M { string line_1 = 1 [(validate.rules).string.min_len = 1]; string line1 = 2; `+field+` }`, protobuf)
		}
		n.takeOver(versionRecord("s", 1, 1, with("")))
		n.WantID("s", with("string note = 9;"), 2)
		n.WantError("POST /subjects/s/versions", with("A note = 9;"), 40901)
	})
}
