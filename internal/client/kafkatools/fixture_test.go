package kafkatools_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A fixture is a running cluster.
type fixture struct {
	*testing.T
	Cluster *gregortest.Cluster
	Stdin   string // the standard input of each tool
}

// withCluster runs test against a new cluster. settings is a space-separated list of key=value.
func withCluster(t *testing.T, nodes int, settings string, test func(*fixture)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		var options []gregortest.Option
		for setting := range strings.FieldsSeq("offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 " + settings) {
			options = append(options, gregortest.Set(setting))
		}
		test(&fixture{T: t, Cluster: gregortest.NewCluster(t, nodes, options...)})
	})
}

// Run runs a tool, and then lets its changes reach all brokers. line is split at spaces, and its word @ stands for
// --bootstrap-server and the first broker. extra are further arguments.
func (f *fixture) Run(main tool.Main, line string, extra ...string) (stdout, stderr string, code int) {
	var args []string
	for word := range strings.FieldsSeq(line) {
		if word == "@" {
			args = append(args, "--bootstrap-server", f.Cluster.Addrs()[0])
		} else {
			args = append(args, word)
		}
	}
	var out, errs strings.Builder
	env := &tool.Env{Stdin: strings.NewReader(f.Stdin), Stdout: &out, Stderr: &errs, Getenv: func(string) string { return "" }, Dial: f.Cluster.Dial}
	code = main(f.Context(), env, append(args, extra...))
	time.Sleep(time.Second)
	return out.String(), errs.String(), code
}

// Succeeds runs a tool as Run does, requires exit code 0, and returns the standard output.
func (f *fixture) Succeeds(main tool.Main, line string, extra ...string) string {
	f.Helper()
	stdout, stderr, code := f.Run(main, line, extra...)
	if code != 0 {
		f.Fatalf("%s: exit code %d\n%s%s", line, code, stdout, stderr)
	}
	return stdout
}

// Prints requires exit code 0 and exactly this standard output.
func (f *fixture) Prints(main tool.Main, line, want string) {
	f.Helper()
	if got := f.Succeeds(main, line); got != want {
		f.Errorf("%s printed\n%s\nwant\n%s", line, got, want)
	}
}

// Fails requires exit code 1, and a message in either output.
func (f *fixture) Fails(main tool.Main, line, message string) {
	f.Helper()
	if stdout, stderr, code := f.Run(main, line); code != 1 || !strings.Contains(stdout+stderr, message) {
		f.Errorf("%s: exit code %d, want 1 and %q\n%s%s", line, code, message, stdout, stderr)
	}
}
