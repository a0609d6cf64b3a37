package tiers

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// lostCluster returns a stopped cluster with empty disks, and a function that restores a node from a backup that is older than the
// retention of offsets. The nodes 1 and 2 have both roles, 3 is only a controller, and 4 only a broker.
func lostCluster(t *testing.T, quorum string) (*harness.Site, func(node int, exclude ...string)) {
	s := &harness.Site{TestCluster: harness.New(t), Nodes: []int{1, 2, 4}}
	for i, roles := range []string{"", "", harness.ControllerOnly, harness.BrokerOnly} {
		s.Configure(strings.Fields(harness.BothRoles+roles+" "+quorum+" log.dirs=/data offsets.topic.num.partitions=3 min.insync.replicas=2"+
			" offsets.retention.minutes=1 offsets.retention.check.interval.ms=1000 controller.quorum.auto.join.enable="+strconv.FormatBool(i < 3)), i+1)
	}
	s.Start(1, 2, 3, 4)
	s.Must(harness.TryCreate(t.Context(), s.Kafka(), harness.Assigned("t", 1, 2, 4)))
	s.AwaitTopic("t", s.Nodes...)
	s.Write("t", "a")
	s.StoreOffset("g", "t", 0, 1)
	r, err := archive.Open(archive.Options{URL: "s3://backups", Store: storetest.New()})
	s.Must(err)
	from := source.New(source.Options{Bootstrap: s.Addresses(), Dial: s.Dial})
	defer from.Close()
	_, err = create.Run(t.Context(), create.Options{Cluster: from, Repository: r})
	s.Must(err)
	s.LoseDisks(1, 2, 3, 4)
	time.Sleep(2 * time.Minute)
	return s, func(node int, exclude ...string) {
		_, err := restore.Run(t.Context(), restore.Options{
			Archive: r, FS: s.Node(node).Disk, Dir: "/data", OnlyNode: new(int32(node)), Exclude: exclude, Random: random.Host("restore"), Now: time.Now,
		})
		s.Must(err)
	}
}

func TestRestoredClusterStartsWithItsConfiguration(t *testing.T) {
	for _, quorum := range []string{harness.ThreeServers, harness.ThreeVoters} {
		bubble.Test(t, func(t *testing.T) {
			s, restoreNode := lostCluster(t, quorum)
			for _, node := range s.IDs() {
				restoreNode(node)
			}
			s.Start(1, 2, 3, 4)
			time.Sleep(30 * time.Second)
			health, err := s.Operator(1).Health(t.Context())
			s.Must(err)
			if text := render.Health(health); !health.Healthy() || strings.Contains(text, "warning") {
				t.Errorf("with %s: %s", quorum, text)
			}
			s.Want("voters", s.Voters(1), "[1 2 3]")
			s.Want("offsets", len(s.StoredOffsets("g")), 1)
			s.Write("t", "b")

			s.LoseDisks(1) // a replaced disk that is restored by mistake only lags
			restoreNode(1)
			s.Start(1)
			time.Sleep(time.Minute)
			s.Stop(1, 2, 3, 4)
			s.Start(1, 2, 4) // a majority is enough from now on
			time.Sleep(30 * time.Second)
			s.Want("records", s.Committed("t"), "a b")
		})
	}
}

func TestDifferentRestoresFormNoCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, restoreNode := lostCluster(t, harness.ThreeServers)
		restoreNode(1, "t")
		restoreNode(2)
		restoreNode(3)
		s.Want("the startup fails", s.TryStart(1, 2, 3) != nil, true)
		s.Want("the reason is logged", strings.Contains(s.Captured.String(), "belongs to another cluster"), true)
	})
}

func TestTierRestoreStartsWithBootstrapServers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.RestoreSettings + harness.ThreeServers + " gregor.tier=file:///tier log.dirs=/restored/{id},/second"
		c.StartWith(file, 1, 2, 3)
		c.Must(harness.TryCreate(t.Context(), c.FastClient(), harness.TieredTopic("t", 1, 2, 3)))
		time.Sleep(time.Minute)
		c.Kill(1, 2, 3)
		c.RestoreFrom("file:///tier", "")
		c.StartWith(file, 1, 2, 3)
		c.Produce("t", "a")
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}
