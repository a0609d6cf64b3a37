package operator

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// mistakeTime is the longest time until the operator notices a mistake. It exceeds the grace period of unfinished uploads
// and the interval at which brokers verify the tier.
const mistakeTime = time.Minute

var (
	tierIncidents = []incident{
		{"mistyped prefix", 2, (*run).mistypePrefix},
		{"unmounted folder", 3, (*run).unmount},
		{"restore with take-over", 3, (*run).replaceCluster},
		{"clone of the cluster", 2, (*run).cloneCluster},
		{"all disks rolled back", 2, (*run).rollBack},
		{"one disk rolled back or emptied", 1, (*run).swapOneDisk},
		{"lost remote metadata", 4, (*run).loseRemoteMetadata},
		{"altered internal topic", 2, (*run).alterInternalTopic},
	}
	folderIncidents = []incident{{"folder unmounted during an upload", 3, (*run).unmountBriefly}}
	keyIncidents    = []incident{{"wrong keys", 6, (*run).breakKeys}, {"key rotation", 3, (*run).rotateKeys}}
)

// RunTiered is like Run, for a cluster whose records soon exist only in the tier.
func RunTiered(seed uint64, history *slog.Logger) Result {
	r := newRun(seed, history)
	r.plan.drawTier(r.rng)
	r.bucket = newBucket(r.plan.encrypted, history)
	possible := tierIncidents
	if r.plan.encrypted {
		possible = slices.Concat(tierIncidents, keyIncidents)
	}
	if r.plan.folder {
		possible = slices.Concat(possible, folderIncidents)
	}
	list := drawIncidents(r.rng, possible)
	return r.execute(func() {
		r.form()
		time.Sleep(uploadLag)
		r.awaitArchived()
		for i, next := range list[:min(len(list), 2)] {
			r.rng = rand.New(rand.NewPCG(seed, uint64(2+i)))
			r.incident, r.allowed = next.name, remedies{}
			r.record("incident: " + next.name)
			next.happen(r)
			r.followManual()
			r.audit()
			r.removeSetAside()
			r.awaitArchived()
			if oneIn(r.rng, 3) {
				r.deleteArchive()
			}
		}
		r.result.Counts["segments uploaded"], r.result.Counts["segments deleted"] = r.bucket.counts()
	})
}

// awaitArchived waits until the records that are acknowledged by now have left the disks, and checks that they are still
// served. So the tier works, and holds their only copy.
func (r *run) awaitArchived() {
	served := r.ledger.served()
	r.await("moving records to the tier", 2*mistakeTime, func() error {
		found := r.checkDisks()
		for _, c := range served {
			if holders := found[c.value].inLog; len(holders) > 0 {
				return fmt.Errorf("%v is still on %v", c, holders)
			}
		}
		return nil
	})
	r.audit()
}

// deleteArchive checks that no safeguard keeps the cluster from deleting what the operator has deleted.
func (r *run) deleteArchive() {
	found := r.checkDisks()
	archived := slices.DeleteFunc(r.ledger.served(), func(c commit) bool { return len(found[c.value].inLog) > 0 })
	_, before := r.bucket.counts()
	r.deleteRecords()
	r.await("deleting remote segments", 2*mistakeTime, func() error {
		_, deleted := r.bucket.counts()
		if deleted == before && len(archived) > 0 {
			return fmt.Errorf("the tier still has %v", archived[0])
		}
		return nil
	})
	r.awaitWrites(patience)
	r.awaitArchived()
}

// endure leaves a mistake unnoticed for a while. Consumers read meanwhile.
func (r *run) endure() {
	for range 2 {
		time.Sleep(time.Second + upTo(r.rng, mistakeTime/2)>>r.rng.IntN(3))
		r.consume()
		r.checkDisks()
	}
	_, _ = r.health() // it must not say "healthy" while records are unreadable
}

// applyTierRemedies runs the commands that the health check names, as far as the incident may require them.
func (r *run) applyTierRemedies() {
	h, err := r.requestHealth()
	if err != nil {
		return
	}
	advice := fmt.Sprint(h.Problems)
	r.restarted = time.Now()
	if r.allowed.claim && slices.ContainsFunc(h.Problems, func(p admin.Problem) bool { return p.Code == problem.TierFrozen }) {
		r.acceptHolds(func(h hold.Hold) bool { return h.Code == problem.TierFrozen })
	}
	if r.allowed.rebuild && strings.Contains(advice, "gregor tier rebuild") {
		r.command("tier rebuild", r.rebuild)
	}
}

func (r *run) setConfig(action string, of admin.ConfigResource, setting string) {
	key, value, _ := strings.Cut(setting, "=")
	r.command(action, func(ctx context.Context, c *admin.Client) error {
		plan, err := c.PlanConfigs(ctx, of, []admin.ConfigEdit{{Key: key, Value: value}}, false)
		if err != nil {
			return err
		}
		return c.AlterConfigs(ctx, plan)
	})
}

var clusterDefaults = admin.ConfigResource{Kind: admin.ClusterConfigs}

func topicConfigs(name string) admin.ConfigResource {
	return admin.ConfigResource{Kind: admin.TopicConfigs, Name: name}
}
