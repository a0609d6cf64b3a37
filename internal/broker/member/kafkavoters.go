package member

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/problem"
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

// KafkaVoterProblems names the voters that the last search has found. It may be called at any time, and on nil.
func (m *Member) KafkaVoterProblems() []problem.Problem {
	if m == nil {
		return nil
	}
	m.kafka.mu.Lock()
	defer m.kafka.mu.Unlock()
	if len(m.kafka.addresses) == 0 {
		return nil
	}
	cause := fmt.Sprintf("waiting because other voters run Apache Kafka (%s)", strings.Join(m.kafka.addresses, ", "))
	return []problem.Problem{problem.KafkaVoters.New(cause, kafkaVotersRemedy)}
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
func (m *Member) findKafkaVoters(ctx context.Context, addresses []string, timeout time.Duration) []string {
	found := make([]string, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		requests.Go(func() {
			if rpc.IsKafkaController(ctx, func(ctx context.Context) (net.Conn, error) { return m.dial(ctx, address) }, timeout) {
				found[i] = address
			}
		})
	}
	requests.Wait()
	found = slices.DeleteFunc(found, func(address string) bool { return address == "" })
	if m.kafka.record(found) {
		m.opts.Logger.Error("waiting because other voters run Apache Kafka; "+kafkaVotersRemedy, "voters", found)
	}
	return found
}

// otherVoters returns the addresses of the voters other than this node, without duplicates.
func (m *Member) otherVoters(voters []quorum.Voter) (addresses []string) {
	for _, v := range voters {
		if v.ID != m.node && !slices.Contains(addresses, v.Address) {
			addresses = append(addresses, v.Address)
		}
	}
	return addresses
}

// AwaitKafkaStopped keeps a controller from writing to Kafka's directories while another voter still runs Kafka. A
// controller whose log gregor has led does not wait, so that a single Kafka voter cannot hold up gregor's quorum.
func (m *Member) AwaitKafkaStopped(ctx context.Context, q *quorum.Quorum) error {
	if !m.mode.Controller() || !q.Inspection().LedByKafka {
		return nil
	}
	addresses := m.otherVoters(slices.Concat(q.Voters(), m.voters))
	found := m.findKafkaVoters(ctx, addresses, m.tuning.RequestTimeout)
	for len(found) > 0 {
		if err := backoff.Sleep(ctx, kafkaPollInterval); err != nil {
			return fmt.Errorf("the voters at %s run Apache Kafka, and the log directories are unchanged; %s: %w", strings.Join(found, ", "), kafkaVotersRemedy, err)
		}
		still := m.findKafkaVoters(ctx, addresses, kafkaSilenceMax)
		if ctx.Err() == nil {
			found = still
		}
	}
	return ctx.Err()
}

// WatchForKafkaVoters reports Kafka's voters for as long as this controller has no leader. That covers a controller with
// empty directories, and voters that return to Kafka while this one runs.
func (m *Member) WatchForKafkaVoters() {
	configured := slices.Concat(m.otherVoters(m.voters), m.bootstrap)
	m.opts.Started.Background("search for Kafka's voters", func(ctx context.Context) {
		for periodic.Wait(ctx, kafkaWatchInterval) {
			addresses := configured
			select {
			case <-m.joined:
				addresses = nil
				if m.quorum.Leader().ID < 0 {
					addresses = m.quorum.Addresses()
				}
			default:
			}
			m.findKafkaVoters(ctx, addresses, m.tuning.RequestTimeout)
		}
	})
}
