package main

import (
	"context"
	"encoding/json"
	"io"
	"testing"

	"github.com/gregor-kafka/gregor/internal/launch"
)

func TestServeWithUnreadLog(t *testing.T) {
	t.Parallel()
	unread, stderr := io.Pipe()
	defer unread.Close()
	output, stdout := io.Pipe()
	root := rootCommand()
	root.SetArgs([]string{"serve", "--ephemeral", "--ready-file", "-", "--log-level", "debug"})
	root.SetOut(stdout)
	root.SetErr(stderr)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	exited := make(chan int, 1)
	go func() {
		exited <- execute(ctx, root)
		stdout.Close()
	}()
	var ready launch.Readiness
	if err := json.NewDecoder(output).Decode(&ready); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "x\n", "produce t -b "+ready.BootstrapServers)
	stop()
	if code := <-exited; code != 0 {
		t.Errorf("got exit code %d", code)
	}
}
