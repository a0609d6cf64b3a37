package schemaregistry_test

import (
	"crypto/md5"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestRegisterAndRead(t *testing.T) {
	withNode(t, func(n *node) {
		first, second := avroRecord(fieldA), avroRecord(fieldA, optionalFieldB)
		n.Want("POST /subjects/s/versions", schema(first), schema(first, `"id":1,"version":1,"schemaType":"AVRO"`))
		n.Want("POST /subjects/s/versions", schema(second), `{"id":2,"version":2}`)
		n.Want("POST /subjects/t/versions", schema(first), `{"id":1,"version":1}`)
		n.withoutWrites(func() {
			n.Want("POST /subjects/s/versions", schema(strings.ReplaceAll(first, ",", ",\n ")), `{"id":1,"version":1}`)
		})

		latest := schema(second, `"subject":"s","version":2,"id":2,"deleted":false,"references":null`)
		for request, want := range map[string]string{
			"/subjects":                            `["s","t"]`,
			"/subjects?subjectPrefix=t":            `["t"]`,
			"/subjects?offset=1&limit=-1":          `["t"]`,
			"/subjects?limit=1":                    `["s"]`,
			"/subjects?offset=5":                   `[]`,
			"/subjects/s/versions":                 `[1,2]`,
			"/subjects/s/versions/2":               latest,
			"/subjects/s/versions/latest":          latest,
			"/subjects/s/versions/-1":              latest,
			"/subjects/s/versions/1/schema":        first,
			"/schemas/ids/1":                       schema(first, `"id":null,"maxId":null`),
			"/schemas/ids/1?subject=t":             `{"subject":"t"}`,
			"/schemas/ids/1?fetchMaxId=True":       `{"maxId":2}`,
			"/schemas/ids/2/schema":                second,
			"/schemas/ids/1/subjects":              `["s","t"]`,
			"/schemas/ids/1/versions":              `[{"subject":"s","version":1},{"subject":"t","version":1}]`,
			"/schemas":                             `[{"id":1},{"id":2},{"id":1}]`,
			"/schemas?latestOnly=true":             `[{"subject":"s","id":2},{"subject":"t","id":1}]`,
			"/schemas/types":                       `["JSON","PROTOBUF","AVRO"]`,
			"/associations/resources/-/some-topic": `[]`,
			"/":                                    `{}`,
			"/v1/metadata/id":                      fmt.Sprintf(`{"scope":{"path":[],"clusters":{"kafka-cluster":%q}}}`, n.cluster.Node(1).Broker().ClusterID()),
		} {
			n.Want("GET "+request, "", want)
		}
		n.Want("POST /subjects/s", schema(second), latest)

		const odd = "a/b c+d%é"
		n.Register(url.PathEscape(odd), schema(first))
		n.Want("GET /subjects/"+url.PathEscape(odd)+"/versions/1", "", fmt.Sprintf(`{"subject":%q}`, odd))
	})
}

func TestErrorCodes(t *testing.T) {
	withNode(t, func(n *node) {
		n.Register("s", schema(avroRecord(fieldA)))
		n.withoutWrites(func() {
			for _, c := range []struct {
				request, body string
				code          int
			}{
				{"GET /nothing", "", 404},
				{"PUT /subjects", "{}", 405},
				{"POST /subjects/s/versions", `{"schema":`, 400},
				{"POST /subjects/s/versions", `[]`, 400},
				{"POST /subjects/s/versions", `{"schema":{"type":"int"}}`, 400},
				{"POST /subjects/s/versions", schema(`"int"`, `"metadata":{"properties":{"a":1}}`), 400},
				{"GET /subjects/x/versions", "", 40401},
				{"GET /subjects/x/versions/1", "", 40401},
				{"POST /subjects/x", schema(`"int"`), 40401},
				{"DELETE /subjects/x", "", 40401},
				{"GET /subjects/s/versions/2", "", 40402},
				{"DELETE /subjects/s/versions/2", "", 40402},
				{"POST /compatibility/subjects/x/versions/1", schema(`"int"`), 40402},
				{"GET /schemas/ids/2", "", 40403},
				{"GET /schemas/ids/x", "", 40403},
				{"GET /schemas/guids/00000000-0000-0000-0000-000000000000", "", 40403},
				{"DELETE /subjects/s?permanent=true", "", 40405},
				{"DELETE /subjects/s/versions/1?permanent=true", "", 40407},
				{"GET /config/s", "", 40408},
				{"GET /mode/s", "", 40409},
				{"POST /subjects/s/versions", schema(`"int"`), 40901},
				{"POST /subjects/s/versions", schema(`{}`, jsonSchema), 40901},
				{"POST /subjects/x/versions", `{}`, 42201},
				{"POST /subjects/x/versions", schema(`"unknown"`), 42201},
				{"POST /subjects/x/versions", schema(`message {`, protobuf), 42201},
				{"POST /subjects/x/versions", schema(`{"type":`, jsonSchema), 42201},
				{"POST /subjects/x/versions", schema(`"int"`, `"schemaType":"XML"`), 42201},
				{"POST /subjects/x/versions", schema(`"int"`, refersTo("R", "s", 2)), 42201},
				{"POST /compatibility/subjects/s/versions/1", schema(`"unknown"`), 42201},
				{"GET /subjects/s/versions/0", "", 42202},
				{"GET /subjects/s/versions/-2", "", 42202},
				{"GET /subjects/s/versions/2147483648", "", 42202},
				{"PUT /config", `{"compatibility":"SIDEWAYS"}`, 42203},
				{"PUT /mode", `{"mode":"SIDEWAYS"}`, 42204},
				{"POST /subjects/x/versions", schema(`"int"`, `"id":7`), 42205},
				{"POST /subjects/__GLOBAL/versions", schema(`"int"`), 42208},
				{"POST /contexts/.:x/subjects/s/versions", schema(`"int"`), 42208},
				{"POST /subjects/a%00b/versions", schema(`"int"`), 42208},
				{"POST /subjects/x/versions", schema(`"int"`, `"ruleSet":{"domainRules":[{}]}`), 42210},
			} {
				n.WantError(c.request, c.body, c.code)
			}
		})
	})
}

func TestMediaTypes(t *testing.T) {
	withNode(t, func(n *node) {
		const v1 = "application/vnd.schemaregistry.v1+json"
		for accept, want := range map[string]string{"": v1, "*/*": v1, "application/json": "application/json", "application/json, " + v1: v1} {
			if got := n.With("Accept", accept).Must("GET /subjects", "").Header.Get("Content-Type"); got != want {
				n.Errorf("Accept: %s: got %s, want %s", accept, got, want)
			}
		}
		for _, accepted := range []string{"application/json; charset=utf-8", "application/vnd.schemaregistry+json", "application/octet-stream"} {
			n.With("Content-Type", accepted).WantID("s", numbered(1), 1)
		}
		n.With("Accept", "text/html").WantError("GET /subjects", "", 406)
		n.With("Content-Type", "text/plain").WantError("POST /subjects/t/versions", numbered(2), 415)
		n.With("Sec-Fetch-Site", "cross-site").WantError("POST /subjects/t/versions", numbered(2), 40301)
	})
}

func TestCompatibilityLevels(t *testing.T) {
	// Each row of types is the history of a subject, and a new version. A reader of long can read int, but not the reverse.
	withNode(t, func(n *node) {
		const yes, no = true, false
		for level, want := range map[string][4]bool{
			"NONE":                {yes, yes, yes, yes},
			"BACKWARD":            {yes, no, yes, yes},
			"BACKWARD_TRANSITIVE": {yes, no, no, yes},
			"FORWARD":             {no, yes, yes, yes},
			"FORWARD_TRANSITIVE":  {no, yes, yes, no},
			"FULL":                {no, no, yes, yes},
			"FULL_TRANSITIVE":     {no, no, no, no},
		} {
			for i, types := range [][3]string{{"long", "long", "double"}, {"long", "long", "int"}, {"long", "int", "int"}, {"int", "long", "long"}} {
				subject := fmt.Sprint(level, i)
				version := func(v int) string { return schema(fmt.Sprintf(`{"type":%q,"v":%d}`, types[v], v)) }
				n.Must("PUT /config/"+subject, `{"compatibility":"NONE"}`)
				n.Register(subject, version(0))
				n.Register(subject, version(1))
				n.Want("PUT /config/"+subject, fmt.Sprintf(`{"compatibility":%q}`, strings.ToLower(level)), fmt.Sprintf(`{"compatibility":%q}`, level))
				n.Want("POST /compatibility/subjects/"+subject+"/versions", version(2), fmt.Sprintf(`{"is_compatible":%t,"messages":null}`, want[i]))
				if want[i] {
					n.Want("POST /subjects/"+subject+"/versions", version(2), `{"version":3}`)
				} else {
					n.WantError("POST /subjects/"+subject+"/versions", version(2), 40901, level)
				}
			}
		}
	})
}

func TestIncompatibilityNamesFieldAndRemedy(t *testing.T) {
	withNode(t, func(n *node) {
		n.Register("s", schema(avroRecord(fieldA)))
		changed := schema(avroRecord(fieldA, `{"name":"price","type":"int"}`))
		n.WantError("POST /subjects/s/versions", changed, 40901,
			`Schema being registered is incompatible with an earlier schema for subject "s", details: [{errorType:'READER_FIELD_MISSING_DEFAULT_VALUE'`,
			"price", "To make it compatible", "default")
		n.wantText(n.Must("POST /compatibility/subjects/s/versions/1?verbose=true", changed).Body, `"is_compatible":false`, "price")
		n.Want("POST /compatibility/subjects/unknown/versions/latest?verbose=true", changed, `{"is_compatible":true,"messages":[]}`)

		n.Must("DELETE /subjects/s/versions/1", "") // a soft-deleted version does not count
		n.Want("POST /subjects/s/versions", changed, `{"version":2}`)
	})
}

func TestConfigs(t *testing.T) {
	withNode(t, func(n *node) {
		n.Want("GET /config", "", `{"compatibilityLevel":"BACKWARD"}`)
		n.Must("PUT /config", `{"compatibility":"FORWARD"}`)
		n.Must("PUT /config/:.__GLOBAL:", `{"compatibility":"NONE"}`)
		n.Want("GET /config/s?defaultToGlobal=true", "", `{"compatibilityLevel":"FORWARD"}`)
		n.Want("GET /config/:.c:s?defaultToGlobal=true", "", `{"compatibilityLevel":"NONE"}`)
		n.Must("PUT /config/:.c:", `{"compatibility":"FULL_TRANSITIVE"}`)
		n.Want("GET /contexts/.c/config/s?defaultToGlobal=true", "", `{"compatibilityLevel":"FULL_TRANSITIVE"}`)

		n.Must("PUT /config/s", `{"compatibility":"FULL"}`)
		n.Must("PUT /config/s", `{"normalize":true,"unknown":1,"alias":null}`)
		n.Want("GET /config/s", "", `{"compatibilityLevel":"FULL","normalize":true,"unknown":null}`)
		n.Want("DELETE /config/s", "", `{"compatibilityLevel":"FULL"}`)
		n.WantError("GET /config/s", "", 40408)

		n.Register("target", numbered(1))
		n.Must("PUT /config/nickname", `{"alias":"target"}`)
		n.Want("GET /subjects/nickname/versions/1", "", `{"subject":"target"}`)
	})
}

func TestMetadata(t *testing.T) {
	withNode(t, func(n *node) {
		major := func(v string) string { return fmt.Sprintf(`"metadata":{"properties":{"major":%q}}`, v) }
		n.Must("PUT /config/s", `{"compatibilityGroup":"major"}`)
		n.WantID("s", schema(`"int"`, major("1")), 1)
		n.Want("POST /subjects/s/versions", schema(`"long"`), `{"id":2,`+major("1")+`}`)
		n.WantError("POST /subjects/s/versions", schema(`"string"`), 40901)
		n.WantID("s", schema(`"string"`, major("2")), 3)
		n.Want("POST /subjects/s/versions", "{"+major("3")+"}", schema(`"string"`, `"id":4`))
		n.Want("GET /subjects/s/metadata?key=major&value=1", "", `{"version":2}`)
		n.WantID("plain", schema(`"int"`), 5)
	})
}

func TestNormalization(t *testing.T) {
	withNode(t, func(n *node) {
		for name, c := range map[string]struct{ format, first, second, normalized string }{
			"avro": {`"schemaType":"AVRO"`, `{"type":"int","z":1,"a":2,"m":3}`, `{"m":3,"z":1,"a":2,"type":"int"}`, `{"type":"int","a":2,"m":3,"z":1}`},
			"json": {jsonSchema, `{"type":"number","maximum":1.50,"title":"t"}`, `{"title":"t","type":"number","maximum":1.50}`, `{"maximum":1.50,"title":"t","type":"number"}`},
			"protobuf": {
				protobuf, `syntax="proto3"; message M { M b = 2; int32 a = 1; }`, `syntax="proto3"; message M { int32 a = 1; M b = 2; }`,
				"syntax = \"proto3\";\n\nmessage M {\n  int32 a = 1;\n  .M b = 2;\n}\n",
			},
		} {
			first, second := schema(c.first, c.format), schema(c.second, c.format)
			n.Want("POST /subjects/"+name+"/versions?normalize=False", first, `{"version":1}`)
			n.Want("POST /subjects/"+name+"/versions", second, `{"version":2}`)

			n.Want("POST /subjects/"+name+"-query/versions?normalize=True", first, schema(c.normalized, `"version":1`))
			n.Want("POST /subjects/"+name+"-query?normalize=true", second, `{"version":1}`)

			n.Must("PUT /config/"+name+"-config", `{"normalize":true}`)
			n.Want("POST /subjects/"+name+"-config/versions", first, schema(c.normalized, `"version":1`))
			n.Want("POST /subjects/"+name+"-config/versions", second, `{"version":1}`)
		}
	})
}

func TestDeletion(t *testing.T) {
	withNode(t, func(n *node) {
		n.Must("PUT /config/s", `{"compatibility":"NONE"}`)
		for id := 1; id <= 3; id++ {
			n.WantID("s", numbered(id), id)
		}
		n.WantID("t", numbered(1), 1)

		n.Want("DELETE /subjects/s/versions/latest", "", "3")
		n.WantError("DELETE /subjects/s/versions/3", "", 40406)
		n.WantError("GET /subjects/s/versions/3", "", 40402)
		n.WantError("POST /subjects/s", numbered(3), 40403)
		n.Want("POST /subjects/s?deleted=true", numbered(3), `{"version":3,"deleted":true}`)
		n.Want("GET /subjects/s/versions/latest", "", `{"version":2}`)
		n.Want("GET /subjects/s/versions", "", "[1,2]")
		n.Want("GET /subjects/s/versions?deletedOnly=true", "", "[3]")
		n.Want("GET /subjects/s/versions?deleted=true&deletedAsNegative=true", "", "[1,2,-3]")
		n.Want("GET /schemas/ids/3", "", numbered(3))
		n.Want("DELETE /subjects/s/versions/3?permanent=true", "", "3")
		n.WantError("GET /schemas/ids/3", "", 40403)

		n.Want("DELETE /subjects/s", "", "[1,2]")
		n.WantError("DELETE /subjects/s", "", 40404)
		n.Want("GET /subjects", "", `["t"]`)
		n.Want("GET /subjects?deleted=true", "", `["s","t"]`)
		n.Want("GET /subjects?deletedOnly=true", "", `["s"]`)
		n.Want("GET /config/s", "", `{"compatibilityLevel":"NONE"}`)

		n.Want("DELETE /subjects/s?permanent=true", "", "[1,2]")
		n.WantError("GET /config/s", "", 40408)
		n.WantError("GET /schemas/ids/2", "", 40403)
		n.Want("GET /schemas/ids/1/subjects?deleted=true", "", `["t"]`)
		n.Want("POST /subjects/s/versions", numbered(2), `{"id":4,"version":1}`)
	})
}

func TestReferences(t *testing.T) {
	for name, c := range map[string]struct{ format, reference, target, referrer string }{
		"avro":     {`"schemaType":"AVRO"`, "n.E", `{"type":"enum","name":"n.E","symbols":["A"]}`, avroRecord(`{"name":"e","type":"n.E"}`)},
		"protobuf": {protobuf, "a/e.proto", `syntax="proto3"; package n; message E {}`, `syntax="proto3"; import "a/e.proto"; message M { n.E e = 1; }`},
		"json":     {jsonSchema, "e.json", `{"type":"string"}`, `{"properties":{"e":{"$ref":"e.json"}}}`},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(n *node) {
				n.WantID("e", schema(c.target, c.format), 1)
				n.WantError("POST /subjects/s/versions", schema(c.referrer, c.format), 42201)
				n.WantID("s", schema(c.referrer, c.format, refersTo(c.reference, "e", -1)), 2)
				n.Want("GET /schemas/ids/2", "", "{"+refersTo(c.reference, "e", 1)+"}")
				n.Want("POST /subjects/s", schema(c.referrer, c.format, refersTo(c.reference, "e", 1)), `{"id":2}`)
				n.Want("GET /subjects/e/versions/1/referencedby", "", "[2]")

				n.WantError("DELETE /subjects/e", "", 42206)
				n.WantError("DELETE /subjects/e/versions/1", "", 42206)
				n.Must("DELETE /subjects/s", "")
				n.Want("GET /subjects/e/versions/1/referencedby", "", "[]")
				n.Must("DELETE /subjects/e", "")
				n.WantError("DELETE /subjects/e?permanent=true", "", 42206)
				n.WantError("POST /subjects/t/versions", schema(c.referrer, c.format, refersTo(c.reference, "e", 1)), 42201)
				n.Must("DELETE /subjects/s?permanent=true", "")
				n.Must("DELETE /subjects/e?permanent=true", "")
			})
		})
	}
}

