package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

// The running registry is that of a second broker, whose topic is copied to a broker without a registry.
func TestSchemasPreflight(t *testing.T) {
	start := func(option func(*gregor.Options)) *gregor.Broker {
		o := gregor.Options{DataDir: t.TempDir(), Listen: "127.0.0.1:0", Set: []string{"gregor.registry.compatibility.level=full"}}
		option(&o)
		b, err := gregor.Start(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = b.Close(context.Background()) })
		return b
	}
	old := start(schemaregistry.Listen("127.0.0.1:0"))
	t.Setenv("GREGOR_BROKER", start(func(*gregor.Options) {}).Addr())
	registry := schemasProxy{t, old.RegistryURL()}
	registry.want(2, "_schemas")
	mustRun(t, "", "topics create _schemas -p 1 -c cleanup.policy=compact")
	registry.want(2, "nothing to compare")

	mustRun(t, `"int"`, "schemas register a - --type avro -b "+old.Addr())
	mustRun(t, `syntax = "proto3"; message M { int32 f = 1; }`, "schemas register :.c:p - --type protobuf -b "+old.Addr())
	registry.want(1, `version 1 of subject "a": the registry has it, but gregor would not`)
	stored := runCommand(t.Context(), false, "", strings.Fields("consume _schemas --from beginning -e --json -b "+old.Addr())...)
	mustRun(t, stored.stdout, "produce _schemas --json")
	mustRun(t, "junk\n", "produce _schemas --key junk")
	registry.want(0, "compared 2 subjects with 2 versions; gregor can take over")
	registry.want(0, "would skip the record at offset")

	registry.want(1, `problem: compatibility is "NONE", but would be "FULL"`, "FULL", "NONE")
	registry.want(1, "validateFields is true, which gregor does not support", `"FULL"`, `"FULL","validateFields":true`)
	registry.want(0, "can take over", `"FULL"`, `"FULL","validateFields":false,"validateNewSchemas":true`)
	registry.want(1, `mode is "READONLY"`, "READWRITE", "READONLY")
	registry.want(1, "its ID is 7, but would be 1", `"id":1`, `"id":7`)
	registry.want(1, "its GUID is", `"guid":"`, `"guid":"0`)
	registry.want(1, "another text", `\"int\"`, `\"long\"`)
	registry.want(1, "other metadata", `"guid"`, `"metadata":{"properties":{"k":"v"}},"guid"`)
	registry.want(1, "IDs up to 9 were given out", `".":1`, `".":9`)
	registry.want(1, "the registry does not show it", `,"a"]`, "]", `["a"]`, "[]")
	registry.want(0, "compared 2 subjects", `,"a"]`, "]") // a list in two pages
	registry.want(2, "may not read", `"hidden":false`, `"hidden":true`)

	// The running registry now seems to have, and to accept, a text that gregor cannot parse.
	mustRun(t, `{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}|{"id":2,"schema":"\"future\""}`+"\n", "produce _schemas --key-separator |")
	registry.want(1, `problem: version 1 of subject "a": gregor cannot parse it`,
		`"a","version":1,"id":1,"guid"`, `"a","version":1,"id":2,"other"`, `\"int\"`, `\"future\"`, "42201", "42200")

	mustRun(t, "", "configs set topic:_schemas cleanup.policy=delete --yes")
	registry.want(1, "deletes old records")
}

type schemasProxy struct {
	*testing.T
	url string
}

// want runs the preflight check against the registry, with pairs of replacements in its responses.
func (p schemasProxy) want(code int, text string, replacements ...string) {
	p.Helper()
	target, _ := url.Parse(p.url)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && (r.Method != http.MethodPost || strings.HasSuffix(r.URL.Path, "/versions")) {
			p.Errorf("%s %s is not a read", r.Method, r.URL)
		}
		response, proxy := httptest.NewRecorder(), httputil.NewSingleHostReverseProxy(target)
		proxy.Transport = &http.Transport{DisableKeepAlives: true}
		proxy.ServeHTTP(response, r)
		w.WriteHeader(response.Code)
		fmt.Fprint(w, strings.NewReplacer(replacements...).Replace(response.Body.String()))
	}))
	defer server.Close()
	got := runCommand(p.Context(), false, "", "schemas", "preflight", "--from", server.URL)
	if got.code != code || !strings.Contains(got.stdout+got.stderr, text) {
		p.Errorf("got %+v, want the exit code %d and %q", got, code, text)
	}
}
