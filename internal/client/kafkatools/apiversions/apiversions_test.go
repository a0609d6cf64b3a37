package apiversions

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestSilentBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		env := &tool.Env{Stderr: io.Discard, Dial: func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go io.Copy(io.Discard, server)
			return client, nil
		}}
		start := time.Now()
		code := Main(t.Context(), env, []string{"--bootstrap-server", "a:1"})
		if took := time.Since(start); code != 1 || took != 5*time.Second {
			t.Errorf("exit code %d after %v of virtual time, want 1 after 5s", code, took)
		}
	})
}

func TestFormat(t *testing.T) {
	got := Format([]kmsg.ApiVersionsResponseApiKey{
		{ApiKey: 0, MaxVersion: 99}, {ApiKey: 1, MaxVersion: 2}, {ApiKey: 2, MinVersion: 99, MaxVersion: 99}, {ApiKey: 1000},
	})
	const start = "(\n\tProduce(0): 0 to 99 [usable: 13],\n\tFetch(1): 0 to 2 [unusable: node too old],\n" +
		"\tListOffsets(2): 99 [unusable: node too new],\n\tMetadata(3): UNSUPPORTED,\n\tOffsetCommit(8)"
	if !strings.HasPrefix(got, start) || !strings.HasSuffix(got, ",\n\tUNKNOWN(1000): 0\n)") {
		t.Errorf("got\n%s", got)
	}
}
