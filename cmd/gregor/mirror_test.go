package main

import (
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func mirrorBroker(t *testing.T, settings ...string) *gregor.Broker {
	var options []gregortest.Option
	for _, setting := range append(settings, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0") {
		options = append(options, gregortest.Set(setting))
	}
	return gregortest.NewBroker(t, options...)
}

// awaitText calls get until its result matches a pattern.
func awaitText(t *testing.T, pattern string, get func() string) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if text := get(); regexp.MustCompile(pattern).MatchString(text) {
			return
		} else if time.Now().After(end) {
			t.Fatalf("got\n%swant %s", text, pattern)
		}
	}
}

func awaitOutput(t *testing.T, line, pattern string) {
	t.Helper()
	awaitText(t, pattern, func() string {
		got := runCommand(t.Context(), false, "", strings.Fields(line)...)
		return got.stdout + got.stderr
	})
}

func metricsOf(t *testing.T, b *gregor.Broker) string {
	t.Helper()
	resp, err := http.Get("http://" + b.HTTPAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(regexp.MustCompile(`(?m)^gregor_mirror_.*\n`).FindAllString(string(text), -1), "")
}

func definitionOf(t *testing.T, name string) mirroring.Definition {
	t.Helper()
	var m mirroring.Mirror
	if err := json.Unmarshal([]byte(mustRun(t, "", "mirror describe -o json "+name)), &m); err != nil {
		t.Fatal(err)
	}
	return m.Definition
}

func TestMirrorDrillAsJSON(t *testing.T) {
	source, target := mirrorBroker(t), mirrorBroker(t)
	t.Setenv("GREGOR_BROKER", target.Addr())
	mustRun(t, "", "topics create orders -b "+source.Addr())
	mustRun(t, "", "mirror create dr --topics .* --from "+source.Addr())
	for _, flags := range []string{"", "--execute", "--end", "--end --execute"} {
		var got struct{ Done bool }
		out := mustRun(t, "", "mirror drill dr -o json "+flags)
		if err := json.Unmarshal([]byte(out), &got); err != nil || got.Done != strings.HasSuffix(flags, "--execute") {
			t.Errorf("%s: got %s, %v", flags, out, err)
		}
	}
}

func TestMirrorPlansOfAMigration(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	source, target := mirrorBroker(t), mirrorBroker(t)
	t.Setenv("GREGOR_BROKER", target.Addr())
	mustRun(t, "a\nb\nc\n", "produce orders -b "+source.Addr())
	mustRun(t, "", "groups reset billing orders --to 1 --execute -b "+source.Addr())
	for _, flag := range []string{" --dry-run", ""} {
		expect(t, "mirror create old --topics .* --from "+source.Addr()+flag, 0, "follows the source after 1d0h")
	}
	awaitOutput(t, "mirror describe old", `(?s)lag: +0 records.*1 group, copied`)
	mustRun(t, "", "consume orders --group billing --to-end")
	got := mustRun(t, "", "mirror promote old --execute")
	if strings.Count(got, "would skip") != 1 || !strings.Contains(got, "needs nothing if it has moved") {
		t.Errorf("got\n%swant one conditional warning about the idle group", got)
	}
}

func TestMirrorCutover(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	source, target := mirrorBroker(t), mirrorBroker(t)
	t.Setenv("GREGOR_BROKER", target.Addr())
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	mustRun(t, "", "profiles add old -b "+source.Addr())
	mustRun(t, "", "topics create orders trial local -p 2 --profile old")
	mustRun(t, "a\nb\nc\n", "produce orders -p 0 --profile old")
	mustRun(t, "", "groups reset billing orders:0 --to 2 --execute --profile old")
	mustRun(t, "", "topics create local")

	const create = "mirror create old --from-profile old --topics .* "
	expect(t, create, 1, `problem: .*local`)
	expect(t, create+"--exclude local --dry-run", 0, `(?s)orders +2 +3 .*nothing was changed`)
	expect(t, create+"--exclude (", 2, `pattern "\("`)
	expect(t, "mirror describe old", 1, "gregor mirror list")
	expect(t, create+"--exclude local --throttle 10MB --groups bill.*", 0, "created mirror old")
	expect(t, create+"--exclude local", 1, "exists")
	awaitOutput(t, "mirror describe old --partitions", `(?s)1 group, copied.*orders-0 +1 +mirroring +0 +3 +3 +0 .*100%`)
	awaitOutput(t, "__complete mirror pause o", "^old\n")
	expect(t, "consume orders --from beginning --to-end", 0, "^a\nb\nc\n$")
	expect(t, "topics describe orders", 0, "read-only copy in mirror old")
	if got := runCommand(t.Context(), false, "x\n", "produce", "orders"); got.code != 1 || !regexp.MustCompile(`mirror "?old`).MatchString(got.stderr) {
		t.Errorf("produce: got %+v, want the broker's reason", got)
	}

	expect(t, "mirror alter old --throttle 0 --retention local", 0, "altered mirror old")
	if d := definitionOf(t, "old"); d.BytesPerSecond != 0 || !d.LocalRetention || d.Groups != "bill.*" || d.Exclude != "local" {
		t.Errorf("got %+v after alter", d)
	}
	expect(t, "mirror pause old", 0, "paused")
	awaitOutput(t, "mirror list", `old +paused`)
	expect(t, "mirror promote old --execute", 1, "obstacle: .*paused")
	expect(t, "mirror resume old", 0, "resumed")
	mustRun(t, "d\n", "produce orders -p 0 --profile old")
	awaitOutput(t, "mirror describe old --topics orders --partitions", `orders-0 +1 +mirroring +0 +4 +4 +0 `)
	expect(t, "mirror verify old", 0, `(?s)orders-0 +0 to 3 .*equal.*4 of 4 partitions`)
	expect(t, "mirror recover old", 0, "no partition has failed")
	for _, line := range []string{"list", "describe old", "verify old", "recover old", "failover old", "alter old --acls=false --dry-run", "delete old --delete-topics --dry-run"} {
		for _, format := range []string{"json", "jsonl", "yaml"} {
			if out := mustRun(t, "", "mirror "+line+" -o "+format); !parses(format, out) {
				t.Errorf("mirror %s -o %s: got %s", line, format, out)
			}
		}
	}

	expect(t, "mirror delete old", 1, "--delete-topics")
	for _, line := range []string{"mirror promote old --execute", "mirror failover old --execute", "mirror delete old --delete-topics"} {
		if got := runCommand(t.Context(), true, "n\n", strings.Fields(line)...); got.code != 1 || !strings.Contains(got.stderr, "orders") || !strings.Contains(got.stderr, "canceled") {
			t.Errorf("%s, declined: got %+v", line, got)
		}
	}
	expect(t, "mirror promote old --topics orders --execute", 0, `(?s)orders +promoted.*next steps`)
	expect(t, "mirror promote old --topics orders --execute", 0, `writable on this cluster: 1 topic`)
	mustRun(t, "e\n", "produce orders -p 0")
	expect(t, "consume orders --group billing --to-end", 0, "^c\nd\ne\n$")
	expect(t, "mirror delete old --delete-topics", 0, "kept the promoted topic orders\ndeleted topic trial")
	awaitOutput(t, "topics list", `(?s)local.*orders[^\n]*\n$`)
}

func TestMirrorFailover(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	source, target := mirrorBroker(t), mirrorBroker(t, "gregor.http.listener=127.0.0.1:0")
	t.Setenv("GREGOR_BROKER", target.Addr())
	mustRun(t, "", "topics create orders -b "+source.Addr())
	mustRun(t, "a\n", "produce orders -b "+source.Addr())
	producer, err := kgo.NewClient(kgo.SeedBrokers(source.Addr()), kgo.TransactionalID("checkout"), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "", "mirror create primary --topics orders --from "+source.Addr())
	awaitOutput(t, "mirror describe primary --partitions", `orders-0 +1 +mirroring +0 +2 +2 +0 `)
	scrape := func() string { return metricsOf(t, target) }
	awaitText(t, `lag_records\{mirror="primary",topic="orders"\} 0`, scrape)
	expect(t, "mirror promote primary", 1, `(?s)open transaction: producer \d+ in orders-0, from offset 1.*obstacle`)

	if err := source.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, "mirror describe primary", `lag: +unknown\n`)
	awaitText(t, `lag_unknown_partitions\{mirror="primary",topic="orders"\} 1`, scrape)
	if text := scrape(); strings.Contains(text, "lag_records") || strings.Contains(text, "lag_seconds") {
		t.Errorf("a lost source has a lag:\n%s", text)
	}
	expect(t, "mirror verify primary", 1, "unknown: ")
	expect(t, "mirror failover primary", 0, `(?s)orders-0 +2 +2 +0 .* ago.*transaction to abort: producer \d+ in orders-0.*add --execute`)
	expect(t, "mirror failover primary --execute", 0, `(?s)orders-0 +2 .*aborted transaction: producer \d+ in orders-0, from offset 1.*writable`)
	mustRun(t, "b\n", "produce orders")
	expect(t, "consume orders --from beginning --to-end --read-committed", 0, "^a\nb\n$")
}

