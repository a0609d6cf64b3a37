package clients

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// wantStop checks the result of CanStop. Each text is a part of one reason or warning, in order.
func (f *fixture) wantStop(nodes []int32, can bool, texts ...string) {
	f.Helper()
	began := time.Now()
	check, err := f.admin.CanStop(f.Context(), nodes...)
	f.must(err)
	got := append(check.Reasons, check.Warnings...)
	ok := check.CanStop == can && len(got) == len(texts) && time.Since(began) < 5*time.Second
	for i := 0; ok && i < len(texts); i++ {
		ok = strings.Contains(got[i], texts[i])
	}
	if !ok {
		f.Errorf("nodes %v: got %+v after %v, want %t and %q", nodes, check, time.Since(began), can, texts)
	}
}

func (f *fixture) createReplicated(name string, replicas int16, minISR string) {
	f.Helper()
	o := admin.CreateOptions{Partitions: 3, ReplicationFactor: replicas, Configs: map[string]string{"min.insync.replicas": minISR}}
	_, err := f.admin.CreateTopics(f.Context(), o, name)
	f.must(err)
}

func TestCanStopWaitsForOtherNodes(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createReplicated("t", 3, "2")
		for id := range int32(3) {
			f.wantStop([]int32{id + 1}, true)
		}
		f.cluster.Node(3).Kill() // the metadata does not show that yet
		f.wantStop([]int32{2}, false, "the voters [3] are down", "3 partitions, such as t-0, would have too few replicas in sync, because the brokers [3]")
		time.Sleep(15 * time.Second)
		f.wantStop([]int32{2}, false, "the voters [3] are down", "because the brokers [3]")
		f.wantStop([]int32{3}, true)
		f.cluster.Node(3).Start()
		time.Sleep(15 * time.Second)
		f.wantStop([]int32{2}, true)

		f.cluster.Node(2).Kill()
		f.cluster.Node(3).Kill()
		f.wantStop([]int32{1}, false, "no active controller")
	})
}

// A restarted pod is in sync as soon as it fetches, but its name can still resolve to its old address.
func TestCanStopNeedsAdvertisedAddresses(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createReplicated("t", 3, "2")
		f.redirect(f.cluster.Addrs()[2], func(context.Context) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}
		})
		f.wantStop([]int32{2}, false, "because the brokers [3] are unreachable")
	})
}

func TestCanStopWarnsOfUnavoidableOutages(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createReplicated("single", 1, "1")
		f.createReplicated("strict", 3, "3")
		f.wantStop([]int32{1}, true, "1 partition, such as single-", "3 partitions, such as strict-0, will reject writes")
		f.wantStop([]int32{2, 1}, false, "not a majority of the 3 voters", "3 partitions, such as strict-0, would have too few", "2 partitions, such as single-")
		_, err := f.admin.CanStop(f.Context(), 7)
		if err == nil || !strings.Contains(err.Error(), "no node 7") {
			f.Errorf("got %v for a node that does not exist", err)
		}
	})
	withCluster(t, 1, "", func(f *fixture) {
		f.createReplicated("t", 1, "1")
		f.wantStop([]int32{1}, true, "no majority", "will be offline")
	})
}
