package console

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"io/fs"
	"math"
	"net"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

type clusterTwin struct {
	admin.Overview
	History traffic
}

func (f *fixture) clusterTwin() (twin clusterTwin, now timeseries.Point) {
	f.Helper()
	f.json("./", &twin)
	if len(twin.History.Points) > 0 {
		now = twin.History.Points[len(twin.History.Points)-1]
	}
	return twin, now
}

// clusterLoad writes a record of 10,000 bytes to each of the first three partitions of a topic, once a second.
func (f *fixture) clusterLoad(topic string, seconds int) {
	f.Helper()
	c := f.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	defer c.Close()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for range seconds {
		<-ticker.C
		for p := range int32(3) {
			f.must(c.ProduceSync(f.Context(), &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, 10_000)}).FirstErr())
		}
	}
}

func (f *fixture) clusterCommit(group, topic string, offset int64) {
	f.Helper()
	var offsets kadm.Offsets
	for p := range int32(3) {
		offsets.AddOffset(topic, p, offset, -1)
	}
	f.must(kadm.NewClient(f.client()).CommitAllOffsets(f.Context(), group, offsets))
}

func (f *fixture) clusterNear(what string, got, want float64) {
	f.Helper()
	if math.Abs(got-want) > want/10 {
		f.Errorf("%s is %v, want about %v", what, got, want)
	}
}

// clusterPromptly loads a page that must take at most five seconds of virtual time.
func (f *fixture) clusterPromptly(target string) response {
	f.Helper()
	start := time.Now()
	r := f.page(target)
	if took := time.Since(start); took > 5*time.Second {
		f.Errorf("%s took %v", target, took)
	}
	return r
}

func TestClusterEmpty(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.page("./").shows("Healthy", "1 of 1 online", "No topics yet", "gregor topics create orders", "Waiting for the first measurement")
		f.page("reassignments").shows("No replicas are moving", "gregor cluster rebalance")
		f.page("disks").shows("No replicas", "No forecast yet: it needs 15 minutes of history")
		f.get("broker?id=7").hasStatus(http.StatusNotFound).shows("node 7 is not an online broker")
		f.get("broker?id=x").hasStatus(http.StatusBadRequest).shows(`invalid id "x"`)
		f.createTopic("orders", 3)
		f.events("./", 6*time.Second).shows("Partitions 3").hides("No topics")
	})
}

func TestClusterHistory(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		// No broker has all partitions of this topic, so the coordinator needs end offsets from the others.
		_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 3, ReplicationFactor: 1}, "single")
		f.must(err)
		f.clusterLoad("single", 5)
		f.clusterCommit("billing", "single", 1)
		f.clusterCommit("billing", "orders", 10)
		f.clusterLoad("orders", 40)
		reader := f.client(kgo.ConsumeTopics("orders"))
		for n := 0; n < 120; {
			n += reader.PollFetches(f.Context()).NumRecords()
		}
		reader.Close()
		twin, now := f.clusterTwin()
		f.clusterNear("records in", now.RecordsIn, 3)
		f.clusterNear("bytes in", now.BytesIn, 30_000)
		if now.ProduceP50 <= 0 || now.ProduceP99 < now.ProduceP50 || now.Partial || twin.History.Source != trafficFromBrokers {
			f.Errorf("got %+v from %s", now, twin.History.Source)
		}
		time.Sleep(2 * timeseries.Interval)
		twin, now = f.clusterTwin()
		var out float64
		for _, p := range twin.History.Points[:len(twin.History.Points)-1] {
			out += p.BytesOut * p.Seconds
		}
		f.clusterNear("bytes out, without replication", out, 120*10_000)
		if now.Lag != 3*4+3*30 || now.LagPartial || now.RecordsIn != 0 || now.ProduceP99 != timeseries.Unknown {
			f.Errorf("without traffic: got %+v, want a lag of 102", now)
		}
		f.page("./").shows("3 of 3 online", "Lag 102", "Controller quorum", "3 voters", "Leader").hides("Dashed", "Problem")
		f.page("broker?id=2").shows("Broker 2", "Online", "Throughput", "Largest replicas", "orders-", "node.id 2 static").hides("log.cleaner.threads")
		f.page("broker?id=2&q=cleaner.threads").shows("log.cleaner.threads 1 default")

		described, err := f.admin.DescribeCluster(f.Context())
		f.must(err)
		if !reflect.DeepEqual(&twin.Cluster, described) {
			f.Errorf("the JSON form has %+v, and gregor cluster describe %+v", twin.Cluster, described)
		}

		f.cluster.Node(3).Stop()
		time.Sleep(2 * timeseries.Interval)
		f.clusterPromptly("./").shows("Problem broker 3 is offline", "2 of 3 online", "1 offline", "Offline", "Lagging", "Lag ≥ 98",
			"Dashed lines lack the history of broker 3, which cannot be reached")
		f.clusterPromptly("broker?id=3").shows("Offline", "broker 3 is offline").hides("Throughput", "partitions (no leader)")

		f.cluster.Node(3).Start()
		time.Sleep(timeseries.Interval)
		f.clusterLoad("orders", 35)
		twin, now = f.clusterTwin()
		f.clusterNear("records in after a restart", now.RecordsIn, 3)
		for _, p := range twin.History.Points {
			if p.RecordsIn < 0 || p.RecordsIn > 4 {
				f.Errorf("the restart has distorted %+v", p)
			}
		}
		if first := twin.History.Points[0]; !first.Partial || now.Partial {
			f.Errorf("only the time before the restart should be partial: %+v, %+v", first, now)
		}
		f.page("./").shows("history of broker 3, which begins at the last startup")
	})
}

