package clients

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

const threeCoordinators = "offsets.topic.num.partitions=3 "

// probe runs a probe and checks the outcome for each broker: "ok", or the step that fails. It returns the problems as text.
func (f *fixture) probe(want ...string) (*admin.ProbedHealth, string) {
	f.Helper()
	h, err := f.admin.ProbeHealth(f.Context(), admin.DefaultProbeTimeout)
	f.must(err)
	var got, problems []string
	for _, p := range h.Probes {
		if p.Status == admin.ProbeOK {
			p.Step = "ok"
		}
		got = append(got, string(p.Step))
	}
	for _, p := range h.Problems {
		problems = append(problems, p.Message)
	}
	text := strings.Join(problems, "\n")
	if !slices.Equal(got, want) {
		f.Fatalf("got %q, want %q; problems:\n%s", got, want, text)
	}
	return h, text
}

func (f *fixture) contains(text string, parts ...string) {
	f.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			f.Errorf("got %q, want it to contain %q", text, part)
		}
	}
}

// leftovers returns the topics and groups with the probe's prefix.
func (f *fixture) leftovers() []string {
	f.Helper()
	time.Sleep(time.Second)
	fresh := f.connect("")
	names, err := fresh.ListTopics(f.Context(), true)
	f.must(err)
	groups, err := fresh.ListGroups(f.Context())
	f.must(err)
	for _, g := range groups {
		names = append(names, g.Group)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, probetopic.Prefix) })
}

// abandon creates the topic that a killed probe leaves on a broker.
func (f *fixture) abandon(broker int32) string {
	f.Helper()
	name := probetopic.Name(broker, time.Now(), 1)
	f.createOn(broker, name, probetopic.Mark(name))
	return name
}

func (f *fixture) createOn(broker int32, name, retention string) {
	f.Helper()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{broker}}}
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: &retention}}
	resp, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}, TimeoutMillis: 5000}).RequestWith(f.Context(), f.kafka())
	f.must(err)
	f.must(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	time.Sleep(time.Second)
}

// redirect makes the client's connections to one address go through dial.
func (f *fixture) redirect(from string, dial func(context.Context) (net.Conn, error)) {
	b := f.brokers("")
	b.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == from {
			return dial(ctx)
		}
		return f.cluster.Dial(ctx, network, address)
	}
	c, err := admin.Connect(f.Context(), b)
	f.must(err)
	f.Cleanup(c.Close)
	f.admin = c
}

// The cluster's defaults would reject the probe's record, and its brokers change between the probes.
func TestProbeUsesEveryBroker(t *testing.T) {
	withCluster(t, 3, threeCoordinators+"min.insync.replicas=3 log.cleanup.policy=compact", func(f *fixture) {
		h, _ := f.probe("ok", "ok", "ok")
		for _, p := range h.Probes {
			var steps []admin.ProbeStep
			for _, s := range p.Passed {
				steps = append(steps, s.Step)
			}
			f.equal(fmt.Sprint(steps), "[connect create produce fetch find coordinator commit delete]")
		}
		f.equal([]any{h.Problems, h.Warnings, h.Advice, f.leftovers()}, []any{[]admin.Problem{}, []string{}, []string{}, []string{}})

		added := f.cluster.AddBroker()
		f.settle()
		h, _ = f.probe("ok", "ok", "ok", "ok")
		f.equal(len(h.Probes[3].Passed), 6) // it coordinates no groups
		added.Stop()
		f.settle()
		_, problems := f.probe("ok", "ok", "ok", "connect")
		f.contains(problems, "broker 4 at "+f.cluster.Addrs()[3], "gregor cluster unregister 4")
		plan, err := f.admin.PlanUnregisterBroker(f.Context(), 4, false)
		f.must(err)
		f.must(f.admin.Unregister(f.Context(), plan))
		f.settle()
		h, _ = f.probe("ok", "ok", "ok")
		f.equal(h.Problems, []admin.Problem{})
	})
}

func TestConcurrentProbes(t *testing.T) {
	withCluster(t, 3, threeCoordinators, func(f *fixture) {
		var probes sync.WaitGroup
		for i := range 4 {
			probes.Go(func() {
				time.Sleep(time.Duration(i) * 3 * time.Millisecond)
				h, err := f.admin.ProbeHealth(f.Context(), admin.DefaultProbeTimeout)
				if err != nil || !h.Healthy() || len(h.Advice) > 0 {
					f.Errorf("got %+v and %v, want a healthy cluster", h, err)
				}
			})
		}
		probes.Wait()
		f.equal(f.leftovers(), []string{})
	})
}

func TestProbesLeaveNoFiles(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		entries := func() int {
			time.Sleep(5 * time.Minute)
			list, err := f.cluster.Node(1).Disk().ReadDir("/data")
			f.must(err)
			return len(list)
		}
		f.probe("ok")
		before := entries()
		for range 10 {
			f.probe("ok")
		}
		f.equal(entries(), before)
		f.equal(f.leftovers(), []string{})
	})
}