// Serializers send an Avro schema with the types of its references written out.
func TestResolvedAvroFindsVersionWithReferences(t *testing.T) {
	withNode(t, func(n *node) {
		const enum = `{"type":"enum","name":"E","symbols":["A"]}`
		n.Register("e", schema(enum))
		n.WantID("s", schema(avroRecord(`{"name":"e","type":"E"}`), refersTo("E", "e", 1)), 2)
		resolved := schema(avroRecord(`{"name":"e","type":` + enum + `}`))
		n.WantID("s", resolved, 2)
		n.Want("GET /schemas/ids/2?format=resolved", "", resolved)
	})
}

func TestReadOnlyModes(t *testing.T) {
	withNode(t, func(n *node) {
		n.Register("s", numbered(1))
		n.Want("GET /mode", "", `{"mode":"READWRITE"}`)
		n.Want("PUT /mode", `{"mode":"readonly"}`, `{"mode":"READONLY"}`)
		n.Want("GET /mode/s?defaultToGlobal=true", "", `{"mode":"READONLY"}`)
		n.WantID("s", numbered(1), 1)
		n.WantError("POST /subjects/t/versions", numbered(2), 42205, "read-only")
		n.WantError("DELETE /subjects/s", "", 42205)
		n.WantError("DELETE /subjects/s/versions/1", "", 42205)
		n.WantError("PUT /config/s", `{"compatibility":"NONE"}`, 42205)

		n.Must("PUT /mode/t", `{"mode":"READWRITE"}`)
		n.WantID("t", numbered(2), 2)
		n.Must("PUT /mode", `{"mode":"READONLY_OVERRIDE"}`)
		n.WantError("DELETE /subjects/t", "", 42205)
		n.Want("DELETE /mode?recursive=true", "", `{"mode":"READONLY_OVERRIDE"}`)
		n.WantError("GET /mode/t", "", 40409)
		n.Want("DELETE /subjects/t", "", "[1]")
	})
}