// A broker's wall clock does not affect its history.
func TestClusterHistoryWithClockJump(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var jump atomic.Int64
		c := cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			settings, _, err := config.Parse(nil, "", env.Settings)
			if err != nil {
				return nil, err
			}
			now := func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }
			return broker.Start(ctx, broker.Options{Config: settings, Logger: env.Logger, Env: broker.Env{FS: env.FS, Network: env.Network, Now: now}})
		})
		c.Configure([]string{"listeners=PLAINTEXT://" + cluster.Addr(1), "log.dirs=/data"}, 1)
		c.Start(1)
		f := &fixture{T: t, brokers: admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}}
		f.admin = admin.NewClient(f.client())
		f.open(func(*Options) {})
		_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 3, ReplicationFactor: 1}, "orders")
		f.must(err)
		for _, d := range []time.Duration{0, 5 * time.Hour, -10 * time.Minute} {
			jump.Store(int64(d))
			f.clusterLoad("orders", 30)
		}
		twin, _ := f.clusterTwin()
		if n := len(twin.History.Points); n < 6 || n > 7 || twin.Disks[0].Forecast.BasisSeconds > 90 {
			t.Errorf("got %d points and the forecast %+v for 90 seconds", n, twin.Disks[0].Forecast)
		}
		for _, p := range twin.History.Points {
			f.clusterNear("records in", p.RecordsIn, 3)
		}
	})
}

// A clusterHangingConn loses what is written to it while hangs is set.
type clusterHangingConn struct {
	net.Conn
	hangs *atomic.Bool
}

func (c clusterHangingConn) Write(b []byte) (int, error) {
	if c.hangs.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A list that was loaded before an outage is not shown once the outage may have lasted ten seconds.
func TestPagesAfterAnOutageHasBegun(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		var slow atomic.Bool
		f.open(func(o *Options) {
			o.Brokers.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if slow.Load() {
					time.Sleep(100 * time.Millisecond)
				}
				return f.cluster.Dial(ctx, network, address)
			}
		})
		f.page("topics").shows("Unhealthy partitions 0")
		slow.Store(true) // so that the refresh takes longer than snapshotQuick
		f.cluster.Node(1).Kill()
		time.Sleep(5 * time.Second)
		f.page("disks").shows("broker 1 is offline or fenced")
		f.cluster.Node(2).Kill()
		time.Sleep(10 * time.Second)
		f.page("topics").shows("unknown").hides("Unhealthy partitions 0")
	})
}

