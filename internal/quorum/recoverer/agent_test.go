package recoverer

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

func (n *node) receive(r nodeRequest, maybeClient bool) (nodeResponse, error) {
	result, err := n.agent.Serve(n.network.t.Context(), extension.RecoverNodeKey, must(json.Marshal(r)), maybeClient)
	resp, _ := result.(nodeResponse)
	return resp, err
}

func orderFor(id int32, log *metalog.Copy) *Order {
	return &Order{ClusterID: "c", Node: id, Snapshot: must(log.Encode(0))}
}

func TestAcceptOrder(t *testing.T) {
	f := func(name string, n *node, ownCluster string, order *Order, wantStored bool, wantErr string) {
		run(t, name, []*node{n}, func(t *testing.T, w *network) {
			n.options.ClusterID = ownCluster
			wantError(t, n.agent.accept(order), wantErr)
			if HasOrder(n.options) != wantStored || (len(w.events) > 0) != wantStored {
				t.Errorf("got an Order: %t and the events %q, want an Order and a restart: %t", HasOrder(n.options), w.events, wantStored)
			}
		})
	}
	f("newer epoch", broker(4, newer), "c", orderFor(4, recovered), true, "")
	f("new node", broker(4, emptyLog), "", orderFor(4, recovered), true, "")
	f("already applied", broker(4, recovered), "c", orderFor(4, recovered), false, "")
	f("other recovery in the same epoch", broker(4, logOf(million, metadata.SkippedIDs+10, 6)), "c", orderFor(4, recovered), false, "another recovery")
	f("other node", broker(4, newer), "c", orderFor(5, recovered), false, "is for node 5")
	f("other cluster", broker(4, newer), "d", orderFor(4, recovered), false, "of cluster c, but")
	f("no cluster", broker(4, emptyLog), "", &Order{Node: 4}, false, "is for node 4")
	f("no snapshot for a stopped node", broker(4, newer).stopped(), "c", &Order{ClusterID: "c", Node: 4}, true, "")
	f("no snapshot for a running node", broker(4, newer), "c", &Order{ClusterID: "c", Node: 4}, false, "")
}

func TestStoredOrder(t *testing.T) {
	n := broker(4, newer)
	run(t, "survives a crash and is applied", []*node{n}, func(t *testing.T, w *network) {
		crash := func() { n.options.FS = n.options.FS.(*vfs.Mem).CrashClone(rand.New(rand.NewPCG(1, 2))) }
		wantError(t, n.agent.accept(orderFor(4, recovered)), "")
		crash()
		order := must(ReadOrder(n.options))
		wantError(t, order.Apply(n.options), "")
		wantError(t, order.Apply(n.options), "")
		wantError(t, RemoveOrder(n.options), "")
		wantError(t, RemoveOrder(n.options), "")
		crash()
		if c := must(n.agent.ReadCopy()); c.End != recovered.End || must(ReadOrder(n.options)) != nil {
			t.Errorf("got %+v, want the log of the snapshot and no Order", c.End)
		}
	})
	run(t, "is checked", []*node{n}, func(t *testing.T, w *network) {
		wantError(t, orderFor(5, recovered).Apply(n.options), "is for node 5")
		wantError(t, (&Order{ClusterID: "d", Node: 4}).Apply(n.options), "of cluster d")
		wantError(t, (&Order{ClusterID: "c", Node: 4, Snapshot: []byte("x")}).Apply(n.options), "is corrupt")
		wantError(t, (&Order{ClusterID: "c", Node: 4}).Check(n.options), "")
		metatest.OverwriteFile(t, n.options.FS, n.options.Dir+"/"+orderFile, []byte("{"))
		_, err := ReadOrder(n.options)
		wantError(t, err, "cannot read")
		if c := must(n.agent.ReadCopy()); c.End != newer.End {
			t.Errorf("got %+v, want the log unchanged", c.End)
		}
	})
}

func TestBrokerListener(t *testing.T) {
	// The request goes to n, with the signatures of the given keys. Controller 1 has the key "right".
	f := func(name string, n *node, r nodeRequest, wantErr string, others []*node, keys ...string) {
		run(t, name, append(others, n), func(t *testing.T, w *network) {
			if c := w.nodes[1]; c != nil {
				c.agent.key = "right"
			}
			for _, key := range keys {
				r.Signatures = append(r.Signatures, signature(key, r.digest(n.ID)))
			}
			resp, err := n.receive(r, true)
			wantError(t, err, wantErr)
			if served := err == nil; resp.Key != "" || (resp.Copy != nil) != (served && r.Copy) || HasOrder(n.options) != (served && r.Order != nil) {
				t.Errorf("got the key %q, %d bytes of metadata and an Order: %t", resp.Key, len(resp.Copy), HasOrder(n.options))
			}
		})
	}
	current := func() []*node { return []*node{controller(1, older)} }
	keyless := func() []*node {
		return []*node{controller(2, older).with(func(n *node) { n.respond = func(string) (any, error) { return nodeResponse{}, nil } })}
	}
	copying, ordering := nodeRequest{Copy: true}, nodeRequest{Order: orderFor(4, recovered)}
	f("report", controller(3, older), nodeRequest{}, "", nil)
	f("key", controller(3, older), nodeRequest{KeyOnly: true}, "only a controller listener", nil)
	f("pause", controller(3, older), nodeRequest{Pause: new(time.Second)}, "only a controller listener", nil)
	f("notice", controller(3, older), nodeRequest{Notice: &notice{ClusterID: "c"}}, "only a controller listener", nil)
	f("signed copy", broker(4, older), copying, "", current(), "wrong", "right")
	f("signed order", broker(4, older), ordering, "", current(), "right")
	f("unsigned copy", broker(4, older), copying, "not signed", current())
	f("order with a wrong signature", broker(4, older), ordering, "not signed", current(), "wrong")
	f("no controller", broker(4, older), ordering, "none of its controllers [controller:1 controller:2 controller:3] responds", nil, "right")
	f("one empty key", broker(4, older), ordering, "not signed", append(current(), keyless()...), "")
	f("only an empty key", broker(4, older), copying, "cannot verify", keyless(), "")
}

func TestControllerListener(t *testing.T) {
	n := controller(1, newer)
	run(t, "needs no signature", []*node{n}, func(t *testing.T, w *network) {
		n.options.Voters = []int32{7}
		resp := must(n.receive(nodeRequest{Copy: true}, false))
		if r := resp.Report; resp.Key != n.agent.key || resp.Copy == nil || r.UsedEpoch != 2 || r.EndOffset != 20 || !slices.Equal(r.Voters, []int32{1, 2, 3}) {
			t.Errorf("got %+v with the key %q, want the key, the metadata and the voters of the log", r, resp.Key)
		}
		must(n.receive(nodeRequest{Pause: new(time.Hour)}, false))
		w.wantEvents("pause 1 for 2m0s")
	})
}
