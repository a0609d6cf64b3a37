package mirror

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

var mirrorMakerPath = flag.String("mirrormaker", "", "class path of MirrorMaker 2, from pom.xml; without it, the comparison is left out")

const mirrorMakerConfig = `
clusters=a,b
a.bootstrap.servers=%s
b.bootstrap.servers=%s
a->b.enabled=true
a->b.topics=t
b.producer.compression.type=zstd
b.producer.batch.size=1000000
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
heartbeats.topic.replication.factor=1
checkpoints.topic.replication.factor=1
sync.topic.acls.enabled=false
replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
`

// runMirrorMaker returns the CPU time that MirrorMaker 2 and the target need for all records. It leaves out the first fifth, in
// which the JVM starts and compiles, and extrapolates from the rest.
func runMirrorMaker(source, target *node, records int) time.Duration {
	b := source.b
	file := filepath.Join(b.TempDir(), "mm2.properties")
	check(b, os.WriteFile(file, fmt.Appendf(nil, mirrorMakerConfig, source.address, target.address), 0o600))
	java := &node{b: b, dir: b.TempDir(), process: exec.Command("java", "-cp", *mirrorMakerPath, "org.apache.kafka.connect.mirror.MirrorMaker", file, "--clusters", "b")}
	check(b, java.process.Start())
	defer java.stop()
	client := kadm.NewClient(target.client())
	reach := func(want int) (copied int, cpu time.Duration) {
		await(b, 100*time.Millisecond, func() error {
			ends, err := client.ListEndOffsets(b.Context(), "t")
			copied = 0
			ends.Each(func(o kadm.ListedOffset) { copied += int(max(o.Offset, 0)) })
			if err == nil && copied < want {
				err = fmt.Errorf("MirrorMaker has copied %d of %d records", copied, want)
			}
			return err
		})
		return copied, java.cpu() + target.cpu()
	}
	warm, before := reach(records / 5)
	_, after := reach(records)
	return time.Duration(float64(after-before) * float64(records) / float64(records-warm))
}