func TestOfflineBrokerWithoutReplicas(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.cluster.Node(3).Kill()
		time.Sleep(time.Minute)
		f.page("").shows("2 of 3 online", "broker 3 is offline or fenced, and has no replicas")
		f.page("broker?id=3").shows("Offline")
	})
}

func TestClusterWithHangingBrokerOrNoQuorum(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		var hangs atomic.Bool
		f.open(func(o *Options) {
			o.Brokers.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				c, err := f.cluster.Dial(ctx, network, address)
				if err == nil && address == f.cluster.Addrs()[0] {
					c = clusterHangingConn{c, &hangs}
				}
				return c, err
			}
		})
		f.page("./").shows("Healthy")
		hangs.Store(true)
		for range 3 {
			f.clusterPromptly("./").shows("broker 1 does not respond", "Not responding", "2 of 3 online", "Controller quorum", "Dashed")
		}
		f.clusterPromptly("broker?id=1").shows("broker 1 does not respond")
		f.clusterPromptly("broker?id=2").shows("Log directories", "Configs")
		f.clusterPromptly("transactions")
		f.clusterPromptly("disks").shows("broker 1 does not respond", "Broker 2", "Broker 3")
		f.clusterPromptly("reassignments").shows("broker 1 does not respond").hides("No replicas are moving")
		hangs.Store(false)
		time.Sleep(30 * time.Second) // until the client has given up the connections that lost a request
		f.clusterPromptly("./").shows("Healthy")

		f.cluster.Node(1).Kill()
		f.cluster.Node(2).Kill()
		time.Sleep(3 * time.Second)
		for range 3 {
			f.clusterPromptly("./").shows("no active controller responds", "1 of 3 online", "Throughput").hides("Controller quorum", "broker 3 does not")
		}
		f.clusterPromptly("broker?id=3").shows("no active controller responds", "In sync – unknown")
		f.clusterPromptly("reassignments").shows("no active controller responds").hides("No replicas are moving")
		f.clusterPromptly("disks").shows("Broker 3") // the requests for the controller have not blocked the session's connection
	})
}

// Without Describe on the cluster, a broker withholds its history, and the console measures as it does for Apache Kafka.
func TestClusterWithoutPermission(t *testing.T) {
	withConsole(t, 1, "allow.everyone.if.no.acl.found=true authorizer.class.name="+config.StandardAuthorizer, func(f *fixture) {
		f.createTopic("orders", 3)
		f.clusterCommit("billing", "orders", 0)
		_, err := f.admin.BrokerTimeSeries(f.Context(), 1)
		f.must(err)
		bindings, err := admin.ParseBindings("other", "describe", "cluster")
		f.must(err)
		bindings[0].Permission, bindings[0].Host = acl.Allow, "*"
		f.must(f.admin.AddACL(f.Context(), bindings[0]))
		if past, err := f.admin.BrokerTimeSeries(f.Context(), 1); !admin.Denied(err) || past != nil {
			f.Fatalf("got the history %v and the error %v", past, err)
		}

		since := formatTime(time.Now())
		f.page("./").shows("Limited view", "1 of 1 online", "Topics 1", "Measured by the console since "+since).hides("Throughput", "Problem", "Healthy")
		f.clusterLoad("orders", 40)
		twin, now := f.clusterTwin()
		f.clusterNear("records in", now.RecordsIn, 3)
		if twin.History.Source != trafficFromConsole || now.RoundTrip < 0 || now.BytesIn != timeseries.Unknown || len(twin.Disks) > 0 {
			f.Errorf("got %+v", twin)
		}
		time.Sleep(timeseries.Interval)
		f.page("./").shows("Lag 120", "Round trip", since)
		f.page("broker?id=1").shows("need the permission Describe on the cluster", "Configs are missing").hides("Largest")
		f.get("disks").hasStatus(http.StatusForbidden)
		f.get("reassignments").hasStatus(http.StatusForbidden)

		time.Sleep(trafficIdleMax + 3*time.Minute)
		if _, now = f.clusterTwin(); time.Since(now.Time) < 2*time.Minute {
			f.Errorf("the idle session was measured %v ago", time.Since(now.Time))
		}
		time.Sleep(timeseries.Interval)
		if _, now = f.clusterTwin(); time.Since(now.Time) > timeseries.Interval {
			f.Errorf("measuring has not resumed: %+v", now)
		}
	})
}

