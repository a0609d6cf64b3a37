package broker

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/firstusers"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/web"
)

// shortDir returns a directory whose path is short enough for a Unix socket.
func shortDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "gregor")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// samples is a parsed /metrics response.
type samples map[string]*dto.MetricFamily

// httpGet sends a GET request to gregor.http.listener.
func httpGet(t *testing.T, b *Broker, path string) (status int, text string) {
	t.Helper()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Get("http://" + b.HTTPAddr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

func scrape(t *testing.T, b *Broker) samples {
	t.Helper()
	status, text := httpGet(t, b, "/metrics")
	if status != http.StatusOK {
		t.Fatalf("/metrics: %d", status)
	}
	p := expfmt.NewTextParser(model.LegacyValidation)
	families, err := p.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return families
}

// value returns the sample that has exactly these labels, given as pairs of name and value.
func (s samples) value(name string, labels ...string) float64 {
	for _, m := range s[name].GetMetric() {
		if len(m.GetLabel()) == len(labels)/2 && hasLabels(m, labels) {
			switch {
			case m.Counter != nil:
				return m.GetCounter().GetValue()
			case m.Histogram != nil:
				return float64(m.GetHistogram().GetSampleCount())
			}
			return m.GetGauge().GetValue()
		}
	}
	return -1
}

func hasLabels(m *dto.Metric, labels []string) bool {
	for i := 0; i < len(labels); i += 2 {
		found := false
		for _, l := range m.GetLabel() {
			found = found || l.GetName() == labels[i] && l.GetValue() == labels[i+1]
		}
		if !found {
			return false
		}
	}
	return true
}

func TestMetrics(t *testing.T) {
	dir := shortDir(t)
	b := start(t, dir, "gregor.http.listener=127.0.0.1:0", "group.initial.rebalance.delay.ms=0")
	createTopic(t, admin(t, b), "orders")
	producer := connect(t, b, kgo.DefaultProduceTopic("orders"))
	for range 3 {
		if err := producer.ProduceSync(testContext(t), kgo.StringRecord("hello")).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	consumer := connect(t, b, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("readers"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for n := 0; n < 3; {
		n += consumer.PollFetches(testContext(t)).NumRecords()
	}
	if err := consumer.CommitUncommittedOffsets(testContext(t)); err != nil {
		t.Fatal(err)
	}
	var s samples
	f := func(want float64, name string, labels ...string) {
		t.Helper()
		if got := s.value(name, labels...); got != want {
			t.Errorf("%s %v = %v, want %v", name, labels, got, want)
		}
	}
	positive := func(name string, labels ...string) {
		t.Helper()
		if got := s.value(name, labels...); got <= 0 {
			t.Errorf("%s %v = %v, want more than 0", name, labels, got)
		}
	}
	s = scrape(t, b)
	f(3, "kafka_server_kafkaserver_brokerstate")
	f(1, "gregor_ready")
	f(1, "gregor_info", "cluster_id", b.ClusterID(), "node_id", "1", "version", buildinfo.Read().Version)
	f(3, "kafka_log_log_logendoffset", "topic", "orders", "partition", "0")
	f(0, "kafka_log_log_logstartoffset", "topic", "orders", "partition", "0")
	f(1, "kafka_log_log_numlogsegments", "topic", "orders", "partition", "0")
	positive("kafka_log_log_size", "topic", "orders", "partition", "0")
	f(1, "kafka_cluster_partition_insyncreplicascount", "topic", "orders", "partition", "0")
	f(3, "kafka_server_brokertopicmetrics_messagesin_total", "topic", "orders")
	positive("kafka_server_brokertopicmetrics_bytesin_total")
	positive("kafka_server_brokertopicmetrics_bytesout_total", "topic", "orders")
	positive("kafka_network_requestmetrics_totaltimems", "request", "Produce")
	positive("kafka_network_requestmetrics_totaltimems", "request", "OffsetCommit")
	positive("kafka_network_requestmetrics_localtimems", "request", "Fetch")
	positive("kafka_network_requestmetrics_remotetimems", "request", "JoinGroup")
	positive("kafka_server_socket_server_metrics_connection_count", "listener", "PLAINTEXT")
	f(51, "kafka_server_replicamanager_leadercount")
	f(2, "kafka_controller_kafkacontroller_globaltopiccount")
	f(1, "kafka_coordinator_group_groupmetadatamanager_numgroupsstable")
	f(1, "kafka_coordinator_group_groupmetadatamanager_numoffsets")
	f(1, "gregor_group_members")
	f(0, "kafka_log_logmanager_offlinelogdirectorycount")
	positive("gregor_log_directory_free_bytes", "logdirectory", dir)
	f(0, "gregor_log_directory_full", "logdirectory", dir)
	f(0, "gregor_loading_seconds_left")
	positive("go_goroutines")
}

// The socket exists while the broker runs, and only in the first log directory.
func TestSocket(t *testing.T) {
	first, second := shortDir(t), shortDir(t)
	b := start(t, first+","+second)
	c := web.NewSocketClient(first)
	defer c.Close()
	var health web.HealthResponse
	if err := c.Get(testContext(t), "/health", &health); err != nil || !health.Ready || health.State != "running" {
		t.Errorf("got %+v, %v", health, err)
	}
	other := web.NewSocketClient(second)
	defer other.Close()
	if err := other.Get(testContext(t), "/health", nil); !errors.Is(err, web.ErrNoBroker) {
		t.Errorf("second directory: got %v, want ErrNoBroker", err)
	}
	stop(t, b)
	if _, err := os.Lstat(filepath.Join(first, web.SocketName)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("socket after the stop: %v", err)
	}
}

// Before the logs are loaded, /health responds that the broker is not ready.
func TestHealthBeforeLoad(t *testing.T) {
	dir := shortDir(t)
	c, _, err := config.Parse(nil, "", []string{"log.dirs=" + dir, "listeners=PLAINTEXT://127.0.0.1:0", "gregor.http.listener=127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	b := &Broker{logger: slog.New(slog.DiscardHandler), env: Env{}.Complete(), done: make(chan struct{}), cancelStartup: func() {}}
	b.channels, b.firstUsers = channels.New(b.env, b.logger, &b.started), new(firstusers.Users)
	b.names = hostenv.NewNames(b.env.Network, nil, b.logger)
	for _, step := range []func(context.Context, *config.Broker) error{b.divideResources, b.observeDisks, b.checkDirs, b.bind, b.serveWeb, b.prepareRecovery, b.openLogDirs, b.serveSocket} {
		if err := step(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	defer stop(t, b)
	b.setState(web.Recovery)
	if status, text := httpGet(t, b, "/health"); status != http.StatusServiceUnavailable || !strings.Contains(text, "loading logs: 0 of 0") {
		t.Errorf("/health: got %d %s", status, text)
	}
	if status, text := httpGet(t, b, "/health/live"); status != http.StatusOK {
		t.Errorf("/health/live: got %d %s", status, text)
	}
	s := scrape(t, b)
	if got := s.value("kafka_server_kafkaserver_brokerstate"); got != 2 {
		t.Errorf("state %v, want 2", got)
	}
	if s["gregor_loading_seconds_left"] == nil {
		t.Error("no metric reports the progress of loading")
	}
}

func TestLoadingReason(t *testing.T) {
	f := func(p logdir.Progress, want string) {
		t.Helper()
		if got := problems.Loading(p).Cause; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	dirs := []logdir.DirProgress{{Logs: 100, LogsDone: 20}, {Logs: 50, LogsDone: 5}}
	f(logdir.Progress{Left: -1, Dirs: dirs}, "loading logs: 25 of 150")
	f(logdir.Progress{Left: 90*time.Second + 400*time.Millisecond, Dirs: dirs}, "loading logs: 25 of 150, about 1m30s left")
}

// A port in use fails the startup before anything changes.
func TestHTTPPortTaken(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := filepath.Join(shortDir(t), "data")
	c, _, err := config.Parse(nil, "", []string{"log.dirs=" + dir, "listeners=PLAINTEXT://127.0.0.1:0", "gregor.http.listener=" + taken.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Start(testContext(t), Options{Config: c, Logger: slog.New(slog.DiscardHandler)}); err == nil || !strings.HasPrefix(err.Error(), "gregor.http.listener: ") {
		t.Errorf("got %v, want an error of gregor.http.listener", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("data directory: %v, want none", err)
	}
}

// The broker starts without gregor.sock if the path is too long for a socket.
func TestSocketPathTooLong(t *testing.T) {
	b := start(t, filepath.Join(shortDir(t), strings.Repeat("x", 150)))
	if err := b.Close(testContext(t)); err != nil {
		t.Error(err)
	}
}

func TestHTTPWithTLSAndToken(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	for _, dir := range []string{first, second} {
		if _, err := certs.Write(dir, []certs.Leaf{{Name: "b", Hosts: []string{"127.0.0.1"}}}); err != nil {
			t.Fatal(err)
		}
	}
	b := start(t, shortDir(t), "gregor.http.listener=127.0.0.1:0", "gregor.http.tls=true", "gregor.http.token=hush",
		"ssl.keystore.type=PEM", "listener.name.gregor_http.ssl.keystore.location="+first+"/b.pem")
	f := func(address, dir, token, want string) {
		t.Helper()
		file := filepath.Join(dir, "client.properties")
		written := os.WriteFile(file, []byte("ssl.truststore.type=PEM\nssl.truststore.location="+dir+"/ca.crt\ngregor.http.token="+token), 0o600)
		access, err := web.ClientAccess(address, file, os.ReadFile)
		if err != nil || written != nil {
			t.Fatal(err, written)
		}
		c := web.NewHTTPClient(address, access)
		defer c.Close()
		if err := c.Get(t.Context(), "/metrics", nil); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f(b.HTTPURL(), first, "hush", "")
	f(b.HTTPAddr(), first, "hush", "")
	f(b.HTTPURL(), first, "hus", "bearer token")
	f(b.HTTPURL(), first, "", "bearer token")
	f(b.HTTPURL(), second, "hush", "unknown authority")
	if err := os.Rename(second+"/b.pem", first+"/b.pem"); err != nil {
		t.Fatal(err)
	}
	b.channels.Reconfigure(nil)
	f(b.HTTPURL(), second, "hush", "")
}

func TestHTTPWarnings(t *testing.T) {
	paths, err := certs.Write(t.TempDir(), []certs.Leaf{{Name: "b"}})
	if err != nil {
		t.Fatal(err)
	}
	stores := []string{"ssl.keystore.type=PEM", "ssl.keystore.location=" + paths[0], "ssl.truststore.type=PEM", "ssl.truststore.location=" + paths[0]}
	f := func(settings, want string) {
		t.Helper()
		c, _, err := config.Parse(nil, "", slices.Concat(stores, strings.Fields("gregor.http.listener="+settings)))
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		secured := channels.New(Env{ReadFile: os.ReadFile}, slog.New(slog.NewTextHandler(&log, nil)), new(component.Stack))
		if err := secured.SecureWeb(t.Context(), c); err != nil || (log.Len() == 0) != (want == "") || !strings.Contains(log.String(), want) {
			t.Errorf("%s: got %q, %v, want %q", settings, &log, err, want)
		}
	}
	f("[::1]:80", "")
	f(":80", "has no authentication")
	f(":80 ssl.client.auth=required", "has no authentication")
	f(":80 gregor.http.tls=true", "has no authentication")
	f(":80 listeners=SASL_SSL://:9092", "")
	f(":80 gregor.http.token=x", "sent unencrypted")
	f(":80 gregor.http.tls=true gregor.http.token=x", "")
	f(":80 gregor.http.tls=true ssl.client.auth=required", "")
}
