package member

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

// A voter reports that it is new only once it has read its directories. Otherwise the voters could bootstrap a second
// cluster.
func TestVoterReportsClusterID(t *testing.T) {
	v := &Member{opts: Options{Channels: new(channels.Set)}}
	request := func() (string, error) {
		w := new(wire.Response)
		err := v.Handle(t.Context(), &wire.Request{Key: quorum.ClusterKey}, w)
		return string(w.Buf), err
	}
	if response, err := request(); !errors.Is(err, errNotReady) || response != "" {
		t.Errorf("while it reads its directories: %q, %v", response, err)
	}
	for id, want := range map[string]string{"": "\x00\x00", "abc": "\x00\x03abc"} {
		v.cluster.Store(&id)
		if response, err := request(); err != nil || response != want {
			t.Errorf("cluster %q: %q, %v", id, response, err)
		}
	}
	if err := v.Handle(t.Context(), &wire.Request{Key: 18}, new(wire.Response)); !errors.Is(err, errNotReady) {
		t.Errorf("a request before the controller runs: %v", err)
	}
	if err := v.Handle(t.Context(), &wire.Request{Key: quorum.HelloKey, Body: []byte{1}}, new(wire.Response)); err == nil {
		t.Error("a malformed hello got a response")
	}
}

func TestQuorumTuning(t *testing.T) {
	parse := func(settings ...string) (quorum.Tuning, error) {
		t.Helper()
		for i := range settings {
			settings[i] = "controller.quorum." + settings[i]
		}
		c, _, err := config.Parse(strings.NewReader(strings.Join(settings, "\n")), "server.properties", nil)
		if err != nil {
			t.Fatal(err)
		}
		return QuorumTuning(c)
	}
	const ms = time.Millisecond
	want := quorum.Tuning{FetchTimeout: 11 * ms, ElectionTimeout: 12 * ms, RequestTimeout: 13 * ms, RetryBackoff: 14 * ms, FetchBytes: 15, FetchSnapshotBytes: 16}
	got, err := parse("fetch.timeout.ms=11", "election.timeout.ms=12", "request.timeout.ms=13", "retry.backoff.ms=14", "fetch.max.bytes=15", "fetch.snapshot.max.bytes=16")
	if got != want || err != nil {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if _, err := parse("election.timeout.ms=0"); err != nil {
		t.Error(err)
	}
	for _, bad := range []string{"fetch.timeout.ms=0", "fetch.timeout.ms=9", "election.timeout.ms=9", "request.timeout.ms=0"} {
		if _, err := parse(bad); err == nil || err.Error() != "controller.quorum."+bad+": want at least 10" {
			t.Errorf("%s: %v", bad, err)
		}
	}
}
