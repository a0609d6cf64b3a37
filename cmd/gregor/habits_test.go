package main

import (
	"context"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
)

func TestEveryCommandFollowsHabits(t *testing.T) {
	root := rootCommand()
	for _, cmd := range allCommands(root) {
		name := nameOf(cmd)
		short := strings.Fields(regexp.MustCompile(` (delete|remove)$`).ReplaceAllString(strings.Replace(name, " list", " ls", 1), " rm"))
		if len(short) > 1 && short[0] != "configs" {
			short[0] = strings.TrimSuffix(short[0], "s")
		}
		if found, _, _ := root.Find(short); found != cmd {
			t.Errorf("%s is %s, want %s", short, nameOf(found), name)
		}
		if cmd.Parent() == root && cmd.GroupID == "" {
			t.Errorf("%s is in no group of the help", name)
		}
		takesTopic := hasFlag(cmd, "topic") || regexp.MustCompile(`TOPIC($|[^-])`).MatchString(cmd.Use)
		if takesTopic && (!hasFlag(cmd, "topic") || cmd.Flag("topic").Shorthand != "t") {
			t.Errorf("%s has no -t", name)
		}
		for _, flag := range []string{"config", "set"} {
			if f := cmd.Flag(flag); f != nil && strings.Contains(f.Usage, "key=value") {
				cmd.Flags().Set(flag, "retention.ms=1m")
				cmd.ValidateArgs(nil)
				if got := f.Value.String(); got != "[retention.ms=60000]" {
					t.Errorf("%s --%s: got %s", name, flag, got)
				}
			}
		}
	}
}

func TestEveryTimeAndSizeTakesAUnit(t *testing.T) {
	f := func(key, value, want string) {
		t.Helper()
		if got := admin.ExpandUnit(key, value); got != want {
			t.Errorf("%s=%s: got %s, want %s", key, value, got, want)
		}
	}
	for _, scope := range []config.Scope{config.ScopeBroker, config.ScopeTopic, config.ScopeGroup, config.ScopeClientMetrics} {
		for _, k := range config.Keys(scope) {
			if strings.HasSuffix(k.Name, ".ms") {
				f(k.Name, "1d12h", "129600000")
				f(k.Name, "1MB", "1MB")
			} else if strings.Contains(k.Name, ".bytes") {
				f(k.Name, "10GiB", "10737418240")
				f(k.Name, "7d", "7d")
			}
			f(k.Name, k.Default, k.Default)
		}
	}
	f("retention.ms", "0.7d", "60480000")
	f("log.retention.hours", "1w", "168")
	f("leader.replication.throttled.rate", "5MB/s", "5000000")
	for _, unchanged := range []string{"retention.ms=6M", "retention.ms=-1d", "retention.ms=500us", "retention.ms=999999w", "log.retention.hours=30m", "plugin.ms=7d", "flush.messages=1k"} {
		key, value, _ := strings.Cut(unchanged, "=")
		f(key, value, value)
	}
}

