package released

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/tiering"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/schemaregistry"
	"github.com/gregor-kafka/gregor/vfs"
)

// A fixture runs the current code on one set, with the release's configuration.
type fixture struct {
	*cluster.Cluster
	set      golden.ReleasedSet
	files    *vfs.Mem // the unchanged set
	served   []string
	settings map[int]map[string]string // by node
	restored bool
}

// filledSets returns the sets that use every feature of their release, from a format on.
func filledSets(format int) []golden.ReleasedSet {
	return slices.DeleteFunc(golden.ReleasedSets(), func(s golden.ReleasedSet) bool { return s.RolledBack || s.Format < format })
}

// runSet runs a subtest in virtual time. From format 5 on, the short size leaves out the killed node and the clean cluster.
func runSet(t *testing.T, name string, set golden.ReleasedSet, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		testsize.SkipInShortUnless(t, set.Format < 5 || set.Killed == (set.Nodes > 1))
		bubble.Test(t, func(t *testing.T) {
			f := &fixture{Cluster: cluster.New(t, launch), set: set, files: vfs.NewMem(), settings: map[int]map[string]string{}}
			golden.Unpack(t, f.files, "/", set.Name())
			written, err := time.Parse(time.RFC3339, f.read(f.files, "/written.txt"))
			f.Must(err)
			time.Sleep(time.Until(written.Add(time.Minute)))
			f.served = strings.Split(f.read(f.files, "/served.txt"), "\n")
			keys := t.TempDir() // a broker reads keys from the host's file system
			golden.UnpackIf(t, vfs.OS, keys, set.Name(), func(name string) bool { return strings.HasPrefix(name, "tier.") })
			for _, id := range NodeIDs(set) {
				f.configure(id, keys)
			}
			tierParent := path.Dir(strings.TrimPrefix(f.tierURL(), "file://"))
			golden.UnpackIf(t, f.TierFS, tierParent, set.Name(), func(name string) bool { return strings.HasPrefix(name, "tier/") })
			test(f)
		})
	})
}

func launch(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
	o := gregor.Options{Set: env.Settings, FS: env.FS, TierFS: env.TierFS, Network: loopback{env.Network}, Logger: env.Logger}
	schemaregistry.Listen("")(&o)
	return gregor.Start(ctx, o)
}

// loopback lets the nodes keep the loopback addresses that the release stored, although each has its own host.
type loopback struct{ *machine.Process }

func (l loopback) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return l.Process.Dial(ctx, network, route(address))
}

// route replaces the host of an address by the node whose ID is the last digit of the port.
func route(address string) string {
	return "n" + address[len(address)-1:] + address[strings.LastIndex(address, ":"):]
}

func (f *fixture) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return f.Dial(ctx, network, route(address))
}

func (f *fixture) read(fsys vfs.FS, name string) string {
	f.Helper()
	data, err := vfs.ReadFile(fsys, name, 1<<20)
	f.Must(err)
	return string(data)
}

func (f *fixture) unpack(fsys vfs.FS, prefix string) {
	golden.UnpackIf(f, fsys, "/", f.set.Name(), func(name string) bool { return strings.HasPrefix(name, prefix) })
}

func (f *fixture) unpackNodes() {
	for _, id := range f.IDs() {
		f.unpack(f.Node(id).Disk, fmt.Sprintf("node%d/", id))
	}
}

// configure reads a node's properties, and makes their paths absolute.
func (f *fixture) configure(id int, keyDir string) {
	absolute := strings.NewReplacer("=node", "=/node", ",node", ",/node", "file://./", "file:///")
	f.settings[id] = map[string]string{}
	for line := range strings.FieldsSeq(absolute.Replace(f.read(f.files, fmt.Sprintf("/node%d.properties", id)))) {
		key, value, _ := strings.Cut(line, "=")
		if strings.HasSuffix(key, ".key.file") {
			value = filepath.Join(keyDir, value)
		}
		f.settings[id][key] = value
	}
	f.Node(id)
}

