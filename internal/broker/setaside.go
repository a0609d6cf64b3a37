package broker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// setAsideInterval is how often the node checks whether an operator has taken away directories that were set aside.
const setAsideInterval = 10 * time.Second

// watchSetAside lists what the metadata log has set aside during startup, and then keeps the list up to date.
func (b *Broker) watchSetAside(context.Context, *config.Broker) error {
	b.logs.ScanSetAside()
	b.background("set-aside watch", func(ctx context.Context) {
		for ctx.Err() == nil {
			b.logs.ForgetMissingSetAside()
			backoff.Sleep(ctx, setAsideInterval)
		}
	})
	return nil
}

// setAsideProblems reports directories that may hold committed records which the cluster does not serve. The node stays ready.
func (b *Broker) setAsideProblems() []string {
	list := slices.DeleteFunc(b.logs.SetAsideEntries(), func(e *discard.Entry) bool { return !e.Unserved() })
	if len(list) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s and may hold committed records that the cluster lacks; directories: %d, the first is %s (%s); "+
		"see gregor set-aside list, save what you need with gregor dump, and then run gregor set-aside remove",
		extension.SetAsideProblem, len(list), list[0].Path, list[0].Detail)}
}

// unrepairedProblems reports corrupt or lost offsets in the partitions that this broker leads. Consumers cannot
// read them, although another replica may have some of them.
func (b *Broker) unrepairedProblems() []string {
	var list []string
	inCatalog := false
	b.replicas.Partitions(func(p *replica.Partition) {
		log := b.logs.Log(p.ID())
		if log == nil || !p.State().Leading {
			return
		}
		for _, r := range log.Quarantine() {
			if r.End > max(r.First, log.Offsets().LogStart) {
				list = append(list, fmt.Sprintf("offsets %d-%d of %v", r.First, r.End-1, p.ID()))
				inCatalog = inCatalog || p.ID().Topic == topic.RemoteLogMetadata
			}
		}
	})
	if len(list) == 0 {
		return nil
	}
	remedy := `see "Corrupt data" in docs/recovery.md`
	if inCatalog {
		remedy = "run gregor tier rebuild for " + topic.RemoteLogMetadata + ", and for other topics " + remedy
	}
	return []string{fmt.Sprintf("corrupt or lost ranges that are not repaired yet: %d, the first is %s; start any replica that is down, and if this "+
		"persists, %s", len(list), slices.Min(list), remedy)}
}

// heldTopics returns the topics in the log directories that exist according to this node's own copy of the metadata. It
// must be called before the node catches up.
func (b *Broker) heldTopics(dirs []logdir.FoundDir) (map[uuid.UUID]bool, error) {
	held := map[uuid.UUID]bool{}
	for _, d := range dirs {
		for _, at := range d.Partitions {
			held[at.TopicID] = true
		}
	}
	inLog, err := b.quorum.LoggedTopics(held)
	for id := range held {
		removed, listed := inLog[id]
		held[id] = !removed && (listed || b.quorum.Image().TopicByID(id) != nil)
	}
	return held, err
}