func TestMirrorKeepsSecretsOnTheBrokers(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	const password, module = "pencil-7f3a", "org.apache.kafka.common.security.plain.PlainLoginModule required "
	secrets, data := t.TempDir(), t.TempDir()
	source := mirrorBroker(t, "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config="+module+`username="reader" password="`+password+`" user_reader="`+password+`";`)
	target := gregortest.NewBroker(t, gregortest.DataDir(data), gregortest.Set("gregor.mirror.secrets.dirs="+secrets), gregortest.Set("offsets.topic.num.partitions=1"))
	t.Setenv("GREGOR_BROKER", target.Addr())
	enter := func(dir string) {
		t.Chdir(dir)
		text := "bootstrap.servers=" + source.Addr() + "\nacks=all\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
			"sasl.jaas.config=" + module + `username="reader" password="` + password + `";`
		if err := os.WriteFile("old.properties", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const create = "mirror create old --from-config old.properties --topics orders"
	enter(t.TempDir())
	mustRun(t, "", "topics create orders --command-config old.properties -b "+source.Addr())
	expect(t, create, 1, "not an absolute path inside a directory of gregor.mirror.secrets.dirs")
	enter(secrets)
	expect(t, create, 1, "could read topic orders without a login")
	got := runCommand(t.Context(), false, "", strings.Fields(create+" --allow-wider-access -o json")...)
	if got.code != 0 || !strings.Contains(got.stderr, "every broker needs") || strings.Contains(got.stdout+got.stderr, password) {
		t.Fatalf("got %+v", got)
	}
	awaitOutput(t, "mirror describe old", `orders +mirroring +1 +0 `)
	if d := definitionOf(t, "old"); len(d.Properties) != 3 || !mirroring.IsReference(d.Properties["sasl.jaas.config"]) {
		t.Errorf("the mirror has the properties %v", d.Properties)
	}
	if err := target.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	var stored []byte
	err := filepath.WalkDir(data, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".log") {
			text, err := os.ReadFile(path)
			stored = append(stored, text...)
			return err
		}
		return err
	})
	if err != nil || !strings.Contains(string(stored), "old.properties") || strings.Contains(string(stored), password) {
		t.Errorf("the logs must have the reference and not the password (%v)", err)
	}
}