func (f *fixture) settingsOf(id int) (list []string) {
	for key, value := range f.settings[id] {
		list = append(list, key+"="+value)
	}
	slices.Sort(list)
	return list
}

// listener returns the address of a node's listener.
func (f *fixture) listener(id int, name string) string {
	_, rest, _ := strings.Cut(f.settings[id]["listeners"], name+"://")
	address, _, _ := strings.Cut(rest, ",")
	return address
}

// start starts all nodes, and returns a client once the replicas have had time to catch up.
func (f *fixture) start() *Client {
	f.Helper()
	for _, id := range f.IDs() {
		f.Configure(f.settingsOf(id), id)
	}
	f.Start(f.IDs()...)
	time.Sleep(15 * time.Second)
	c := NewClient(f.Context(), f, f.set, f.listener(1, "PLAINTEXT"), f.dial)
	f.Cleanup(c.Close)
	return c
}

func (f *fixture) stop(c *Client) {
	f.Helper()
	c.Close()
	f.Stop(f.IDs()...)
}

func withPrefix(facts []string, prefixes ...string) []string {
	return slices.DeleteFunc(slices.Clone(facts), func(fact string) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(fact, prefix) })
	})
}

func without(facts, others []string) []string {
	return slices.DeleteFunc(slices.Clone(facts), func(fact string) bool { return slices.Contains(others, fact) })
}

// restoredCommits returns the group offsets with a prefix as a restore writes them, which is without leader epochs.
func restoredCommits(served []string, prefix string) (list []string) {
	for _, commit := range withPrefix(served, prefix) {
		list = append(list, strings.Replace(commit, "epoch=0", "epoch=-1", 1))
	}
	return list
}

func (f *fixture) wantFacts(when string, got, want []string) {
	f.Helper()
	if !slices.Equal(got, want) {
		f.Errorf("%s, missing:\n%s\nunexpected:\n%s", when, strings.Join(without(want, got), "\n"), strings.Join(without(got, want), "\n"))
	}
}

func (f *fixture) wantIncluded(when string, got, want []string) {
	f.Helper()
	if missing := without(want, got); len(missing) > 0 {
		f.Errorf("%s, missing:\n%s", when, strings.Join(missing, "\n"))
	}
}

// corruptPartitions returns the directories that the generator has corrupted or planted.
func (f *fixture) corruptPartitions() []string {
	switch {
	case f.restored, f.set.RolledBack:
		return nil
	case f.set.Format == 1:
		return []string{CorruptTopic + "-0"}
	}
	return []string{CorruptTopic + "-0", CorruptTopic + "-1", CorruptTopic + "-2", SkippedPartition}
}

// checkDirs runs "gregor check" on each node. It must find the generator's corruption, and no other.
func (f *fixture) checkDirs() {
	f.Helper()
	var findings []check.Finding
	var partitions []string
	for _, id := range f.IDs()[:f.set.Nodes] {
		report, err := check.Dirs(f.Context(), strings.Split(f.settings[id]["log.dirs"], ","), check.Options{FS: f.Node(id).Disk})
		f.Must(err)
		for _, finding := range report.Findings {
			if finding.Severity == check.Damage {
				findings, partitions = append(findings, finding), append(partitions, filepath.Base(filepath.Dir(finding.File)))
			}
		}
	}
	slices.Sort(partitions)
	if want := f.corruptPartitions(); !slices.Equal(slices.Compact(partitions), want) {
		f.Errorf("check: got %v, want corruption in %v", findings, want)
	}
}