func TestImport(t *testing.T) {
	withNode(t, func(n *node) {
		const register = "POST /subjects/s/versions"
		n.WantID("old", numbered(1), 1)
		n.WantID("gone", numbered(2), 2)
		n.Must("DELETE /subjects/gone", "")
		n.Must("DELETE /subjects/gone?permanent=true", "")
		n.WantError("PUT /mode", `{"mode":"IMPORT"}`, 42205, "force")
		n.Must("PUT /mode?force=true", `{"mode":"IMPORT"}`)

		n.Want(register, numbered(3, `"id":100,"version":5`), `{"id":100,"version":5}`)
		n.Want(register, numbered(4, `"id":50,"version":2`), `{"id":50,"version":2}`) // incompatible, and out of order
		n.Want(register, numbered(3, `"id":101`), `{"id":101,"version":6}`)
		n.WantError(register, numbered(5), 42205, "needs an ID")
		n.WantError(register, numbered(5, `"id":1`), 42205, "belongs to another schema")
		n.WantError(register, numbered(5, `"id":2`), 42205, "belonged to another schema")
		n.WantError(register, numbered(5, `"id":60,"version":5`), 42205, "Version 5")
		n.WantID("gone", numbered(2, `"id":2`), 2)
		n.Want("GET /subjects/s/versions", "", "[2,5,6]")

		// A copy of another registry keeps the text, because records name its GUID.
		const spaced = `{ "type": "int" }`
		n.Want("POST /subjects/copy/versions", schema(spaced, `"id":70,"guid":"`+guidOf(spaced)+`"`), schema(spaced))

		n.Must("DELETE /mode", "")
		n.WantID("new", numbered(5), 102)
	})
}

