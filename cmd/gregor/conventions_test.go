package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/schemaregistry"
	"github.com/gregor-kafka/gregor/vfs"
)

// An outcome is what a command line did.
type outcome struct {
	stdout, stderr string
	code           int
}

// A capturedStream collects output, and may pretend to be a terminal.
type capturedStream struct {
	mu       sync.Mutex
	b        bytes.Buffer
	terminal bool
}

func (s *capturedStream) IsTerminal() bool { return s.terminal }

func (s *capturedStream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *capturedStream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Read(p)
}

// runCommand runs a command line in this process, as main does.
func runCommand(ctx context.Context, onTerminal bool, input string, args ...string) outcome {
	stdin, stdout, stderr := &capturedStream{terminal: onTerminal}, &capturedStream{terminal: onTerminal}, &capturedStream{terminal: onTerminal}
	stdin.b.WriteString(input)
	root := rootCommand()
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	code := execute(ctx, root)
	return outcome{stdout.b.String(), stderr.b.String(), code}
}

// mustRun runs a command line whose arguments contain no spaces, and returns its standard output.
func mustRun(t *testing.T, input, line string) string {
	t.Helper()
	got := runCommand(t.Context(), false, input, strings.Fields(line)...)
	if got.code != 0 {
		t.Fatalf("gregor %s: %+v", line, got)
	}
	return got.stdout
}

func nameOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.CommandPath(), "gregor ") }

func hasFlag(cmd *cobra.Command, name string) bool { return cmd.Flags().Lookup(name) != nil }

// leafCommands returns the commands that follow gregor's conventions. The Kafka-named tools follow Kafka's.
func leafCommands() []*cobra.Command {
	return slices.DeleteFunc(allCommands(rootCommand()), func(cmd *cobra.Command) bool { return cmd.HasSubCommands() || cmd.DisableFlagParsing })
}

// exampleArgs returns the arguments of a command's first example, without the flags that name a cluster.
func exampleArgs(cmd *cobra.Command) []string {
	line := regexp.MustCompile(regexp.QuoteMeta(cmd.CommandPath()) + `[^|<>\n]*`).FindString(cmd.Example)
	line = regexp.MustCompile(` (--broker|-b|--command-config|--dry-run)\b( [^-]\S+)?`).ReplaceAllString(line, "")
	return strings.Fields(strings.ReplaceAll(line, "'", ""))[1:]
}

func TestMisuseExitsWithTwo(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // a command that wrongly starts must not keep running
		got := runCommand(ctx, false, "", args...)
		if got.code != 2 || got.stdout != "" || !strings.Contains(got.stderr, want) || !strings.Contains(got.stderr, "\nUsage: gregor ") {
			t.Errorf("gregor %s: got %+v, want exit code 2, a usage line and %q", strings.Join(args, " "), got, want)
		}
	}
	for _, cmd := range allCommands(rootCommand()) {
		path := strings.Fields(nameOf(cmd))
		if cmd.HasSubCommands() {
			f("needs a command", path...)
			f(`unknown command "nonsense"`, append(path, "nonsense", "--flag", "x")...)
		}
		misspelled := nameOf(cmd) + "q"
		if cmd.IsAvailableCommand() {
			f(`did you mean "`+cmd.CommandPath()+`"?`, strings.Fields(misspelled)...)
		}
	}
	for _, cmd := range leafCommands() {
		path := strings.Fields(nameOf(cmd))
		f("did you mean --help?", append(path, "--halp")...)
		words := strings.Fields(cmd.Use)[1:]
		if len(words) > 0 && !strings.HasPrefix(words[0], "[") {
			f("", path...)
		}
		if !strings.Contains(cmd.Use, "...") {
			f("", append(path, strings.Fields("1 2 3 4 5 6 7")...)...)
		}
		if hasFlag(cmd, "output") {
			f("text, json, jsonl, yaml", append(path, "-o", "xml")...)
		}
	}
	f(`did you mean "gregor configs get"?`, "config", "get")
	f(`did you mean "gregor produce"?`, "topic", "produce", "orders")
	f(`did you mean "gregor acls remove"?`, "acls", "delete", "alice", "read", "topic:t", "--deny")
	f(`did you mean "gregor topics"?`, "help", "topcs")
	f("missing flag: want --to or --shift or --file", "groups", "reset", "g")
	f("--dry-run and --execute cannot be combined", "groups", "reset", "g", "--to", "1", "--dry-run", "--execute")
	f("must be a configuration file", "serve", "start")
	f("want host:port", "serve", "--listen", "9092")
	f("at least 1", "topics", "create", "t", "-r", "0")
	f("want 4096 to 16384", "users", "add", "alice", "--iterations", "1")
	f("want a topic", "groups", "delete-offsets", "g", "t:x")
	f(`unknown entity type "usr"`, "quotas", "list", "usr:alice")
	f("want a duration with a unit", "groups", "list", "--timeout", "5")
	f(`invalid broker address "host:port"`, "groups", "list", "-b", "host:port")
	f("is empty", "groups", "list", "-b", "")
	t.Setenv("GREGOR_OUTPUT", "xml")
	f("GREGOR_OUTPUT=xml", "groups", "list")
}