// Each command must present the user to the broker, which rejects the password.
func TestEveryCommandAuthenticates(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	broker := gregortest.NewBroker(t, gregortest.Set("listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
		gregortest.Set("inter.broker.listener.name=PLAINTEXT"),
		gregortest.Set("sasl.enabled.mechanisms=PLAIN"), gregortest.Set("sasl.mechanism.inter.broker.protocol=PLAIN"), gregortest.Set("connection.failed.authentication.delay.ms=0"),
		gregortest.Set(`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";`))
	enterExampleDir(t)
	t.Setenv("GREGOR_PASSWORD", "wrong")
	for _, cmd := range leafCommands() {
		if !hasFlag(cmd, "profile") {
			continue
		}
		for property, want := range map[string]string{"sasl.mechanisms=plain": "Invalid username or password", "debug=all": "property debug would have no effect"} {
			got := runCommand(t.Context(), false, "line\n", append(exampleArgs(cmd), "-X", "brokers="+broker.Addr(), "--user", "a", "-X", property)...)
			if got.code == 0 || !strings.Contains(got.stderr, want) {
				t.Errorf("%s -X %s: got %+v, want %s", nameOf(cmd), property, got, want)
			}
		}
	}
	t.Setenv("GREGOR_PASSWORD", "b")
	expect(t, "topics list --user a -b "+broker.Addr(), 2, "PLAIN is tried only with --tls")
	mustRun(t, "", "topics list --user a -X sasl.mechanism=PLAIN -b "+broker.Addr())
}

func TestEveryDeletionTakesIfExists(t *testing.T) {
	exampleCluster(t)
	for _, cmd := range leafCommands() {
		if !slices.Contains(cmd.Aliases, "rm") && !hasFlag(cmd, "if-exists") {
			continue
		}
		args := exampleArgs(cmd)
		if other, ok := map[string]string{"configs delete": "topic:absent retention.ms", "groups delete-offsets": "absent orders", "set-aside remove": "absent"}[nameOf(cmd)]; ok {
			args = strings.Fields(nameOf(cmd) + " " + other)
		}
		runCommand(t.Context(), false, "", args...)
		if got := runCommand(t.Context(), false, "", args...); got.code != 1 {
			t.Errorf("%s: got %+v, want exit code 1", args, got)
		}
		for _, mode := range []string{"script", "terminal", "--dry-run"} {
			line := slices.Concat(args, []string{"--if-exists", "-o", "json"})
			if mode == "--dry-run" && hasFlag(cmd, "dry-run") {
				line = append(line, mode)
			}
			got := runCommand(t.Context(), mode == "terminal", "", line...)
			if got.code != 0 || !parses("json", got.stdout) || strings.Count(got.stderr, "skipped: ") != 1 {
				t.Errorf("%s, %s: got %+v", line, mode, got)
			}
		}
	}
}

// A callbackTerminal answers yes after it has called a function.
type callbackTerminal func()

func (callbackTerminal) IsTerminal() bool { return true }

func (f callbackTerminal) Read(p []byte) (int, error) {
	f()
	return copy(p, "y\n"), io.EOF
}

func TestPatternDeletesOnlyWhatItShowed(t *testing.T) {
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t).Addr())
	mustRun(t, "", "topics create shown replaced")
	root := rootCommand()
	root.SetArgs(strings.Fields("topic rm -r .* --if-exists"))
	root.SetOut(io.Discard)
	root.SetErr(&capturedStream{terminal: true})
	root.SetIn(callbackTerminal(func() {
		runCommand(t.Context(), false, "", "topics", "delete", "replaced")
		runCommand(t.Context(), false, "", "topics", "create", "replaced", "later")
	}))
	code := execute(t.Context(), root)
	if left := mustRun(t, "", "topics list"); code != 1 || left != "later\nreplaced\n" {
		t.Errorf("got exit code %d and the topics %q", code, left)
	}
	if got := runCommand(t.Context(), false, "", "topics", "delete", "later"); got.code != 0 || strings.Contains(got.stderr, "undelete") {
		t.Errorf("got %+v, want no hint, because an embedded broker has no grace period", got)
	}
}

func TestGroupChangeRepeatsOnlyItsPlan(t *testing.T) {
	plans, changes := 0, 0
	cmd := adminCommand(&cobra.Command{Use: "change"}, func(c *call) error {
		return changeGroups(c, nil, func(*call) error {
			plans++
			if plans == 1 {
				return context.DeadlineExceeded
			}
			return nil
		}, func(*call) error {
			changes++
			return context.DeadlineExceeded
		})
	})
	root := newRoot(cmd)
	root.SetArgs([]string{"change", "-b", gregortest.NewBroker(t).Addr()})
	root.SetErr(io.Discard)
	if code := execute(t.Context(), root); code != 2 || plans != 2 || changes != 1 {
		t.Errorf("got exit code %d after %d plans and %d changes, want 2, 2 and 1", code, plans, changes)
	}
}
