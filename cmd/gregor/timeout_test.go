package main

import (
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestDeadline(t *testing.T) {
	// f runs work under a deadline, and then waits for up to an hour more.
	f := func(limit timeout, work func(*deadline), wantElapsed time.Duration, wantStderr, wantErr string) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			cmd, stderr, began := new(cobra.Command), new(capturedStream), time.Now()
			cmd.SetContext(t.Context())
			cmd.SetErr(stderr)
			ctx, d := limit.start(cmd, "a broker")
			work(d)
			select {
			case <-ctx.Done():
			case <-time.After(time.Hour):
			}
			got := ""
			if err := d.finish(ctx.Err()); err != nil {
				got = err.Error()
			}
			if elapsed := time.Since(began); elapsed != wantElapsed || stderr.b.String() != wantStderr || got != wantErr {
				t.Errorf("got %v, %q and %q, want %v, %q and %q", elapsed, &stderr.b, got, wantElapsed, wantStderr, wantErr)
			}
		})
	}
	byDefault, given := timeout{limit: time.Minute}, timeout{limit: time.Minute, given: true}
	const timedOut = "timed out after 1m0s while waiting for a broker; --timeout sets the limit"
	f(byDefault, func(*deadline) {}, time.Minute, "waiting for a broker\n", timedOut)
	f(byDefault, func(d *deadline) { d.unlimited("replicas") }, time.Hour, "waiting for replicas\n", "")
	f(given, func(d *deadline) { d.unlimited("a broker") }, time.Minute, "waiting for a broker\n", timedOut)
	f(given, func(d *deadline) { d.suspend(); time.Sleep(time.Hour); d.resume() }, time.Hour+time.Minute, "", timedOut)
}

func TestBackupsSuitAScheduler(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, cmd := range backupCommand().Commands() {
			stderr := new(capturedStream)
			cmd.SetContext(t.Context())
			cmd.SetErr(stderr)
			_, d := new(timeout).start(cmd, "the store")
			time.Sleep(time.Hour)
			if code := exitCode(withExitCode(cmd, d.finish(objectstore.ErrUnavailable))); code != 2 || stderr.b.Len() > 0 {
				t.Errorf("%s: got exit code %d and %q, want 2 and no output", cmd.Name(), code, &stderr.b)
			}
		}
	})
}