func TestEveryCommandHasTheCommonFlags(t *testing.T) {
	printsNoResult := []string{"serve", "run", "launch", "console", "completion", "help"}
	destroys := regexp.MustCompile(`\b(delete|remove|expire|abort|reset|unregister|downgrade|disable|drain|decide)`)
	for _, cmd := range leafCommands() {
		name := nameOf(cmd)
		if !hasFlag(cmd, "output") && !slices.Contains(printsNoResult, name) {
			t.Errorf("%s has no --output", name)
		}
		if hasFlag(cmd, "command-config") && !hasFlag(cmd, "timeout") && name != "profiles add" {
			t.Errorf("%s has no --timeout", name)
		}
		if destroys.MatchString(name) && !(hasFlag(cmd, "dry-run") && hasFlag(cmd, "yes")) && name != "profiles remove" {
			t.Errorf("%s has no --dry-run and --yes", name)
		}
	}
}

// stalledBroker returns the address of a proxy that forwards the first few responses of each connection to a broker, and
// then sends the next ones a byte at a time and too slowly. Without a broker it stays silent.
func stalledBroker(t *testing.T, broker string, responses int) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { ln.Close(); serving.Wait() })
	serve := func(client net.Conn) {
		context.AfterFunc(t.Context(), func() { client.Close() })
		server, err := net.Dial("tcp", broker)
		if err != nil {
			return
		}
		defer server.Close()
		serving.Go(func() { io.Copy(server, client); server.Close() })
		for range responses {
			var size [4]byte
			io.ReadFull(server, size[:])
			client.Write(size[:])
			io.CopyN(client, server, int64(size[1])<<16|int64(size[2])<<8|int64(size[3]))
		}
		for err == nil && t.Context().Err() == nil {
			_, err = io.CopyN(client, server, 1)
			time.Sleep(200 * time.Millisecond)
		}
	}
	serving.Go(func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { serve(client) })
		}
	})
	return ln.Addr().String()
}

// Without --timeout taking effect, these commands would end only when the test gives up on them.
func TestUnresponsiveBrokerEndsEveryCommand(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	broker := gregortest.NewBroker(t)
	enterExampleDir(t)
	var all sync.WaitGroup
	for kind, address := range map[string]string{"dead": "127.0.0.1:1", "silent": stalledBroker(t, "", 0), "slow": stalledBroker(t, broker.Addr(), 1)} {
		for _, cmd := range leafCommands() {
			// cluster recover needs only the one response that the slow broker sends.
			if !hasFlag(cmd, "profile") || kind == "slow" && nameOf(cmd) == "cluster recover" {
				continue
			}
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
				defer cancel()
				want := 2
				if exitPolicy(cmd.Annotations[exitPolicyKey]) == oneIfFailed {
					want = 1
				}
				got := runCommand(ctx, false, "line\n", append(exampleArgs(cmd), "-b", address, "--timeout", "200ms")...)
				if nameOf(cmd) == "health" { // a node that does not respond is its result
					notice := "waiting for a response from the node at " + address + "\n" // appears on a busy machine
					want, got.stdout, got.stderr = 1, strings.TrimPrefix(got.stderr, notice), got.stdout
				}
				explained := regexp.MustCompile(`(?s)200ms|in time|cannot connect`).MatchString(got.stderr) && strings.Contains(got.stderr, address)
				if got.code != want || got.stdout != "" || !explained || ctx.Err() != nil {
					t.Errorf("%s with a %s broker: got %+v, want exit code %d and the cause", nameOf(cmd), kind, got, want)
				}
			})
		}
		all.Go(func() {
			got := runCommand(t.Context(), false, "", "__complete", "topics", "describe", "-b", address, "")
			if got.stdout != ":4\n" || got.code != 0 {
				t.Errorf("completion with a %s broker: got %+v, want no names", kind, got)
			}
		})
	}
	all.Wait()
}

