package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

// framedSeven is the Avro int 7 with the schema ID 1.
const framedSeven = "\x00\x00\x00\x00\x01\x0e"

func startWithSubjects(t *testing.T) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t, schemaregistry.Listen("127.0.0.1:0")).Addr())
	mustRun(t, `"int"`, "schemas register t-key - --type avro")
	mustRun(t, `"int"`, "schemas register t-value - --type avro")
}

// An awaitedNotice is a standard error, and an input that ends once the former has received a text.
type awaitedNotice struct {
	text     string
	terminal bool
	ctx      context.Context
	seen     context.CancelFunc
}

func (n awaitedNotice) IsTerminal() bool { return n.terminal }

func (n awaitedNotice) Write(p []byte) (int, error) {
	if strings.Contains(string(p), n.text) {
		n.seen()
	}
	return len(p), nil
}

func (n awaitedNotice) Read([]byte) (int, error) {
	<-n.ctx.Done()
	return 0, io.EOF
}

func TestProduceWarnsAboutSubject(t *testing.T) {
	startWithSubjects(t)
	f := func(input, flags, want string) {
		t.Helper()
		ctx, seen := context.WithTimeout(t.Context(), time.Minute)
		defer seen()
		root, notice := rootCommand(), awaitedNotice{want, input == "", ctx, seen}
		root.SetArgs(strings.Fields("produce t " + flags))
		root.SetErr(notice)
		root.SetIn(notice)
		if input != "" {
			root.SetIn(io.MultiReader(strings.NewReader(input), notice))
		}
		code := execute(t.Context(), root)
		if code != 0 || ctx.Err() != context.Canceled {
			t.Errorf("%q: got exit code %d and %v, want 0 and %q", flags, code, ctx.Err(), want)
		}
	}
	f("", "", "--value-schema t-value") // before the user has typed anything
	f("text\n", "", "--value-schema t-value")
	f("key:7\n", "-K : --value-schema t-value", "--key-schema t-key")

	for _, registry := range []http.HandlerFunc{
		func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) },
		func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		server := httptest.NewServer(registry)
		t.Setenv("GREGOR_SCHEMA_REGISTRY", server.URL)
		mustRun(t, "x", "produce t")
		server.Close()
	}
	t.Setenv("GREGOR_SCHEMA_REGISTRY", "not a URL")
	mustRun(t, "x", "produce t")
	if got, want := mustRun(t, "", "consume t -e -f %v"), "text"+framedSeven+"xxx"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSubjectCheckLooksUpOnlyPlainParts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := func(want int, list ...*kgo.Record) {
			t.Helper()
			warnings := make(chan string, 10)
			c := newSubjectCheck(t.Context(), "t", func(text string) { warnings <- text })
			c.lookup = func(context.Context, string) (*schemas.Schema, error) {
				time.Sleep(subjectWaitMax / 2)
				return &schemas.Schema{Type: schema.Avro}, nil
			}
			for _, r := range list {
				c.observe(r)
			}
			c.finish()
			if len(warnings) != want {
				t.Errorf("got %d warnings, want %d", len(warnings), want)
			}
		}
		framed, plain := []byte(framedSeven), []byte("7")
		f(0, &kgo.Record{Key: framed}, &kgo.Record{Value: plain, Headers: []kgo.RecordHeader{{Key: schema.ValueHeader, Value: framed[:5]}}})
		f(1, &kgo.Record{Value: framed}, &kgo.Record{Value: plain}, &kgo.Record{Value: plain})
		f(2, &kgo.Record{Key: plain, Value: []byte{}})
	})
}
