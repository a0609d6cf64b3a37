package controllers

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The metadata has credentials and passwords, which no Kafka API reveals to clients, even without an authorizer.
func TestClientsGetNoMetadataCopyWhileTheQuorumWorks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.AddBroker()
		for address, served := range map[string]bool{"n1:9092": false, "n2:9092": false, "n3:9092": false, "n4:9092": false, "n1:9093": true} {
			nc, err := c.Dial(t.Context(), "tcp", address)
			c.Must(err)
			var resp struct{ Copy []byte }
			err = recoveryplan.Call(t.Context(), nc, extension.RecoverNodeKey, map[string]bool{"copy": true}, &resp)
			nc.Close()
			c.Want(address+" serves the metadata", []bool{err == nil, len(resp.Copy) > 0}, []bool{served, served})
		}
		c.WantRecovery(4, recoveryplan.Request{}, "the quorum works")
	})
}