// Broker 3 stays unfenced, because only the clients cannot reach it.
func TestProbeOfSilentBroker(t *testing.T) {
	withCluster(t, 3, threeCoordinators, func(f *fixture) {
		f.probe("ok", "ok", "ok")
		f.cluster.Cut(3, gregortest.Clients)
		began := time.Now()
		h, problems := f.probe("ok", "ok", "connect")
		if elapsed := time.Since(began); elapsed > 5*time.Second {
			f.Errorf("the probe took %v of virtual time", elapsed)
		}
		f.contains(problems, "broker 3 at "+f.cluster.Addrs()[2], "no response", "frozen")
		for _, s := range slices.Concat(h.Probes[0].Passed, h.Probes[1].Passed) {
			if s.DurationMs > 500 {
				f.Errorf("a step of another broker has waited: %+v", s)
			}
		}
		f.cluster.Heal()
		f.equal(f.leftovers(), []string{})
	})
}

func TestProbeWithoutQuorum(t *testing.T) {
	withCluster(t, 3, threeCoordinators, func(f *fixture) {
		f.probe("ok", "ok", "ok")
		f.cluster.Node(2).Kill()
		f.cluster.Node(3).Kill()
		_, problems := f.probe("create", "connect", "connect")
		f.contains(problems, "majority of the voters", "start the broker")
		f.cluster.Start()
		time.Sleep(30 * time.Second)
		f.equal(f.leftovers(), []string{})
	})
}

func TestProbeOfWrongAddresses(t *testing.T) {
	withCluster(t, 3, threeCoordinators, func(f *fixture) {
		addrs, other := f.cluster.Addrs(), gregortest.NewCluster(f.T, 1)
		f.redirect(addrs[2], func(ctx context.Context) (net.Conn, error) { return f.cluster.Dial(ctx, "tcp", addrs[1]) })
		_, problems := f.probe("ok", "ok", "produce")
		f.contains(problems, addrs[2], "NOT_LEADER", "advertised.listeners")

		f.redirect(addrs[2], func(context.Context) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host"}}
		})
		_, problems = f.probe("ok", "ok", "connect")
		f.contains(problems, "clients can resolve")
		f.equal(f.leftovers(), []string{})

		f.redirect(addrs[2], func(ctx context.Context) (net.Conn, error) { return other.Dial(ctx, "tcp", other.Addrs()[0]) })
		_, problems = f.probe("ok", "ok", "connect")
		f.contains(problems, "another cluster")
	})
}

// The client's open connections stay authenticated, but new ones reach a listener with another password.
func TestProbeOfRejectedCredentials(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		withPassword := func(password string) *gregortest.Cluster {
			return gregortest.NewCluster(t, 1, gregortest.Set("listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT"),
				gregortest.Set("inter.broker.listener.name=PLAINTEXT"), gregortest.Set("sasl.enabled.mechanisms=PLAIN"),
				gregortest.Set("listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="+password+";"))
		}
		good, bad := withPassword("new"), withPassword("old")
		var advertised atomic.Pointer[gregortest.Cluster]
		advertised.Store(good)
		client, err := admin.Connect(t.Context(), admin.Brokers{
			Addresses: good.Addrs(), Credentials: &admin.Credentials{Mechanism: "PLAIN", User: "a", Secret: security.Hide("new")},
			Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				return advertised.Load().Dial(ctx, network, address)
			},
		})
		f := &fixture{T: t, admin: client}
		f.must(err)
		defer client.Close()
		f.probe("ok")
		advertised.Store(bad)
		_, problems := f.probe("authenticate")
		f.contains(problems, "SASL_AUTHENTICATION_FAILED", "SASL settings")
	})
}

func TestProbeOfFullDisk(t *testing.T) {
	withCluster(t, 3, threeCoordinators, func(f *fixture) {
		f.probe("ok", "ok", "ok")
		f.cluster.Node(2).Disk().SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.Contains(op.Name, probetopic.Prefix) && strings.HasSuffix(op.Name, ".log") {
				return syscall.ENOSPC
			}
			return nil
		})
		_, problems := f.probe("ok", "produce", "ok")
		f.contains(problems, "broker 2 at", "disk")
		f.equal(f.leftovers(), []string{})
	})
}

func TestProbeOfCommitBelowMinISR(t *testing.T) {
	withCluster(t, 3, "min.insync.replicas=3", func(f *fixture) {
		f.probe("ok", "ok", "ok")
		coordinator := f.describeTopic("__consumer_offsets").Partitions[0].Leader
		want, down := []string{"ok", "ok", "ok"}, int32(2)
		if coordinator == down {
			down = 3
		}
		want[coordinator-1], want[down-1] = "commit", "connect"
		f.cluster.Node(int(down)).Stop()
		f.settle()
		_, problems := f.probe(want...)
		f.contains(problems, "min.insync.replicas")
	})
}

