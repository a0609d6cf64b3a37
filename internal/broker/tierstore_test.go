package broker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Wrong settings of the store prevent a startup, unless a release that ignored them may have started the node and no
// topic needs them.
func TestWrongTierSettings(t *testing.T) {
	dir, file := shortDir(t), filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	local := func(folder string) []string {
		return []string{
			"remote.log.storage.system.enable=true", "rsm.config.dir=" + folder, "rlmm.config.remote.log.metadata.topic.num.partitions=1",
			"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		}
	}
	wantError := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %s", err, want)
		}
	}
	createTiered := func(b *Broker) (kadm.CreateTopicResponse, error) {
		return admin(t, b).CreateTopic(testContext(t), 1, 1, map[string]*string{"remote.storage.enable": new("true")}, "cold")
	}
	wantError(tryStart(t, dir, local(file)...), "rsm.config.dir: put")
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("the rejected startup has written %v", entries)
	}

	stop(t, start(t, dir))
	wantError(tryStart(t, dir, "gregor.tier=file:"+filepath.ToSlash(file)), "gregor.tier: put")
	b := start(t, dir, local(file)...)
	if r, err := createTiered(b); err == nil || !strings.Contains(r.ErrMessage, "rsm.config.dir") || b.TierURL() != "" {
		t.Errorf("got %v: %s, and the store %q", err, r.ErrMessage, b.TierURL())
	}
	stop(t, b)

	b = start(t, dir, local(t.TempDir())...)
	if _, err := createTiered(b); err != nil {
		t.Fatal(err)
	}
	stop(t, b)
	wantError(tryStart(t, dir, local(file)...), "topic cold needs tiered storage: rsm.config.dir: put")
}
