package recoveryplan

import (
	"context"
	"net"
	"testing"
)

func TestSilentNodeIsNotTakenForKafka(t *testing.T) {
	nc, silent := net.Pipe()
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if _, err := Recover(ctx, nc, Request{}); err == nil || err.Error() != "no response in time" {
		t.Errorf("got %v, want a timeout", err)
	}
}
