package broker

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// heapInUse returns the bytes of the live heap and the stacks. A test that uses it must not run beside others.
func heapInUse() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

func TestMetadataFootprint(t *testing.T) {
	const count = 20_000
	f := func(name string, record func(name string, id uuid.UUID) metadata.Record) {
		t.Helper()
		authorizer := acl.New(acl.Options{})
		quotas := quota.NewManager(quota.Windows{Count: 11, Size: time.Second}, quota.Windows{Count: 11, Size: time.Second})
		before := heapInUse()
		img := metadata.NewImage("")
		for batch := range count / 1000 {
			var records []metadata.Record
			for i := batch * 1000; i < (batch+1)*1000; i++ {
				records = append(records, record(fmt.Sprintf("application-%08d", i), uuid.UUID{1, byte(i), byte(i >> 8)}))
			}
			next, d, err := img.Apply(records, img.Offset+1, 0)
			if err != nil {
				t.Fatal(err)
			}
			authorizer.Update(nil, bindingsIn(next, d.ACLs))
			quotas.Apply(d)
			img = next
		}
		measured, estimated := (heapInUse()-before)/count, img.Footprint().Total()/count
		t.Logf("%s: %d bytes, estimated %d", name, measured, estimated)
		if estimated < measured*9/10 || estimated > measured*3/2 {
			t.Errorf("%s: each takes %d bytes, but the estimate is %d", name, measured, estimated)
		}
		runtime.KeepAlive([]any{img, authorizer, quotas})
	}
	aclOf := func(name, principal string, id uuid.UUID) metadata.Record {
		return &metadata.AccessControlEntryRecord{
			ID: id, ResourceType: int8(acl.Topic), ResourceName: name, PatternType: int8(acl.Literal),
			Principal: "User:" + principal, Host: "*", Operation: int8(acl.Read), PermissionType: int8(acl.Allow),
		}
	}
	f("ACLs", func(name string, id uuid.UUID) metadata.Record { return aclOf(name, name, id) })
	f("long ACLs", func(name string, id uuid.UUID) metadata.Record { return aclOf(strings.Repeat(name, 40), name, id) })
	f("users", func(name string, _ uuid.UUID) metadata.Record {
		return &metadata.UserScramCredentialRecord{Name: name, Mechanism: 2, Salt: make([]byte, 26), StoredKey: make([]byte, 64), ServerKey: make([]byte, 64)}
	})
	byHMAC, known := map[[32]byte]string{}, map[string]bool{} // as in the controller's index of tokens
	f("tokens", func(name string, id uuid.UUID) metadata.Record {
		r := &metadata.DelegationTokenRecord{Owner: "User:" + name, Requester: "User:" + name, Renewers: []string{"User:" + name}, TokenID: id.String()}
		byHMAC[[32]byte{id[1], id[2]}], known[r.TokenID] = r.TokenID, true
		return r
	})
	runtime.KeepAlive([]any{byHMAC, known})
	f("quotas", func(name string, _ uuid.UUID) metadata.Record {
		entity := []metadata.EntityData{{EntityType: strings.Clone("client-id"), EntityName: &name}}
		return &metadata.ClientQuotaRecord{Entity: entity, Key: strings.Clone("producer_byte_rate"), Value: 1000}
	})
	f("configs", func(name string, _ uuid.UUID) metadata.Record {
		return &metadata.ConfigRecord{
			ResourceType: metadata.ResourceGroup, ResourceName: name, Name: strings.Clone("consumer.session.timeout.ms"), Value: new(strings.Clone("50000")),
		}
	})
}

func aclCreations(from, to int, permission kmsg.ACLPermissionType) *kmsg.CreateACLsRequest {
	req := new(kmsg.CreateACLsRequest)
	for i := from; i < to; i++ {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprintf("t%06d", i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: fmt.Sprintf("User:u%06d", i), Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: permission,
		})
	}
	return req
}

func aclDeletion(c kmsg.CreateACLsRequestCreation) *kmsg.DeleteACLsRequest {
	return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: c.ResourceType, ResourceName: &c.ResourceName, ResourcePatternType: c.ResourcePatternType,
		Principal: &c.Principal, Host: &c.Host, Operation: c.Operation, PermissionType: c.PermissionType,
	}}}
}

func setGroupConfig(c *wireClient, group, value string) int16 {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceType(metadata.ResourceGroup), ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: &value}},
	}}}
	return call[*kmsg.IncrementalAlterConfigsResponse](c, 1, req).Resources[0].ErrorCode
}

func TestMetadataBeyondTheHeapLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const heap = 6 << 20
		secured := []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}
		disk := vfs.NewMem()
		w := startWithHeap(t, disk, heap, secured...)
		c := w.dial(t)
		create := func(from, to int, permission kmsg.ACLPermissionType) kmsg.CreateACLsResponseResult {
			return call[*kmsg.CreateACLsResponse](c, 3, aclCreations(from, to, permission)).Results[0]
		}
		allow := func(i int) int16 { return create(i, i+1, kmsg.ACLPermissionTypeAllow).ErrorCode }
		warnings := func() []problem.Problem {
			return slices.DeleteFunc(w.health().Problems, func(p problem.Problem) bool { return p.Code != problem.MemoryShort })
		}
		count, warned := 0, false
		for _, step := range []int{100, 1} {
			for count < 10_000 && create(count, count+step, kmsg.ACLPermissionTypeAllow).ErrorCode == 0 {
				count += step
				warned = warned || step > 1 && len(warnings()) > 0
			}
		}
		used, limit := w.pools.State.Account(statebudget.Metadata).Used(), statebudget.MetadataLimit(heap)
		if used > limit || used < limit-1000 || !warned {
			t.Fatalf("%d ACLs take %d of %d bytes; warned before: %t", count, used, limit, warned)
		}
		if got := warnings(); len(got) != 1 || !strings.Contains(got[0].Cause, "User:ANONYMOUS") {
			t.Errorf("got the warnings %v, want one that names the user", got)
		}
		if got := create(count, count+1, kmsg.ACLPermissionTypeAllow); got.ErrorCode != kerr.PolicyViolation.Code || !strings.Contains(*got.ErrorMessage, "node 1") {
			t.Errorf("another ACL: got %+v", got)
		}
		if code := allow(0); code != 0 {
			t.Errorf("an ACL that exists: error %d", code)
		}
		if deleted := call[*kmsg.DeleteACLsResponse](c, 3, aclDeletion(aclCreations(7, 8, kmsg.ACLPermissionTypeAllow).Creations[0])); len(deleted.Results[0].MatchingACLs) != 1 {
			t.Errorf("a deletion: got %+v", deleted)
		}
		if first, second := allow(count), allow(7); first != 0 || second != kerr.PolicyViolation.Code {
			t.Errorf("two ACLs after one deletion: errors %d and %d", first, second)
		}

		// A second flood takes the shared reserve, and each other class still has its own.
		groups := 0
		for groups < 1000 && setGroupConfig(c, fmt.Sprint("g", groups), "50000") == 0 {
			groups++
		}
		if groups < 100 || groups == 1000 {
			t.Errorf("%d groups have got configs", groups)
		}
		if code := setGroupConfig(c, "g0", "55000"); code != 0 {
			t.Errorf("a change of a config: error %d", code)
		}
		if got := create(0, 1, kmsg.ACLPermissionTypeDeny); got.ErrorCode != 0 {
			t.Errorf("a Deny: got %+v", got)
		}
		if code := c.create("t", 1, "retention.ms=1000").ErrorCode; code != 0 {
			t.Errorf("a topic with a config: error %d", code)
		}
		long := "leader.replication.throttled.replicas=0:1" + strings.Repeat(",0:1", 7000)
		if code := c.create("u", 1, long).ErrorCode; code != kerr.PolicyViolation.Code {
			t.Errorf("a topic with a long config: error %d", code)
		}

		before := w.quorum.Image().Footprint()
		stop(t, w.Broker)
		if after := startWithHeap(t, disk, heap/2, secured...).quorum.Image().Footprint(); after[metadata.AllowACLs] != before[metadata.AllowACLs] {
			t.Errorf("after a restart with less memory: got %v, want %v", after, before)
		}
	})
}

// BenchmarkChangeOfOneACL creates and deletes one ACL, with all that a node does for it but the disk.
func BenchmarkChangeOfOneACL(b *testing.B) {
	for _, count := range []int{400, 40_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			node := startForBenchmark(b)
			binding := func(i int) acl.Binding {
				pattern := acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: fmt.Sprint("t", i)}
				return acl.Binding{Pattern: pattern, Principal: security.User(fmt.Sprint("u", i)), Host: "*", Operation: acl.Read, Permission: acl.Allow}
			}
			create := func(list ...acl.Binding) []error {
				results, err := node.controller.CreateACLs(b.Context(), list)
				if err != nil || results[0] != nil {
					b.Fatal(results, err)
				}
				return results
			}
			for from := 0; from < count; from += 400 {
				var list []acl.Binding
				for i := range 400 {
					list = append(list, binding(from+i))
				}
				create(list...)
			}
			one := binding(count)
			filter := acl.Filter{
				Type: one.Type, Kind: one.Kind, Name: &one.Name, Principal: new(string(one.Principal)), Host: &one.Host, Operation: one.Operation, Permission: one.Permission,
			}
			for b.Loop() {
				create(one)
				if deleted, err := node.controller.DeleteACLs(b.Context(), []acl.Filter{filter}); err != nil || len(deleted[0]) != 1 {
					b.Fatal(deleted, err)
				}
			}
		})
	}
}

func startForBenchmark(b *testing.B) *Broker {
	c, _, err := config.Parse(nil, "", []string{
		"log.dirs=/data", "listeners=PLAINTEXT://broker:9092", "authorizer.class.name=" + config.StandardAuthorizer, "super.users=User:admin",
	})
	if err != nil {
		b.Fatal(err)
	}
	env := Env{FS: vfs.NewMem(), Network: new(memEnv).network.AddHost("broker"), Memory: func() int64 { return 0 }, MachineMemory: func() int64 { return 8 << 30 }}
	node, err := Start(b.Context(), Options{Config: c, Logger: slog.New(slog.DiscardHandler), Env: env})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { node.Close(context.Background()) })
	return node
}
