package broker

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

const (
	kafkaPollInterval  = 500 * time.Millisecond // while startup waits for Kafka's voters to stop
	kafkaWatchInterval = 5 * time.Second        // while this controller has no leader
	kafkaLogInterval   = 30 * time.Second

	// kafkaSilenceMax is how long a Kafka voter that was running may take to respond before it counts as stopped.
	kafkaSilenceMax = 10 * time.Second
)

const kafkaVotersRemedy = "gregor and Kafka cannot vote in one quorum. To migrate, stop all of Kafka's voters; " +
	"to stay with Kafka, run Kafka on this node too (docs/migration.md)"

// kafkaVoters holds the result of the last search for voters that run Apache Kafka. Its methods may be called
// concurrently.
type kafkaVoters struct {
	mu        sync.Mutex
	addresses []string
	logged    time.Time
}

// running reports whether the last search found any.
func (k *kafkaVoters) running() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.addresses) > 0
}

// kafkaVoterProblems names the voters that the last search has found. It may be called at any time.
func (b *Broker) kafkaVoterProblems() []string {
	m := b.recovery.member.Load()
	if m == nil {
		return nil
	}
	m.kafka.mu.Lock()
	defer m.kafka.mu.Unlock()
	if len(m.kafka.addresses) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("waiting because other voters run Apache Kafka (%s); %s", strings.Join(m.kafka.addresses, ", "), kafkaVotersRemedy)}
}

// record stores a result, and reports whether it should be logged.
func (k *kafkaVoters) record(addresses []string) (due bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.addresses = addresses
	if len(addresses) == 0 || time.Since(k.logged) < kafkaLogInterval {
		return false
	}
	k.logged = time.Now()
	return true
}

// findKafkaVoters returns and logs the addresses at which Kafka's controllers respond.
func (b *Broker) findKafkaVoters(ctx context.Context, addresses []string, timeout time.Duration) []string {
	found := make([]string, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		requests.Go(func() {
			if rpc.IsKafkaController(ctx, func(ctx context.Context) (net.Conn, error) { return b.member.dial(ctx, address) }, timeout) {
				found[i] = address
			}
		})
	}
	requests.Wait()
	found = slices.DeleteFunc(found, func(address string) bool { return address == "" })
	if b.member.kafka.record(found) {
		b.logger.Error("waiting because other voters run Apache Kafka; "+kafkaVotersRemedy, "voters", found)
	}
	return found
}

// otherVoters returns the addresses of the voters other than this node, without duplicates.
func (m *member) otherVoters(voters []quorum.Voter) (addresses []string) {
	for _, v := range voters {
		if v.ID != m.node && !slices.Contains(addresses, v.Address) {
			addresses = append(addresses, v.Address)
		}
	}
	return addresses
}

// awaitKafkaStopped keeps a controller from writing to Kafka's directories while another voter still runs Kafka. A
// controller whose log gregor has led does not wait, so that a single Kafka voter cannot hold up gregor's quorum.
func (b *Broker) awaitKafkaStopped(ctx context.Context) error {
	if !b.mode.Controller() || !b.quorum.Inspection().LedByKafka {
		return nil
	}
	m := b.member
	addresses := m.otherVoters(slices.Concat(b.quorum.Voters(), m.voters))
	found := b.findKafkaVoters(ctx, addresses, m.tuning.RequestTimeout)
	for len(found) > 0 {
		if err := backoff.Sleep(ctx, kafkaPollInterval); err != nil {
			return fmt.Errorf("the voters at %s run Apache Kafka, and the log directories are unchanged; %s: %w", strings.Join(found, ", "), kafkaVotersRemedy, err)
		}
		still := b.findKafkaVoters(ctx, addresses, kafkaSilenceMax)
		if ctx.Err() == nil {
			found = still
		}
	}
	return ctx.Err()
}

// watchForKafkaVoters reports Kafka's voters for as long as this controller has no leader. That covers a controller with
// empty directories, and voters that return to Kafka while this one runs.
func (b *Broker) watchForKafkaVoters() {
	m := b.member
	configured := slices.Concat(m.otherVoters(m.voters), m.bootstrap)
	b.background("search for Kafka's voters", func(ctx context.Context) {
		for backoff.Sleep(ctx, kafkaWatchInterval) == nil {
			addresses := configured
			select {
			case <-m.joined:
				addresses = nil
				if m.quorum.Leader().ID < 0 {
					addresses = m.quorum.Addresses()
				}
			default:
			}
			b.findKafkaVoters(ctx, addresses, m.tuning.RequestTimeout)
		}
	})
}
