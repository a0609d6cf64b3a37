package features

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func (w *world) configureTier(prefix string) {
	w.Configure(strings.Fields(harness.Standalone+" gregor.tier.upload.lag.max.ms=1000 "+
		"rlmm.config.remote.log.metadata.topic.num.partitions=1 "+
		"rsm.config.storage.aws.access.key.id=static-id rsm.config.storage.aws.secret.access.key=static-secret "+
		"gregor.tier=s3://logs/"+prefix+"?region=us-east-1&endpoint=http://"+serviceAddress), 1)
}

// serveStore runs a store, and returns a function that counts the uploaded segments.
func (w *world) serveStore() (segments func() int) {
	objects := s3mem.New()
	w.Must(objects.CreateBucket("logs"))
	w.serve(gofakes3.New(objects).Server(), func(out http.ResponseWriter, _ *http.Request) {
		out.WriteHeader(http.StatusForbidden)
		io.WriteString(out, "<Error><Code>InvalidAccessKeyId</Code></Error>")
	})
	return func() (n int) {
		found, err := objects.ListBucket("logs", nil, gofakes3.ListBucketPage{})
		w.Must(err)
		for _, o := range found.Contents {
			if strings.HasSuffix(o.Key, ".rsm-manifest") {
				n++
			}
		}
		return n
	}
}

func TestObjectStore(t *testing.T) {
	eachCell(t, allFailures, func(w *world, f failure, restart bool) {
		segments := w.serveStore()
		w.configureTier("prod")
		w.Start(1)
		defer w.Stop(1)
		w.Must(harness.TryCreate(w.Context(), w.FastClient(), harness.Assigned("local", 1)))
		w.Must(harness.TryCreate(w.Context(), w.FastClient(), harness.TieredTopic("tiered", 1)))
		w.ProduceWithin("tiered", "a", time.Minute)
		w.wantServed(nil, "a")
		time.Sleep(10 * time.Second)
		w.Want("segments", segments(), 1)

		w.failing.Store(&f)
		if restart {
			w.restart(5*time.Second, 1)
		}
		w.wantServed(nil, "a", "b")
		w.ProduceWithin("tiered", "b", time.Minute)
		w.awaitProblem(1, problem.TierStoreFailing, true)

		w.failing.Store(nil)
		w.awaitProblem(1, problem.TierStoreFailing, false)
		time.Sleep(3 * time.Minute)
		w.Want("segments", segments(), 2)
		w.WantValues("tiered", "a", "b")
	})
}

// Only a store that has never worked for the node is a wrong setting. That does not depend on a tiered topic.
func TestRefusalOfNewStoreIsAWrongSetting(t *testing.T) {
	runWorld(t, "", func(w *world) {
		w.serveStore()
		w.failing.Store(new(refusal))
		w.configureTier("prod")
		w.wantRejectedStartup("InvalidAccessKeyId", 1)

		w.failing.Store(nil)
		w.Start(1)
		w.failing.Store(new(refusal))
		w.restart(time.Second, 1)
		w.awaitProblem(1, problem.TierStoreFailing, true)
		w.Stop(1)

		w.configureTier("typo")
		w.wantRejectedStartup("InvalidAccessKeyId", 1)
	})
}

// That is the state of the directories at the first startup after an upgrade.
func TestStoreHasWorkedWithoutLastKnownAnswers(t *testing.T) {
	runWorld(t, "", func(w *world) {
		w.serveStore()
		w.configureTier("prod")
		w.Start(1)
		w.Must(harness.TryCreate(w.Context(), w.FastClient(), harness.TieredTopic("tiered", 1)))
		time.Sleep(time.Minute)
		w.Stop(1)
		w.Must(w.Node(1).Disk.Remove("/data/" + checkpoint.LastKnown))
		w.failing.Store(new(refusal))
		w.Start(1)
		w.awaitProblem(1, problem.TierStoreFailing, true)
		w.Stop(1)
	})
}
