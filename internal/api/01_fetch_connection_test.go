package api

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A request that has no connection reads all of its partitions. One on a connection must get the same response.
func TestFetchWithoutSessionReusesTheConnection(t *testing.T) {
	n, read := startNode(t, vfs.NewMem(), "data"), []acl.Binding{allowAnyone(acl.Read, acl.Topic, "t")}
	n.Authorizer = newAuthorizer(read[0], allowAnyone(acl.Write, acl.Topic, "t"))
	random, ends, denied := rand.New(rand.NewPCG(1, 0)), [4]int64{}, []acl.Binding(nil)
	for version := int16(4); version <= 18; version++ {
		c, req := n.client(), fetchRequest(0, 0)
		for step := range 100 {
			switch p, what := random.Int32N(2), random.IntN(20); {
			case what == 0 || denied != nil:
				n.Authorizer.Update(read, denied)
				read, denied = denied, read
			case what == 1:
				req.IsolationLevel, req.MaxBytes = int8(p), 100<<random.IntN(8)
			}
			req.Topics[0].Partitions = nil
			for range 2 + random.IntN(5) {
				p := []int32{0, 0, 0, 1, 1, 1, 2, 3}[random.IntN(8)]
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchRequest(p, ends[p]-random.Int64N(10)/9).Topics[0].Partitions...)
			}
			if p := random.Int32N(5); p < 2 {
				ends[p] = c.produce(9, 1, p, logtest.Values(t, record.BuilderOptions{}, "v")).BaseOffset + 1
			}
			got, want := call[*kmsg.FetchResponse](c, version, req), responseTo(t, n.Server, "p", req).(*kmsg.FetchResponse)
			if !reflect.DeepEqual(got.Topics, want.Topics) || got.SessionID != 0 {
				t.Fatalf("version %d, step %d:\n got %+v\nwant %+v", version, step, got, want)
			}
		}
	}
	if bytes, _ := n.Sessions.Memory(); bytes == 0 {
		t.Error("no connection has a session")
	}
}