// wantLossReported requires that "gregor cluster health" reports the generator's losses, and no other problem.
func (f *fixture) wantLossReported() {
	f.Helper()
	operator, err := admin.Connect(f.Context(), admin.Brokers{Addresses: []string{f.listener(1, "PLAINTEXT")}, Dial: f.dial})
	f.Must(err)
	defer operator.Close()
	health, err := operator.Health(f.Context())
	f.Must(err)
	want := []string{"not repaired yet: 1, the first is offsets 1-1 of " + CorruptTopic + "-0"}
	if f.set.Format >= 2 {
		want = []string{SkippedPartition, "not repaired yet: 3, the first is offsets 1-1 of " + CorruptTopic + "-0"}
	}
	if f.set.Format >= 4 {
		want = append(slices.Repeat([]string{copyPrefix + "recovered-0"}, f.set.Nodes), copyPrefix+"failed-0", want[1])
	}
	var got []string
	for _, p := range health.Problems {
		if i := slices.IndexFunc(want, func(text string) bool { return strings.Contains(p.Cause, text) }); i >= 0 {
			p.Cause = want[i]
		}
		got = append(got, p.Cause)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		f.Errorf("health: got %q, want problems with %q", got, want)
	}
}

func (f *fixture) wantSkippedPartitionKept() {
	f.Helper()
	if f.set.Format < 2 {
		return
	}
	name := "/node1/a/" + SkippedPartition + "/00000000000000000000.log"
	if f.read(f.Node(1).Disk, name) != f.read(f.files, name) {
		f.Errorf("%s has changed", name)
	}
}

func (f *fixture) tierURL() string { return f.settings[1]["gregor.tier"] }

// tier opens a tier with the settings of node 1.
func (f *fixture) tier(url string) *restore.Bucket {
	f.Helper()
	parsed, _, err := config.Parse(nil, "", append(f.settingsOf(1), "gregor.tier="+url))
	f.Must(err)
	storage, closeTier, err := tiering.Open(f.Context(), parsed.Tier(), broker.Env{TierFS: f.TierFS})
	f.Must(err)
	f.Cleanup(closeTier)
	return &restore.Bucket{Config: parsed.Tier(), Storage: storage}
}

// checkTier runs "gregor tier check".
func (f *fixture) checkTier(tier *restore.Bucket) {
	f.Helper()
	report, err := check.Bucket(f.Context(), tier.Storage, nil, check.Options{})
	f.Must(err)
	if report.Damaged() > 0 || report.Bytes == 0 {
		f.Errorf("tier check: got %v in %d bytes", report.Findings, report.Bytes)
	}
}

// restore runs "gregor tier restore", and configures the nodes for its result. An empty target means a take-over.
func (f *fixture) restore(target string) {
	f.Helper()
	o := restore.Options{Source: *f.tier(f.tierURL())}
	if target != "" {
		o.Target = f.tier(target)
	}
	f.restoreWith(o, target)
}

// restoreWith gives the cluster's nodes the directories of a restore, and another tier unless target is empty.
func (f *fixture) restoreWith(o restore.Options, target string) {
	f.Helper()
	disk := vfs.NewMem()
	o.FS, o.Dir, o.Random, o.Now = disk, "/restored", random.Host("restore"), time.Now
	report, err := restore.Run(f.Context(), o)
	f.Must(err)
	if slices.ContainsFunc(report.Missing, func(m restore.Missing) bool { return m.Topic == TieredTopic }) || len(report.Nodes) != f.set.Nodes {
		f.Fatalf("restore: got the nodes %v and the missing ranges %v", report.Nodes, report.Missing)
	}
	var voters []string
	for _, id := range f.IDs()[:f.set.Nodes] {
		voters = append(voters, fmt.Sprintf("%d@%s", id, f.listener(id, "CONTROLLER")))
	}
	for _, node := range report.Nodes {
		f.Node(int(node.ID)).Disk = disk.CrashClone(nil)
		settings := f.settings[int(node.ID)]
		settings["log.dirs"], settings["gregor.tier"] = node.Dir, cmp.Or(target, settings["gregor.tier"])
		if f.set.DynamicVoters {
			delete(settings, "controller.quorum.bootstrap.servers")
			settings["controller.quorum.voters"] = strings.Join(voters, ",")
		}
	}
	f.restored = true
}
