package clients

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// edits parses KEY=VALUE as a setting, and KEY as a deletion.
func (f *fixture) edits(args ...string) []admin.ConfigEdit {
	f.Helper()
	sets := func(arg string) bool { return strings.Contains(arg, "=") }
	edits, err := admin.ParseConfigEdits(slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !sets(arg) }), slices.DeleteFunc(args, sets))
	f.must(err)
	return edits
}

// words returns text with single spaces, and with " | " between its lines.
func words(text string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(strings.TrimSpace(text), "\n", " | ")), " ")
}

func TestConfigs(t *testing.T) {
	withCluster(t, 3, "log.retention.hours=48", func(f *fixture) {
		ctx := f.Context()
		f.createTopic("t", 1, 1)
		plan := func(line string) (*admin.ConfigPlan, error) {
			r, rest, err := admin.CutConfigResource(strings.Fields(line))
			f.must(err)
			return f.admin.PlanConfigs(ctx, r, f.edits(rest...), false)
		}
		change := func(line, want string) {
			f.Helper()
			p, err := plan(line)
			f.must(err)
			f.must(f.admin.AlterConfigs(ctx, p))
			_, got, _ := strings.Cut(words(render.ConfigPlan(p)), " | ")
			f.equal(got, want)
		}
		get := func(line, want string) {
			f.Helper()
			r, keys, err := admin.CutConfigResource(strings.Fields(line))
			f.must(err)
			configs, err := f.admin.DescribeConfigs(ctx, r, false, keys...)
			f.must(err)
			_, got, _ := strings.Cut(words(render.Configs(configs)), " | ")
			f.equal(got, want)
		}

		get("topic:t retention.ms", "retention.ms 172800000 static (log.retention.hours) 604800000")
		change("topic t retention.ms=5000", "retention.ms: 172800000 (static log.retention.hours) -> 5000")
		change("topic:t retention.ms=5000", "retention.ms: 5000, unchanged")
		change("topic:t retention.ms", "retention.ms: 5000 -> 172800000 (static log.retention.hours)")
		change("topic:t retention.ms=5000", "retention.ms: 172800000 (static log.retention.hours) -> 5000")
		change("cluster log.retention.ms=7000", "log.retention.ms: (not set) -> 7000")
		get("topic:t retention.ms", "retention.ms 5000 topic 604800000")
		change("topic:t retention.ms", "retention.ms: 5000 -> 7000 (cluster log.retention.ms)")
		change("topic:t retention.ms", "retention.ms: 7000 (cluster log.retention.ms), unchanged")
		change("topic:t cleanup.policy+=compact", "cleanup.policy: delete (default) -> delete,compact")
		change("topic:t cleanup.policy-=delete", "cleanup.policy: delete,compact -> compact")
		get("topic:t cleanup.policy", "cleanup.policy compact topic delete")

		// The value of one broker is not that of the cluster.
		change("broker:1 log.cleaner.backoff.ms=3", "log.cleaner.backoff.ms: 15000 (default) -> 3")
		get("cluster log.cleaner.backoff.ms", "log.cleaner.backoff.ms 15000 default 15000")
		change("brokers:* log.cleaner.backoff.ms=2", "log.cleaner.backoff.ms: 15000 (default) -> 2")
		get("broker:1 log.cleaner.backoff.ms", "log.cleaner.backoff.ms 3 broker 15000")
		get("broker:3 log.cleaner.backoff.ms", "log.cleaner.backoff.ms 2 cluster 15000")
		change("broker:1 log.cleaner.backoff.ms", "log.cleaner.backoff.ms: 3 -> 2 (cluster)")
		change("cluster log.cleaner.backoff.ms", "log.cleaner.backoff.ms: 2 -> 15000 (default)")

		change("group:a:b consumer.session.timeout.ms=50000", "consumer.session.timeout.ms: 45000 (default) -> 50000")
		change("client-metrics:m interval.ms=1000", "interval.ms: 300000 (default) -> 1000")
		change("loggers:2 root=FATAL", "root: "+f.rootLevel()+" -> FATAL")
		get("loggers:2 root", "root FATAL")
		list, err := f.admin.ListConfigs(ctx)
		f.must(err)
		f.equal(words(render.ConfigList(list)), "RESOURCE KEY VALUE DEFAULT | cluster log.retention.ms 7000 - | cluster min.insync.replicas 1 1 | "+
			"topic:t cleanup.policy compact delete | group:a:b consumer.session.timeout.ms 50000 45000 | client-metrics:m interval.ms 1000 300000")

		f.fails(errorOf(plan("cluster log.retension.ms=1")), nil, "did you mean log.retention.ms?")
		f.fails(errorOf(plan("topic:t retention.ms=soon")), kerr.InvalidConfig, "topic t: ")
		f.fails(errorOf(plan("topic:missing retention.ms=1")), kerr.UnknownTopicOrPartition, "topic missing")
		f.fails(errorOf(plan("broker:7 log.cleaner.backoff.ms=1")), nil, "node 7 is not an online broker: want one of [1 2 3]")
		f.fails(errorOf(plan("broker:1 node.id=7")), kerr.InvalidRequest, "node.id")

		// A key that the broker does not know may hold a secret.
		unknown, err := f.admin.PlanConfigs(ctx, admin.ConfigResource{Kind: admin.ClusterConfigs}, f.edits("plugin.token=secret"), true)
		f.must(err)
		f.equal(unknown.Changes[0].New.Value, (*string)(nil))
		f.equal(words(render.ConfigPlan(unknown)), "cluster | plugin.token: (not set) -> (hidden)")
	})
}

func (f *fixture) rootLevel() string {
	loggers, err := f.admin.DescribeConfigs(f.Context(), admin.ConfigResource{Kind: admin.LoggerConfigs, Name: "1"}, false, "root")
	f.must(err)
	return *loggers.Configs[0].Value
}
