package main

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestConsumeDecodesOnTerminal(t *testing.T) {
	startWithSubjects(t)
	mustRun(t, "7", "produce t -k 1 --key-schema t-key --value-schema t-value")
	mustRun(t, `{"a": 1}`, "produce t")
	f := func(onTerminal bool, flags, stdout, notice string) {
		t.Helper()
		got := runCommand(t.Context(), onTerminal, "", strings.Fields("consume t -o start -n 2 "+flags)...)
		if got.code != 0 || !strings.Contains(got.stdout, stdout) || notice == "" && strings.Contains(got.stderr, "decod") ||
			notice != "" && strings.Count(got.stderr, notice) != 1 {
			t.Errorf("%s: got %+v, want %q and the notice %q", flags, got, stdout, notice)
		}
	}
	const escaped = `\x00\x00\x00\x00\x01\x0e`
	f(true, "", "7\n{\"a\": 1}\n", "decoding records")
	f(true, "-f %k=%s --share s", "1=7=", "decoding records")
	f(false, "", framedSeven+"\n{\"a\": 1}\n", "")
	f(true, "--decode=false", escaped, "")
	f(true, "-f %o", "01", "")
	f(true, "-f %S:%s", "6:"+escaped, "use --decode")
	f(true, "-o json", "AAAAAAEO", "use --decode")
	f(true, "--json", "AAAAAAEO", "use -o json --decode")
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t).Addr())
	mustRun(t, framedSeven+"\n"+framedSeven, "produce t")
	f(true, "", escaped, "--schema-registry URL")
	t.Setenv("GREGOR_SCHEMA_REGISTRY", "not a URL")
	f(true, "", escaped, "use --decode")
}

func TestTerminalDoesNotWaitForSlowRegistry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		respond, notices := make(chan struct{}), ""
		f := &decodingFlags{ctx: t.Context(), notify: func(text string) { notices += text }}
		f.builtIn = schemas.New(func(context.Context, schemas.Request) (schemas.Response, error) {
			<-respond
			return schemas.Response{Status: 200, Body: []byte(`{"schema":"\"int\""}`)}, nil
		})
		pattern, _ := records.ParseFormat("%v")
		encode, r := f.terminalText(pattern), &kgo.Record{Topic: "t", Value: []byte(framedSeven)}
		got := encode(encode(nil, r), r)
		close(respond)
		synctest.Wait()
		got = encode(got, r)
		if string(got) != framedSeven+framedSeven+"7" || strings.Count(notices, "is slow") != 1 {
			t.Errorf("got %q and %q, want bytes until the schema arrives, and one notice", got, notices)
		}
	})
}