func TestReassignmentsPage(t *testing.T) {
	withConsole(t, 3, "replica.fetch.max.bytes=20000", func(f *fixture) {
		plan := f.planLoadedDrain()
		done := make(chan error)
		go func() { done <- f.admin.Reassign(f.Context(), plan, admin.ReassignOptions{Throttle: 10 << 10}) }()
		time.Sleep(20 * time.Second)
		f.page("reassignments").shows("Between brokers 1 partition", "3 →", "yes", "of 491.8 KiB", "10.0 KiB/s", "Self-repair Off")
		var m admin.Moves
		f.json("reassignments", &m)
		move := m.Reassignments[0]
		a := move.Adding[0]
		if move.LogEnd != 50 || a.Lag <= 0 || a.Lag >= 50 || a.Copied != move.Size*(50-a.Lag)/50 || len(m.Throttles) != 2 {
			f.Errorf("got %+v", m)
		}
		f.must(<-done)
		time.Sleep(time.Second) // Reassign returns when the controller has removed the throttles, before all brokers know it
		f.page("reassignments?page=1").shows("No replicas are moving").hides("Throttles")

		broker := admin.ConfigResource{Kind: admin.BrokerConfigs, Name: "1"}
		standing, err := f.admin.PlanConfigs(f.Context(), broker, []admin.ConfigEdit{{Key: "leader.replication.throttled.rate", Value: "70000000"}}, false)
		f.must(err)
		f.must(f.admin.AlterConfigs(f.Context(), standing))
		f.page("reassignments?page=2").shows("Throttles", "gregor configs delete broker:ID KEY", "including those that you have set yourself")
	})
}

func TestReassignmentsBetweenLogDirs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{T: t, cluster: gregortest.NewCluster(t, 1, gregortest.DataDir("/a,/b"))}
		f.brokers = admin.Brokers{Addresses: f.cluster.Addrs(), Dial: f.cluster.Dial}
		f.admin = admin.NewClient(f.client())
		f.open(func(*Options) {})
		f.createTopic("orders", 3)
		big := make([]*kgo.Record, 40)
		for i := range big {
			big[i] = &kgo.Record{Topic: "orders", Value: make([]byte, 200_000)}
		}
		f.must(f.client(kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(f.Context(), big...).FirstErr())
		var disks []admin.Disk
		f.json("disks", &disks)
		if disks[0].Size < disks[1].Size {
			disks[0], disks[1] = disks[1], disks[0]
		}
		if got := disks[0].Largest[0]; got.Partition.String() != "orders-0" || got.Size < 8_000_000 || disks[0].Forecast.Trend != timeseries.TooEarly {
			f.Errorf("got %+v", disks[0])
		}
		plan, err := f.admin.PlanDirMoves(f.Context(), admin.DirMoveOptions{Broker: 1, To: disks[1].Path, Partitions: []admin.Selection{{Topic: "orders", Partitions: []int32{0}}}})
		f.must(err)
		done := make(chan error)
		go func() { done <- f.admin.MoveReplicas(f.Context(), plan, admin.ReassignOptions{Throttle: 200 << 10}) }()
		time.Sleep(10 * time.Second)
		f.page("reassignments").shows("orders-0 Broker 1 "+disks[0].Path+" "+disks[1].Path, "of 7.6 MiB", "200.0 KiB/s")
		f.page("disks").shows("moving here")
		f.must(<-done)
	})
}

