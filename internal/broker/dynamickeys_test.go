package broker

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A probe shows what a dynamic key does. It runs a scenario on brokers that were started without the value. The scenario must have
// the same result twice if the key is not set, and another result after the key was set. Without a scenario the value must be
// rejected.
type probe struct {
	value    string
	scenario func(*probeRun) any
	badValue bool // the key is dynamic, but this value is rejected because the key store cannot be loaded with it

	static   []string                       // server.properties
	topic    []string                       // additional configs of topic t
	replicas []int32                        // of topic t; with any, three brokers run and node 1 is the controller
	alone    bool                           // with replicas: the scenario starts nodes 2 and 3
	registry bool                           // the brokers include the schema registry
	more     string                         // name of another topic with these replicas
	protocol string                         // of listener L; default PLAINTEXT
	prefix   string                         // of the key
	files    func(*securedCluster)          // prepares files before the brokers start
	values   func(*securedCluster) []string // in place of value: key=value for keys that change together, with the prefix
}

// A probeRun is the cluster of one run of a probe. It has a topic t with one partition.
type probeRun struct {
	*securedCluster
	*Broker // node 1
	probe   *probe
	conn    *wireClient
}

func (p *probe) run(t *testing.T, test func(*probeRun)) {
	runSecured(t, func(f *securedCluster) {
		f.probing, f.withRegistry, f.LogLevel = true, p.registry, slog.LevelWarn
		l, count := &probeRun{securedCluster: f, probe: p}, 1
		if p.files != nil {
			p.files(f)
		}
		if p.replicas != nil && !p.alone {
			count = 3
		}
		for _, id := range []int{1, 2, 3} {
			f.Configure(p.settings(id), id)
		}
		f.Start([]int{1, 2, 3}[:count]...)
		l.Broker = f.broker(1)
		l.create("t", p.replicas, p.topic...)
		if p.more != "" {
			l.create(p.more, p.replicas)
		}
		test(l)
	})
}

// settings returns the server.properties of a node.
func (p *probe) settings(id int) []string {
	set := []string{
		"listeners=L://n{id}:9092", "inter.broker.listener.name=L",
		"listener.security.protocol.map=C:PLAINTEXT,L:" + cmp.Or(p.protocol, "PLAINTEXT"),
		"ssl.keystore.type=PEM", "ssl.keystore.location=node", "ssl.truststore.type=PEM", "ssl.truststore.location=ca",
		"sasl.enabled.mechanisms=PLAIN", "listener.name.l.plain.sasl.jaas.config=" + plainEntry,
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "log.cleaner.dedupe.buffer.size=4200000", "gregor.disk.reserve.bytes=0",
		"log.initial.task.delay.ms=0", "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000", "log.flush.scheduler.interval.ms=1000",
		"log.flush.interval.ms=3600000",
	}
	if p.replicas != nil {
		set = append(set, "controller.quorum.voters=1@n1:9093", "controller.listener.names=C")
		if id == 1 {
			set = append(set, "listeners=L://n1:9092,C://n1:9093")
		}
	}
	return append(set, p.static...)
}

// set applies key=value pairs to the resource that matches k's scope: topic t, group g, all brokers, or node 1 for a
// per-broker key.
func (l *probeRun) set(k *config.Key, pairs ...string) error {
	a := controller.AlterConfig{Resource: map[config.Scope]metadata.ConfigResource{
		config.ScopeBroker: settings.ClusterResource, config.ScopeTopic: {Type: metadata.ResourceTopic, Name: "t"},
		config.ScopeGroup: {Type: metadata.ResourceGroup, Name: "g"}, config.ScopeClientMetrics: {Type: metadata.ResourceClientMetrics, Name: "s"},
	}[k.Scope]}
	if k.Dynamic == config.PerBroker {
		a.Resource.Name = "1"
	}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		a.Changes = append(a.Changes, controller.ConfigChange{Key: key, Op: controller.ConfigSet, Value: &value})
	}
	errs, err := l.controller.AlterConfigs(l.Context(), []controller.AlterConfig{a}, false)
	synctest.Wait()
	return errors.Join(append(errs, err)...)
}

func (l *probeRun) setProbed(k *config.Key) error {
	if l.probe.values != nil {
		return l.set(k, l.probe.values(l.securedCluster)...)
	}
	return l.set(k, l.probe.prefix+k.Name+"="+l.probe.value)
}