// enterExampleDir changes to a new directory with the files that the examples name.
func enterExampleDir(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"kafka.yaml": "topics: {invoices: {}}", "order.avsc": `"double"`} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// exampleCluster starts a broker that has the topics, groups and users that the examples name. It returns the
// path of a password file, and the address of the HTTP listener.
func exampleCluster(t *testing.T) (password, httpAddress string) {
	broker := gregortest.NewBroker(t, gregortest.Set("offsets.topic.num.partitions=1"), gregortest.Set("transaction.state.log.num.partitions=1"),
		gregortest.Set("gregor.http.listener=127.0.0.1:0"), schemaregistry.Listen("127.0.0.1:0"),
		gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"), gregortest.Set("super.users=User:ANONYMOUS"))
	password = filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("pencil"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GREGOR_BROKER", broker.Addr())
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	mustRun(t, "", "topics create compacted -c cleanup.policy=compact")
	for _, line := range []string{
		"produce compacted --key alice", "topics create orders refunds greetings -p 6", "produce orders -p 0", "users add alice --password-file " + password, "acls add alice write topic:orders",
		"groups reset billing orders refunds --to 0 --execute", "groups reset old-billing orders --to 0 --execute",
		"quotas set ip:10.0.0.7 connection_creation_rate=5", "profiles add staging -b localhost",
	} {
		mustRun(t, "line\n", line)
	}
	for _, text := range []string{`"int"`, `"long"`, `"float"`} {
		mustRun(t, text, "schemas register orders-value - --type avro")
	}
	t.Setenv("EXAMPLE_REGISTRY", broker.RegistryURL())
	return password, broker.HTTPAddr()
}

func TestStructuredOutputParses(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	password, httpAddress := exampleCluster(t)
	dir, buckets := partitionDir(t), t.TempDir()
	golden.UnpackIf(t, vfs.OS, buckets, golden.AivenSet, func(name string) bool { return strings.Contains(name, "zstd/") })
	tier := "--tier file:///" + strings.TrimPrefix(filepath.ToSlash(buckets), "/") + "/zstd"
	enterExampleDir(t)
	const backups = "backups"
	mustRun(t, "", "backup create "+backups)
	// These replace the examples that need something else than one broker without authentication.
	instead := map[string]string{
		"check": dir, "dump": dir, "consume": "orders --from beginning -e", "topics create": "new --if-not-exists", "profiles add": "new -b x --replace",
		"explain": "orders --http " + httpAddress, "topics clean": "compacted --http " + httpAddress,
		"users add": "bob --password-file " + password, "config check": "-", "bench": "--records 10",
		"tier check": tier, "tier keys": tier, "tier restore": tier, // the examples name a bucket in the cloud
		"backup create": backups, "backup list": backups, "backup describe": backups, "backup verify": backups, "backup prune": backups + " --keep 1", "backup restore": backups + " --dry-run",
		"schemas copy": "--from " + os.Getenv("EXAMPLE_REGISTRY"), "mirror create": "old --from 127.0.0.1:1 --topics (",
	}
	instead["schemas preflight"] = instead["schemas copy"]
	instead["keys get"], instead["keys erase"] = "compacted alice", "compacted alice"
	instead["repair"] = filepath.Dir(dir)
	exitCodes := map[string]int{
		"tier rebuild":   1, // its output lists the broker without a tier as a problem
		"support-bundle": 1, // an embedded broker has no profiles
	}
	// These fail here, so they must print nothing. Their own tests cover their output.
	fails := []string{
		"cluster add-voter", "cluster drain", "cluster dynamic-voters", "cluster remove-voter", "tokens create", "tokens expire", "tokens list",
		"tokens renew", "topics decide", "topics undelete", "transactions abort", "transactions describe", "cluster unregister", "log-dirs move",
		"cluster undrain", "log-dirs rebalance", "topics undelete-records", "topics purge-records",
		"users add-app", "cluster repair status", "cluster repair cancel", "cluster repair resume",
		"mirror alter", "mirror create", "mirror delete", "mirror describe", "mirror failover", "mirror pause", "mirror promote",
		"mirror drill", "mirror recover", "mirror resume", "mirror verify",
	}
	for _, cmd := range leafCommands() {
		name := nameOf(cmd)
		if !hasFlag(cmd, "output") {
			continue
		}
		args := exampleArgs(cmd)
		if line, ok := instead[name]; ok {
			args = strings.Fields(name + " " + line)
		}
		if hasFlag(cmd, "dry-run") && !slices.Contains(args, "--execute") {
			args = append(args, "--dry-run")
		}
		for _, format := range []string{"json", "jsonl", "yaml"} {
			if strings.HasPrefix(name, "profiles") {
				mustRun(t, "", "profiles add staging -b localhost --replace")
			}
			if name == "init" { // it never overwrites a folder
				args = []string{name, "kafka1.example", "--dir", format}
			}
			if name == "support-bundle" { // the default name changes only once a second
				args = []string{name, format + ".zip"}
			}
			got := runCommand(t.Context(), false, "line\n", append(args, "-o", format)...)
			if slices.Contains(fails, name) {
				if got.code == 0 || got.stdout != "" {
					t.Errorf("%s -o %s: got %+v, want a failure without output", name, format, got)
				}
			} else if got.code != exitCodes[name] || !parses(format, got.stdout) {
				t.Errorf("%s -o %s: got %+v", args, format, got)
			}
		}
	}
}

// parses reports whether text is nothing but objects or lists in the given format.
func parses(format, text string) bool {
	var v any
	switch format {
	case "jsonl":
		return !slices.ContainsFunc(slices.Collect(strings.Lines(text)), func(line string) bool { return !json.Valid([]byte(line)) })
	case "json":
		if json.Unmarshal([]byte(text), &v) != nil {
			return false
		}
	case "yaml":
		if yaml.Unmarshal([]byte(text), &v) != nil {
			return false
		}
	}
	_, isList := v.([]any)
	_, isObject := v.(map[string]any)
	return isList || isObject
}

// A change is made without a question in a script, and on a terminal only after "y" or with -y.
func TestConfirmation(t *testing.T) {
	exampleCluster(t)
	state := func() string {
		return mustRun(t, "", "topics list") + mustRun(t, "", "groups list") + mustRun(t, "", "groups describe billing -o json") +
			mustRun(t, "", "acls list") + mustRun(t, "", "users list") + mustRun(t, "", "quotas list")
	}
	mustRun(t, "", "groups reset billing orders --to end --execute") // without lag, whose age would change the state
	for i, step := range []struct{ line, plan string }{
		{"topics delete greetings", `topic greetings +6 partitions, up to 0 records +\(deleted\)`},
		{"groups delete old-billing", `group old-billing +6 committed offsets`},
		{"groups delete-offsets billing refunds:1", `offset of refunds-1 +0`},
		{"acls remove user:alice write topic:orders", `ACL .*User:alice`},
		{"users remove alice", `user alice +SCRAM-SHA-512`},
		{"quotas set User:bob producer_byte_rate=1MB", `user:bob producer_byte_rate +\(not set\) +1000000`},
		{"quotas remove ip:10.0.0.7 connection_creation_rate", `connection_creation_rate +5 +\(deleted\)`},
	} {
		before, args, plan := state(), strings.Fields(step.line), regexp.MustCompile(step.plan)
		if out := mustRun(t, "", step.line+" --dry-run"); !plan.MatchString(out) {
			t.Errorf("%s --dry-run: got %s, want %s", step.line, out, plan)
		}
		for _, answer := range []string{"n\n", "\n", ""} {
			if got := runCommand(t.Context(), true, answer, args...); got.code != 1 || !plan.MatchString(got.stderr) || got.stdout != "" {
				t.Errorf("%s, answered with %q: got %+v", step.line, answer, got)
			}
		}
		if after := state(); after != before {
			t.Fatalf("%s made a change without approval:\n%s\nbefore:\n%s", step.line, after, before)
		}
		var got outcome
		switch i % 3 {
		case 0:
			got = runCommand(t.Context(), true, "Yes\n", args...)
		case 1:
			got = runCommand(t.Context(), true, "", append(args, "-y")...)
		case 2:
			got = runCommand(t.Context(), false, "n\n", args...)
		}
		if got.code != 0 || state() == before || strings.Contains(got.stderr, "Proceed") != (i%3 == 0) {
			t.Errorf("%s: got %+v, want the change", step.line, got)
		}
	}
	expect(t, "groups delete-offsets billing refunds:1", 0, "has no committed offsets") // they were deleted above
}

func TestCompletion(t *testing.T) {
	exampleCluster(t)
	for _, group := range []string{"b\x1b[2J", "b$(x)"} {
		if got := runCommand(t.Context(), false, "", "groups", "reset", group, "orders", "--to", "0", "--execute"); got.code != 0 {
			t.Fatal(got)
		}
	}
	if out := mustRun(t, "", "groups list") + mustRun(t, "", "groups delete b\x1b[2J --dry-run"); strings.Count(out, `b\x1b[2J`) != 2 {
		t.Errorf("the control character is not escaped in %q", out)
	}
	for line, want := range map[string]string{
		"topics describe r":                    "refunds",
		"topics describe orders __c":           "__consumer_offsets",
		"consume o":                            "orders",
		"groups describe b":                    "billing",
		"groups reset billing g":               "greetings",
		"topics create t -c retention.m":       "retention.ms=",
		"serve --set num.part":                 "num.partitions=",
		"groups list --profile s":              "staging",
		"groups list --bootstrap-server= -o y": "yaml",
	} {
		// The first attempts may run out of their 300 ms on a busy machine.
		var got string
		for i := 0; i < 100 && !strings.HasPrefix(got, want); i++ {
			got, _, _ = strings.Cut(mustRun(t, "", "__complete "+line), "\n:")
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// A user without the permission to look gets no verdict, and one who sees only some topics is warned.
func TestHealthWithoutPermission(t *testing.T) {
	broker := gregortest.NewBroker(t, gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		gregortest.Set("allow.everyone.if.no.acl.found=true"), gregortest.Set("transaction.state.log.num.partitions=1"))
	t.Setenv("GREGOR_BROKER", "PLAINTEXT://"+broker.Addr())
	mustRun(t, "", "topics create mine other")
	mustRun(t, "", "acls add ANONYMOUS all topic:mine")
	mustRun(t, "", "acls add admin all topic:*")
	for _, line := range []string{"cluster health", "transactions hanging"} {
		if got := runCommand(t.Context(), false, "", strings.Fields(line)...); got.code != 0 || !strings.Contains(got.stdout+got.stderr, "warning: only the topics") {
			t.Errorf("%s: got %+v, want a warning", line, got)
		}
	}
	mustRun(t, "", "acls remove ANONYMOUS all topic:mine")
	mustRun(t, "", "acls add admin all cluster")
	for _, line := range []string{"cluster health", "transactions hanging"} {
		got := runCommand(t.Context(), false, "", strings.Fields(line)...)
		if got.code != 2 || got.stdout != "" || !strings.Contains(got.stderr, "permission") {
			t.Errorf("%s: got %+v, want exit code 2 and the missing permission", line, got)
		}
	}
	for _, line := range []string{"cluster repair status", "cluster repair cancel", "cluster repair resume"} {
		expect(t, line, 2, "CLUSTER_AUTHORIZATION_FAILED")
	}
}