func TestDiskForecastOnPages(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		c := f.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 17 * 6 {
			f.must(c.ProduceSync(f.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 500_000)}).FirstErr())
			time.Sleep(10 * time.Second)
		}
		var disks []admin.Disk
		f.json("disks", &disks)
		f.clusterNear("growth", disks[0].Forecast.Growth, 50_000)
		f.clusterNear("time until full", float64(disks[0].Forecast.FullInSeconds), float64(disks[0].Free)/50_000)
		f.page("disks").shows("MiB/h", "days", "Forecast from the peaks of the last 17 minutes").hides("Warning")

		soon := disks[0]
		soon.TimeSeries, soon.Forecast.FullInSeconds = &timeseries.Disk{}, 5*3600
		notices := clusterNotices(&admin.Overview{Disks: []admin.Disk{soon}})
		if len(notices) != 1 || !strings.Contains(notices[0].Parts[0], "on broker 1 will be full in about 5 hours") {
			f.Errorf("got %+v", notices)
		}
	})
}

// The charts are the only part of the first page whose size depends on the traffic.
func TestClusterPageSize(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		full := &traffic{}
		for i := range 121 {
			p, x := timeseries.UnknownPoint(time.Now().Add(time.Duration(i-120)*30*time.Second), 30*time.Second), float64(i*i*7919%10007)
			p.BytesIn, p.BytesOut, p.RecordsIn, p.ProduceP50, p.ProduceP99, p.Lag = x*9001, x*20011, x*13, x/977, x/31, int64(x*x)
			full.Points = append(full.Points, p)
		}
		charts, err := f.console.renderer.render("cluster", "traffic", full.view("all groups"))
		f.must(err)
		parts := [][]byte{append(charts, f.page("./").body...)}
		names, _ := fs.Glob(assetFiles, "assets/*")
		for _, name := range names {
			parts = append(parts, []byte(f.page(name).body))
		}
		var compressed bytes.Buffer
		for _, part := range parts {
			z, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed)
			z.Write(part)
			z.Close()
		}
		f.Logf("%d bytes", compressed.Len())
		if compressed.Len() > 80<<10 {
			f.Error("the first page and its assets exceed 80 KiB")
		}
	})
}

func TestChart(t *testing.T) {
	for _, c := range []struct {
		unit chartUnit
		peak float64
		want string
	}{
		{chartBytes(""), 0, `["1 B","0"]`},
		{chartBytes(""), 30_000, `["30 KiB","20 KiB","10 KiB","0"]`},
		{chartBytes(""), 900 << 20, `["1 GiB","768 MiB","512 MiB","256 MiB","0"]`},
		{chartMillis(), 0.25, `["0.3 ms","0.2 ms","0.1 ms","0"]`},
		{chartMillis(), 1200, `["1.5 s","1 s","500 ms","0"]`},
		{chartCount(formatRate), 1 << 53, `["10P","5P","0"]`},
	} {
		drawn := chartSpec{unit: c.unit, lines: []string{""}}.draw([]chartPoint{{end: time.Now(), values: []float64{c.peak}}}, time.Now())
		if got, _ := json.Marshal(drawn.Y); string(got) != c.want {
			t.Errorf("the axis for %v is %s, want %s", c.peak, got, c.want)
		}
	}

	now := time.Unix(3600, 0)
	at := func(secondsAgo int, value float64, partial bool) chartPoint {
		return chartPoint{now.Add(-time.Duration(secondsAgo) * time.Second), 15 * time.Second, []float64{value}, partial}
	}
	c := chartSpec{unit: chartCount(formatRate), lines: []string{"In"}}.draw(
		[]chartPoint{at(150, 10, false), at(135, 20, false), at(120, -1, false), at(105, 40, false), at(15, 10, false), at(0, 20, true)}, now)
	want := chartLine{
		Name: "In", Now: "≥ 20", Peak: "≥ 40", Solid: "M60 150l60 0l60 -50M240 0l60 0M600 150l60 0", Dashed: "M660 150l60 -50",
		Area: "M60 200V150l60 0l60 -50V200zM240 200V0l60 0V200zM600 200V150l60 0l60 -50V200z",
	}
	if c.Lines[0] != want || len(c.Columns) != 5 || c.Columns[4] != (chartColumn{660, 60, "1970-01-01 01:00:00 UTC\nIn: ≥ 20"}) || c.X[0] != "3 min ago" {
		t.Errorf("got %+v", c)
	}
}