func TestContexts(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID("s", numbered(1), 1)
		n.WantID(":.c:s", numbered(2), 1)
		n.Want("POST /contexts/.c/subjects/t/versions", numbered(3), `{"id":2}`)
		n.Want("GET /contexts", "", `[".",".c"]`)
		n.Want("GET /subjects", "", `[":.c:s",":.c:t","s"]`)
		n.Want("GET /subjects?subjectPrefix=", "", `["s"]`)
		n.Want("GET /subjects?subjectPrefix=:.c:", "", `[":.c:s",":.c:t"]`)
		n.Want("GET /schemas/ids/1", "", numbered(1))
		n.Want("GET /schemas/ids/1?subject=s", "", numbered(1))
		n.Want("GET /schemas/ids/1?subject=:.c:s", "", numbered(2))
		n.Want("GET /contexts/.c/schemas/ids/1", "", numbered(2))
		n.Want("GET /schemas/ids/2?subject=t", "", numbered(3))
		n.WantError("GET /schemas/ids/2", "", 40403)

		// A reference without a context means the referrer's.
		n.Register(":.c:u", schema(avroRecord(`{"name":"f","type":"F"}`), refersTo("F", "s", 1)))
		n.Want("GET /subjects/:.c:s/versions/1/referencedby", "", "[3]")
		n.Want("GET /subjects/s/versions/1/referencedby", "", "[]")

		for _, subject := range []string{":.c:u", ":.c:t", ":.c:s"} {
			n.Must("DELETE /subjects/"+subject, "")
			n.WantError("DELETE /contexts/.c", "", 42211)
			n.Must("DELETE /subjects/"+subject+"?permanent=true", "")
		}
		if status := n.Do("DELETE /contexts/.c", "").Status; status != http.StatusNoContent {
			n.Errorf("deleting an empty context: got the status %d", status)
		}
		n.Want("GET /contexts", "", `["."]`)
		n.WantID(":.c:s", numbered(9), 4)
	})
}

