package mirrors

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

var (
	yearDays  = flag.Int("year.days", 0, "the length of TestYear; the default depends on LONG")
	yearNodes = flag.Int("year.nodes", 1, "the size of the standby in TestYear")
	yearSeed  = flag.Uint64("year.seed", 1, "chooses the restarts and aborted transactions of TestYear")
)

// A day is scaled to two virtual minutes, and so are the mirror's delay and all retention times. Polls and timeouts keep their lengths.
const (
	day        = 2 * time.Minute
	ordersKept = 4 * day
)

// A year is the life of a source and its standby. This file has the events, and yearchecks_test.go has the checks.
type year struct {
	*harness.TestCluster
	source, standby *harness.Site
	rng             *rand.Rand
	secrets         string // a directory
	today           int    // day 1 is a Monday

	producer, streams *kgo.Client
	shifts            int
	commits           []commit // of the group "billing"
	endOutage         func()   // nil without an outage

	usage  []map[string]int64 // of each day
	counts map[string]int
}

type commit struct {
	offset int64
	time   time.Time
}

// TestYear gives the standby no command between its creation and the final failover, except for the drills.
func TestYear(t *testing.T) {
	t.Parallel()
	days := cmp.Or(*yearDays, testsize.Of(9, 42))
	bubble.Test(t, func(t *testing.T) {
		y := startYear(t)
		defer func() { t.Logf("seed %d, day %d: %v", *yearSeed, y.today, y.counts) }()
		for y.today < days || !y.expectsGreen() {
			y.today++
			y.runDay()
			if t.Failed() {
				return
			}
		}
		y.checkUsageLevelsOff()
		y.checkTakeover(func() *mirroring.Promotion {
			y.Kill(y.source.Nodes...)
			return y.standby.Mirror(mirroring.Failover).Promotion
		})
	})
}

func millis(key string, d time.Duration) string { return fmt.Sprint(key, "=", d.Milliseconds()) }

func startYear(t *testing.T) *year {
	y := &year{TestCluster: harness.New(t), rng: rand.New(rand.NewPCG(*yearSeed, 0)), secrets: t.TempDir(), counts: map[string]int{}}
	settings := strings.Join([]string{
		harness.WithSuperUser + ";User:mirror", "gregor.mirror.secrets.dirs=" + y.secrets, "auto.create.topics.enable=false",
		"metadata.log.max.record.bytes.between.snapshots=10000", "log.cleaner.min.cleanable.ratio=0.01",
		millis("log.roll.ms", day/4), millis("log.cleaner.backoff.ms", day/12), millis("log.cleaner.delete.retention.ms", day/2),
		millis("log.segment.delete.delay.ms", day/24), millis("producer.id.expiration.ms", 2*day), millis("producer.id.expiration.check.interval.ms", day),
		fmt.Sprint("offsets.retention.minutes=", (7 * day).Minutes()), millis("offsets.retention.check.interval.ms", day),
	}, " ")
	settings += " sasl.enabled.mechanisms=SCRAM-SHA-256 " + harness.Standalone + ",SASL_PLAINTEXT://n{id}:9094"
	y.source = y.StartSite(11, 1, settings)
	if *yearNodes > 1 { // it adds the controllers' listener to the last setting
		settings += ",C://n{id}:9093 gregor.accept.open.controller=true " +
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,C:PLAINTEXT"
	}
	y.standby = y.StartSite(1, *yearNodes, settings)
	y.source.Create("orders", 1, millis("retention.ms", ordersKept))
	y.source.Create("repartition", 1, "retention.ms=-1")
	y.source.Create("table", 1, "cleanup.policy=compact")
	y.source.Create("staging", 1)
	y.createScratch()
	y.rotatePassword()
	y.standby.MirrorFrom(y.source, func(d *mirroring.Definition) {
		d.Bootstrap, d.DelayMs, d.LocalRetention, d.ACLs, d.Quotas = []string{"n11:9094"}, new(day.Milliseconds()), true, true, true
		d.Properties = map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.jaas.config": "${directory:" + y.secrets + ":jaas}",
		}
	})
	y.standby.AwaitCaughtUp()
	y.producer = y.source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
	y.streams = y.source.Kafka(kgo.TransactionalID("streams"), kgo.TransactionTimeout(5*day))
	return y
}

func (y *year) weekday() time.Weekday { return time.Weekday(y.today % 7) }

// expectsGreen is false during an outage, and while the old copy of the recreated topic waits for the delay.
func (y *year) expectsGreen() bool { return y.endOutage == nil && y.weekday() != time.Tuesday }

func (y *year) runDay() {
	began := time.Now()
	until := func(hour time.Duration) { time.Sleep(time.Until(began.Add(hour * day / 24))) }
	protected := y.readProtected()
	y.makeMistake(scratch(y.today - 1))
	y.followWeek()
	y.createScratch()
	y.work()
	until(4)
	y.restartOne()
	until(8)
	y.work()
	until(14)
	if y.weekday() == time.Thursday {
		setQuota(y.source, "mirror", "consumer", 0)
	}
	y.work()
	until(23)
	y.checkProtected(protected)
	if y.expectsGreen() {
		y.checkGreen()
	}
	y.measureUsage()
	if y.today%30 == 4 { // each month on another day of the week
		y.drill()
	}
	y.dropScratch(scratch(y.today - 1))
	until(24)
}