// check runs the probe for a topic key and the broker key that is its default, or for any one key.
func (p *probe) check(t *testing.T, keys []*config.Key) {
	unchanged := make([]string, testsize.Of(1, 2))
	for i := 0; i < len(unchanged) && p.scenario != nil; i++ {
		p.run(t, func(l *probeRun) { unchanged[i] = fmt.Sprint(p.scenario(l)) })
	}
	if unchanged[0] != unchanged[len(unchanged)-1] {
		t.Fatalf("the scenario is not deterministic: %.200q", unchanged)
	}
	for _, k := range keys {
		p.run(t, func(l *probeRun) {
			switch err := l.setProbed(k); {
			case p.scenario == nil:
				if err == nil {
					t.Errorf("%s is accepted and ignored: want an error", k.Name)
				}
			case err != nil:
				t.Errorf("%s: %v", k.Name, err)
			case fmt.Sprint(p.scenario(l)) == unchanged[0]:
				t.Errorf("%s is accepted and ignored: the result is still %.200s", k.Name, unchanged[0])
			case strings.Contains(l.logged(), "has no effect"):
				t.Errorf("%s has an effect, but the log says: %s", k.Name, l.logged())
			}
		})
	}
}

// Every key that can be set on a running cluster takes effect without a restart, or is rejected, or is listed in the manual and
// reported in the log as having no effect. A new dynamic key needs a row in probes, or an entry in that list.
func TestDynamicKeys(t *testing.T) {
	manual, err := os.ReadFile("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	reference, err := os.ReadFile("../../docs/configuration-reference.md")
	if err != nil {
		t.Fatal(err)
	}
	_, listed, _ := strings.Cut(string(manual), "## Dynamic keys without effect")
	listed, _, _ = strings.Cut(listed, "\n## ")
	c, _, err := config.Parse(nil, "", []string{"log.flush.scheduler.interval.ms=1000"})
	if err != nil {
		t.Fatal(err)
	}
	table, probed, inert := probes(), map[string][]*config.Key{}, []*config.Key(nil)
	for _, k := range slices.Concat(config.Keys(config.ScopeBroker), config.Keys(config.ScopeTopic), config.Keys(config.ScopeGroup), config.Keys(config.ScopeClientMetrics)) {
		name := k.Name
		if i := slices.IndexFunc(config.Keys(config.ScopeTopic), func(of *config.Key) bool { return of.BrokerKey == k.Name }); i >= 0 {
			name = config.Keys(config.ScopeTopic)[i].Name
		}
		switch isListed := strings.Contains(listed, "`"+k.Name+"`"); {
		case k.Dynamic == config.ReadOnly:
		case table[name] != nil && !isListed:
			probed[name] = append(probed[name], k)
		case table[name] == nil && isListed && c.WithoutEffect(k.Scope, k.Name) != "":
			inert = append(inert, k)
		default:
			t.Errorf("%s needs either a probe, or a reason in WithoutEffect and an entry in docs/configuration.md", k.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(table)) {
		if probed[name] == nil {
			t.Errorf("%s has a probe and is not a dynamic key", name)
		}
		for _, k := range probed[name] {
			row := regexp.MustCompile("(?m)^\\| `" + regexp.QuoteMeta(k.Name) + "` .*").Find(reference)
			if rejected := table[name].scenario == nil && !table[name].badValue; k.Scope == config.ScopeBroker && rejected != bytes.Contains(row, []byte("| no |")) {
				t.Errorf("%s: a running broker rejects it: %t, but the reference says %s", k.Name, rejected, row)
			}
		}
		t.Run(name, func(t *testing.T) { table[name].check(t, probed[name]) })
	}
	t.Run("without effect", func(t *testing.T) {
		new(probe).run(t, func(l *probeRun) {
			for _, k := range inert {
				if err := l.set(k, k.Name+"="+k.Default); err != nil || !strings.Contains(l.logged(), `has no effect" key=`+k.Name+" ") {
					t.Errorf("%s is accepted and ignored: want a warning; error: %v", k.Name, err)
				}
			}
		})
	})
	t.Run("read-only", func(t *testing.T) {
		new(probe).run(t, func(l *probeRun) {
			for _, k := range config.Keys(config.ScopeBroker) {
				if k.Dynamic == config.ReadOnly && l.set(k, k.Name+"="+k.Default) == nil {
					t.Errorf("%s is accepted and ignored: want an error", k.Name)
				}
			}
		})
	})
}

// Whether some keys have an effect depends on the listeners.
func TestWarningsOfKeysWithoutEffect(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		l := &probeRun{securedCluster: f, Broker: f.start("SASL_PLAINTEXT")}
		for pair, want := range map[string]string{
			"log.retention.mss=secret":                     "the key is unknown",
			"listener.name.l.log.retention.ms=5":           "the key cannot be set for one listener",
			"listener.name.m.max.connections=5":            "this node has no such listener",
			"listener.name.l.ssl.keystore.location=secret": "this node has no matching listener",
		} {
			f.Must(l.set(&config.Key{Dynamic: config.PerBroker}, pair))
			key, _, _ := strings.Cut(pair, "=")
			f.wantText("key="+key+` reason="`+want, f.logged())
		}
		f.Must(l.set(&config.Key{Dynamic: config.PerBroker}, "listener.name.l.max.connections=5"))
		if log := f.logged(); strings.Count(log, "has no effect") != 4 || strings.Contains(log, "secret") {
			t.Errorf("want four warnings without values:\n%s", log)
		}
	})
}
