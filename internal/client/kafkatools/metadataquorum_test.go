package kafkatools_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/metadataquorum"
)

func TestRemoveAndAddController(t *testing.T) {
	dir := t.TempDir()
	withCluster(t, 3, "", func(f *fixture) {
		time.Sleep(10 * time.Second) // until the leader has recorded the directory IDs of the followers
		status := f.Succeeds(metadataquorum.Main, "@ describe --status")
		voter := regexp.MustCompile(`"id": 3, "directoryId": "(.{22})", "endpoints": \["(\w+)(://[^"]+)"`).FindStringSubmatch(status)
		if voter == nil {
			f.Fatal(status)
		}
		followers := func(want int) {
			f.Helper()
			if out := f.Succeeds(metadataquorum.Main, "@ describe --replication --human-readable"); strings.Count(out, "Follower") != want {
				f.Errorf("want %d followers in\n%s", want, out)
			}
		}
		remove := "@ remove-controller -i 3 --controller-directory-id=" + voter[1]
		f.Prints(metadataquorum.Main, remove+" --dry-run", "DRY RUN of removing KRaft controller 3 with directory id "+voter[1]+"\n")
		followers(2)
		f.Succeeds(metadataquorum.Main, remove)
		followers(1)
		f.Fails(metadataquorum.Main, remove, "VoterNotFoundException")

		// A removed voter becomes an observer only after a random timeout. Each run of the tool takes a second.
		for i := 0; !strings.Contains(f.Succeeds(metadataquorum.Main, "@ describe --replication"), "Observer"); i++ {
			if i == 30 {
				f.Fatal("node 3 has not become an observer")
			}
		}

		// One file serves as both the controller's configuration and its meta.properties.
		file := filepath.Join(dir, "meta.properties")
		text := fmt.Sprintf("node.id=3\nprocess.roles=controller\nlog.dirs=%s\ndirectory.id=%s\ncontroller.listener.names=%s\nlisteners=%[3]s%s\n",
			filepath.ToSlash(dir), voter[1], voter[2], voter[3])
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			f.Fatal(err)
		}
		f.Succeeds(metadataquorum.Main, "@ --command-config", file, "add-controller")
		followers(2)
	})
}
