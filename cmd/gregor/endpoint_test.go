package main

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
)

// With --broker of another cluster, topics clean must not compact the topic of the node in the default directory.
func TestCleanChecksDeprecatedBrokerFlag(t *testing.T) {
	other := gregortest.NewBroker(t)
	t.Chdir(socketDir(t))
	local, err := gregor.Start(t.Context(), gregor.Options{DataDir: gregor.DefaultDataDir, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close(t.Context())
	mustRun(t, "", "topics create c -c cleanup.policy=compact -b "+local.Addr())
	f := func(address string, code int, message string) {
		t.Helper()
		got := runCommand(t.Context(), false, "", "topics", "clean", "c", "--roll", "--dry-run", "-b", address)
		if got.code != code || !strings.Contains(got.stderr, message) {
			t.Errorf("-b %s: got %+v, want exit code %d and %q", address, got, code, message)
		}
	}
	f(local.Addr(), 0, "--broker is deprecated")
	f(other.Addr(), 2, "--broker names another cluster")
}
