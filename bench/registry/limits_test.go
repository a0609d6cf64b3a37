package registry

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// A limit is a row of the table in docs/schema-formats.md. Its body has n of what is limited.
type limit struct {
	name string
	most int
	body func(n int) string
}

func join(n int, format, separator string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(items, separator)
}

func nested(open, inner, end string, depth int) string {
	return strings.Repeat(open, depth) + inner + strings.Repeat(end, depth)
}

func padded(text string, size int) string { return text + strings.Repeat(" ", size-len(text)) }

var avroBody = registrytest.Schema

func jsonBody(text string, members ...string) string {
	return registrytest.Schema(text, append(members, registrytest.JSON)...)
}

func protoBody(text string, members ...string) string {
	return registrytest.Schema(text, append(members, registrytest.Protobuf)...)
}

func references(n int, subject string) string {
	return `"references":[` + join(n, `{"name":"r%d","version":1,"subject":"`+subject+`"}`, ",") + "]"
}

const proto3 = `syntax = "proto3"; `

var largeReference = `{"description":"` + strings.Repeat("d", 999_000) + `"}`

func registerReferences(c registrytest.Client) {
	c.Register("small", jsonBody("{}"))
	c.Register("large", jsonBody(largeReference))
}

var limits = []limit{
	{"bytes of Avro", 1_000_000, func(n int) string { return avroBody(padded(avroSchema("R", 16_000), n)) }},
	{"bytes of JSON Schema", 1_000_000, func(n int) string {
		return jsonBody(padded(`{"properties":{`+join(22_000, `"attribute_number_%d":{"type":"string"}`, ",")+"}}", n))
	}},
	{"bytes of Protobuf", 1_000_000, func(n int) string {
		return protoBody(padded(proto3+join(1400, "message M%d {"+join(20, "string attribute_no_%[1]d = 1%[1]d;", " ")+"}", "\n"), n))
	}},
	{"bytes with references", 8 << 20, func(n int) string { return jsonBody(padded("{}", n-8*len(largeReference)), references(8, "large")) }},
	{"references", 1000, func(n int) string { return jsonBody("{}", references(n, "small")) }},
	{"nesting of Avro", 500, func(n int) string { return avroBody(nested(`{"type":"array","items":`, `"int"`, "}", n)) }},
	{"nesting of JSON Schema", 500, func(n int) string { return jsonBody(nested(`{"not":`, "true", "}", n)) }},
	{"nesting of Protobuf", 31, func(n int) string { return protoBody(proto3 + nested("message M {", "", "}", n)) }},
	{"name in Protobuf", 255, func(n int) string { return protoBody(proto3 + "message " + strings.Repeat("M", n) + " {}") }},
	{"bytes of a body", 4 << 20, func(n int) string { return padded(avroBody(`"int"`), n) }},
	{"values of a body", 50_000, func(n int) string { return avroBody(`"int"`, `"x":[`+join(n-3, "%d", ",")+"]") }},
}

func newClient(tb testing.TB, url string) registrytest.Client {
	return registrytest.New(tb, url, new(net.Dialer).DialContext)
}

func TestLimitsAreThoseOfTheManual(t *testing.T) {
	broker, _ := start(t, t.TempDir(), true)
	c := newClient(t, broker.RegistryURL())
	registerReferences(c)
	for i, l := range limits {
		request := fmt.Sprintf("POST /compatibility/subjects/s%d/versions", i)
		if r := c.Do(request, l.body(l.most+1)); r.Status != 422 || !strings.Contains(r.Body, fmt.Sprint(l.most)) {
			t.Errorf("%s, above the limit: %d %.300s", l.name, r.Status, r.Body)
		}
		if r := c.Do(request, l.body(l.most)); r.Status != 200 {
			t.Errorf("%s, at the limit: %d %.300s", l.name, r.Status, r.Body)
		}
	}
}
