package broker

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestTieredDirectoryIsRejected(t *testing.T) {
	dir := shortDir(t)
	b := start(t, dir)
	createTopic(t, admin(t, b), "cold")
	createTopic(t, admin(t, b), "local")
	enable := "true" // only a controller with tiered storage accepts this
	wait, err := b.quorum.Propose(testContext(t), b.quorum.Tail(), []metadata.Record{
		&metadata.ConfigRecord{ResourceType: int8(metadata.ResourceTopic), ResourceName: "cold", Name: "remote.storage.enable", Value: &enable},
	})
	if err == nil {
		err = wait(testContext(t))
	}
	if err != nil {
		t.Fatal(err)
	}
	stop(t, b)
	wantRejected(t, dir, dir, "remote.storage.enable=true: cold.", "--tier", "gregor.accept.remote.log.loss=true")
	if err := tryStart(t, dir, "gregor.accept.remote.log.loss=true"); err != nil {
		t.Error(err)
	}
}
