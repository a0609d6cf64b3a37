package controllers

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/recoverer"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func callRecoverNode(c *harness.TestCluster, address string, request map[string]any, result any) error {
	c.Helper()
	nc, err := c.Dial(c.Context(), "tcp", address)
	c.Must(err)
	defer nc.Close()
	return recoveryplan.Call(c.Context(), nc, extension.RecoverNodeKey, request, result)
}

func TestClientsNeitherCopyNorReplaceMetadata(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{
		"no authorizer":        "",
		"anonymous super user": " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS",
	} {
		t.Run(name, func(t *testing.T) {
			harness.RunSupervised(t, func(c *harness.TestCluster) {
				c.StartSeparate(settings)
				writeLate(c)
				var source struct {
					Report recoverer.Report
					Copy   []byte
				}
				c.Must(callRecoverNode(c, "n4:9093", map[string]any{"copy": true}, &source))
				wantRejected := func(why string) {
					c.Helper()
					for i, request := range []map[string]any{
						{"copy": true},
						{"copy": true, "signatures": [][]byte{nil, make([]byte, 32)}},
						{"order": recoverer.Order{ClusterID: source.Report.ClusterID, Node: 2}},
						{"order": recoverer.Order{ClusterID: source.Report.ClusterID, Node: 2, Snapshot: source.Copy}},
					} {
						err := callRecoverNode(c, "n2:9092", request, nil)
						if !strings.Contains(fmt.Sprint(err), why) {
							c.Errorf("request %d: got %v, want %q", i, err, why)
						}
					}
				}
				wantRejected("not signed")
				c.Kill(4, 5, 6)
				c.LoseDisks(4, 5, 6)
				time.Sleep(10 * time.Second)
				wantRejected("none of its controllers")
				c.StartWith(harness.RecoveryController+settings+" gregor.await.recovery=true", 4, 5, 6)
				time.Sleep(time.Second)
				wantRejected("not signed")
				c.Want("the source", c.WantRecovery(3, harness.ExecuteRecovery, "").Source, 1)
				wantRecovered(c)
			})
		})
	}
}

func TestOnlyControllerListenersRevealTheKey(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateTopic("t", 1, 2, 3)
		var secret struct{ Key string }
		c.Must(callRecoverNode(c, "n1:9093", map[string]any{"keyOnly": true}, &secret))
		var report json.RawMessage
		c.Must(callRecoverNode(c, "n1:9092", nil, &report))
		c.Want("the report has the key", strings.Contains(string(report), secret.Key), false)
		c.Want("a client's request", callRecoverNode(c, "n1:9092", map[string]any{"keyOnly": true}, nil), "only a controller listener serves the key for a recovery")
		c.Want("a client's pause", callRecoverNode(c, "n1:9092", map[string]any{"pause": time.Minute}, nil), "only a controller listener can pause the quorum")
	})
}

func TestPauseEndsWithoutTheCoordinator(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateTopic("t", 1, 2, 3)
		for _, address := range []string{"n1:9093", "n2:9093", "n3:9093"} {
			c.Must(callRecoverNode(c, address, map[string]any{"pause": time.Hour}, nil))
		}
		ctx, cancel := context.WithTimeout(c.Context(), 20*time.Second)
		defer cancel()
		c.Want("a change has failed during the pause", harness.TryCreate(ctx, c.ClientOf(1), harness.Assigned("early", 1)) != nil, true)
		c.Produce("t", "a")
		time.Sleep(2 * time.Minute)
		c.CreateTopic("late", 1, 2, 3)
		c.WantHealth(1, true, "3 brokers, 3 voters")
	})
}

// poseAsControllerWithoutKey responds to each request of a recovery with an empty result.
func poseAsControllerWithoutKey(c *harness.TestCluster, id int) {
	ln, err := c.Node(id).NewProcess().Listen(c.Context(), "tcp", ":9093")
	c.Must(err)
	c.Cleanup(func() { ln.Close() })
	serve := func(nc net.Conn) {
		defer nc.Close()
		var head struct {
			Size         int32
			Key, Version int16
			Correlation  [4]byte
		}
		for binary.Read(nc, binary.BigEndian, &head) == nil && head.Key == extension.RecoverNodeKey {
			io.CopyN(io.Discard, nc, int64(head.Size)-8)
			body := append(head.Correlation[:], `{"result":{}}`...)
			nc.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
		}
	}
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			go serve(nc)
		}
	}()
}

func TestControllerWithoutKeyPermitsNothing(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate("")
		c.Kill(4, 5, 6)
		poseAsControllerWithoutKey(c, 4)
		time.Sleep(10 * time.Second)
		c.Want("served", callRecoverNode(c, "n2:9092", map[string]any{"copy": true}, nil) == nil, false)
	})
}