func TestProbeOfCordonedBroker(t *testing.T) {
	withCluster(t, 2, "", func(f *fixture) {
		f.probe("ok", "ok")
		_, err := kadm.NewClient(f.kafka()).AlterBrokerConfigs(f.Context(), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: new("*")}}, 2)
		f.must(err)
		f.settle()
		h, _ := f.probe("ok", "create")
		f.equal([]any{h.Healthy(), h.Probes[1].Status}, []any{true, admin.ProbeSkipped})
		f.contains(strings.Join(h.Warnings, "\n"), "broker 2 at", "was not probed")
	})
}

// The permissions in the remedy are sufficient, and no lack of one leaves a topic.
func TestProbePermissions(t *testing.T) {
	withCluster(t, 1, "allow.everyone.if.no.acl.found=true authorizer.class.name="+config.StandardAuthorizer, func(f *fixture) {
		add := func(text string) {
			f.must(f.admin.AddACL(f.Context(), f.binding(acl.Allow, text+":"+probetopic.Prefix+"* *")))
		}
		add("admin all topic")
		add("admin all group")
		for _, next := range []struct{ fails, grant string }{
			{"create", "create topic"}, {"create", "write topic"}, {"create", "delete topic"}, {"fetch", "read topic"},
			{"find coordinator", "read group"}, {"delete", "delete group"},
		} {
			h, problems := f.probe(next.fails)
			f.contains(problems, "AUTHORIZATION_FAILED", "create,delete,read,write,describe-configs 'topic:__gregor_probe_*'")
			f.equal([]any{h.Inconclusive(), h.Probes[0].Status}, []any{true, admin.ProbeSkipped})
			add("ANONYMOUS " + next.grant)
		}
		f.probe("ok")
		time.Sleep(15 * time.Minute) // the group that could not be deleted expires
		f.equal(f.leftovers(), []string{})
	})
}

func TestProbeCreatesNothingThatItCannotDelete(t *testing.T) {
	withCluster(t, 2, "delete.topic.enable=false", func(f *fixture) {
		_, problems := f.probe("create", "create")
		f.contains(problems, "delete.topic.enable=true")
		f.equal(f.leftovers(), []string{})
	})
}

func TestInterruptedProbeDeletesItsTopics(t *testing.T) {
	withCluster(t, 2, "", func(f *fixture) {
		f.probe("ok", "ok")
		for id := 1; id <= 2; id++ {
			f.cluster.Delay(id, gregortest.Clients, func() time.Duration { return 10 * time.Millisecond })
		}
		for after := 5 * time.Millisecond; ; after += 20 * time.Millisecond {
			ctx, cancel := context.WithCancel(f.Context())
			time.AfterFunc(after, cancel)
			_, err := f.admin.ProbeHealth(ctx, admin.DefaultProbeTimeout)
			topics := slices.DeleteFunc(f.leftovers(), func(name string) bool { return !probetopic.Named(name) })
			f.equal(topics, []string{})
			if err == nil {
				return
			}
			f.fails(err, context.Canceled, "")
		}
	})
}

// A single node has no periodic tasks, like a cluster whose controllers are Kafka's.
func TestProbeDeletesOnlyAbandonedTopics(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		h, _ := f.probe("ok")
		users := h.Probes[0].Topic
		f.createOn(1, users, "86400000")
		f.abandon(1)
		time.Sleep(probetopic.Lifetime)
		running := f.abandon(1)
		f.probe("ok")
		f.equal(f.leftovers(), []string{users, running})
	})
}

func TestAbandonedTopicHarmsNothing(t *testing.T) {
	withCluster(t, 3, "gregor.self.repair.enable=true gregor.self.repair.absence.ms=5000", func(f *fixture) {
		added := f.cluster.AddBroker()
		f.settle()
		abandoned := f.abandon(4)
		added.Kill()
		time.Sleep(20 * time.Second)
		f.equal(f.leftovers(), []string{abandoned})

		h, err := f.admin.Health(f.Context())
		f.must(err)
		f.equal([]any{h.Problems, h.Advice}, []any{[]admin.Problem{}, []string{}})
		plan, err := f.admin.PlanRebalance(f.Context())
		f.must(err)
		f.equal(plan.Moves, []admin.Move{})
		f.must(errorOf(f.admin.PlanUnregisterBroker(f.Context(), 4, false)))
		repair, err := f.admin.RepairStatus(f.Context())
		f.must(err)
		f.equal([]any{repair.Plan == nil, repair.Blocked}, []any{true, []string{}})

		users := probetopic.Name(3, time.Now(), 2)
		f.createOn(3, users, "86400000")
		f.abandon(3)
		plan, err = f.admin.PlanDrain(f.Context(), 3)
		f.must(err)
		if len(plan.Moves) != 1 || plan.Moves[0].Partition.Topic != users {
			f.Errorf("got the moves %v, want only that of %s", plan.Moves, users)
		}

		time.Sleep(2*probetopic.Lifetime + 10*time.Second) // the controller deletes the abandoned ones
		f.equal(f.leftovers(), []string{users})
		added.Start()
		f.settle()
		h, err = f.admin.Health(f.Context())
		f.must(err)
		f.equal(h.Problems, []admin.Problem{})
	})
}
