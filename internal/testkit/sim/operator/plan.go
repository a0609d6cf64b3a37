package operator

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A plan holds the settings that a seed chooses. All timers but those of uploads and retention have their defaults.
type plan struct {
	voters    int  // voterCount, or 1 for a single node
	dedicated bool // the three voters are not brokers
	observers int  // the number of brokers without a vote
	static    bool // controller.quorum.voters instead of controller.quorum.bootstrap.servers
	autoJoin  bool
	durable   bool
	snapshots bool // metadata snapshots are frequent
	slow      bool // fast failover is off
	minISR    int

	tiered, encrypted bool
	folder            bool // the tier is a folder, and not in S3

	undeletes bool // deleted topics have a grace period

	registry bool
	compacts bool // _schemas is compacted within seconds

	// These are set for the two clusters of a mirror.
	site      string // the prefix of the host names
	clusterID string
}

func (p plan) host(id int32) string { return fmt.Sprint(cmp.Or(p.site, "n"), id) }

const voterCount = 3

func drawPlan(rng *rand.Rand) plan {
	p := plan{
		dedicated: oneIn(rng, 3), static: oneIn(rng, 2), autoJoin: oneIn(rng, 2), durable: oneIn(rng, 2), snapshots: oneIn(rng, 2),
		voters: voterCount, minISR: 1 + rng.IntN(2),
	}
	switch {
	case p.dedicated:
		p.observers = 3
	case oneIn(rng, 3):
		p.observers = 1
	}
	return p
}

// uploadLag is the age at which a segment of a tiered topic is rolled and uploaded.
const uploadLag = 4 * time.Second

// drawTier adds tiered storage. The quorum is static, as that of a restored cluster is.
func (p *plan) drawTier(rng *rand.Rand) {
	p.tiered, p.encrypted, p.folder, p.static = true, oneIn(rng, 5), oneIn(rng, 2), true
	if oneIn(rng, 2) {
		p.voters, p.observers, p.minISR, p.dedicated = 1, 0, 1, false
	}
}

// tierSettings keep all records for ever. broker.Env.TierStore replaces the store that they name.
func (p plan) tierSettings() []string {
	const plugin = "io.aiven.kafka.tieredstorage."
	list := []string{
		"remote.log.storage.system.enable=true", "remote.log.storage.manager.class.name=" + plugin + "RemoteStorageManager",
		"rsm.config.key.prefix=" + tierPrefix, "rsm.config.chunk.size=65536",
		"log.retention.ms=-1",
		"rlmm.config.remote.log.metadata.topic.num.partitions=2", "remote.log.manager.task.interval.ms=1000",
		"remote.log.manager.task.retry.backoff.max.ms=4000", "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=500",
	}
	if p.folder {
		list = append(list, "rsm.config.storage.backend.class="+plugin+"storage.filesystem.FileSystemStorage", "rsm.config.storage.root=/tier")
	} else {
		list = append(list, "rsm.config.storage.backend.class="+plugin+"storage.s3.S3Storage", "rsm.config.storage.s3.bucket.name=logs", "rsm.config.storage.s3.region=us-east-1")
	}
	if p.encrypted {
		list = append(list, keySettings(firstKey)...)
	}
	return list
}

// topicConfigs returns the configs of every topic.
func (p plan) topicConfigs() []kmsg.CreateTopicsRequestTopicConfig {
	if !p.tiered {
		return []kmsg.CreateTopicsRequestTopicConfig{{Name: "segment.ms", Value: new("20000")}}
	}
	return []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.ms", Value: new("1000")},
		{Name: "segment.ms", Value: new(fmt.Sprint(uploadLag.Milliseconds()))},
		{Name: "retention.bytes", Value: new("-1")}, {Name: "file.delete.delay.ms", Value: new("1000")},
	}
}

// settings returns the configuration of a node on a host.
func (p plan) settings(id int32, host string) []string {
	clients, controllers := "PLAINTEXT://"+address(host, clientPort), "C://"+address(host, controllerPort)
	list := []string{
		fmt.Sprint("node.id=", id), "log.dirs=" + logDir, "controller.listener.names=C", "auto.create.topics.enable=false",
		fmt.Sprint("min.insync.replicas=", p.minISR), fmt.Sprint("gregor.fast.failover.enable=", !p.slow),
	}
	switch {
	case id > voterCount:
		list = append(list, "process.roles=broker", "listeners="+clients)
	case p.dedicated:
		list = append(list, "process.roles=controller", "listeners="+controllers)
	default:
		list = append(list, "process.roles=broker,controller", "listeners="+clients+","+controllers)
	}
	if p.static {
		var voters []string
		for i := range int32(p.voters) {
			voters = append(voters, fmt.Sprint(i+1, "@", address(p.host(i+1), controllerPort)))
		}
		list = append(list, "controller.quorum.voters="+strings.Join(voters, ","))
	} else {
		list = append(list, "controller.quorum.bootstrap.servers=n1:9093,n2:9093,n3:9093", fmt.Sprint("controller.quorum.auto.join.enable=", p.autoJoin))
	}
	if p.tiered {
		list = append(list, p.tierSettings()...)
	}
	if p.registry && (id > voterCount || !p.dedicated) {
		list = append(list, p.registrySettings(host)...)
	}
	if p.site != "" {
		list = append(list, p.siteSettings()...)
	}
	if p.undeletes {
		list = append(list, "gregor.undelete.grace.ms=18000000")
	}
	if !p.durable {
		list = append(list, "log.flush.interval.messages=9223372036854775807")
	}
	if p.snapshots {
		list = append(list, "metadata.log.max.record.bytes.between.snapshots=3000")
	}
	return list
}

// An incident is a mistake or an accident. It begins in a healthy cluster.
type incident struct {
	name   string
	weight int
	happen func(*run)
}

const earlierVolumes = "volumes of an earlier cluster"

var incidents = []incident{
	{"restored and emptied disks", 6, (*run).swapDisks},
	{"power loss on all nodes", 2, (*run).blackout},
	{"unclean election", 3, (*run).electTooEarly},
	{"drained broker", 1, (*run).drain},
	{"damaged files", 2, (*run).damageFiles},
	{"deleted metadata log", 1, (*run).deleteMetadata},
	{"failed disk", 1, (*run).failDisk},
	{"clone", 2, (*run).clone},
	{earlierVolumes, 2, (*run).attachEarlierVolumes},
	{"unreachable controller", 1, (*run).blockController},
	{"gateway restart", 1, (*run).restartGateway},
	{"lost quorum", 5, (*run).loseQuorum},
}

// drawIncidents returns one to three incidents.
func drawIncidents(rng *rand.Rand, possible []incident) (list []incident) {
	var urn []incident
	for _, i := range possible {
		urn = append(urn, slices.Repeat([]incident{i}, i.weight)...)
	}
	for range pick(rng, []int{1, 2, 2, 3}) {
		list = append(list, pick(rng, urn))
	}
	return list
}

func oneIn(rng *rand.Rand, n int) bool { return rng.IntN(n) == 0 }

func pick[T any](rng *rand.Rand, of []T) T { return of[rng.IntN(len(of))] }

func shuffled[T any](rng *rand.Rand, of []T) []T {
	list := slices.Clone(of)
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// some returns between one and most elements, in random order.
func some[T any](rng *rand.Rand, of []T, most int) []T {
	return shuffled(rng, of)[:1+rng.IntN(min(most, len(of)))]
}

func upTo(rng *rand.Rand, d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