func (y *year) followWeek() {
	switch y.weekday() {
	case time.Monday:
		if y.endOutage != nil {
			y.endOutage()
			y.endOutage = nil
		}
	case time.Tuesday:
		y.source.Drop("staging")
		y.source.Create("staging", 1)
		y.source.Write("staging", fmt.Sprint("day ", y.today))
	case time.Wednesday:
		y.rotatePassword()
	case time.Thursday:
		setQuota(y.source, "mirror", "consumer", 500)
	case time.Saturday:
		y.counts["outages"]++
		y.endOutage = y.standby.CutFrom(y.source)
	}
}

// rotatePassword changes the password at the source, and a little later in the standby's file, as a secret store would.
func (y *year) rotatePassword() {
	password := fmt.Sprint("password-", y.today)
	y.source.Admin(func(a *kadm.Client) {
		altered, err := a.AlterUserSCRAMs(y.Context(), nil, []kadm.UpsertSCRAM{{User: "mirror", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
		y.Must(err)
		y.Must(altered.Error())
	})
	time.Sleep(day / 24)
	jaas := fmt.Appendf(nil, `org.apache.kafka.common.security.scram.ScramLoginModule required username="mirror" password=%q;`, password)
	y.Must(os.WriteFile(filepath.Join(y.secrets, "jaas"), jaas, 0o600))
}

// restartOne stops or kills a node of either site on half of the days.
func (y *year) restartOne() {
	if y.rng.IntN(2) == 0 {
		return
	}
	nodes := [][]int{y.source.Nodes, y.standby.Nodes}[y.rng.IntN(2)]
	id := nodes[y.rng.IntN(len(nodes))]
	[]func(...int){y.Stop, y.Kill}[y.rng.IntN(2)](id)
	time.Sleep(day / 24)
	y.Start(id)
	y.counts["restarts"]++
}

// work runs the applications once. The Streams application leaves a transaction open until the next time.
func (y *year) work() {
	y.shifts++
	n, ctx := y.shifts, y.Context()
	y.Must(y.streams.EndTransaction(ctx, y.rng.IntN(4) > 0))
	time.Sleep(time.Second) // for the markers
	y.Must(y.source.DeleteBefore("repartition", -1))
	y.Must(harness.WriteWith(ctx, y.producer, "table", fmt.Sprintf("k%d=v", n), fmt.Sprintf("k%d=", n-3)))
	y.Must(y.streams.BeginTransaction())
	y.Must(harness.WriteWith(ctx, y.streams, "repartition", fmt.Sprint("a", n), fmt.Sprint("b", n)))
	y.Must(harness.WriteWith(ctx, y.streams, "table", fmt.Sprint("count=", n)))

	order, err := y.producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, "%-5000d", n)}).First()
	y.Must(err)
	y.source.StoreOffset("billing", "orders", 0, order.Offset)
	y.commits = append(y.commits, commit{order.Offset, time.Now()})
}

// scratch names the topic that is created on a day, suffers a mistake the next morning, and is deleted that night. It has a group and an ACL.
func scratch(created int) string { return fmt.Sprintf("scratch-%03d", created) }

func (y *year) createScratch() {
	name := scratch(y.today)
	y.source.ChangeACLs(true, "Allow ANONYMOUS Read Topic "+name)
	y.source.Create(name, 1, "retention.ms=-1")
	y.source.Write(name, "k=1", "k=2", "k=3")
	y.source.StoreOffset(name, name, 0, 1)
}

func (y *year) dropScratch(name string) {
	if y.mistake() != "topic deletion" {
		y.source.Drop(name)
	}
	y.source.ChangeACLs(false, "Allow ANONYMOUS Read Topic "+name)
}

func (y *year) mistake() string {
	return []string{"DeleteRecords", "topic deletion", "retention.ms=1", "cleanup.policy=compact"}[y.today%4]
}

func (y *year) makeMistake(name string) {
	y.source.Write(name, "k=4") // in a new segment, so that the first one can be compacted
	switch key, value, _ := strings.Cut(y.mistake(), "="); key {
	case "DeleteRecords":
		y.Must(y.source.DeleteBefore(name, -1))
	case "topic deletion":
		y.source.Drop(name)
	default:
		y.source.SetTopicConfig(name, key, value)
	}
}

// drill runs applications on the standby. The next comparison with the source finds whatever they leave.
func (y *year) drill() {
	y.work()
	time.Sleep(time.Second)
	y.checkTakeover(func() *mirroring.Promotion { return y.standby.Mirror(mirroring.Drill).Promotion })
	y.standby.Write("table", "drill=1", "count=")
	y.standby.Transact("streams", "repartition", new(kgo.TryCommit), "drill").Close()
	y.standby.StoreOffset("billing", "orders", 0, 0)
	y.standby.Create("drill", 1)
	y.work()
	y.Want("topics that the end of the drill deletes", endDrill(y.standby).Deleted, "[drill]")
	y.counts["drills"]++
}
