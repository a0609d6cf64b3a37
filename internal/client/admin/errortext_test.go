package admin

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFailedRequestsAreDescribedInPlainWords(t *testing.T) {
	f := func(err error, want string) {
		t.Helper()
		if got := (&clusterState{quorumErr: err}).quorumProblems()[0].Detail; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	closed := new(kgo.ErrFirstReadEOF)
	f(context.DeadlineExceeded, "no response in time")
	f(fmt.Errorf("a:1 did not respond in time: %w", context.DeadlineExceeded), "a:1 did not respond in time")
	f(io.EOF, "the broker closed the connection")
	f(fmt.Errorf("broker 2: %w", closed), "broker 2: the broker closed the connection")
	f(&ConnectError{closed}, closed.Error()) // the settings may be wrong
}