// guidOf returns the MD5 of data in the form of a UUID.
func guidOf(data string) string {
	sum := md5.Sum([]byte(data))
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:])
}

func TestGUIDs(t *testing.T) {
	withNode(t, func(n *node) {
		const enum = `{"type":"enum","name":"E","symbols":["A"]}`
		referrer := avroRecord(`{"name":"e","type":"E"}`)
		n.Want("POST /subjects/e/versions", schema(enum), `{"guid":"`+guidOf(enum)+`"}`)
		n.Want("POST /subjects/s/versions", schema(referrer, refersTo("E", "e", 1)), `{"guid":"`+guidOf(referrer+"Ee\x00\x00\x00\x01")+`"}`)
		n.Register(":.c:first", numbered(1))
		n.Register(":.c:e", schema(enum))
		n.Want("GET /schemas/guids/"+guidOf(enum), "", schema(enum))
		n.Want("GET /schemas/guids/"+guidOf(enum)+"/ids", "", `[{"context":".","id":1},{"context":".c","id":2}]`)
	})
}

// textOf returns the member "schema" of a JSON object.
func (n *node) textOf(object string) string {
	n.Helper()
	var o struct{ Schema string }
	n.check(json.Unmarshal([]byte(object), &o))
	return o.Schema
}

func TestDeletionDoesNotFollowAnAlias(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID("mine", numbered(1), 1)
		n.WantID("other", numbered(2), 2)
		n.Must("PUT /config/mine", `{"alias":"other"}`)
		n.Want("GET /subjects/mine/versions/1", "", `{"id":2}`)
		n.Want("GET /subjects/mine/versions/1?ignoreAlias=true", "", `{"id":1}`)
		n.Must("DELETE /subjects/mine/versions/1", "")
		n.Must("DELETE /subjects/mine?permanent=true", "")
		n.Want("GET /subjects", "", `["other"]`)
	})
}

func TestGlobalOverrideStopsAllContexts(t *testing.T) {
	withNode(t, func(n *node) {
		n.Must("PUT /mode/own", `{"mode":"READWRITE"}`)
		n.Must("PUT /mode", `{"mode":"READONLY"}`)
		n.WantID(":.c:s", numbered(1), 1)
		n.WantID("own", numbered(1), 1)
		n.Must("PUT /mode/:.__GLOBAL:", `{"mode":"READONLY_OVERRIDE"}`)
		for _, subject := range []string{"own", "new", ":.c:s", ":.new:s"} {
			n.WantError("POST /subjects/"+subject+"/versions", numbered(2), 42205, "read-only")
		}
	})
}
